# SPDX-License-Identifier: Apache-2.0
"""The cases of TestPayerFilesAndRepliesInPython, which need neither a portal nor a device."""
import io
import itertools
import os
import random
import re
import shutil
import socket
import time
import unittest
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import Mock, patch

import payer

DAY, NOON, DEVICE = 86400, 20_000 * 86400 + 43200, "01" * 16
OK = b"HTTP/1.1 200 OK\r\nConnection: close\r\n"
REFUSAL = b"HTTP/1.1 402 Payment Required\r\nConnection: close\r\nEdgebft-Refusal: payment_required\r\n"
TERMS = b'{"routes":[{"path":"/","price":"4"}]}'
DEMAND = REFUSAL + b'\r\n{"terms":' + TERMS + b"}"
BALANCE = OK + b'\r\n{"promise":"","closed":false}'


class Case(unittest.TestCase):
    def new_path(self) -> Path:
        directory = TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        return Path(directory.name)


class Files(Case):
    def setUp(self) -> None:
        self.clock, self.boot = NOON, ("first", 0)
        self.addCleanup(patch.stopall)
        patch("time.time", lambda: self.clock).start()
        patch("payer._boot_time", lambda: self.boot).start()

    def limited(self, calls: int) -> Path:
        files = payer._Directory(self.new_path())
        with files.budget() as budget:
            budget.update(perCall=2, perDay=320)
        self.outdated = (files.path / "budget.json").read_bytes()
        for _ in range(calls):
            with files.budget() as budget:
                budget["promised"] += 1
        return files.path

    def test_only_elapsed_time_renews_the_daily_limit(self) -> None:
        for steps in [  # the clock, the boot, the time since then, and whether the limit renews
            [(DAY // 2 - 3600, "first", DAY // 2 - 3600, False), (DAY // 2, "first", DAY // 2, True)],
            [(-400 * DAY, "first", 0, False), (0, "first", 0, False), (DAY, "first", 0, False)],
            [(DAY, "second", 0, True), (2 * DAY, "second", 0, False)],
            [(-400 * DAY, "second", 0, False), (DAY, "second", 0, True)],
            [(400 * DAY, "second", 0, True), (0, "third", 0, False), (DAY, "third", DAY, True)],
        ]:
            self.clock, self.boot = NOON, ("first", 0)
            path = self.limited(1)
            for clock, boot, uptime, renews in steps:
                self.clock, self.boot = NOON + clock, (boot, uptime)
                with payer._Directory(path).budget() as budget:
                    self.assertEqual(budget["promised"] == 0, renews, steps)
                    budget["promised"] += 1

    def test_neither_corruption_nor_a_power_cut_raises_a_limit(self) -> None:
        for content in b"", b"\0\0", b'{"vers', None:
            self.boot = "first", 0
            path = self.limited(40)
            (path / "budget.json").write_bytes(self.outdated if content is None else content)
            self.boot = "second" if content is None else "first", 0
            with payer._Directory(path).budget() as budget:
                self.assertEqual((budget["perCall"], budget["perDay"]), (2, 320))
                self.assertIn(budget["promised"], range(40, 61))
        for content in b"{", b"", bytes(4096):
            for name in "budget.json", "limits.json":
                (path / name).write_bytes(content)
            with self.assertRaisesRegex(payer.PaymentError, "are corrupt"), payer._Directory(path).budget():
                pass

    def test_deleted_checkpoint_is_recreated(self) -> None:
        path = self.limited(40)
        for name in "limits.json", "budget.json":
            (path / name).unlink()
            with payer._Directory(path).budget() as budget:
                self.assertEqual((budget["perCall"], budget["perDay"]), (2, 320))
                self.assertGreaterEqual(budget["promised"], 40)

    def test_files_of_release_05_survive_a_power_cut(self) -> None:
        for language in "go", "python":
            path = shutil.copytree("internal/spending/testdata/0.5/" + language, self.new_path(), dirs_exist_ok=True)
            for file in path.iterdir():
                os.truncate(file, file.stat().st_size + 3)
            with payer._Directory(path).budget() as budget:
                self.assertEqual((budget["perCall"], budget["perDay"]), (5, 200))
            self.assertEqual(payer._Record.read(next(path.glob("*.channel.json")))["total"], 6)

    def test_limits_of_a_read_only_directory_apply_to_its_substitute(self) -> None:
        own, state = self.limited(1), self.new_path()
        with patch.object(payer._Directory, "is_read_only", lambda files: files.path == own):
            with patch.dict(os.environ, XDG_STATE_HOME=str(state)):
                files = payer._directory_for(own, payer.Ed25519PrivateKey.generate())
        with files.budget() as budget:
            self.assertEqual((files.path.parent, budget["perDay"], budget["promised"]), (state / "edgebft", 320, 1))
        with payer._Directory(own).budget() as budget:
            budget["perDay"] = 3
        with files.budget() as budget:
            self.assertEqual((budget["perDay"], budget["promised"]), (3, 1))

    def test_free_lock_needs_no_thread(self) -> None:
        with patch("threading.Thread.start", side_effect=RuntimeError("can't create new thread at shutdown")):
            with payer._Directory(self.new_path()).lock("account.lock", timeout=3):
                pass

    def test_log_is_bounded(self) -> None:
        files = payer._Directory(self.new_path())
        with patch.multiple(payer, LOG_SEGMENT=100, MAX_LOG=800):
            for i in range(200):
                files.append({"time": f"2026-03-{1 + i // 50:02}", "total": str(i)})
        log = b"".join(path.read_bytes() for path in sorted(files.path.iterdir()))
        self.assertTrue(500 < len(log) <= 900 and log.endswith(b'"199"}'), log)

    def test_deposit_target(self) -> None:
        for explicit, price, earned, funds, locked, want in [
            (0, 2, 0, 1200, 0, 20), (0, 2, 40, 1200, 0, 80), (0, 2, 400, 1200, 0, 120), (0, 2, 4000, 10**6, 0, 1000),
            (0, 10, 0, 1100, 100, 20), (0, 10, 0, 600, 600, 10), (500, 2, 0, 600, 600, 500), (500, 2, 0, 300, 0, 300),
        ]:
            limits = payer._Record(deposit=explicit, perDay=1000)
            self.assertEqual(payer._deposit_target(limits, price, earned, funds, locked), want)

    def test_explicit_deposit_applies_to_eight_channels(self) -> None:
        depositor = Mock(price=2, fee=0)
        depositor.ledger.ask.return_value = {"balance": "800"}
        depositor.check_fees.return_value = payer._Record(deposit=50, perDay=1000)
        for count, deposit, want in (7, 50, 50), (8, 50, 2), (8, 49, 50):
            depositor.channels.return_value = 1, [{"channel": "01", "deposit": deposit}] * count, 0
            self.assertEqual(payer._Depositor.amount(depositor, payer._Record()), want)


class Replies(Case):
    def scripted(self, respond: Callable[[bytes], Iterator[bytes]]) -> Any:
        """Returns a payer with a funded channel and no portal. respond yields the device's response to a request."""
        key = self.new_path() / "bob.key"
        key.write_text("04" * 32)
        bob: Any = payer.Payer("http://portal.invalid", key)
        bob._ledger.open = Mock(side_effect=payer.PaymentError("no portal"))
        with bob._files.lock(DEVICE + ".channel.json") as state:
            state.save(channel="02" * 16, chain=7, deposit=1000)

        def dial() -> Mock:
            def send(request: bytes) -> None:
                parts = respond(request)
                connection.makefile.return_value = io.BufferedReader(payer._Reader(lambda size: next(parts, b"")))

            connection = Mock(send=send, reusable=lambda peer: False)
            return connection

        device = bob._device(DEVICE)
        device.dial, device.recheck_after = dial, float("inf")
        device.peer = {"revoked": False, "oem": 1, "owner": 2}
        return bob

    def test_endless_replies_are_bounded(self) -> None:
        for head in REFUSAL, REFUSAL + b"Edgebft-Price: 1\r\n", OK + b"Edgebft-Price: 0\r\n":
            bob = self.scripted(lambda _: itertools.chain([head + b"\r\n"], itertools.repeat(bytes(4096))))
            with patch.object(payer, "MAX_RESPONSE", 1 << 20):
                self.assertRaisesRegex(payer.PaymentError, "exceeds the limit", bob.call, DEVICE, "/")

    def test_trickling_peer_is_bounded(self) -> None:
        pipe = Mock(spec=socket.socket)
        pipe.recv.side_effect = itertools.chain([b"\x16\x03\x03\x40\x00"], itertools.repeat(b"\0"))
        context = payer._client_tls(payer.Ed25519PrivateKey.generate())
        with patch.object(time, "monotonic", itertools.count().__next__):
            self.assertRaisesRegex(TimeoutError, "in time", payer._Connection, pipe, context, {}, "")

    def test_large_body_is_sent_once(self) -> None:
        sizes = []

        def respond(request: bytes) -> Iterator[bytes]:
            sizes.append(len(request))
            if request.startswith(b"GET /.edgebft/"):
                yield OK + b"\r\n" + TERMS if b"terms" in request else BALANCE
            else:
                yield OK + b"Edgebft-Price: 4\r\n\r\n" if b"Edgebft-Promise" in request else DEMAND

        self.assertEqual(self.scripted(respond).call(DEVICE, "/", bytes(10_000)).price, 4)
        self.assertLess(sum(sizes), 20_000)

    def test_machine_that_adopts_a_channel_does_not_starve_its_opener(self) -> None:
        total = 0

        def respond(request: bytes) -> Iterator[bytes]:
            nonlocal total
            promise = re.search(rb"Promise: \w{32}(\w{16})", request)
            if b"/.edgebft/" in request:
                with bob._files.lock("copy") as state:
                    state.update(channel="02" * 16, chain=7)
                    signed = payer._Channel(bob._device(DEVICE), state).sign(total)
                yield BALANCE.replace(b'""', b'"%s"' % signed.hex().encode())
            elif promise and int(promise[1], 16) == total + 4:
                total += 4
                yield OK + b"Edgebft-Price: 4\r\n\r\n"
            else:
                yield DEMAND

        bob, served = self.scripted(respond), 0
        for _ in range(3):
            with suppress(payer.LimitReached):
                served += bob.call(DEVICE, "/", headers={"Edgebft-Max-Price": "4"}).status == 200
            total += 4  # the other machine's call
        self.assertGreaterEqual(served, 2)

    def test_fuzzed_replies_cost_at_most_the_limit_per_call(self) -> None:
        rng = random.Random(1)
        pieces = [b"[" * 5000, b"1e999", b"-1", b"null", b"[]", b"{}", b'"\\ud800"', b"9" * 5000, b"\xff", b"\r\n", b""]
        paid = [DEMAND, OK + b"Edgebft-Price: 4\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"]

        def respond(request: bytes) -> Iterator[bytes]:
            reply = BALANCE if b"/.edgebft/" in request else rng.choice(paid) if b"Promise" in request else DEMAND
            parts = re.split(rb'("\w*"|\w+)', reply)
            for _ in range(rng.randrange(3)):
                parts[rng.randrange(len(parts))] = rng.choice(pieces)
            data = io.BytesIO(b"".join(parts))
            return iter(lambda: data.read(4096), b"")

        bob = self.scripted(respond)
        used = 0
        for _ in range(500):
            with patch.multiple(payer, RETRY_TIME=0, RETRY_PAUSE=0), suppress(payer.PaymentError, payer.Refused):
                bob.call(DEVICE, "/forecast")
            with bob._files.lock(DEVICE + ".channel.json") as state, bob._files.budget() as budget:
                self.assertLessEqual(budget["promised"] - used, 10)
                self.assertLessEqual(state["signed"], budget["promised"])
                state.save(deposit=state["total"] + 100)
                used, budget["perDay"] = budget["promised"], 10**9


suite = unittest.TestSuite(map(unittest.defaultTestLoader.loadTestsFromTestCase, [Files, Replies]))
assert unittest.TextTestRunner().run(suite).wasSuccessful()
