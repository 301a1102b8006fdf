# SPDX-License-Identifier: Apache-2.0
"""An upstream that reads no body and honours every override. Arguments: port, log file, optionally "keep-alive"."""

import http.server
import sys
from urllib.parse import parse_qs, urlsplit


class Handler(http.server.SimpleHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        headers = {name.lower().replace("_", "-"): value for name, value in self.headers.items()}
        query = parse_qs(urlsplit(self.path).query)
        method = headers.get("x-http-method-override", query.get("_method", [self.command])[0])
        self.directory = "/"
        path = self.translate_path(headers.get("x-original-url", headers.get("x-rewrite-url", self.path)))
        with open(sys.argv[2], "a", encoding="utf-8") as log:
            print(method, headers.get("edgebft-account", "-"), path, file=log)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        if "keep-alive" in sys.argv:  # this overrides the request's "Connection: close"
            self.send_header("Connection", "keep-alive")
        self.end_headers()

    do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = do_GET


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
