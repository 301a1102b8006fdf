# SPDX-License-Identifier: Apache-2.0
"""Buys HTTP calls from devices. Copy this file and marketplace.py next to your program; it needs a Unix system.

    from payer import Payer

    response = Payer("http://127.0.0.1:8080", "controller.key").call(device, "/forecast")
    print(response.status, response.body.read(), response.price)

It shares channels, limits and the list of payments with "edgebft portal call" and with Go's portal/payer.
See paid-calls.md in docs/marketplace and docs/reference.
"""
import base64
import fcntl
import http.client
import io
import json
import os
import re
import secrets
import select
import socket
import ssl
import struct
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any, BinaryIO
from urllib.parse import quote, unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat

from marketplace import SENDER, Portal, Refused, public, sha, sign_transaction, u64

__all__ = ["LimitReached", "OutcomeUnknown", "Payer", "PaymentError", "Refused", "Response", "Unreachable"]

MAX_BODY, MAX_STORED, MAX_REPLY, MAX_RECORD, CHUNK = 8 << 20, 64 << 10, 128 << 10, 4096, 32 << 10  # bytes
DIRECT_TIMEOUT, TUNNEL_TIMEOUT, RESPONSE_TIMEOUT, BODY_TIMEOUT = 3, 10, 75, 300  # seconds without data
LEDGER_TIMEOUT, OPTIONAL_TIMEOUT = 20, 3  # seconds for the steps that a call needs, and for the others
RETRY_TIME, RETRY_PAUSE, MAX_IDLE, CONFIRM_INTERVAL, RECHECK_INTERVAL, MAX_CHANNEL_AGE = 30, 0.2, 45, 5, 60, 86400
MAX_OFFERS = 4  # per call: without a payment, and after refusals for the price, the total and the channel
MAX_SETTLING = 8  # bounds the deposits that a device can lock by refusing one channel after another
MIN_SETTLE_MS, MAX_LAG_MS = 3_600_000, 30_000
SIGN_AGAIN = (106, 108)  # result codes: another program used the nonce, or the transaction expired
NEVER_SOLD = re.compile(r"^/\.edgebft/|/[. ]+(/|$)|//|[\\;?#\x00-\x1f]|%[0-9a-fA-F]{2}")  # reserved or ambiguous paths


class PaymentError(Exception):
    """A call could not be made or paid for."""


class LimitReached(PaymentError):
    """The call would exceed the limits that "edgebft portal spending limit" sets."""


class Unreachable(PaymentError):
    """The request was not sent, because no connection to the device could be established."""


class OutcomeUnknown(PaymentError):
    """The device may have executed the call. Repeat it with key as the header Idempotency-Key."""

    key: str


BROKEN = (OSError, http.client.HTTPException)
FAILED = (*BROKEN, ValueError, Refused, PaymentError)


@dataclass(frozen=True)
class Response:
    """The upstream's response. maker and owner are accounts, and via is the device's address or the relaying portal."""

    status: int
    headers: http.client.HTTPMessage
    body: BinaryIO
    price: int
    maker: int
    owner: int
    via: str


class Payer:
    """Pays with the key in NAME.key, and stores its state in NAME.spending. Threads may share it.

    portals is one URL, or several with commas between them.
    """

    def __init__(self, portals: str, key_file: str | Path) -> None:
        text = Path(key_file).read_bytes().strip()
        if not re.fullmatch(b"[0-9a-fA-F]{64}", text):
            raise ValueError(f"{key_file} is not a valid key file; expected 64 hexadecimal digits")
        self._seed = bytes.fromhex(text.decode())
        self._key = Ed25519PrivateKey.from_private_bytes(self._seed)
        self._ledger, self._tls = _Ledger(portals), _client_tls(self._key)
        self._files = _Directory(Path(str(key_file).removesuffix(".key") + ".spending").absolute())
        self._devices: dict[str, _Device] = {}

    def call(self, device: str | bytes, path: str, body: bytes = b"", *, method: str = "",
             headers: Mapping[str, str] | None = None) -> Response:
        """Makes a call and reads the response into memory. method defaults to GET, or to POST with a body.

        Returns any status of the upstream. Raises Refused if the device refuses, and otherwise a PaymentError. After a
        broken connection it retries for 30 seconds; the device executes and charges the call at most once.
        """
        with ExitStack() as cleanup:
            response = _Call(self._device(device), method, path, body, headers or {}, cleanup, streaming=False).run()
        return response

    @contextmanager
    def stream(self, device: str | bytes, path: str, body: bytes = b"", *, method: str = "",
               headers: Mapping[str, str] | None = None) -> Iterator[Response]:
        """Is like call, but the body arrives while a with block reads it. Other paid calls to the device wait."""
        with ExitStack() as cleanup:
            yield _Call(self._device(device), method, path, body, headers or {}, cleanup, streaming=True).run()

    def close(self) -> None:
        """Closes the idle connections. The channels stay open."""
        for device in list(self._devices.values()):
            device.close_idle()

    def _device(self, device: str | bytes) -> "_Device":
        name = device.hex() if isinstance(device, bytes) else device.lower()
        if not re.fullmatch("[0-9a-f]{32}", name):
            raise ValueError(f"{name!r} is not a valid device ID; expected 32 hexadecimal digits")
        return self._devices.setdefault(name, _Device(self, name))


