# SPDX-License-Identifier: Apache-2.0
"""Tests marketplace.py against scripted portals. The portals run in simulated time, except in Connections."""
import base64
import http.server
import io
import json
import logging
import os
import struct
import threading
import unittest
import urllib.request
from collections.abc import Callable
from typing import Any
from unittest.mock import patch

import marketplace
from marketplace import Device, Portal, Refused

A, B, SEED = "http://a.invalid", "http://b.invalid", bytes(32)


class Ledger:
    """A ledger with one account and one device, and the portals in front of it."""

    def __init__(self) -> None:
        self.now = 1000.0  # in seconds
        self.paused = 0.0
        self.stopped = (0.0, 0.0)  # ledger time stands still in this interval
        self.rewound = 0  # in ms; it is subtracted from the pauses
        self.chain = 7
        self.nonce = 0
        self.times: list[int] = []  # of the readings
        self.receipts: dict[bytes, dict[str, Any]] = {}
        self.requests: list[tuple[str, str]] = []
        self.faults: dict[str, Callable[[str, float], Any]] = {}  # by URL; a result replaces the response

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        assert self.now < 1e4, "the client is stuck"

    def time(self) -> int:
        start, end = self.stopped
        return int(1000 * ((start if start <= self.now < end else self.now) - self.paused))

    def restore(self) -> None:
        self.chain, self.nonce, self.times = self.chain + 1, 0, []

    def accepts(self, time: int) -> bool:
        latest = self.time() + 1000 * self.paused - self.rewound + 5000
        previous = self.times[-1] if self.times else -1
        return time <= latest and (time > previous or self.rewound > 0 and previous > latest)

    def execute(self, tx: bytes) -> dict[str, Any]:
        if struct.unpack_from(">I", tx, 1)[0] != self.chain:
            return {"status": 422, "problem": {"status": 422, "title": "chain", "code": 103}}
        if tx not in self.receipts:
            code, nonce = 0, struct.unpack_from(">Q", tx, 14)[0]
            if nonce != self.nonce + 1:
                return {"status": 409, "problem": {"status": 409, "title": "nonce", "code": 106}}
            self.nonce = nonce
            if tx[5] == 0x21:
                time = struct.unpack_from(">Q", tx, 60)[0]
                code = 0 if self.accepts(time) else 222
                self.times += [] if code else [time]
            problem = {"status": 422, "title": "timestamp", "code": code}
            self.receipts[tx] = {"status": 422, "problem": problem} if code else {"status": 200}
        return self.receipts[tx]

    def open(self, url: str, path: str, body: bytes = b"", timeout: float = 60) -> io.StringIO:
        self.requests.append((url, path))
        answer = self.faults[url](path, timeout) if url in self.faults else None
        return io.StringIO(json.dumps(answer or self.respond(path, body)))

    def respond(self, path: str, body: bytes) -> dict[str, Any]:
        if path == "/v1/batches":
            return {"results": [self.execute(body[2:])], "time": self.time()}
        if path == "/v1/transactions" and (problem := self.execute(body).get("problem")):
            raise Refused(problem)
        return {
            "genesis": "1", "chain": self.chain, "applied": self.nonce, "time": self.time(), "certified": True,
            "account": 1, "nonce": self.nonce, "device": "00" * 16, "readSeq": len(self.times),
            "readTime": [0, *self.times][-1], "params": {"minimum_fee": 1, "reading_drift_ms": 5000},
            "paused": int(1000 * self.paused) - self.rewound,
        }

    def dead(self, path: str, timeout: float) -> None:
        self.sleep(timeout)
        raise TimeoutError

    def hanging(self, path: str, timeout: float) -> None:
        if path != "/v1/status":
            self.dead(path, timeout)

    def mute(self, path: str, timeout: float) -> dict[str, Any] | None:
        if path not in ("/v1/batches", "/v1/transactions"):
            return None
        self.sleep(10)
        return {"results": [{"status": 202}], "certified": False}

    def unavailable(self, path: str, timeout: float) -> None:
        if path != "/v1/status":
            raise Refused({"status": 503, "title": "too few validators"})

    def without_batches(self, path: str, timeout: float) -> None:
        if path == "/v1/batches":
            raise Refused({"status": 404, "title": "there is no /v1/batches"})

    def mute_without_batches(self, path: str, timeout: float) -> dict[str, Any] | None:
        self.without_batches(path, timeout)
        return self.mute(path, timeout)


