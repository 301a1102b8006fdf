// SPDX-License-Identifier: Apache-2.0

// Live readings in the page, for the account whose key this browser has.

import { accountOf } from './find.js';
import { base64url } from './keys.js';
import { join } from './seal.js';
import { get, number } from './send.js';

const ascii = text => new TextEncoder().encode(text);

// token lets this page read for an hour what the account has access to. It is of no use at another address.
export async function token(wallet) {
  const [status, account] = await Promise.all([get('/v1/status'), accountOf(wallet.publicKey)]);
  const end = BigInt(status.time) + BigInt(status.behind ?? 0) + 3_500_000n; // the clock goes on meanwhile
  const body = join(number(account.account, 8), number(end, 8));
  const origin = ascii(location.origin);
  const message = join(ascii('edgebft/session/v1'), number(status.chain, 4), number(origin.length, 2), origin, body);
  return base64url(join(body, new Uint8Array(await crypto.subtle.sign('Ed25519', wallet.sign, message))));
}

export const maxWatched = 32; // the portal's limit for one stream

let current;

// read handles one connection. It throws if reconnecting may help.
async function read(wallet, objects, signal, { onOpen, onEvent, onError }) {
  const headers = { Accept: 'text/event-stream', Authorization: 'Bearer ' + await token(wallet) };
  const r = await fetch('/v1/live?objects=' + objects.join(), { headers, signal });
  if (r.status === 404) {
    onError('This portal cannot stream readings. Use the MQTT login, or “edgebft portal buy list --save FILE”.');
    return;
  }
  if (!r.ok) throw new Error((await r.json()).detail);
  onOpen();
  const reader = r.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', open = objects.length; open > 0;) {
    const { value, done } = await reader.read();
    if (done || signal.aborted) throw new Error('the connection was closed');
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    for (const event of lines.filter(l => l.startsWith('data: {')).map(l => JSON.parse(l.slice(6)))) {
      if (event.ended) open--;
      onEvent(event);
    }
  }
}

// watch streams the readings of topics and devices, in place of those of the previous call.
export async function watch(wallet, objects, handlers) {
  current?.abort();
  const { signal } = current = new AbortController();
  while (objects.length && !signal.aborted) {
    try {
      return await read(wallet, objects, signal, handlers);
    } catch (e) {
      if (!signal.aborted) handlers.onError(`Cannot receive readings: ${e.message}. Retrying.`);
      await new Promise(done => setTimeout(done, 3000));
    }
  }
}
