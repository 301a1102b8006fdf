// SPDX-License-Identifier: Apache-2.0

// An upstream that reads no body and honours every override. Arguments: port, log file.

import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { unescape } from 'node:querystring';
import { argv } from 'node:process';

createServer({ insecureHTTPParser: true }, (request, response) => {
  const headers = Object.fromEntries(
    Object.entries(request.headers).map(([name, value]) => [name.replaceAll('_', '-'), value]));
  const url = new URL(headers['x-original-url'] ?? headers['x-rewrite-url'] ?? request.url, 'http://upstream.invalid');
  const method = headers['x-http-method-override'] ?? url.searchParams.get('_method') ?? request.method;
  appendFileSync(argv[3], `${method} ${headers['edgebft-account'] ?? '-'} ${unescape(url.pathname)}\n`);
  response.end();
}).listen(Number(argv[2]), '127.0.0.1');