class _Call:
    """One call, with its negotiation and retries. cleanup releases its connections and the channel."""

    def __init__(self, device: "_Device", method: str, path: str, body: bytes, headers: Mapping[str, str],
                 cleanup: ExitStack, streaming: bool) -> None:
        self.device, self.body, self.cleanup, self.streaming = device, bytes(memoryview(body)), cleanup, streaming
        self.method = method.upper() or ("POST" if body else "GET")
        self.target = quote(path, safe="%/?:@!$&'()*+,;=[]")
        self.path = self.target.partition("?")[0]
        if not re.fullmatch("[A-Z]{1,20}", self.method) or not re.fullmatch("/([^%]|%[0-9a-fA-F]{2})*", self.path):
            raise ValueError(f"{self.method} {path!r} is not a valid request, such as GET '/forecast'")
        if len(self.body) > MAX_BODY:
            raise ValueError(f"the body exceeds the limit of {MAX_BODY} bytes")
        self.headers = {}
        for name, value in headers.items():
            if not re.fullmatch(r"[\w!#$%&'*+.^`|~-]+", name, re.A) or re.search(r"[\x00-\x08\n-\x1f\x7f]", value):
                raise ValueError(f"{name!r} is not a valid header")
            if not re.fullmatch("edgebft-.*|host|content-length|transfer-encoding", name, re.I):
                self.headers[name.title()] = value.strip()
        self.key = self.headers["Idempotency-Key"] = self.headers.get("Idempotency-Key") or secrets.token_hex(16)
        self.channel: _Channel | None = None
        self.sent = 0.0  # the start of the first attempt without a response

    def run(self) -> Response:
        peer = self.device.find()
        try:
            reply = self.negotiate()
        except Unreachable:  # the device may have a new key or address
            if self.sent or self.device.find(recheck=True) == peer:
                raise
            reply = self.negotiate()
        price, peer = self.settle(reply), self.device.peer
        if "Edgebft-Refusal" in reply.headers:
            raise _refusal(reply.status, reply.content)
        body = io.BytesIO(reply.content) if reply.complete else io.BufferedReader(_Reader(reply.receive), CHUNK)
        return Response(reply.status, reply.headers, body, price, peer["oem"], peer["owner"], reply.connection.via)

    def negotiate(self) -> "_Reply":
        """A call that cannot pay is also sent, because the price may have changed or the call may be a replay."""
        for offers in range(MAX_OFFERS):
            route, unable = self.device.route(self.method, self.path), None
            try:
                self.offer(*route)
            except (PaymentError, Refused) as e:
                if offers or isinstance(e, Unreachable):
                    raise
                unable = e
            reply = self.send()
            if reply.headers["Edgebft-Refusal"] not in ("payment_required", "channel_closed"):
                break
            self.device.update_routes(reply.content)
            if unable and self.device.route(self.method, self.path) == route:
                raise unable
        return reply

    def offer(self, route: str, price: int) -> None:
        self.headers.pop("Edgebft-Promise", None)
        if price > 0:
            self.channel = self.channel or self.cleanup.enter_context(self.device.lock_channel())
            promise = self.channel.promise(price, route[:200], f"{self.method} {self.path[:200]}")
            self.headers |= {"Edgebft-Promise": promise.hex(), "Edgebft-Price": str(price)}

    def send(self) -> "_Reply":
        deadline = 0.0
        while True:
            start = time.monotonic()
            if self.sent:
                self.headers["Edgebft-Retry-Ms"] = str(int(1000 * (start - self.sent)))
            try:
                return self.attempt()
            except (*BROKEN, Unreachable) as e:
                if isinstance(e, Unreachable) and not self.sent:
                    raise
                self.sent, deadline = self.sent or start, deadline or time.monotonic() + RETRY_TIME
                if time.monotonic() >= deadline:
                    unknown = OutcomeUnknown(f'{e}; repeat the call with the header "Idempotency-Key: {self.key}"')
                    unknown.key = self.key
                    raise unknown from e
            time.sleep(RETRY_PAUSE)

    def attempt(self) -> "_Reply":
        reply = self.device.request(self.method, self.target, self.headers, self.body, RESPONSE_TIMEOUT)
        self.cleanup.callback(reply.abandon)
        reply.connection.sock.settimeout(BODY_TIMEOUT)
        if "Edgebft-Price" not in reply.headers:  # a refusal or a replay
            reply.load(MAX_REPLY)
        elif not self.streaming or reply.length is not None and reply.length <= MAX_STORED:
            reply.load()
        return reply

    def settle(self, reply: "_Reply") -> int:
        """Returns what the call costs. The device charges a streamed call when its body ends."""
        if not self.channel or "Edgebft-Promise" not in self.headers:
            return 0
        channel, price = self.channel, reply.headers["Edgebft-Price"]
        before, promised = channel.state["total"], int(channel.state["pending"]["total"])

        def record() -> None:
            with suppress(*FAILED):  # the call then stays unconfirmed until the next call
                if price == "0" or price and reply.complete:
                    channel.charged(before if price == "0" else promised)
                else:
                    reply.abandon()
                    channel.confirm(OPTIONAL_TIMEOUT)

        if not price:
            record()
            return channel.state["total"] - before
        self.cleanup.callback(record)
        return 0 if price == "0" else promised - before


