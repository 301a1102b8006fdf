# SPDX-License-Identifier: Apache-2.0
"""Buys HTTP calls from devices. Copy this file and marketplace.py next to your program; it needs a Unix system.

    from payer import Payer

    response = Payer("http://127.0.0.1:8080", "controller.key").call(device, "/forecast")
    print(response.status, response.body.read(), response.price)

It shares channels, limits and the list of payments with "edgebft portal call" and with Go's portal/payer.
See paid-calls.md in docs/marketplace and docs/reference.
"""
import base64
import errno
import fcntl
import http.client
import io
import json
import math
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
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from typing import Any, BinaryIO
from urllib.parse import quote, unquote, urlsplit
from urllib.request import getproxies, proxy_bypass

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat

from marketplace import SENDER, Portal, Refused, public, sha, sign_transaction, u64

__all__ = ["LimitReached", "OutcomeUnknown", "Payer", "PaymentError", "Refused", "Response", "Unreachable"]

MAX_BODY, MAX_STORED, MAX_REPLY, MAX_RECORD, CHUNK = 8 << 20, 64 << 10, 128 << 10, 4096, 32 << 10  # bytes
DIRECT_TIMEOUT, TUNNEL_TIMEOUT, RESPONSE_TIMEOUT, BODY_TIMEOUT = 3, 10, 75, 300  # seconds without data
LEDGER_TIMEOUT, OPTIONAL_TIMEOUT = 20, 3  # seconds for the steps that a call needs, and for the others
RETRY_TIME, RETRY_PAUSE, MAX_IDLE, CONFIRM_INTERVAL, RECHECK_INTERVAL, MAX_CHANNEL_AGE = 30, 0.2, 45, 5, 60, 86400
EXCHANGE_TIMEOUT, DOWNLOAD_TIMEOUT = 180, 3600  # seconds in all for a short response, and for a long one of call()
MAX_RESPONSE, MAX_PROBE = 64 << 20, 4 << 10  # bytes that call() reads, and that it sends to learn a price
MAX_ROUTES, MAX_ROUTE_PATH = 64, 200
# Without an explicit deposit, a channel holds the price of FIRST_DEPOSIT_CALLS calls, or DEPOSIT_GROWTH times the
# amount that the device has earned. All channels to one device hold at most 1/SHARE_DIVISOR of the tokens.
FIRST_DEPOSIT_CALLS, DEPOSIT_GROWTH, SHARE_DIVISOR = 10, 2, 10
RESERVE_DIVISOR = 16  # sets the largest share of the daily limit that a checkpoint reserves
DAY, DRIFT = 86400, 600  # seconds; a day may end DRIFT early, because the wall clock is corrected
LOG_SEGMENT, MAX_LOG = 8 << 20, 64 << 20  # bytes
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
MALFORMED = (ValueError, LookupError, TypeError, OverflowError, RecursionError)  # from decoding a peer's JSON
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

    If that directory is read-only, the state is stored below $XDG_STATE_HOME. portals is one URL, or several with
    commas between them.
    """

    def __init__(self, portals: str, key_file: str | Path) -> None:
        text = Path(key_file).read_bytes().strip()
        if not re.fullmatch(b"[0-9a-fA-F]{64}", text):
            raise ValueError(f"{key_file} is not a valid key file; expected 64 hexadecimal digits")
        self._seed = bytes.fromhex(text.decode())
        self._key = Ed25519PrivateKey.from_private_bytes(self._seed)
        self._ledger, self._tls = _Ledger(portals), _client_tls(self._key)
        self._files = _directory_for(Path(str(key_file).removesuffix(".key") + ".spending").absolute(), self._key)
        self._devices: dict[str, _Device] = {}

    def call(self, device: str | bytes, path: str, body: bytes = b"", *, method: str = "",
             headers: Mapping[str, str] | None = None) -> Response:
        """Makes a call and reads a response of up to 64 MiB. method defaults to GET, or to POST with a body.

        The header Edgebft-Max-Price lowers the limit per call for this call.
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
        """Waits for running refills, and closes the idle connections. The channels stay open."""
        for device in list(self._devices.values()):
            device.await_refill()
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
        self.headers, self.max_price = {}, 1 << 64
        for name, value in headers.items():
            if not re.fullmatch(r"[\w!#$%&'*+.^`|~-]+", name, re.A) or re.search(r"[\x00-\x08\n-\x1f\x7f]", value):
                raise ValueError(f"{name!r} is not a valid header")
            if name.lower() == "edgebft-max-price":
                if not re.fullmatch("[0-9]{1,20}", value):
                    raise ValueError(f"{name}: {value!r} is not a valid number of tokens")
                self.max_price = min(self.max_price, int(value))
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
        if len(self.body) > MAX_PROBE and not self.device.routes:
            with suppress(Refused):  # the refusal of the request then supplies the terms
                self.device.update_routes(b"")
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
            if 0 < offers < MAX_OFFERS - 1 and reply.headers["Edgebft-Refusal"] == "payment_required":
                time.sleep(RETRY_PAUSE)  # the device may have failed to read a new deposit
        return reply

    def offer(self, route: str, price: int) -> None:
        self.headers.pop("Edgebft-Promise", None)
        if price > self.max_price:
            raise LimitReached(f"the call would cost {price}, and its maximum price is {self.max_price}")
        if price > 0:
            self.channel = self.channel or self.cleanup.enter_context(self.device.lock_channel())
            promise = self.channel.promise(price, route[:200], f"{self.method} {self.path[:200]}", self.max_price)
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
        short = reply.length is not None and reply.length <= MAX_STORED
        if short or "Edgebft-Price" not in reply.headers or "Edgebft-Refusal" in reply.headers:  # a replay has no price
            reply.load(MAX_REPLY)
        elif self.streaming:
            reply.connection.deadline = math.inf
        else:
            reply.connection.deadline = time.monotonic() + DOWNLOAD_TIMEOUT
            reply.load(MAX_RESPONSE)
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

    def promise(self, price: int, route: str, call: str, max_price: int) -> bytes:
        """Prepares the channel, counts a payment towards the limits, and signs it."""
        s, usable = self.state, self.exists()
        if usable and (s["pending"] or time.monotonic() > self.device.confirm_after):
            refused, total = s["pending"] and self.risked, s["total"]
            usable = self.confirm()
            # If another machine with the same key pays through the channel, the machine that has adopted it leaves.
            # It notices the other machine only once that has paid, so the next call must use the current total.
            if usable and refused and s["total"] > total:
                self.device.confirm_after = 0
                if s["adopted"]:
                    s.reset(chain=s["chain"])
                    usable = False
        with self.files.budget() as budget:
            _check_limits(budget, price, self.rise(price))  # before any deposit is locked
        self.fund(budget, price, usable)
        rise = self.rise(price)
        with self.files.budget() as budget:
            if self.risked and self.risked + rise > min(budget["perCall"], max_price):
                raise LimitReached("the device refused a promise that it can still claim; repeat the call")
            _check_limits(budget, price, rise)
            budget["promised"] += rise
        self.risked += rise
        self.device.busy_until = time.monotonic() + CONFIRM_INTERVAL
        s.save(signed=s["signed"] + rise, pending=self.payment(route, price, s["total"] + price, call))
        return self.sign(s["total"] + price)

    def young(self) -> bool:
        return time.time() - self.state["opened"] < MAX_CHANNEL_AGE

    def fund(self, budget: "_Record", price: int, usable: bool) -> None:
        """Refills or replaces the channel once half is spent, so that an outage finds the other half."""
        s, device, needed = self.state, self.device, not usable or self.unspent() < price
        if not needed and (self.unspent() >= (budget["deposit"] or s["funded"]) // 2 or _recently(s["failed"])):
            return
        if not needed and self.young() and time.monotonic() < device.busy_until:
            if not (device.refill and device.refill.is_alive()):
                arguments = device, _Record(s), price, budget["deposit"]
                device.refill = threading.Thread(target=_refill_in_background, args=arguments)
                device.refill.start()
            return
        try:
            _Funding(self, device.payer._ledger.begin(needed), price).run(usable)
            if s["funded"] >= budget["deposit"] // 2:
                return
        except FAILED as e:
            # an adopted channel may cover the price although its refill has failed
            if needed and not (self.exists() and device.confirm_after and self.unspent() >= price):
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
        except (*BROKEN, *MALFORMED) as e:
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
        if s["adopted"] and not s["signed"]:  # the total was counted and logged before the channel was adopted
            s.update(total=total, signed=total)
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
            budget["promised"] += counted
        self.files.append(payment)

    def log_fee(self, fee: int) -> None:
        if fee:
            self.log(self.payment("fee", fee), fee)

    def record_deposit(self, deposit: int, fee: int) -> None:
        """Records the channel's deposit in the ledger. If that has grown, a refill was executed and cost the fee."""
        if deposit > self.state["deposit"]:
            self.state.save(deposit=deposit)
            self.log_fee(fee)


class _Depositor:
    """Sizes and sends the deposits for a call. It does not need the channel's lock."""

    def __init__(self, device: "_Device", ledger: "_Ledger", price: int, rise: int) -> None:
        self.device, self.files, self.ledger, self.price = device, device.payer._files, ledger, price
        self.rise = rise  # the amount that the daily limit must cover in addition to the fees
        self.account, self.fee = ledger.account(device.payer._seed), ledger.minimum_fee()

    def turn(self) -> AbstractContextManager["_Record"]:
        """Waits until no other program of the directory is making a deposit, which would use the same nonce."""
        return self.files.lock("account.lock", self.ledger.remaining())

    def send(self, kind: str, channel: str, *fields: int) -> None:
        while True:
            try:
                self.account.send(kind, bytes.fromhex(channel), *fields, fee=self.fee)
                return
            except Refused as e:
                if e.problem.get("code") not in SIGN_AGAIN:
                    raise
            time.sleep(RETRY_PAUSE)

    def check_fees(self, transactions: int) -> "_Record":
        """Returns the budget if it covers a number of transactions and the call that needs them."""
        with self.files.budget() as budget:
            _check_limits(budget, self.price, transactions * self.fee + self.rise)
        return budget

    def channels(self) -> tuple[int, list[dict[str, Any]], int]:
        """Returns the device's account, the open and settling channels to it, and the deposits in all others."""
        payee = int(self.ledger.ask("/v1/accounts?key=" + self.device.peer["key"])["account"])
        records = self.account._channel_records()
        elsewhere = sum(int(c["deposit"]) for c in records if int(c["payee"]) != payee)
        return payee, [c for c in records if int(c["payee"]) == payee], elsewhere

    def amount(self, s: "_Record") -> int:
        """Returns how much to deposit in a channel, which is 0 if it covers the price and half of its target."""
        _, channels, elsewhere = self.channels()
        others = [c for c in channels if c["channel"] != s["channel"]]
        locked = sum(max(0, int(c["deposit"]) - int(c.get("claimed", 0))) for c in others)
        balance = int(self.ledger.ask(f"/v1/accounts/{self.account.number}")["balance"])
        unspent = max(0, s["deposit"] - s["total"])
        funds = unspent + max(0, balance - self.fee)
        if funds < self.price:
            remedy = "transfer tokens to it"
            if deposits := locked + elsewhere:
                remedy += (f", or close its other channels, whose deposits are {deposits} "
                           '("edgebft portal channel close")')
            raise PaymentError(f"account {self.account.number} has {balance} tokens, but the call costs {self.price} "
                               f"and the fee is {self.fee}; {remedy}")
        limits = _Record(self.check_fees(0))
        if sum(int(c["deposit"]) >= limits["deposit"] for c in others) >= MAX_SETTLING:
            limits["deposit"] = 0  # a device can also make a payer leave adopted channels, which stay open
        target = _deposit_target(limits, self.price, max(s["total"], s["previous"]), funds, locked)
        if unspent >= max(self.price, target // 2):
            return 0
        self.check_fees(1)
        return target - unspent

    def refill(self, state: "_Record", on_deposit: Callable[[int], None]) -> None:
        """on_deposit gets the deposits that the ledger has before and after the refill."""
        s, path = _Record(state), "/v1/channels/" + state["channel"]
        with self.turn():
            record = self.ledger.ask(path)
            if record["state"] != "open":
                raise PaymentError(f"channel {s['channel']} is {record['state']}")
            s["deposit"] = int(record["deposit"])
            on_deposit(s["deposit"])
            if not (amount := self.amount(s)):
                return
            try:
                self.send("ChannelDeposit", s["channel"], amount)
            except Refused:  # an interrupted refill may have used the nonce
                amount = int(self.ledger.ask(path)["deposit"]) - s["deposit"]
                if amount <= 0:
                    raise
            on_deposit(s["deposit"] + amount)


def _deposit_target(limits: "_Record", price: int, earned: int, funds: int, locked: int) -> int:
    """Returns the unspent deposit that a channel should have. locked is in the other channels to its device."""
    if limits["deposit"]:
        return max(price, min(funds, limits["deposit"]))
    wanted = max(FIRST_DEPOSIT_CALLS * price, DEPOSIT_GROWTH * earned)
    return max(price, min(wanted, limits["perDay"], funds, (funds + locked) // SHARE_DIVISOR - locked))


def _refill_in_background(device: "_Device", s: "_Record", price: int, explicit_deposit: int) -> None:
    deposits: list[int] = []
    fee, failed = 0, True
    with suppress(*FAILED):
        depositor = _Depositor(device, device.payer._ledger.begin(needed=False), price, 0)
        fee = depositor.fee
        depositor.rise = s["deposit"] - s["total"] if fee else 0  # the calls that run meanwhile must leave the fee
        depositor.refill(s, deposits.append)
        failed = False
    # After a timeout, the next refill reads the deposit from the ledger.
    with suppress(*FAILED), device.lock_channel(OPTIONAL_TIMEOUT) as channel:
        if channel.state["channel"] != s["channel"]:
            return
        for deposit in deposits:
            channel.record_deposit(deposit, fee)
        if not failed:
            channel.state.save(funded=max(0, channel.state["deposit"] - s["total"]))
            try:
                channel.confirm(OPTIONAL_TIMEOUT)  # the device must see the deposit before an outage
            except FAILED:
                failed = True
        if failed or channel.state["funded"] < explicit_deposit // 2:
            channel.state.save(failed=int(time.time()))


class _Funding(_Depositor):
    """The ledger's part of a call."""

    def __init__(self, channel: _Channel, ledger: "_Ledger", price: int) -> None:
        super().__init__(channel.device, ledger, price, channel.rise(price))
        self.channel, self.state = channel, channel.state

    def run(self, usable: bool) -> None:
        if self.state["opening"]:
            self.finish_opening(resumed=True)
        if not self.channel.exists() and not self.state["chain"]:
            usable = self.adopt()
        if self.channel.exists():
            self.renew(usable)
        while not self.channel.exists():
            self.open()
        while not self.channel.confirm():  # the device cannot look the channel up during an outage
            if self.ledger.remaining() <= 0:
                raise PaymentError("the device does not accept the new channel; its portal may be behind")
            time.sleep(RETRY_PAUSE)

    def record(self) -> dict[str, Any]:
        return self.ledger.lookup("/v1/channels/" + self.state["channel"])

    def period(self) -> int:
        params = self.ledger.ask("/v1/params")["params"]
        return max(MIN_SETTLE_MS, int(params.get("channel_settle_ms", 0)), int(params["s_min_ms"]))

    def adopt(self) -> bool:
        """Continues the largest open channel to the device, if any, and returns whether the device accepts it.

        Channels for single readings, which have a price, are left alone.
        """
        period = self.period()
        suitable = [c for c in self.channels()[1] if c["state"] == "open" and not int(c.get("price", 0))
                    and MIN_SETTLE_MS <= int(c["settleMs"]) <= period]
        if not suitable:
            return False
        best = max(suitable, key=lambda c: int(c["deposit"]))
        self.state.reset(channel=bytes.fromhex(best["channel"]).hex(), chain=self.ledger.ask("/v1/status")["chain"],
                         opened=int(time.time()), deposit=int(best["deposit"]), adopted=True)
        return self.channel.confirm()

    def renew(self, usable: bool) -> None:
        """Refills the channel or closes it."""
        s, record = self.state, self.record()
        if not record and usable:
            raise PaymentError("the portal does not have the channel; it may be behind")
        self.channel.record_deposit(int(record.get("deposit", 0)), self.fee)  # of an interrupted refill
        if record.get("state") == "open":
            unseen = not s["signed"] and not self.channel.refused  # the device's portal may be behind
            if (usable or unseen) and (self.channel.young() or not self.can_replace()):
                s["deposit"] = int(record["deposit"])
                self.refill(s, lambda deposit: self.channel.record_deposit(deposit, self.fee))
                return s.save(funded=self.channel.unspent())
            record = self.close()
        paid = max(int(record.get("paid", 0)), int(record.get("claimed", 0)))
        if record.get("state") == "closed" and paid < s["signed"]:  # the unclaimed part of the promises is void
            self.channel.risked -= min(self.channel.risked, s["signed"] - paid)
        self.channel.charged(paid)
        s.reset(chain=s["chain"], previous=s["total"])
        self.rise = self.price

    def can_replace(self) -> bool:
        """After a request to close, the device refuses the old channel even if its claim fails."""
        with suppress(*FAILED):
            self.amount(_Record())
            self.check_fees(2)
            status = self.ledger.ask("/v1/status")
            validators, follower = status.get("validators"), status.get("follower")
            if validators and 2 * int(validators["up"]) <= int(validators["all"]):
                return False
            return (not follower or follower["uplink"] == "up") and int(status.get("behind", 0)) <= MAX_LAG_MS
        return False

    def close(self) -> dict[str, Any]:
        self.check_fees(2)  # of settling and of opening
        self.device.confirm_after = 0
        request = json.dumps({"cum": "0", "signature": self.channel.sign(0)[24:].hex()}).encode()
        with suppress(*FAILED, *MALFORMED):  # the ledger has the outcome
            self.device.ask(f"channels/{self.state['channel']}/close", request, self.ledger.remaining())
        if self.record().get("state") == "open":
            try:
                with self.turn():
                    self.send("ChannelStartSettle", self.state["channel"])
                self.channel.log_fee(self.fee)
            except Refused:
                if self.record().get("state") == "open":
                    raise
        return self.record()

    def open(self) -> None:
        """Stores the transaction before it sends it, so that a crash does not lead to a second deposit.

        If another program takes the nonce first, it returns without a channel.
        """
        ask, payer = self.ledger.ask, self.account.number
        with self.turn():
            payee, channels, _ = self.channels()
            settling = sum(c["state"] == "settling" for c in channels)
            if settling >= MAX_SETTLING:
                raise PaymentError(f"{settling} channels to this device are still settling; wait for their refunds")
            fields, signers = (payee, self.amount(self.state), self.period()), [(SENDER, payer, self.account.seed)]
            status, nonce = ask("/v1/status"), int(ask(f"/v1/accounts/{payer}")["nonce"]) + 1
            opening = sign_transaction(status, nonce, self.fee, "ChannelOpen", fields, signers)
            channel = sha(b"BFTMKT/chan/v1", _u32(status["chain"]), u64(payer), u64(payee), u64(nonce))[:16]
            self.state.reset(channel=channel.hex(), chain=status["chain"], opened=int(time.time()),
                             opening=base64.b64encode(opening).decode(), previous=self.state["previous"])
            self.files.sync(self.state)
            self.finish_opening(resumed=False)

    def finish_opening(self, resumed: bool) -> None:
        """A resumed transaction may be refused because it was executed. Otherwise another program has this ID."""
        s, adopted = self.state, False
        try:
            self.ledger.post(base64.b64decode(s["opening"]))
        except Refused as e:
            if not self.record():
                s.reset(previous=s["previous"])  # if the channel appears after all, the next call adopts it
                if e.problem.get("code") in SIGN_AGAIN:
                    return
                raise
            adopted = not resumed
        deposit = int(self.ledger.ask("/v1/channels/" + s["channel"])["deposit"])
        del s["opening"]
        s.save(deposit=deposit, funded=deposit, adopted=adopted)
        self.channel.refused = False
        if not adopted:
            self.channel.log_fee(self.fee)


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
        while True:
            options["timeout"] = min(self.remaining(), self.thread.timeout / len(self.urls))
            if options["timeout"] <= 0:
                raise PaymentError(f"the ledger did not respond within {self.thread.timeout} seconds")
            try:
                return super().open(*request, **options)
            except Refused as e:  # frequent refills can reach the portal's rate limit
                if e.problem["status"] != 429 or self.remaining() <= RETRY_PAUSE:
                    raise
            time.sleep(RETRY_PAUSE)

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
        self.busy_until = 0.0  # until then, a refill runs in the background
        self.refill: threading.Thread | None = None

    def await_refill(self) -> None:
        if self.refill and self.holder != threading.get_ident():
            self.refill.join()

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
            with suppress(*FAILED, *MALFORMED, AttributeError), ledger.open("/v1/things/" + digest) as response:
                if sha(description := response.read(MAX_BODY)).hex() == digest:
                    address = json.loads(description).get("edge:direct", {}).get("address", "")
                    stored.update(tdHash=digest, address=_printable(address)[:260])
        stored.update(device=self.name, key=record["key"], oem=int(record["oem"]), owner=int(record["owner"]),
                      revoked=bool(record.get("revoked")))
        stored.save(applied=stored["applied"] if stored == old else height)

    def update_routes(self, refusal: bytes) -> None:
        """Stores the terms of a refusal, or fetches them, because a response to HEAD has no body."""
        with suppress(*BROKEN, *MALFORMED):
            terms = json.loads(refusal)["terms"] if refusal else self.ask("terms", b"", RESPONSE_TIMEOUT)
            routes = [(str(r["path"]), str(r.get("method", "")), int(r["price"])) for r in terms["routes"]]
            if len(routes) > MAX_ROUTES or any(len(path.encode()) > MAX_ROUTE_PATH for path, _, _ in routes):
                raise PaymentError(f"the device's terms exceed the limit of {MAX_ROUTES} routes with paths of "
                                   f"{MAX_ROUTE_PATH} bytes")
            self.routes = routes

    def route(self, method: str, path: str) -> tuple[str, int]:
        """Returns a route's path and price by the last terms."""
        if NEVER_SOLD.search(unquote(path)) or "%2f" in path.lower():
            return "", 0
        covering = [r for r in self.routes if (unquote(path) + "/").startswith(r[0].rstrip("/") + "/")]
        longest = max((r[0] for r in covering), key=len, default="")
        prices = {m: price for p, m, price in covering if p == longest}
        return longest, next((prices[m] for m in (method, method.replace("HEAD", "GET"), "") if m in prices), 0)

    @contextmanager
    def lock_channel(self, timeout: float = math.inf) -> Iterator[_Channel]:
        if self.holder == threading.get_ident():
            raise PaymentError("paid calls to one device run in sequence; leave the with block of stream() first")
        with self.payer._files.lock(self.name + ".channel.json", timeout) as state:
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
            connection.deadline = time.monotonic() + EXCHANGE_TIMEOUT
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

    def load(self, limit: int) -> None:
        content = io.BytesIO()
        try:
            while content.write(self.receive()):
                if content.tell() > limit:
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
        self.deadline = time.monotonic() + TUNNEL_TIMEOUT  # the socket's timeout does not stop a peer that trickles
        try:
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.drive(self.tls.do_handshake)
            certificate = x509.load_der_x509_certificate(self.tls.getpeercert(True) or b"")
            if not isinstance(certificate.public_key(), Ed25519PublicKey) or public(certificate).hex() != peer["key"]:
                raise ConnectionError("the peer's key is not the device's key in the ledger "
                                      "(the address is outdated, or the device still uses a replaced key)")
            self.flush()  # only now does the peer get the payer's certificate
        except (x509.InvalidVersion, UnsupportedAlgorithm) as e:
            pipe.close()
            raise ConnectionError(f"the peer's certificate is not valid: {e}") from e
        except BaseException:
            pipe.close()
            raise

    def check_deadline(self) -> None:
        if time.monotonic() > self.deadline:
            raise TimeoutError("the device did not respond in time")

    def drive(self, operation: Callable[..., Any], *args: int) -> Any:
        while True:
            try:
                return operation(*args)
            except ssl.SSLWantReadError:
                self.flush()
            self.check_deadline()
            if not self.incoming.write(self.pipe.recv(CHUNK)):
                raise ConnectionError("the connection was closed")

    def flush(self) -> None:
        while self.outgoing.pending:
            self.check_deadline()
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
    """A JSON object in a locked file, which is overwritten in place and padded with spaces.

    Missing fields are 0, as are all fields of a corrupt file.
    """

    # The integers that are strings in JSON.
    QUOTED = {"perCall", "perDay", "promised", "reserved", "deposit", "funded", "total", "signed", "previous", "oem",
              "owner", "applied"}
    CHECKSUM = b',"crc32":'
    file: io.FileIO
    content = b""
    condition = "empty"  # or "corrupt", "intact", or "unchecked" if release 0.5 wrote the file

    @classmethod
    def decode(cls, content: bytes, name: object) -> "_Record":
        record = cls()
        record.content = content
        text = content.rstrip(b"\0 \n")  # a power cut can leave zeros at the end of a file that has grown
        if not text:
            return record
        fields, checked, _ = text.rpartition(cls.CHECKSUM)
        record.condition = "corrupt"
        if checked and text != cls.with_checksum(fields):
            return record
        with suppress(*MALFORMED):
            stored = json.loads(text)
            if stored["version"] != 1:
                raise PaymentError(f"{name} has format version {stored['version']}; upgrade this program")
            record.update({k: int(v) if k in cls.QUOTED else v for k, v in dict(stored["value"]).items()})
            record.condition = "intact" if checked else "unchecked"
        return record

    @classmethod
    def read(cls, path: Path) -> "_Record":
        """Reads a record without locking or creating its file."""
        try:
            with path.open("rb") as file:
                return cls.decode(file.read(MAX_RECORD), path)
        except FileNotFoundError:
            return cls()

    @classmethod
    def with_checksum(cls, fields: bytes) -> bytes:
        return fields + cls.CHECKSUM + b'"%08x"}' % zlib.crc32(fields)

    def __missing__(self, name: str) -> int:
        return 0

    def encode(self) -> bytes:
        value = {k: str(v) if k in self.QUOTED else v for k, v in self.items()}
        content = self.with_checksum(json.dumps({"version": 1, "value": value}).encode()[:-1])
        if len(content) > MAX_RECORD:
            raise PaymentError(f"a record of {len(content)} bytes exceeds the limit of {MAX_RECORD}")
        return content.ljust(MAX_RECORD)  # the size is fixed, because a file system may store a size before the data

    def save(self, **changes: object) -> None:
        self.update(changes)
        if (content := self.encode()) != self.content:
            os.pwrite(self.file.fileno(), content, 0)
            self.content = content

    def reset(self, **fields: object) -> None:
        self.clear()
        self.save(**fields)


def _boot_time() -> tuple[str, int]:
    """Returns the ID of the machine's boot and the seconds since then. Both are empty on systems other than Linux."""
    try:
        uptime = float(Path("/proc/uptime").read_text().split()[0])
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip(), int(uptime)
    except (OSError, ValueError, IndexError):
        return "", 0


def _limits(budget: _Record) -> dict[str, int]:
    return {name: budget[name] for name in ("perCall", "perDay", "deposit")}


def _restore(directory: Path, budget: _Record, boot: str) -> tuple[_Record, _Record]:
    """Combines the checkpoint with a budget file that is missing, corrupt, from an earlier boot or from release 0.5.

    Returns the allowance, which has no day if the directory has no limits, and the checkpoint.
    """
    has_checkpoint = (directory / "limits.json").exists()  # it is never written empty
    checkpoint = _Record.read(directory / "limits.json")
    a = _Record(checkpoint)
    if not a["day"] and not budget["day"] and (has_checkpoint or budget.condition == "corrupt"):
        raise PaymentError(f"the stored limits are corrupt in {directory}; set them again with "
                           '"edgebft portal spending limit --per-call N --per-day N"')
    rebooted = a.get("boot", "") != boot
    if not budget["day"] or rebooted:  # the last promises may be missing from the budget file
        a["promised"] = max(a["promised"], a["reserved"])
    if rebooted:
        a["renewAfter"] = 0
    if budget["day"] and (not a["day"] or budget.condition == "unchecked"):
        a.update(_limits(budget))
    if budget.get("day", "") > a.get("day", ""):
        a.update(day=budget["day"], promised=0, reserved=0, renewAfter=0)
    if budget["day"] == a["day"]:
        a["promised"] = max(a["promised"], budget["promised"])
    return a, checkpoint


def _renew(a: _Record) -> None:
    """Begins a new day if the date has changed, and the time since boot confirms that the stored day is over.

    If the stored day began in an earlier boot, either a later date or a whole day since boot suffices.
    """
    now = int(time.time())
    day = time.strftime("%Y-%m-%d", time.gmtime(now))
    if day == a["day"] and (a["renewAfter"] or not a["boot"]):
        return
    uptime = _boot_time()[1]
    if a["renewAfter"] > uptime + DAY:  # a container can have its own uptime
        a["renewAfter"] = 0
    after = max(1, uptime + DAY - now % DAY - DRIFT)
    if day != a["day"]:
        if a["renewAfter"] and uptime >= a["renewAfter"]:
            after = max(after, a["renewAfter"] + DAY - DRIFT)
        elif a["renewAfter"] or day < a.get("day", "") and uptime < DAY:
            return
        a.update(day=day, promised=0, reserved=0)
    if a["boot"]:
        a["renewAfter"] = after


class _Directory:
    """The files that all of a key's programs share. If read_only, the key's own directory, has limits, they apply."""

    def __init__(self, path: Path, read_only: Path | None = None) -> None:
        self.path, self.read_only, self.boot = path, read_only, _boot_time()[0]
        self.promised = 0  # by this program; a checkpoint reserves at most as much again

    def inherited(self) -> _Record:
        """Rereads the read-only directory, whose limits can be changed through another mount or by another user."""
        if not self.read_only:
            return _Record()
        return _restore(self.read_only, _Record.read(self.read_only / "budget.json"), self.boot)[0]

    def open(self, name: str, mode: str) -> io.FileIO:
        self.path.mkdir(0o700, parents=True, exist_ok=True)
        return io.FileIO(str(self.path / name), mode, opener=lambda p, flags: os.open(p, flags | os.O_CREAT, 0o600))

    def is_read_only(self) -> bool:
        try:
            self.open("budget.json", "r+").close()
        except OSError as e:
            return e.errno in (errno.EACCES, errno.EPERM, errno.EROFS)
        return False

    @contextmanager
    def lock(self, name: str, timeout: float = math.inf) -> Iterator[_Record]:
        with self.open(name, "r+") as file:
            _flock(file, timeout)
            try:
                record = _Record.decode(file.read(MAX_RECORD), file.name)
                record.file = file
                yield record
            finally:
                fcntl.flock(file, fcntl.LOCK_UN)  # a forked child would keep the lock after the close

    @contextmanager
    def budget(self) -> Iterator[_Record]:
        """Yields today's allowance, and stores its changes unless the block raises an exception."""
        with self.lock("budget.json") as stored:
            a, checkpoint = _Record(stored), _Record(stored)
            if stored.condition != "intact" or stored["boot"] != self.boot:
                a, checkpoint = _restore(self.path, stored, self.boot)
            elif not (self.path / "limits.json").exists():
                checkpoint = _Record()  # store recreates the file
            if (inherited := self.inherited())["day"]:
                a.update(_limits(inherited) if a["day"] else inherited)
            elif not a["day"]:
                a.update(perCall=10, perDay=1000)
            a["boot"] = self.boot
            _renew(a)
            changed = _Record(a)
            try:
                yield changed
            except LimitReached:
                self.store(stored, a, checkpoint)
                raise
            self.store(stored, changed, checkpoint)
            self.promised += max(0, changed["promised"] - a["promised"])

    def store(self, stored: _Record, a: _Record, checkpoint: _Record) -> None:
        """Writes an allowance. It first writes a new checkpoint, unless the last one covers the allowance."""
        if a["promised"] > a["reserved"] or any(a[k] != checkpoint[k] for k in a if k != "promised"):
            a["reserved"] = a["promised"] + min(self.promised, a["perDay"] // RESERVE_DIVISOR)
            with self.open("limits.json.tmp", "w") as file:
                if file.write(a.encode()) != MAX_RECORD:
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), file.name)
                os.fsync(file)
            os.replace(self.path / "limits.json.tmp", self.path / "limits.json")
            self.sync_names()
        if a != stored or stored.condition != "intact":
            stored.reset(**a)
        if _limits(a) != _limits(checkpoint):  # release 0.5 reads only this file
            self.sync(stored)

    def append(self, payment: dict[str, str]) -> None:
        with self.open(payment["time"][:10] + ".jsonl", "a") as log:
            written = log.write(b"\n" + json.dumps(payment).encode())  # the newline also ends a torn line
            if (size := log.tell()) == written or size >= LOG_SEGMENT:
                _flock(log, math.inf)
                try:
                    self.prune(log)
                finally:
                    fcntl.flock(log, fcntl.LOCK_UN)

    def prune(self, log: io.FileIO) -> None:
        """Makes room for a log file that is new or full. It deletes the oldest files, and renames a full file."""
        path, own = Path(str(log.name)), os.fstat(log.fileno())
        if not path.exists() or not os.path.samestat(own, path.stat()):  # another program has renamed the file
            return
        size, last = own.st_size, 0
        for other in sorted(set(self.path.glob("*.jsonl")) - {path}, reverse=True):
            if (number := other.stem.removeprefix(path.stem + ".")).isdecimal():
                last = max(last, int(number))
            with suppress(FileNotFoundError):  # another program may have been faster
                size += other.stat().st_size
                if size > MAX_LOG - LOG_SEGMENT:
                    other.unlink()
        if own.st_size >= LOG_SEGMENT:
            path.rename(self.path / f"{path.stem}.{last + 1:06}.jsonl")

    def sync(self, record: _Record) -> None:
        os.fsync(record.file)
        self.sync_names()

    def sync_names(self) -> None:
        directory = os.open(self.path, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)


def _flock(file: io.FileIO, timeout: float) -> None:
    """Locks a file. flock has no timeout, so a thread waits on a duplicate, and releases a lock that comes too late."""
    if timeout == math.inf:
        return fcntl.flock(file, fcntl.LOCK_EX)
    with suppress(BlockingIOError):  # Python 3.12.1 starts no thread in a refill that outlasts the main thread
        return fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    duplicate = os.dup(file.fileno())
    locked = threading.Event()

    def wait() -> None:
        try:
            fcntl.flock(duplicate, fcntl.LOCK_EX)
        finally:
            os.close(duplicate)
        locked.set()

    threading.Thread(target=wait, daemon=True).start()
    if not locked.wait(max(0, timeout)):
        raise PaymentError(f"{file.name!r} is locked by another call")


def _directory_for(own: Path, key: Ed25519PrivateKey) -> _Directory:
    """Returns the directory next to the key, or its substitute if that is read-only."""
    if not (directory := _Directory(own)).is_read_only():
        return directory
    state = Path(os.environ.get("XDG_STATE_HOME") or Path(os.environ.get("HOME", "")) / ".local/state")
    directory = _Directory(state / "edgebft" / f"{public(key).hex()}.spending", own)
    if not state.is_absolute() or directory.is_read_only():
        raise PaymentError(f"cannot write next to the key or to {state}; set XDG_STATE_HOME to the absolute path of a "
                           "writable directory")
    return directory


def _check_limits(budget: _Record, price: int, amount: int) -> None:
    remedy = 'raise it on this machine with "edgebft portal spending limit"'
    per_call, per_day, used = budget["perCall"], budget["perDay"], budget["promised"]
    if price > per_call:
        raise LimitReached(f"the call would cost {price}, and the limit per call is {per_call}; {remedy}")
    if used + amount > per_day:
        raise LimitReached(f"the call needs {amount}, and {used} of the daily limit of {per_day} are used; {remedy}")


def _refusal(status: int, body: bytes) -> Refused:
    problem: dict[str, Any] = {"detail": f"status {status}"}
    with suppress(*MALFORMED):
        problem.update(json.loads(body))
    return Refused({**problem, "status": status, "title": "Refused", "detail": _printable(problem["detail"])})


def _printable(text: object) -> str:
    return "".join(filter(str.isprintable, str(text)[:500]))


def _recently(unix: int) -> bool:
    return abs(time.time() - unix) < RECHECK_INTERVAL


def _u32(n: int) -> bytes:
    return n.to_bytes(4, "big")
