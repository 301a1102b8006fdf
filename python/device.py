# SPDX-License-Identifier: Apache-2.0
"""A device of an edgebft application. Copy this file next to your program; it needs cryptography (38 or newer).

    from pathlib import Path
    from device import Device

    device = Device("http://127.0.0.1:8470,http://127.0.0.1:8471", CLUSTER_ID, Path("meter-1.pem").read_bytes())
    result = device.call(b"put device/meter-1/watts 230")

See docs/operations/devices.md.
"""
import base64
import http.client
import json
import logging
import random
import ssl
import time
import urllib.parse

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

MAX_OPERATION = 16384
MAX_RESPONSE = 1 << 20


class Refused(Exception):
    """A gateway's final error. docs/reference/gateway.md lists the codes."""

    def __init__(self, code: str, detail: str, headers: http.client.HTTPMessage) -> None:
        super().__init__(f"{code}: {detail}")
        self.code, self.headers = code, headers


class Device:
    """Sends one request at a time. Use one Device per key.

    gateways has URLs, separated by commas, and key is a private key in PEM format. sequence is the next sequence
    number; by default, a gateway is asked for it. ca names a PEM file with the gateways' CA or certificates. After
    timeout seconds without a response, the device switches to the next gateway.
    """

    def __init__(self, gateways: str, cluster: int | str, key: bytes, *,
                 sequence: int | None = None, ca: str | None = None, timeout: float = 10) -> None:
        private = load_pem_private_key(key, None)
        if not isinstance(private, Ed25519PrivateKey):
            raise ValueError("the key is not an Ed25519 key")
        self.key, self.cluster, self.sequence = private, int(cluster), sequence
        self.gateways = [_connection(url.strip(), ca, timeout) for url in gateways.split(",")]

    def call(self, op: bytes) -> bytes:
        """Executes an operation once and returns its result. It waits for as long as no gateway can answer."""
        if len(op) > MAX_OPERATION:
            raise ValueError(f"the operation has {len(op)} bytes; the limit is {MAX_OPERATION}")
        number = self.sequence = self.sequence or self._next_sequence()
        try:
            result = self._send(number, op)
        except Refused as error:
            # The operation is never signed under a second number, because a gateway could then execute both.
            if error.code == "result_dropped":
                self.sequence = number + 1
            elif error.code in ("sequence_used", "sequence_gap"):
                self.sequence = None
            raise
        self.sequence = number + 1
        return result

    def _next_sequence(self) -> int:
        try:
            self._send(0, b"")
        except Refused as error:
            if error.code != "sequence_used":
                raise
            return int(error.headers["Device-Next-Sequence"])
        raise ValueError("the server accepted sequence number 0, so it is not a gateway")

    def _send(self, number: int, op: bytes) -> bytes:
        signature = self.key.sign(b"edgebft device request 1\n%d\n%d\n%b" % (self.cluster, number, op))
        headers = {
            "Device-Cluster": str(self.cluster),
            "Device-Key": self.key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw).hex(),
            "Device-Sequence": str(number),
            "Device-Signature": base64.b64encode(signature).decode(),
        }
        failures = 0
        while True:
            gateway = self.gateways[0]
            reused = gateway.sock is not None
            try:
                return _post(gateway, op, headers)
            except (OSError, http.client.HTTPException) as error:
                gateway.close()
                if reused and isinstance(error, (ConnectionError, ssl.SSLEOFError)):  # it was closed while idle
                    continue
                logging.getLogger(__name__).warning("%s:%d: %s; retrying", gateway.host, gateway.port, error)
            self.gateways.append(self.gateways.pop(0))
            failures += 1
            if failures % len(self.gateways) == 0:
                time.sleep(0.5 + random.random())


def _connection(url: str, ca: str | None, timeout: float) -> http.client.HTTPConnection:
    parts = urllib.parse.urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname or parts.path.strip("/"):
        raise ValueError(f"{url!r} is not a valid gateway URL; write https://HOST:PORT")
    if parts.scheme == "http":
        return http.client.HTTPConnection(parts.netloc, timeout=timeout)
    return http.client.HTTPSConnection(parts.netloc, timeout=timeout, context=ssl.create_default_context(cafile=ca))


def _post(gateway: http.client.HTTPConnection, op: bytes, headers: dict[str, str]) -> bytes:
    """Raises Refused if the error is final, and otherwise OSError or HTTPException."""
    gateway.request("POST", "/v1/device", op, headers)
    response = gateway.getresponse()
    body = response.read(MAX_RESPONSE + 1)
    if response.length or len(body) > MAX_RESPONSE:
        raise http.client.HTTPException("the response is truncated or too long")
    if response.status == 200:
        return body
    try:
        problem = json.loads(body)
        code, detail = problem["code"], problem["detail"]
    except (ValueError, KeyError, TypeError):
        raise http.client.HTTPException(f"status {response.status}: {body[:80]!r}") from None
    if response.status in (404, 503, 504):  # 404 comes from a gateway that has not been upgraded yet
        raise http.client.HTTPException(detail)
    raise Refused(code, detail, response.headers)