class _Channel:
    """The channel to a device, while a call holds its lock."""

    def __init__(self, device: "_Device", state: "_Record") -> None:
        self.device, self.state, self.files = device, state, device.payer._files
        self.refused = False  # whether the device last reported the channel as closed
        self.risked = 0  # by how much this call has raised the promises; a device can keep those that it refuses

    def exists(self) -> bool:
        return bool(int(self.state["channel"] or "0", 16)) and not self.state["opening"]

    def unspent(self) -> int:
        return max(0, self.state["deposit"] - self.state["total"])

    def rise(self, price: int) -> int:
        """Returns what a promise adds to the largest promise. The promise of a failed call pays for the next call."""
        return max(0, self.state["total"] + price - self.state["signed"])

    def sign(self, total: int) -> bytes:
        fields = bytes.fromhex(self.state["channel"]) + u64(total)
        return fields + self.device.payer._key.sign(b"BFTMKT/promise/v1" + _u32(self.state["chain"]) + fields)

    def promise(self, price: int, route: str, call: str) -> bytes:
        """Prepares the channel, counts a payment towards the limits, and signs it."""
        s, usable = self.state, self.exists()
        if usable and (s["pending"] or time.monotonic() > self.device.confirm_after):
            usable = self.confirm()
        with self.files.budget() as budget:
            _check_limits(budget, price, self.rise(price))  # before any deposit is locked
        self.fund(budget, price, usable)
        rise = self.rise(price)
        with self.files.budget() as budget:
            if self.risked and self.risked + rise > budget["perCall"]:
                raise LimitReached("the device refused a promise that it can still claim; repeat the call")
            _check_limits(budget, price, rise)
            budget.save(promised=budget["promised"] + rise)
        self.risked += rise
        s.save(signed=s["signed"] + rise, pending=self.payment(route, price, s["total"] + price, call))
        return self.sign(s["total"] + price)

    def fund(self, budget: "_Record", price: int, usable: bool) -> None:
        """Refills or replaces the channel once half is spent, so that an outage finds the other half."""
        s, needed = self.state, not usable or self.unspent() < price
        if not needed and (self.unspent() >= (budget["deposit"] or s["funded"]) // 2 or _recently(s["failed"])):
            return
        try:
            _Funding(self, self.device.payer._ledger.begin(needed), price).run(usable)
            if self.unspent() >= budget["deposit"] // 2:
                return
        except FAILED as e:
            if needed:
                kind = type(e) if isinstance(e, PaymentError) else PaymentError
                raise kind(f"cannot open or refill the channel: {e}") from e
            if not self.exists():  # the replacement was interrupted
                return self.fund(budget, price, False)
        s.save(failed=int(time.time()))

    def confirm(self, timeout: float = RESPONSE_TIMEOUT) -> bool:
        """Fetches the channel's total from the device, and returns whether the device accepts the channel."""
        s, self.refused, self.device.confirm_after = self.state, False, 0
        try:
            balance = self.device.ask(f"channels/{s['channel']}?deposit={s['deposit']}", b"", timeout)
            promise, self.refused = bytes.fromhex(balance["promise"]), balance["closed"]
        except Refused as e:
            if e.problem.get("code") != "unknown_channel":
                raise
            return False
        except (*BROKEN, ValueError, LookupError, TypeError) as e:
            raise PaymentError(f"cannot read the channel's total from the device: {e}") from e
        total = int.from_bytes(promise[16:24], "big")
        if total > s["total"] and not secrets.compare_digest(promise, self.sign(total)):  # Ed25519 is deterministic
            raise PaymentError("the device reports a total that this key never promised; close the channel")
        if promise or not self.refused:  # otherwise the ledger has the total
            self.charged(total)
        if not self.refused:
            self.device.confirm_after = time.monotonic() + CONFIRM_INTERVAL
        return not self.refused

    def charged(self, total: int) -> None:
        """Records the device's total. It never falls, so the next promise restores what a power cut has lost."""
        s, pending = self.state, self.state.pop("pending", None)
        if pending and s["total"] < int(pending["total"]) <= total:
            self.files.append(pending)
            s["total"] = int(pending["total"])
        if total > s["total"]:
            self.log(self.payment("other", total - s["total"], total), max(0, total - s["signed"]))
            s.update(total=total, signed=max(total, s["signed"]))
        s.save()

    def payment(self, route: str, amount: int, total: int = 0, call: str = "") -> dict[str, str]:
        now = datetime.now(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        return {"time": now, "device": self.device.name, "channel": self.state["channel"], "route": route,
                "call": call, "amount": str(amount), "total": str(total)}

    def log(self, payment: dict[str, str], counted: int) -> None:
        """Records a payment that was not a call, and counts an amount towards the daily limit."""
        with self.files.budget() as budget:
            budget.save(promised=budget["promised"] + counted)
        self.files.append(payment)


class _Funding:
    """The ledger's part of a call."""

    def __init__(self, channel: _Channel, ledger: "_Ledger", price: int) -> None:
        self.channel, self.state, self.ledger, self.price = channel, channel.state, ledger, price
        self.account, self.fee = ledger.account(channel.device.payer._seed), ledger.minimum_fee()

    def run(self, usable: bool) -> None:
        if self.state["opening"]:
            self.finish_opening(resumed=True)
        if self.channel.exists():
            self.renew(usable)
        while not self.channel.exists():  # another program may use the nonce first
            self.open()
        while not self.channel.confirm():  # the device cannot look the channel up during an outage
            if self.ledger.remaining() <= 0:
                raise PaymentError("the device does not accept the new channel; its portal may be behind")
            time.sleep(RETRY_PAUSE)

    def record(self) -> dict[str, Any]:
        return self.ledger.lookup("/v1/channels/" + self.state["channel"])

    def renew(self, usable: bool) -> None:
        """Refills the channel or closes it."""
        s, record = self.state, self.record()
        young = time.time() - s["opened"] < MAX_CHANNEL_AGE
        if not record and usable:
            raise PaymentError("the portal does not have the channel; it may be behind")
        if int(record.get("deposit", 0)) > s["deposit"]:  # an interrupted refill was executed
            s.save(deposit=int(record["deposit"]))
            self.log_fee()
        if record.get("state") == "open":
            unseen = not s["signed"] and not self.channel.refused  # the device's portal may be behind
            if (usable or unseen) and (young or not self.can_replace()):
                s["deposit"] = int(record["deposit"])
                return self.refill()
            record = self.close()
        paid = max(int(record.get("paid", 0)), int(record.get("claimed", 0)))
        if record.get("state") == "closed" and paid < s["signed"]:  # the unclaimed part of the promises is void
            self.channel.risked -= min(self.channel.risked, s["signed"] - paid)
        self.drop(paid)

    def can_replace(self) -> bool:
        """After a request to close, the device refuses the old channel even if its claim fails."""
        with suppress(*FAILED):
            self.amount(0)
            self.check_fees(2)
            status = self.ledger.ask("/v1/status")
            validators, follower = status.get("validators"), status.get("follower")
            if validators and 2 * int(validators["up"]) <= int(validators["all"]):
                return False
            return (not follower or follower["uplink"] == "up") and int(status.get("behind", 0)) <= MAX_LAG_MS
        return False

    def close(self) -> dict[str, Any]:
        self.check_fees(2)  # of settling and of opening
        self.channel.device.confirm_after = 0
        request = json.dumps({"cum": "0", "signature": self.channel.sign(0)[24:].hex()}).encode()
        with suppress(*FAILED):  # the ledger has the outcome
            self.channel.device.ask(f"channels/{self.state['channel']}/close", request, self.ledger.remaining())
        if self.record().get("state") == "open":
            try:
                self.send("ChannelStartSettle")
            except Refused:
                if self.record().get("state") == "open":
                    raise
        return self.record()

    def drop(self, paid: int) -> None:
        self.channel.charged(paid)
        self.state.clear()
        self.state.save()

    def amount(self, unspent: int) -> int:
        """Returns how much to add to an unspent deposit."""
        balance = int(self.ledger.ask(f"/v1/accounts/{self.account.number}")["balance"])
        funds = unspent + max(0, balance - self.fee)
        if funds < self.price:
            raise PaymentError(f"account {self.account.number} has {balance} tokens, but the call costs {self.price} "
                               f"and the fee is {self.fee}; transfer tokens to it")
        budget = self.check_fees(1)
        target = max(self.price, min(funds, budget["deposit"] or min(budget["perDay"], funds // 2)))
        return max(0, target - unspent)

    def check_fees(self, transactions: int) -> "_Record":
        """Returns the budget if it covers a number of transactions and the call that needs them."""
        with self.channel.files.budget() as budget:
            _check_limits(budget, self.price, transactions * self.fee + self.channel.rise(self.price))
        return budget

    def refill(self) -> None:
        if amount := self.amount(self.channel.unspent()):
            self.send("ChannelDeposit", amount)
            self.state["deposit"] += amount
        self.state.save(funded=self.channel.unspent())

    def send(self, kind: str, *fields: int) -> None:
        while True:
            try:
                self.account.send(kind, bytes.fromhex(self.state["channel"]), *fields, fee=self.fee)
                return self.log_fee()
            except Refused as e:
                if e.problem.get("code") not in SIGN_AGAIN:
                    raise
            time.sleep(RETRY_PAUSE)

    def log_fee(self) -> None:
        if self.fee:
            self.channel.log(self.channel.payment("fee", self.fee), self.fee)

    def open(self) -> None:
        """Stores the transaction before it sends it, so that a crash leaves no deposit in an unknown channel."""
        ask, payer = self.ledger.ask, self.account.number
        payee = int(ask("/v1/accounts?key=" + self.channel.device.peer["key"])["account"])
        settling = sum(c["state"] == "settling" and int(c["payee"]) == payee for c in self.account._channel_records())
        if settling >= MAX_SETTLING:
            raise PaymentError(f"{settling} channels to this device are still settling; wait for their refunds")
        params = ask("/v1/params")["params"]
        period = max(MIN_SETTLE_MS, int(params.get("channel_settle_ms", 0)), int(params["s_min_ms"]))
        fields, signers = (payee, self.amount(0), period), [(SENDER, payer, self.account.seed)]
        status, nonce = ask("/v1/status"), int(ask(f"/v1/accounts/{payer}")["nonce"]) + 1
        opening = base64.b64encode(sign_transaction(status, nonce, self.fee, "ChannelOpen", fields, signers)).decode()
        channel = sha(b"BFTMKT/chan/v1", _u32(status["chain"]), u64(payer), u64(payee), u64(nonce))[:16]
        self.state.save(channel=channel.hex(), chain=status["chain"], opened=int(time.time()), opening=opening)
        self.channel.files.sync(self.state)
        self.finish_opening(resumed=False)

    def finish_opening(self, resumed: bool) -> None:
        """A resumed transaction may be refused because it was executed. Otherwise another program has this ID."""
        try:
            self.ledger.post(base64.b64decode(self.state["opening"]))
        except Refused as e:
            if not resumed or not self.record():
                self.drop(0)
                if e.problem.get("code") in SIGN_AGAIN:
                    return
                raise
        deposit = int(self.ledger.ask("/v1/channels/" + self.state["channel"])["deposit"])
        del self.state["opening"]
        self.state.save(deposit=deposit, funded=deposit)
        self.log_fee()


class _Ledger(Portal):
    """The portals, with a deadline for each thread that also ends the retries of Portal.post."""

    def __init__(self, urls: str) -> None:
        super().__init__(urls)
        self.thread = threading.local()

    def begin(self, needed: bool) -> "_Ledger":
        self.thread.timeout = LEDGER_TIMEOUT if needed else min(LEDGER_TIMEOUT, OPTIONAL_TIMEOUT * len(self.urls))
        self.thread.start = time.monotonic()
        return self

    def remaining(self) -> float:
        return self.thread.start + self.thread.timeout - time.monotonic()

    def open(self, *request: Any, **options: Any) -> Any:
        options["timeout"] = min(self.remaining(), self.thread.timeout / len(self.urls))
        if options["timeout"] <= 0:
            raise PaymentError(f"the ledger did not respond within {self.thread.timeout} seconds")
        return super().open(*request, **options)

    def lookup(self, path: str) -> dict[str, Any]:
        """Returns a record, which is empty if it is absent."""
        try:
            return self.ask(path)
        except Refused as e:
            if e.problem["status"] != 404 or "applied" not in e.problem:  # a proxy's error has no height
                raise
            return {}


class _Device:
    """A payer's state for one device: its ledger record, its prices and the idle connections."""

    def __init__(self, payer: Payer, name: str) -> None:
        self.payer, self.name = payer, name
        self.peer: dict[str, Any] = {}
        self.routes: list[tuple[str, str, int]] = []  # path, method and price
        self.idle: list[_Connection] = []
        self.recheck_after = self.confirm_after = 0.0
        self.holder = 0  # the thread that has locked the channel

    def find(self, recheck: bool = False) -> dict[str, Any]:
        """Returns the device's current record, or the last record seen."""
        if recheck or time.monotonic() >= self.recheck_after:
            with self.payer._files.lock(self.name + ".device.json") as stored:
                known = bool(stored["key"])
                try:
                    if recheck or not known or not _recently(stored["failed"]):
                        self.update(stored, self.payer._ledger.begin(needed=not known))
                except FAILED as e:
                    if not known:
                        raise PaymentError(f"cannot look up device {self.name}: {e}") from e
                    stored.save(failed=int(time.time()))
                self.peer = {name: stored[name] for name in ("key", "oem", "owner", "revoked", "address")}
            self.recheck_after = time.monotonic() + RECHECK_INTERVAL
        if self.peer["revoked"]:
            raise PaymentError(f"device {self.name} was revoked")
        return self.peer

    def update(self, stored: "_Record", ledger: _Ledger) -> None:
        if not (record := ledger.lookup("/v1/devices/" + self.name)):
            raise PaymentError("it does not exist; check the ID and the portal")
        stored["failed"], height = 0, int(record["applied"])
        if height < stored["applied"]:  # from a lagging portal, take only a revocation
            return stored.save(revoked=bool(stored["revoked"] or record.get("revoked")))
        old = dict(stored)
        if (digest := record["tdHash"]) != stored["tdHash"]:
            with suppress(*FAILED, AttributeError), ledger.open("/v1/things/" + digest) as response:
                if sha(description := response.read(MAX_BODY)).hex() == digest:
                    address = json.loads(description).get("edge:direct", {}).get("address", "")
                    stored.update(tdHash=digest, address=_printable(address)[:260])
        stored.update(device=self.name, key=record["key"], oem=int(record["oem"]), owner=int(record["owner"]),
                      revoked=bool(record.get("revoked")))
        stored.save(applied=stored["applied"] if stored == old else height)

    def update_routes(self, refusal: bytes) -> None:
        """Stores the terms of a refusal, or fetches them, because a response to HEAD has no body."""
        with suppress(*BROKEN, ValueError, LookupError, TypeError):
            terms = json.loads(refusal)["terms"] if refusal else self.ask("terms", b"", RESPONSE_TIMEOUT)
            self.routes = [(str(r["path"]), str(r.get("method", "")), int(r["price"])) for r in terms["routes"]]

    def route(self, method: str, path: str) -> tuple[str, int]:
        """Returns a route's path and price by the last terms."""
        if NEVER_SOLD.search(unquote(path)) or "%2f" in path.lower():
            return "", 0
        covering = [r for r in self.routes if (unquote(path) + "/").startswith(r[0].rstrip("/") + "/")]
        longest = max((r[0] for r in covering), key=len, default="")
        prices = {m: price for p, m, price in covering if p == longest}
        return longest, next((prices[m] for m in (method, method.replace("HEAD", "GET"), "") if m in prices), 0)

    @contextmanager
    def lock_channel(self) -> Iterator[_Channel]:
        if self.holder == threading.get_ident():
            raise PaymentError("paid calls to one device run in sequence; leave the with block of stream() first")
        with self.payer._files.lock(self.name + ".channel.json") as state:
            try:
                self.holder = threading.get_ident()
                yield _Channel(self, state)
            finally:
                self.holder = 0

    def ask(self, path: str, body: bytes, timeout: float) -> Any:
        reply = self.request("POST" if body else "GET", "/.edgebft/" + path, {}, body, timeout)
        reply.load(MAX_REPLY)
        if reply.status != 200:
            raise _refusal(reply.status, reply.content)
        return json.loads(reply.content)

    def request(self, method: str, target: str, headers: dict[str, str], body: bytes, timeout: float) -> "_Reply":
        fields = {"Host": self.name, "Content-Length": str(len(body)), **headers}
        lines = [f"{method} {target} HTTP/1.1", *map(": ".join, fields.items()), "", ""]
        connection = self.reuse() or self.dial()
        try:
            connection.sock.settimeout(timeout)
            connection.send("\r\n".join(lines).encode() + body)
            return _Reply(connection, method, self.idle)
        except BaseException:
            connection.pipe.close()
            raise

    def reuse(self) -> "_Connection | None":
        with suppress(IndexError):
            while not (connection := self.idle.pop()).reusable(self.peer):
                connection.pipe.close()
            return connection
        return None

    def close_idle(self) -> None:
        while connection := self.reuse():
            connection.pipe.close()

    def dial(self) -> "_Connection":
        peer, failure = self.peer, ": its description has no address"
        if address := peer["address"]:
            try:
                host, _, port = address.rpartition(":")
                sock = socket.create_connection((host.strip("[]"), int(port)), DIRECT_TIMEOUT)
                return _Connection(sock, self.payer._tls, peer, address)
            except (*FAILED, OverflowError) as e:
                failure = f" at {address}: {e}"
        for portal in self.payer._ledger.urls:
            try:
                return _Connection(_Tunnel(f"{portal}/v1/devices/{self.name}/tunnel"), self.payer._tls, peer, portal)
            except FAILED as e:
                failure += f"; through {portal}: {e}"
        raise Unreachable("cannot reach the device" + failure)


class _Reply(http.client.HTTPResponse):
    """A response that adds its connection to idle once its body is complete."""

    def __init__(self, connection: "_Connection", method: str, idle: list["_Connection"]) -> None:
        super().__init__(connection, method=method)  # type: ignore[arg-type]
        self.connection, self.idle, self.complete, self.content = connection, idle, False, b""
        self.begin()

    def receive(self, size: int = CHUNK) -> bytes:
        """Is like read1, but never reports a truncated body as complete."""
        if self.complete:
            return b""
        if self.isclosed() or not (data := self.read1(size)) and self.length:
            raise ConnectionError("the response is incomplete")
        if not data or self.length == 0:
            self.complete, self.connection.expiry = True, 0 if self.will_close else time.monotonic() + MAX_IDLE
            self.idle.append(self.connection)
        return data

    def load(self, limit: int | None = None) -> None:
        content = io.BytesIO()
        try:
            while content.write(self.receive()):
                if limit and content.tell() > limit:
                    raise PaymentError(f"the device's reply exceeds the limit of {limit} bytes")
        finally:
            self.abandon()
        self.content = content.getvalue()

    def abandon(self) -> None:
        self.close()
        if not self.complete:
            self.connection.pipe.close()


class _Reader(io.RawIOBase):
    """Adapts a function such as socket.recv to a file."""

    def __init__(self, receive: Callable[[int], bytes]) -> None:
        self.receive = receive

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = self.receive(min(len(buffer), CHUNK))
        buffer[:len(data)] = data
        return len(data)


def _client_tls(key: Ed25519PrivateKey) -> ssl.SSLContext:
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "edgebft")])
    template = x509.CertificateBuilder(name, name, key.public_key(), 1, datetime(1970, 1, 1), datetime(9999, 1, 1))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # _Connection compares the key with the ledger's
    password = secrets.token_hex(32).encode()  # ssl loads keys only from files; the password stays in memory
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(password)))
        file.write(template.sign(key, None).public_bytes(Encoding.PEM))
        context.load_cert_chain(file.name, password=password)
    return context