class Simulated(unittest.TestCase):
    def setUp(self) -> None:
        self.ledger = Ledger()
        replacement: Any
        for replacement in (
            patch.object(Portal, "open", lambda portal, *a, **k: self.ledger.open(portal.url, *a, **k)),
            patch.object(marketplace, "_uptime", lambda: self.ledger.now),
            patch.object(marketplace.time, "sleep", lambda seconds: self.ledger.sleep(seconds)),
        ):
            replacement.start()
            self.addCleanup(replacement.stop)

    def append(self, device: Device, count: int = 1, interval: float = 10) -> float:
        """Appends readings, and returns the longest wait."""
        longest = 0.0
        for _ in range(count):
            self.ledger.sleep(interval)
            start, expected = self.ledger.now, len(self.ledger.times) + 1
            self.assertEqual((device.append(230, 1), len(self.ledger.times)), (expected, expected))
            longest = max(longest, self.ledger.now - start)
        return longest

    def test_reading_takes_one_exchange_and_has_the_ledger_time(self) -> None:
        device = Device(Portal(A), SEED)
        self.append(device)
        self.ledger.requests.clear()
        self.ledger.paused = 4  # an outage that the device has not seen
        self.append(device, 50, interval=60)
        self.assertEqual(self.ledger.requests, [(A, "/v1/batches")] * 50)
        self.assertEqual(self.ledger.times[-1], self.ledger.time())

    def test_no_reading_waits_30_seconds_for_a_faulty_portal(self) -> None:
        for fault in "dead", "hanging", "mute", "unavailable", "mute_without_batches":
            for earlier in 0, 1:
                with self.subTest(fault=fault, earlier=earlier):
                    self.ledger = Ledger()
                    device = Device(Portal(f"{A},{B}"), SEED)
                    self.append(device, earlier)
                    self.ledger.faults[A] = getattr(self.ledger, fault)
                    self.assertLess(self.append(device, 2), 30)
                    self.assertEqual((self.append(device, 3), device.portal.url), (0, B))

    def test_outage_of_the_validators_does_not_move_a_device(self) -> None:
        device = Device(Portal(f"{A},{B}"), SEED)
        for duration in range(5, 60, 5):
            end = self.ledger.now + duration
            self.ledger.faults = dict.fromkeys((A, B), lambda *r: self.ledger.now < end and self.ledger.mute(*r))
            self.append(device, 2, interval=0)
            self.assertEqual(device.portal.url, A)

    def test_portal_without_batches_gets_single_transactions(self) -> None:
        device = Device(Portal(A), SEED)
        self.append(device)
        self.ledger.faults[A] = self.ledger.without_batches
        self.assertEqual(self.append(device), 0)
        self.ledger.requests.clear()
        self.append(device, 5)
        self.assertEqual(self.ledger.requests, [(A, "/v1/transactions")] * 5)
        self.ledger.nonce += 1
        self.append(device)  # a rejection has its code in this mode too
        del self.ledger.faults[A]
        self.append(device, 2, interval=marketplace.RELOAD_SECONDS)
        self.assertEqual(self.ledger.requests[-1], (A, "/v1/batches"))

    def test_readings_continue_while_ledger_time_is_stopped(self) -> None:
        for interval in 1, 4.998, 10:  # with the second, the readings use up the ledger's allowance for drift
            with self.subTest(interval=interval):
                self.ledger = Ledger()
                device = Device(Portal(A), SEED)
                self.append(device)
                self.ledger.stopped = (self.ledger.now, self.ledger.now + 300)
                self.append(device, 20, interval)
                self.assertLessEqual(self.ledger.nonce - len(self.ledger.times), 2, "rejections cost fees")

    def test_second_portal_is_usable_after_a_restore(self) -> None:
        for first_portal in "returns", "stays down", "keeps the old chain":
            with self.subTest(first_portal=first_portal):
                self.ledger = ledger = Ledger()
                device = Device(Portal(f"{A},{B}"), SEED)
                self.append(device, 20)
                old = device.portal.ask("/v1/status") | {"behind": 60_000, "time": 10**9}
                ledger.restore()
                if first_portal == "returns":
                    ledger.faults = dict.fromkeys((A, B), ledger.dead)
                    self.assertRaises(TimeoutError, device.portal.ask, "/v1/status")
                    ledger.faults.clear()
                    self.append(device)
                ledger.faults[A] = ledger.dead
                if first_portal == "keeps the old chain":
                    ledger.faults[A] = lambda path, timeout: ledger.mute(path, timeout) or old
                self.assertLess(self.append(device, 2), 30)
                self.assertEqual(device.portal.url, B)

    def test_client_does_not_return_to_a_replaced_chain(self) -> None:
        portal = Portal(f"{A},{B}")
        old = portal.ask("/v1/status") | {"behind": 60_000, "applied": 100}
        self.ledger.restore()
        portal.account(SEED).send("Transfer", 2, 1, b"")
        self.ledger.faults = {A: self.ledger.dead, B: lambda *_: old}
        self.assertRaises(TimeoutError, portal.ask, "/v1/totals")
        self.assertEqual(portal.url, A)

    def test_reading_follows_the_previous_one_unless_that_is_misdated(self) -> None:
        hour = 3_600_000
        for rewound, ahead, misdated in (
            (0, hour, False),  # the validators' wall-clock time
            (hour // 2, hour // 2 + 4000, False),
            (hour // 2, hour // 2 + 6000, True),
            (hour, hour, True),
        ):
            with self.subTest(rewound=rewound, ahead=ahead):
                self.ledger = ledger = Ledger()
                ledger.now, ledger.paused, ledger.rewound = 5000, hour / 1000, rewound
                ledger.times = [previous := ledger.time() + ahead]
                device = Device(Portal(A), SEED)
                self.append(device, interval=0)
                self.assertEqual((ledger.times[-1], ledger.nonce), (ledger.time() if misdated else previous + 1, 1))
                ledger.requests.clear()
                self.append(device, 3, interval=1)
                self.assertEqual(ledger.requests, [(A, "/v1/batches")] * 3)

    def test_running_device_pays_one_fee_for_a_rewind(self) -> None:
        for paused in 60, 900:  # within and beyond the longest wait
            with self.subTest(paused=paused):
                self.ledger = ledger = Ledger()
                ledger.paused, ledger.times = paused, [int(1000 * ledger.now)]
                device = Device(Portal(A), SEED)
                self.append(device)
                ledger.rewound = 1000 * paused
                self.assertEqual((self.append(device, 3), ledger.nonce), (0, 5))

    def test_send_follows_another_program_a_failover_and_a_restore(self) -> None:
        account = Portal(f"{A},{B}").account(SEED)
        account.send("Transfer", 2, 1, b"")
        self.ledger.nonce += 1
        self.ledger.faults[A] = self.ledger.dead
        account.send("Transfer", 2, 1, b"")
        self.assertEqual(self.ledger.nonce, 3)
        self.ledger.restore()
        account.send("Transfer", 2, 1, b"")
        self.assertEqual(self.ledger.nonce, 1)

    def test_send_follows_a_restore_without_a_failed_request(self) -> None:
        account = Portal(A).account(SEED)
        account.send("Transfer", 2, 1, b"")
        self.ledger.restore()
        account.send("Transfer", 2, 1, b"")
        self.assertEqual(self.ledger.nonce, 1)

    def test_send_signs_once_if_a_portal_denies_an_executed_transaction(self) -> None:
        account, execute = Portal(A).account(SEED), self.ledger.execute
        for code in 103, 106, 107, 108, 109:
            account.send("Transfer", 2, 1, b"")
            before, denial = self.ledger.nonce, {"problem": {"status": 409, "title": "denied", "code": code}}
            with patch.object(self.ledger, "execute", lambda tx: execute(tx) | denial):
                self.assertRaises(Refused, account.send, "Transfer", 2, 1, b"")
            self.assertEqual(self.ledger.nonce, before + 1)

    def test_send_never_signs_a_resent_transaction_again(self) -> None:
        account = Portal(A).account(SEED)
        account.send("Transfer", 2, 1, b"")

        def execute_and_lose_the_receipt(path: str, timeout: float) -> None:
            if path == "/v1/transactions":
                self.ledger.nonce += 1
                self.ledger.faults.clear()
                raise ConnectionResetError

        self.ledger.faults[A] = execute_and_lose_the_receipt
        self.assertRaises(Refused, account.send, "Transfer", 2, 1, b"")
        self.assertEqual(self.ledger.nonce, 2)


class Handler(http.server.BaseHTTPRequestHandler):
    """Describes each request in its response. It also acts as a proxy that refuses tunnels."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = json.dumps({"port": self.client_address[1], "path": self.path, "title": self.command,
                           "login": self.headers["Proxy-Authorization"]}).encode()
        self.send_response({"/absent": 404, "/moved": 302}.get(self.path, 200))
        self.send_header("Location", "/new")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
        self.close_connection = self.path == "/last"

    def do_CONNECT(self) -> None:
        self.send_error(403, f"{self.path} {self.headers['Proxy-Authorization']}")

    def log_message(self, *_: Any) -> None:
        pass


class Connections(unittest.TestCase):
    def setUp(self) -> None:
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.address = f"127.0.0.1:{server.server_port}"
        self.portal = Portal("http://" + self.address)
        self.set_environment()

    def set_environment(self, **variables: str) -> None:
        environment = patch.dict(os.environ, variables, clear=True)
        environment.start()
        self.addCleanup(environment.stop)
        marketplace._opener.cache_clear()

    def test_connection_outlasts_errors_and_redirects(self) -> None:
        port = self.portal.ask("/")["port"]
        self.assertRaises(Refused, self.portal.ask, "/absent")
        answer = self.portal.ask("/moved")
        self.assertEqual((answer["port"], answer["path"]), (port, "/new"))

    def test_closed_or_unfinished_connection_is_replaced(self) -> None:
        self.assertNotEqual(self.portal.ask("/last")["port"], port := self.portal.ask("/")["port"])
        with self.portal.open("/") as response:
            response.read(1)
        self.assertNotEqual(self.portal.ask("/")["port"], port)

    def test_installed_opener_applies(self) -> None:
        self.assertIsNone(self.portal.ask("/")["login"])
        opener = urllib.request.build_opener()
        opener.addheaders = [("Proxy-Authorization", "installed")]
        with patch.object(urllib.request, "_opener"):  # restores the previous opener
            urllib.request.install_opener(opener)
            self.assertEqual(self.portal.ask("/")["login"], "installed")
            self.assertRaises(Refused, self.portal.ask, "/absent")

    def test_proxy_variables_apply(self) -> None:
        proxy, login = "http://user:word@" + self.address, "Basic " + base64.b64encode(b"user:word").decode()
        self.set_environment(http_proxy=proxy, https_proxy=proxy)
        first, second = Portal("http://127.0.0.1:1").ask("/a"), Portal("http://127.0.0.1:1").ask("/a")
        self.assertEqual((first["path"], first["login"], first), ("http://127.0.0.1:1/a", login, second))
        self.assertRaisesRegex(OSError, "403 127.0.0.1:1 " + login, Portal("https://127.0.0.1:1").ask, "/")
        self.set_environment(http_proxy=proxy, no_proxy="127.0.0.1")
        self.assertEqual(self.portal.ask("/a")["path"], "/a")


logging.disable()
unittest.main(warnings="ignore")