class _Connection:
    """A TLS connection whose peer has the device's key. TLS runs in memory, because a tunnel is not a socket."""

    def __init__(self, pipe: "socket.socket | _Tunnel", context: ssl.SSLContext, peer: dict[str, Any], via: str):
        self.pipe, self.peer, self.via, self.expiry, self.process = pipe, peer, via, 0.0, os.getpid()
        self.sock: socket.socket = pipe.sock if isinstance(pipe, _Tunnel) else pipe
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing)
        try:
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.drive(self.tls.do_handshake)
            certificate = x509.load_der_x509_certificate(self.tls.getpeercert(True) or b"")
            if not isinstance(certificate.public_key(), Ed25519PublicKey) or public(certificate).hex() != peer["key"]:
                raise ConnectionError("the peer's key is not the device's key in the ledger "
                                      "(the address is outdated, or the device still uses a replaced key)")
            self.flush()  # only now does the peer get the payer's certificate
        except BaseException:
            pipe.close()
            raise

    def drive(self, operation: Callable[..., Any], *args: int) -> Any:
        while True:
            try:
                return operation(*args)
            except ssl.SSLWantReadError:
                self.flush()
            if not self.incoming.write(self.pipe.recv(CHUNK)):
                raise ConnectionError("the connection was closed")

    def flush(self) -> None:
        while self.outgoing.pending:
            self.pipe.sendall(self.outgoing.read(CHUNK))

    def send(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self.tls.write(rest[:CHUNK]):]
            self.flush()

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(_Reader(lambda size: self.drive(self.tls.read, size)))

    def reusable(self, peer: dict[str, Any]) -> bool:
        closed = select.poll()  # an idle connection becomes readable when it ends
        closed.register(self.sock, select.POLLIN)
        current = self.peer == peer and self.process == os.getpid() and time.monotonic() < self.expiry
        return current and not closed.poll(0)


def _portal_connection(scheme: str, host: str) -> http.client.HTTPConnection:
    """Returns an unopened connection to a portal, which passes through the environment's proxy like other requests."""
    kind = http.client.HTTPSConnection if scheme == "https" else http.client.HTTPConnection
    address = getproxies().get(scheme)
    if not address or proxy_bypass(host):
        return kind(host, timeout=TUNNEL_TIMEOUT)
    proxy = urlsplit(address if "://" in address else "//" + address)
    headers = {}
    if proxy.username:
        login = unquote(f"{proxy.username}:{proxy.password or ''}")
        headers["Proxy-Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    connection = kind(proxy.hostname or "", proxy.port or 80, timeout=TUNNEL_TIMEOUT)
    connection.set_tunnel(host, headers=headers)  # also for http, because proxies drop the header Upgrade
    return connection


class _Tunnel:
    """A byte stream in binary WebSocket messages (RFC 6455)."""

    BINARY, CLOSE, PING, PONG = 2, 8, 9, 10

    def __init__(self, address: str) -> None:
        url = urlsplit(address)
        self.http = _portal_connection(url.scheme, url.netloc)
        try:
            self.http.request("GET", url.path, headers={
                "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                "Sec-WebSocket-Key": base64.b64encode(secrets.token_bytes(16)).decode(),
            })
            self.sock: socket.socket = self.http.sock
            self.response = self.http.getresponse()
            if self.response.status != 101:
                raise _refusal(self.response.status, self.response.read(MAX_REPLY))
        except BaseException:
            self.close()
            raise
        self.unread = 0  # of the current frame

    def sendall(self, data: bytes, opcode: int = BINARY) -> None:
        size, mask = len(data), secrets.token_bytes(4)  # size is at most CHUNK
        length = bytes([0x80 | size]) if size < 126 else struct.pack(">BH", 0x80 | 126, size)
        masked = int.from_bytes(data, "big") ^ int.from_bytes((mask * (size // 4 + 1))[:size], "big")
        self.sock.sendall(bytes([0x80 | opcode]) + length + mask + masked.to_bytes(size, "big"))

    def recv(self, size: int) -> bytes:
        read = self.response.fp.read
        while not self.unread:
            if len(head := read(2)) < 2 or (opcode := head[0] & 0x0F) == self.CLOSE:
                return b""
            length = head[1] & 0x7F
            if opcode == self.PING:
                self.sendall(read(length), self.PONG)
            elif opcode == self.PONG:
                read(length)
            else:
                self.unread = length if length < 126 else int.from_bytes(read(2 if length == 126 else 8), "big")
        data = read(min(size, self.unread))
        self.unread -= len(data)
        return data

    def close(self) -> None:
        self.http.close()


class _Record(dict[str, Any]):
    """A JSON object in a locked file, which is overwritten in place and padded with spaces. Missing fields are 0."""

    # The integers that are strings in JSON.
    QUOTED = {"perCall", "perDay", "promised", "deposit", "funded", "total", "signed", "oem", "owner", "applied"}

    def __init__(self, file: io.FileIO) -> None:
        self.file, self.content = file, file.read(MAX_RECORD)
        if self.content.strip(b"\0"):  # a power cut can leave a new file empty or zeroed
            try:
                stored = json.loads(self.content)
                if stored["version"] != 1:
                    raise PaymentError(f"{file.name!r} has format version {stored['version']}; upgrade this program")
                self.update({k: int(v) if k in self.QUOTED else v for k, v in dict(stored["value"]).items()})
            except (ValueError, LookupError, TypeError) as e:
                raise PaymentError(f"{file.name!r} is corrupt ({e}); remove it") from e

    def __missing__(self, name: str) -> int:
        return 0

    def save(self, **changes: object) -> None:
        self.update(changes)
        value = {k: str(v) if k in self.QUOTED else v for k, v in self.items()}
        content = json.dumps({"version": 1, "value": value}).encode().ljust(len(self.content))
        if len(content) > MAX_RECORD:
            raise PaymentError(f"{self.file.name!r} would exceed {MAX_RECORD} bytes")
        if content != self.content:
            os.pwrite(self.file.fileno(), content, 0)
            self.content = content


@dataclass
class _Directory:
    """The files that all of a key's programs share."""

    path: Path

    def open(self, name: str, mode: str) -> io.FileIO:
        self.path.mkdir(0o700, exist_ok=True)
        return io.FileIO(str(self.path / name), mode, opener=lambda p, flags: os.open(p, flags | os.O_CREAT, 0o600))

    @contextmanager
    def lock(self, name: str) -> Iterator[_Record]:
        with self.open(name, "r+") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            try:
                yield _Record(file)
            finally:
                fcntl.flock(file, fcntl.LOCK_UN)  # a forked child would keep the lock after the close

    @contextmanager
    def budget(self) -> Iterator[_Record]:
        with self.lock("budget.json") as budget:
            today = datetime.now(timezone.utc).date()
            if not budget["day"]:
                budget.update(perCall=10, perDay=1000)
            if budget["day"] not in (str(today), str(today + timedelta(days=1))):  # a clock may be set back
                budget.update(day=str(today), promised=0)
            yield budget

    def append(self, payment: dict[str, str]) -> None:
        with self.open(payment["time"][:10] + ".jsonl", "a") as log:
            log.write(b"\n" + json.dumps(payment).encode())  # the newline also ends a torn line

    def sync(self, record: _Record) -> None:
        os.fsync(record.file)
        directory = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)


def _check_limits(budget: _Record, price: int, amount: int) -> None:
    remedy = 'raise it on this machine with "edgebft portal spending limit"'
    per_call, per_day, used = budget["perCall"], budget["perDay"], budget["promised"]
    if price > per_call:
        raise LimitReached(f"the call would cost {price}, and the limit per call is {per_call}; {remedy}")
    if used + amount > per_day:
        raise LimitReached(f"the call needs {amount}, and {used} of the daily limit of {per_day} are used; {remedy}")


def _refusal(status: int, body: bytes) -> Refused:
    problem: dict[str, Any] = {"detail": f"status {status}"}
    with suppress(ValueError, TypeError):
        problem.update(json.loads(body))
    return Refused({**problem, "status": status, "title": "Refused", "detail": _printable(problem["detail"])})


def _printable(text: object) -> str:
    return "".join(filter(str.isprintable, str(text)[:500]))


def _recently(unix: int) -> bool:
    return abs(time.time() - unix) < RECHECK_INTERVAL


def _u32(n: int) -> bytes:
    return n.to_bytes(4, "big")
