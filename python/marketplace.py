# SPDX-License-Identifier: Apache-2.0
"""A client of an edgebft marketplace. Copy this file next to your program; it needs cryptography (38 or newer).

    from pathlib import Path
    from marketplace import Portal

    alice = Portal("http://127.0.0.1:8080").account(bytes.fromhex(Path("alice.key").read_text()))
    alice.send("Transfer", 13, 250, b"rent")

Private keys stay local. Amounts are in base units, times in ms of ledger time, and ids, keys and hashes are bytes.
See http-api.md and transactions.md in docs/reference, and devices.md and channels.md in docs/marketplace.
"""
import base64
import functools
import hashlib
import hmac
import http.client
import io
import json
import logging
import os
import re
import secrets
import struct
import time
import urllib.error
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

SIZES = {
    "u8": "B",
    "u16": "H",
    "u32": "I",
    "u64": "Q",
    "i16": "h",
    "i32": "i",
    "i64": "q",
    "id": "16s",
    "h32": "32s",
    "pk": "32s",
    "sig": "64s",
}
TYPES = {  # code and fields; copy what else you need from docs/reference/transactions.md
    "AccountOpen": "01 pk u8 u16 u32",
    "Transfer": "02 u64 u64 bytes",
    "DeviceRegister": "11 pk id h32 i32 i32 u32 u16,u32",
    "DeviceCheckIn": "12 id u8 u64 u64 u64",
    "DeviceCheckOut": "13 id",
    "DeviceDescribe": "19 id h32 i32 i32 u32 u16,u32",
    "ReadingAppend": "21 id u64 u64 i64 u16",
    "AuctionOpen": "30 id u8 u8 u64 u64 u64 u64 u64 u32",
    "BidCommit": "32 id h32 u64",
    "BidReveal": "33 id u64 h32",
    "KeyDeliver": "37 id bytes h32",
    "TopicPut": "3a id h32 u8 u64 u64 u16",
    "AccessBuy": "3b id u32 u64 bytes",
    "SessionReserve": "61 id u8 u32 u64 u64",
    "SessionStop": "63 id u64 u64 h32",
    "EnergyOrder": "71 u32 u64 u8 u32 u32",
    "EpcisAnchor": "22 u8 u8 u16 u16 h32 h32 u16 id u64 u64 i16",
    "ShipmentEscrow": "23 id u64 u64 u64 i16 u16",
    "CoverPay": "81 id u32",
    "OwnershipTransfer": "14 id h32 u64 u64",
    "GatewaySet": "1a id u64",
    "DeviceRekey": "1c id pk",
    "ChannelOpen": "50 u64 u64 u64",
    "ChannelDeposit": "51 id u64",
    "ChannelClaim": "52 id u64 sig",
    "ChannelStartSettle": "53 id",
    "ChannelSettle": "54 id",
}
OPTIONAL = {  # how many further u64 fields a type takes from version 5 of the rules on
    "DeviceCheckIn": 1,
    "ChannelOpen": 1,  # from version 6
    "OwnershipTransfer": 1,
    "AccessBuy": 2,
    "ServicePost": 2,
    "ShipmentEscrow": 1,
    "CoverOpen": 1,
}
SENDER, NEW_KEY, OWNER, DEVICE, COUNTERPARTY, ADMINISTRATOR = range(6)  # as what somebody signs
SENDER_FIELD = slice(6, 14)  # in an encoded transaction
MAX_BATCH, MAX_BATCH_BYTES = 1024, 256 << 10  # per request to /v1/batches
MAX_PER_SENDER = 20  # per batch; transactions over an account's rate limit would use up the address's limit
MAX_LAG_MS = 3000  # a portal whose ledger time lags further may be cut off from the validators
# Result codes for an outdated chain (after a restore), nonce, expiry, fee, sequence number or time.
OUTDATED = (103, 106, 107, 108, 109, 221, 222)
BAD_TIMESTAMP = 222  # the result code for a reading that is too far ahead of the ledger's time
MUTE_SECONDS = 8  # a portal that confirms nothing for this long is left; it reports "pending" after 10 seconds
IDLE_SECONDS = 115  # limits the reuse of a connection and of a status; a portal closes idle connections after 120
RELOAD_SECONDS = 600  # limits the reuse of other facts about a portal
MAX_IDLE_CONNECTIONS = 16  # per portal

log = logging.getLogger(__name__)


def sha(*parts):
    return hashlib.sha256(b"".join(parts)).digest()


def u64(n):
    return int(n).to_bytes(8, "big")


def public(secret):
    return secret.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)


def account_key(seed):
    return public(Ed25519PrivateKey.from_private_bytes(seed))


def encode(kinds, values):
    """Writes fields in the way of the ledger. A list is one of tuples: its kind names their fields, with commas."""
    out = b""
    for kind, v in zip(kinds, values, strict=True):
        if kind == "bytes":
            out += struct.pack(">H", len(v)) + v
        elif "," in kind:
            out += struct.pack(">H", len(v)) + b"".join(encode(kind.split(","), x) for x in v)
        elif isinstance(v, bytes) and len(v) != struct.calcsize(SIZES[kind]):
            raise ValueError(f"{v.hex()} has {len(v)} bytes and is no {kind}")
        else:
            out += struct.pack(">" + SIZES[kind], v)
    return out


def encode_payload(kind: str, fields: tuple[object, ...]) -> tuple[int, bytes]:
    """Returns the code and payload of a transaction. Optional fields default to 0, and are omitted if all are 0."""
    code, *kinds = TYPES[kind].split()
    extra, count = list(fields[len(kinds):]), OPTIONAL.get(kind, 0)
    if not len(kinds) <= len(fields) <= len(kinds) + count:
        raise ValueError(f"{kind} takes {len(kinds)} fields and {count} optional ones, not {len(fields)}")
    tail = encode(["u64"] * count, extra + [0] * (count - len(extra))) if any(extra) else b""
    return int(code, 16), encode(kinds, fields[: len(kinds)]) + tail


class Refused(Exception):
    """An error response. problem has the HTTP status, and the ledger's code if the ledger rejected a transaction."""

    def __init__(self, problem):
        super().__init__(problem.get("detail") or problem["title"])
        self.problem = problem
        self.passing = problem["status"] == 429 or problem["status"] >= 500  # the same again may help


def sign_transaction(
    status: dict[str, Any],
    nonce: int,
    fee: int,
    kind: str,
    fields: tuple[object, ...],
    signers: Sequence[tuple[int, int, bytes]],
) -> bytes:
    """Signs a transaction offline. status is from /v1/status; signers are (role, account or 0, seed), sender first."""
    code, payload = encode_payload(kind, fields)
    until = int(status["time"]) + 60_000 - secrets.randbelow(30_000)  # random, so that equal requests get distinct IDs
    tx = struct.pack(">BIBQQQIH", 1, status["chain"], code, signers[0][1], nonce, until, fee, len(payload)) + payload
    signatures = [
        struct.pack(">BQ", role, who) + Ed25519PrivateKey.from_private_bytes(seed).sign(b"BFTMKT/tx/v1" + tx)
        for role, who, seed in sorted(signers)
    ]
    return tx + bytes([len(signatures)]) + b"".join(signatures)


def _uptime() -> float:
    """Returns monotonic seconds. On Linux they include the time during which the device was suspended."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class _Response(http.client.HTTPResponse):
    """A response that calls on_close once, with whether its connection can carry another request."""

    on_close: Callable[[bool], None] | None = None

    def close(self) -> None:
        reusable = self.isclosed() and not self.length and not self.will_close  # the body was read to its end
        on_close, self.on_close = self.on_close, None
        super().close()
        if on_close:
            on_close(reusable)


class _KeepAliveHandler(urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
    """Replaces urllib's handlers, which close each connection. urllib still handles proxies and redirects."""

    def __init__(self) -> None:
        super().__init__()
        self.idle: dict[tuple, list[tuple[float, http.client.HTTPConnection]]] = {}  # with the time of the last use

    def do_open(self, http_class: Any, req: Any, **options: Any) -> http.client.HTTPResponse:
        headers = {name.title(): value for name, value in req.header_items()}
        tunnel, tunnel_headers = req._tunnel_host, {}
        if tunnel and "Proxy-Authorization" in headers:  # the portal must not see the proxy's password
            tunnel_headers["Proxy-Authorization"] = headers.pop("Proxy-Authorization")
        idle = self.idle.setdefault((os.getpid(), http_class, req.host, tunnel), [])  # a forked child has its own
        while True:
            reused = self._take(idle)
            connection = reused or http_class(req.host, **options)
            if tunnel and not reused:
                connection.set_tunnel(tunnel, headers=tunnel_headers)
            try:
                response = self._exchange(connection, req, headers)
            except (OSError, http.client.HTTPException) as e:
                connection.close()
                while other := self._take(idle):  # these have probably failed too
                    other.close()
                if reused and not isinstance(e, TimeoutError):  # it was closed while idle
                    continue
                if isinstance(e, OSError) and not isinstance(e, TimeoutError):
                    raise urllib.error.URLError(e) from e
                raise
            response.on_close = functools.partial(self._release, idle, connection)
            response.url, response.msg = req.full_url, response.reason  # urllib expects these
            return response

    @staticmethod
    def _exchange(connection: Any, request: Any, headers: dict[str, str]) -> Any:
        connection.response_class, connection.timeout = _Response, request.timeout
        if connection.sock:
            connection.sock.settimeout(request.timeout)
        parts: list[bytes] = []
        connection.send = parts.append  # http.client would send the header and the body in separate packets
        try:
            connection.request(request.get_method(), request.selector, request.data, headers,
                               encode_chunked="Transfer-Encoding" in headers)
        finally:
            del connection.send
        connection.send(b"".join(parts))
        return connection.getresponse()

    @staticmethod
    def _take(idle: list[tuple[float, http.client.HTTPConnection]]) -> http.client.HTTPConnection | None:
        while True:
            try:
                used_at, connection = idle.pop()  # atomic, so threads can share the list
            except IndexError:
                return None
            if _uptime() - used_at < IDLE_SECONDS:
                return connection
            connection.close()

    @staticmethod
    def _release(idle: list, connection: http.client.HTTPConnection, reusable: bool) -> None:
        if reusable and len(idle) < MAX_IDLE_CONNECTIONS:
            idle.append((_uptime(), connection))
        else:
            connection.close()


@functools.cache
def _opener() -> urllib.request.OpenerDirector:
    """Returns the default opener of all portals. Like urlopen, it reads the proxy variables at the first request."""
    return urllib.request.build_opener(_KeepAliveHandler)


class _Unconfirmed(Refused):
    """The portal has responded, but without the outcome of a transaction."""

    def __init__(self) -> None:
        super().__init__({"status": 503, "title": "the transaction is unconfirmed"})


class Portal:
    """One portal, or several with commas between their URLs. url is the one in use, and changes only if it fails."""

    def __init__(self, url: str) -> None:
        self.urls = [u.strip().rstrip("/") for u in url.split(",")]
        for u in self.urls:
            if not re.fullmatch(r"https?://(\[\S+\]|[^\s/:]+)(:\d+)?(/\S*)?", u, re.I):
                raise ValueError(f"{u!r} is not a valid portal URL, such as http://127.0.0.1:8080")
        self.url = self.urls[0]
        self.epochs: dict[tuple, tuple] = {}  # the last verified epoch, by the trusted initial validators
        self._genesis = ""
        self._applied = 0  # the highest seen; a portal below it would deny confirmed transactions
        self._chain: int | None = None  # the chain of _applied; a restore starts a new chain at a lower height
        self._former_chains: set[int] = set()
        self._status: dict[str, Any] = {}  # the chain, the ledger time and the uptime at which it was reported
        self._estimate_after = 0.0  # until this uptime, the ledger time is fetched for each transaction
        self._no_batches: dict[str, float] = {}  # by URL: until this uptime, the portal is taken to lack /v1/batches
        self._return_to = ""  # a portal that was left as mute, perhaps only because the validators were down
        self._on_probation = ""  # the portal to which the current transaction has returned

    def open(self, path, body=None, method=None, content="application/octet-stream", timeout=60):
        request = urllib.request.Request(
            self.url + path, body, {"Content-Type": content} if body is not None else {}, method=method
        )
        opener = getattr(urllib.request, "_opener", None) or _opener()  # urllib has no getter for install_opener
        try:
            return opener.open(request, timeout=timeout)
        except urllib.error.HTTPError as e:
            with e:
                text = e.read()
            raise Refused(
                {"status": e.code, "title": e.reason, **(json.loads(text) if text[:1] == b"{" else {})}
            ) from None

    def ask(self, *request, **more):
        """Sends a request, resends it after a failover, and returns the fields of the response."""
        if len(self.urls) > 1:
            more.setdefault("timeout", 15)  # a running portal responds after at most 10 seconds
        if not self._genesis:
            self._fail_over()
        for remaining in reversed(range(len(self.urls))):
            try:
                with self.open(*request, **more) as response:
                    answer = json.load(response)
                if isinstance(answer, dict) and str(answer.get("applied")).isdecimal():
                    self._applied = max(self._applied, int(answer["applied"]))
                return answer
            except Refused as e:
                if e.problem["status"] < 500:
                    raise
                self._drop_status()
                if not (remaining and self._fail_over()):
                    raise
            except (OSError, json.JSONDecodeError, http.client.HTTPException):
                self._drop_status()
                if not (remaining and self._fail_over()):
                    raise

    def _drop_status(self) -> None:
        self._status = {}  # ledger time stands still during an outage, and goes back with a restore

    def _track_chain(self, chain: int, applied: int) -> None:
        """Records the chain of the portal in use. Heights of different chains are not comparable."""
        if self._chain is not None and self._chain != chain:
            self._former_chains.add(self._chain)
            self._applied = applied
            self._drop_status()
        self._chain = chain

    def _current_status(self, fetch: bool = False) -> dict[str, Any]:
        """Returns the chain and the ledger time. It extrapolates a recent time, which saves a request."""
        known, now = self._status, _uptime()
        if known and not fetch and now >= self._estimate_after and now - known["at"] < IDLE_SECONDS:
            return known | {"time": known["time"] + int(1000 * (now - known["at"]))}
        status = self.ask("/v1/status")
        self._track_chain(status["chain"], int(status["applied"]))
        self._status = known = {"chain": status["chain"], "time": int(status["time"]), "at": _uptime()}
        return known

    def _fail_over(self, candidates: Sequence[str] = ()) -> bool:
        """Switches portals if the one in use is down, hangs or lags, and returns whether it did.

        Given candidates, it switches to the first that is up to date, whatever the status of the portal in use.
        """
        if len(self.urls) == 1:
            return False
        min_time = 0
        for url in candidates or [self.url] + [u for u in self.urls if u != self.url]:
            try:
                status = Portal(url).ask("/v1/status", timeout=2)
                genesis, now = status["genesis"], int(status["time"])
                chain, applied = status["chain"], int(status["applied"])
            except Refused as e:
                if url == self.url and e.problem["status"] == 429:
                    return False
                continue
            except (OSError, ValueError, KeyError, http.client.HTTPException):
                continue
            self._genesis = self._genesis or genesis
            if genesis != self._genesis:
                log.warning("%s serves another marketplace; remove it from the list of portals", url)
                continue
            lags = int(status.get("behind", 0)) > MAX_LAG_MS
            if url == self.url:
                self._track_chain(chain, applied)
                if not lags:
                    return False
                min_time = now + MAX_LAG_MS // 2  # if the validators are down, all portals lag equally
                continue
            if self._chain in (None, chain):
                usable = now >= min_time and applied >= self._applied
            else:  # a restore separates the two portals, and the chain that it replaced stands still
                usable = not lags or not min_time and chain not in self._former_chains
            if usable:
                log.warning("switching from portal %s to %s", self.url, url)
                self.url = url
                self._track_chain(chain, applied)
                return True
        return False

    def _retry(self, call: Callable[..., Any], *args: object) -> Any:
        """Repeats an idempotent call until it succeeds or is rejected permanently. Logs each new kind of failure."""
        logged, since = "", _uptime()
        while True:
            url = self.url
            try:
                return call(*args)
            except (Refused, OSError, json.JSONDecodeError, http.client.HTTPException) as e:
                if isinstance(e, Refused) and not e.passing:
                    raise
                if logged != str(e):
                    logged = str(e)
                    log.warning("retrying at %s: %s", self.url, e)
                if isinstance(e, _Unconfirmed):
                    self._drop_status()
                    self._fail_over()
                if self.url != url or isinstance(e, Refused) and e.problem["status"] == 429:
                    since = _uptime()
                elif _uptime() - since >= MUTE_SECONDS:
                    self._leave_mute_portal(responded=isinstance(e, Refused))
                    since = since if self.url == url else _uptime()
            if self.url == url:
                time.sleep(0.5)

    def _leave_mute_portal(self, responded: bool) -> None:
        mute, at = self.url, self.urls.index(self.url)
        others = [u for u in self.urls[at:] + self.urls[:at] if u != mute]
        if others and self._fail_over(others) and responded and mute != self._on_probation:
            self._return_to = self._return_to or mute

    def _begin_write(self) -> None:
        """Returns once to a portal that was left as mute.

        All portals are mute while the validators are down. Without this, such an outage would spread a site's devices
        over its portals, whose requests then contend.
        """
        self._on_probation, self._return_to = self._return_to, ""
        if self._on_probation not in ("", self.url):
            self._fail_over([self._on_probation])

    def minimum_fee(self) -> int:
        """Returns the fee per transaction. Raises ValueError above 100, because a portal could quote any fee."""
        fee = int(self.ask("/v1/params")["params"]["minimum_fee"])
        if fee > 100:
            raise ValueError(f"the portal wants {fee} for a transaction; give fee if that is right")
        return fee

    def post(self, signed):
        """Resends a signed transaction until a certified block holds it. It takes effect only once."""
        self._begin_write()
        return self._retry(self._post_once, signed)

    def _post_once(self, signed: bytes) -> dict[str, Any]:
        answer = self.ask("/v1/transactions", signed)
        if not answer["certified"]:
            raise _Unconfirmed
        return answer

    def post_batch(self, transactions: Iterable[bytes]) -> list[dict[str, Any]]:
        """Resends any number of signed transactions until each is certified or rejected.

        Returns an entry for each, in order: its status is 200, or it has a problem.
        """
        pending, results = dict(enumerate(transactions)), {}
        for i, tx in pending.items():
            if len(tx) > 0xFFFF:
                raise ValueError(f"transaction {i} has {len(tx)} bytes, but the limit is 65535; nothing was sent")
        self._begin_write()
        while pending:
            size = 0
            sent: list[int] = []
            senders: Counter[bytes] = Counter()
            for i, tx in pending.items():
                if len(sent) == MAX_BATCH or size + 2 + len(tx) > MAX_BATCH_BYTES:
                    break
                senders[tx[SENDER_FIELD]] += 1
                if senders[tx[SENDER_FIELD]] <= MAX_PER_SENDER:
                    size += 2 + len(tx)
                    sent.append(i)
            unfinished = set()  # senders; a nonce gap (107) after an unfinished transaction closes on a retry
            for i, entry in zip(sent, self._retry(self._post_batch_once, [pending[i] for i in sent])):
                sender, gap = pending[i][SENDER_FIELD], entry.get("problem", {}).get("code") == 107
                if entry["status"] in (202, 429, 503) or gap and sender in unfinished:
                    unfinished.add(sender)
                else:
                    results[i] = entry
                    del pending[i]
            if unfinished and not self._fail_over():
                time.sleep(0.5)
        return [results[i] for i in sorted(results)]

    def _post_batch_once(self, transactions: list[bytes]) -> list[dict[str, Any]]:
        """Returns the entries of the first transactions, at least one. Raises if the portal has confirmed nothing."""
        if _uptime() < self._no_batches.get(self.url, 0):
            return self._post_singly(transactions)
        try:
            answer = self.ask("/v1/batches", b"".join(encode(["bytes"], [tx]) for tx in transactions))
        except Refused as e:
            if e.problem["status"] != 404:
                raise
            self._no_batches[self.url] = _uptime() + RELOAD_SECONDS
            return self._post_singly(transactions)
        entries = answer["results"]
        if len(entries) != len(transactions):
            raise ValueError(f"the portal returned {len(entries)} results for {len(transactions)} transactions")
        if all(entry["status"] in (202, 503) for entry in entries):
            raise _Unconfirmed
        if self._status and "time" in answer:  # portals before 0.6 omit it
            self._status = self._status | {"time": int(answer["time"]), "at": _uptime()}
        return entries

    def _post_singly(self, transactions: list[bytes]) -> list[dict[str, Any]]:
        """Is like _post_batch_once, for portals before 0.5. It stops at the first transaction without an outcome."""
        entries: list[dict[str, Any]] = []
        for tx in transactions:
            try:
                answer = self._post_once(tx)
                entries.append({"status": 200} | ({"result": answer["result"]} if "result" in answer else {}))
            except (Refused, OSError, json.JSONDecodeError, http.client.HTTPException) as e:
                if isinstance(e, Refused) and not e.passing and "code" in e.problem:
                    entries.append({"status": e.problem["status"], "problem": e.problem})
                elif entries:
                    break
                else:
                    raise
        return entries

    def append_readings(self, values: Mapping["Device", int], unit: int) -> dict["Device", Refused]:
        """Appends one reading per device to the ledger, in batches. Waits out outages, and returns the rejections."""
        pending = list(values)
        rejected: dict[Device, Refused] = {}
        blocked: list[Device] = []  # their rejected readings could not be earlier, because of the previous ones
        for attempt in range(3):  # bounded, because a rejection can cost a fee
            reloaded = [d for d in pending if not d._loaded]
            for device in pending:
                rejected.pop(device, None)
                try:
                    self._retry(device._load)
                except Refused as e:
                    rejected[device] = e
            status = self._retry(self._current_status, attempt > 0)
            self._ignore_misdated([d for d in reloaded if d._time > status["time"]])
            ahead = max((d._time + 1 for d in blocked), default=0)
            if 0 < ahead - status["time"] <= 1000 * IDLE_SECONDS:
                log.warning("waiting until the ledger's time has advanced by %d ms", ahead - status["time"])
                while status["time"] < ahead:
                    time.sleep(1)
                    status = self._retry(self._current_status, True)
            batch = {d: d._sign_reading(status, values[d], unit) for d in pending if d not in rejected}
            pending, blocked = [], []
            for device, entry in zip(batch, self.post_batch(batch.values())):
                if entry["status"] == 200:
                    device._confirm()
                    continue
                rejected[device] = Refused(entry["problem"])
                if entry["problem"].get("code") in OUTDATED:
                    pending.append(device)
                if entry["problem"].get("code") == BAD_TIMESTAMP:  # ledger time has stopped, or advances in long steps
                    self._estimate_after = _uptime() + RELOAD_SECONDS
                    if device._time > status["time"]:
                        blocked.append(device)
            if not pending:
                break
        return rejected

    def _ignore_misdated(self, devices: list["Device"]) -> None:
        """Clears the time of each previous reading that the ledger ignores, because its clocks were set back since.

        A reading that is merely ahead of ledger time still counts, because it may have the validators' wall-clock time.
        """
        if not devices:
            return
        status = self._retry(self.ask, "/v1/status")
        drift = int(self._retry(self.ask, "/v1/params")["params"]["reading_drift_ms"])
        latest = int(status["time"]) + int(status.get("paused", 0)) + drift
        for device in devices:
            if device._time > latest:
                device._time = 0

    def events(self, after=None, **which):
        """Yields name and fields of what happens, for ever, from behind an event or the applied of an answer on."""
        after, connected = after or self.ask("/v1/status")["applied"], False
        while True:
            try:
                with self.open("/v1/events?" + urllib.parse.urlencode({**which, "after": after})) as stream:
                    connected, event = True, {}
                    for line in stream:
                        if line != b"\n":
                            field, _, value = line.decode().strip().partition(": ")
                            event[field] = value
                            continue
                        after = event.get("id", after)  # only now is the event here as a whole
                        if "data" in event:
                            yield event["event"], json.loads(event["data"])
                        event = {}
            except Refused as e:
                if not e.passing or not connected:  # a stream that just broke may still count as open
                    raise
            except (OSError, http.client.HTTPException):
                pass
            if not self._fail_over():
                time.sleep(0.5)

    def account(self, seed):
        return Account(self, seed)

    def proven(self, path, table, key, validators):
        """Returns a record's bytes, or None if it is absent, verified against the validators' signatures."""
        try:
            answer = self.ask(path + "?proof=1")
        except Refused as e:
            answer = e.problem
            if "proof" not in answer:
                raise
        keys, f, cluster = validators
        want = int(answer["proof"]["certificate"]["epoch"])
        epoch, members, f = self.epochs.get((cluster, *keys), (0, list(enumerate(keys)), f))
        while epoch < want:
            links = self.ask(f"/v1/epochs?from={epoch}")["links"]
            must(links)
            for link in links[: want - epoch]:
                epoch, members, f = self.epochs[(cluster, *keys)] = follow(link, epoch, members, f, cluster)
        return check(
            answer["proof"], table, key, [k for _, k in members], f, cluster, epoch, [number for number, _ in members]
        )


class Account:
    """Who has a key. One program at a time sends for an account."""

    def __init__(self, portal, seed):
        self.portal, self.seed = portal, seed
        self.number = int(portal.ask("/v1/accounts?key=" + account_key(seed).hex())["account"])

    def send(self, kind, *fields, others=(), fee=None):
        """Signs and sends a transaction, and returns its receipt. others are co-signers: (role, account or 0, seed)."""
        # It signs only once, so it cannot cache the nonce. A portal could execute a transaction and report an outdated
        # nonce, and a second signature would then pay twice.
        if fee is None:
            fee = self.portal.minimum_fee()
        status, me = self.portal._current_status(fetch=True), self.portal.ask(f"/v1/accounts/{self.number}")
        signers = [(SENDER, self.number, self.seed), *others]
        return self.portal.post(sign_transaction(status, int(me["nonce"]) + 1, fee, kind, fields, signers))

    def broker_password(self, address: str, broker_key: bytes) -> str:
        """Returns the MQTT password for the account's grants. Only the broker with this address and key accepts it."""
        if not address.startswith(("mqtt://", "mqtts://")):
            raise ValueError(f"{address!r} is not a valid broker address, such as mqtts://plug.example:8883")
        own = X25519PrivateKey.from_private_bytes(hashlib.sha512(self.seed).digest()[:32])
        shared = own.exchange(X25519PublicKey.from_public_bytes(broker_key))
        account = struct.pack(">IQ", self.portal.ask("/v1/status")["chain"], self.number)
        secret = mac(mac(b"", shared), b"edgebft/account-password/v1", account, address.encode(), b"\1")
        return base64.urlsafe_b64encode(secret).rstrip(b"=").decode()

    def open_channel(self, device: "bytes | str", deposit: int) -> "Channel":
        """Locks a deposit in a new payment channel to a device that sells single readings."""
        device = bytes.fromhex(device) if isinstance(device, str) else device
        offer = self.portal.ask(f"/v1/devices/{device.hex()}/offer")
        price = int(offer["price"])
        if deposit < price:
            raise ValueError(f"a deposit of {deposit} buys no reading; deposit at least the price, {price}")
        recorded = price if "owner" in offer else 0  # rules before version 6 reject the field
        opened = self.send("ChannelOpen", int(offer["payee"]), deposit, int(offer["settleMs"]), recorded)
        return Channel(self, bytes.fromhex(opened["result"]["channel"]), price)

    def channels(self) -> list["Channel"]:
        """Returns the channels in which the account has a deposit."""
        return [Channel(self, bytes.fromhex(c["channel"])) for c in self._channel_records()]

    def _channel_records(self) -> list[dict[str, Any]]:
        found, after = [], ""
        while True:
            page = self.portal.ask(f"/v1/accounts/{self.number}/channels?limit=500{after}")
            for c in page["items"]:
                if int(c["payer"]) == self.number and c["state"] != "closed":
                    found.append(c)
            if not page.get("next"):
                return found
            after = "&after=" + page["next"]


class Device:
    """A registered device. It stores only its key: the ledger has its nonce and its last sequence number.

    Without device_id, the first request looks the ID up by the key, which may have been replaced since registration.
    fee defaults to Portal.minimum_fee.
    """

    def __init__(self, portal: Portal, seed: bytes, device_id: bytes = b"", fee: int | None = None) -> None:
        self.portal, self.seed, self.key, self.fee = portal, seed, account_key(seed), fee
        self.id = device_id or sha(self.key)[:16]
        self._identified = bool(device_id)
        self._loaded = False  # whether the following fields match the ledger
        self._account = self._nonce = self._sequence = self._time = self._fee = 0

    def append(self, value: int, unit: int) -> int:
        """Appends a reading to the ledger once, and returns its sequence number. The device's key needs an account."""
        if rejected := self.portal.append_readings({self: value}, unit):
            raise rejected[self]
        return self._sequence

    def mqtt_login(self) -> tuple[str, str, str]:
        """Returns the address of the current portal's broker, a user name, and a password valid for 30 minutes."""
        self._identify()
        status = self.portal.ask("/v1/status")
        if not (broker := status.get("broker")):
            raise ValueError(f"the portal {self.portal.url} has no MQTT broker; start it with --mqtt")
        expiry = int(status["time"]) + int(status.get("behind", 0)) + 1_800_000  # ledger time, not Unix time
        fields = encode(["u32", "id", "pk", "u64"], [status["chain"], self.id, bytes.fromhex(broker["key"]), expiry])
        message = b"BFTMKT/pass/v1" + fields + broker["address"].encode()
        signature = Ed25519PrivateKey.from_private_bytes(self.seed).sign(message)
        return broker["address"], self.id.hex(), base64.urlsafe_b64encode(u64(expiry) + signature).decode()

    def _identify(self) -> None:
        if self._identified:
            return
        try:
            self.id = bytes.fromhex(self.portal.ask("/v1/device-keys/" + self.key.hex())["device"])
            self._identified = True
        except Refused as e:
            if e.problem["status"] != 404:  # 404: the device is not registered yet, or the portal lacks this route
                raise

    def _fetch(self, path: str, if_absent: str) -> dict[str, Any]:
        try:
            return self.portal.ask(path)
        except Refused as e:
            if e.problem["status"] != 404 or "applied" not in e.problem:  # an unknown route has no height
                raise
            raise Refused({**e.problem, "detail": "the device " + if_absent}) from None

    def _load(self) -> None:
        if self._loaded:
            return
        account = self._fetch("/v1/accounts?key=" + self.key.hex(), "has no account; run edgebft portal register")
        self._identify()
        record = self._fetch("/v1/devices/" + self.id.hex(), "is not registered; run edgebft portal register")
        self._account, self._nonce = int(account["account"]), int(account["nonce"])
        self._sequence, self._time = int(record["readSeq"]), int(record["readTime"])
        self._fee = self.portal.minimum_fee() if self.fee is None else self.fee
        self._loaded = True

    def _sign_reading(self, status: dict[str, Any], value: int, unit: int) -> bytes:
        if not isinstance(value, int) or not -2**63 <= value < 2**63:
            raise ValueError(f"{value!r} is not a valid reading; round or scale it to a signed 64-bit integer")
        self._loaded, self._time = False, max(int(status["time"]), self._time + 1)
        fields = (self.id, self._sequence + 1, self._time, value, unit)
        signers = [(SENDER, self._account, self.seed)]
        return sign_transaction(status, self._nonce + 1, self._fee, "ReadingAppend", fields, signers)

    def _confirm(self) -> None:
        self._loaded, self._nonce, self._sequence = True, self._nonce + 1, self._sequence + 1


@dataclass(frozen=True)
class Sale:
    """A reading and its Unix time in ms. count readings have cost cum in total; the next costs price."""

    value: float
    time: int
    count: int
    cum: int
    price: int


class Channel:
    """The payer's end of a payment channel. It needs no storage: the device returns the payer's largest promise.

    max_price limits the price of a reading, and defaults to the price at the opening. If the ledger has no record of
    that price, it defaults to the first price that the device quotes.
    """

    def __init__(self, account: Account, channel: bytes, max_price: int = 0) -> None:
        self.account, self.id = account, channel
        self._path = "/v1/channels/" + channel.hex()
        self._key = Ed25519PrivateKey.from_private_bytes(account.seed)
        self._prefix = b"BFTMKT/promise/v1" + struct.pack(">I", account.portal.ask("/v1/status")["chain"]) + channel
        self._last: Sale | None = None
        self._deposit = 0
        self.max_price = max_price or int(self.record().get("price", 0))

    def record(self) -> dict[str, str]:
        """Fetches the channel's ledger record."""
        return self.account.portal.ask(self._path)

    def last(self) -> Sale:
        """Fetches the latest sale at no cost. Its count is 0 if there was none."""
        return self._promise(0)

    def pay(self, timeout: float = 60) -> Sale:
        """Buys one new reading, retrying for timeout seconds. Neither a retry nor a call after an error pays twice."""
        deadline = time.monotonic() + timeout
        signed: set[int] = set()  # a device may refuse a promise and still keep it
        before = None
        while True:
            try:
                cum = self._next()
                signed.add(cum)
                before, sale = self._last or before, self._promise(cum)
                if sale.cum and sale.cum in signed:  # otherwise the reply has only the current total
                    if not sale.count or before and (sale.count, sale.time) == (before.count, before.time):
                        raise ValueError("the device used the promise for a call on the same channel; buy again")
                    return sale
                continue
            except Refused as e:
                repriced = e.problem["status"] == 402
                if repriced:
                    self._last = None
                if not (e.passing or repriced) or time.monotonic() >= deadline:
                    raise
            except (OSError, http.client.HTTPException):
                if time.monotonic() >= deadline:
                    raise
            time.sleep(0.25)

    def close(self) -> dict[str, str]:
        """Asks the device to claim, and otherwise starts the settlement period. Returns the ledger record."""
        try:
            self._promise(0, "/close")
        except (Refused, OSError, ValueError, http.client.HTTPException):
            pass  # the ledger has the outcome
        try:
            if self.record()["state"] == "open":
                self.account.send("ChannelStartSettle", self.id)
        except Refused:
            if self.record()["state"] == "open":
                raise
        return self.record()

    def _next(self) -> int:
        last = self._last
        if last is None:
            return 0  # fetches the total and the price
        if last.price > self.max_price:
            self._last = None
            raise ValueError(f"a reading costs {last.price}; raise max_price ({self.max_price}) or close the channel")
        cum = last.cum + last.price
        if cum > self._deposit:
            self._deposit = int(self.record()["deposit"])
        if cum > self._deposit:
            raise ValueError(f"the deposit of {self._deposit} is spent; send ChannelDeposit or close the channel")
        return cum

    def _promise(self, cum: int, route: str = "/promises") -> Sale:
        body = json.dumps({"cum": str(cum), "signature": self._key.sign(self._prefix + u64(cum)).hex()})
        reply = self.account.portal.ask(self._path + route, body.encode(), content="application/json")
        sale = Sale(float(reply["value"]), *(int(reply[name]) for name in ("time", "count", "cum", "price")))
        try:
            self._key.public_key().verify(bytes.fromhex(reply["signature"]), self._prefix + u64(sale.cum))
            valid = sale.cum >= cum and sale.price > 0
        except InvalidSignature:
            valid = False
        if not valid:
            raise ValueError("the device's reply does not match your promises; close the channel")
        self._last, self.max_price = sale, self.max_price or sale.price
        return sale


def validators(file, f=None):
    """Returns the validators' keys, the number of tolerated faults and the cluster ID, from a cluster.yaml.

    f defaults to the value in an adjacent scenario.yaml or genesis.yaml. Without either it is the largest that any
    protocol allows, (n-1) // 2: too large a value rejects valid proofs, but too small a value accepts forged ones.
    """
    text = Path(file).read_text(encoding="utf-8-sig")
    replicas = re.search(r"^replicas:.*\n((?:[ #-].*\n?|\n)*)", text, re.M)  # others have keys, too
    cluster = re.search(r"^cluster: (\d+)", text, re.M)
    if not replicas or not cluster:
        raise ValueError(f"{file} is not a valid cluster.yaml: it needs the keys cluster and replicas")
    keys = [bytes.fromhex(k) for k in re.findall(r'^[^#\n]*\bverify: "?(\w+)', replicas[1], re.M)]
    for other in map(Path(file).with_name, ("scenario.yaml", "genesis.yaml")):
        if f is None and other.exists() and (stated := re.search(r"^f: +(\d+)", other.read_text("utf-8-sig"), re.M)):
            f = int(stated[1])
    if f is None:
        f = (len(keys) - 1) // 2
    if not 0 <= 2 * f < len(keys):
        raise ValueError(f"f = {f} is not valid for the {len(keys)} validators in {file}; there must be at least 2f+1")
    return keys, f, int(cluster[1])


def must_exceed(signers, f):
    if len(signers) <= f:
        raise ValueError(
            f"the validators did not certify this: {len(signers)} signed, and f = {f} needs {f + 1}; "
            "if the genesis states a smaller f, pass it to validators()"
        )


def must(good):
    if not good:
        raise ValueError("the validators did not certify this")


def signed(key, number, signature, cluster, kind, digest, path):
    """Says whether a validator has signed a digest."""
    message = (
        b"edgebft/1s\2"
        + u64(cluster)
        + kind
        + struct.pack(">Ii", number, -1)
        + digest
        + struct.pack(">I", len(path))
        + path
    )
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(bytes.fromhex(signature), message)
        return True
    except InvalidSignature:
        return False


def unpack(data):
    """Reads one value of MessagePack from a stream, as far as records need it. Numbers with a sign are read without."""
    first = data.read(1)[0]

    def number(size):
        return int.from_bytes(data.read(size), "big")

    if first < 0x80 or first >= 0xE0:
        return first
    if 0xCC <= first <= 0xD3:
        return number(1 << first % 4)
    if first < 0xA0 or first in (0xDC, 0xDD):
        return [unpack(data) for _ in range(first % 16 if first < 0xA0 else number(2 << first % 2))]
    return data.read(first % 32 if first < 0xC0 else number(1 << first - (0xC4 if first < 0xD9 else 0xD9)))


def follow(link, epoch, members, f, cluster):
    """Verifies the handover by members, a list of (number, key). Returns the next epoch, its members and its f."""
    record, keys = bytes.fromhex(link["record"]), dict(members)
    digest = sha(
        b"edgebft/epoch/handover/v1",
        u64(epoch),
        u64(link["applied"]),
        bytes.fromhex(link["state"]),
        sha(b"edgebft/epoch/record/v1", record),
    )
    must_exceed(
        {
            n
            for s in link["signatures"]
            if (n := s["validator"]) in keys
            and signed(keys[n], n, s["signature"], cluster, b"\x09\4", digest, b"members")
        },
        f,
    )
    fields = unpack(io.BytesIO(record))
    return epoch + 1, [(m[0], m[3]) for m in fields[6]], fields[2]


def check(proof, table, key, keys, f, cluster, epoch=0, numbers=None):
    """Returns a record's bytes, or None if it is proven absent. Raises if the proof is invalid for this epoch."""
    h = bytes.fromhex
    path, node, value = sha(bytes([table]), key), bytes(32), None
    if "value" in proof:
        value = h(proof["value"])
        node = sha(b"\0", path, sha(value))
    elif "other" in proof:  # another record stands where this one would
        other, free = h(proof["other"]["path"]), 256 - len(proof["siblings"])
        must(other != path and int.from_bytes(other, "big") >> free == int.from_bytes(path, "big") >> free)
        node = sha(b"\0", other, h(proof["other"]["value"]))
    for depth, sibling in reversed(list(enumerate(proof["siblings"]))):
        right = path[depth // 8] >> 7 - depth % 8 & 1
        node = sha(b"\1", h(sibling), node) if right else sha(b"\1", node, h(sibling))
    c = proof["certificate"]
    must(int(c["epoch"]) == epoch and sha(b"\2", u64(proof["leaves"]), node) == h(c["root"]))
    if c["epoch"] == "0" and not any(h(c["state"])):
        digest = sha(b"edgebft/certificate/v1", u64(c["applied"]), h(c["block"]), h(c["root"]))
    else:
        digest = sha(
            b"edgebft/certificate/v2", u64(c["epoch"]), u64(c["applied"]), h(c["block"]), h(c["root"]), h(c["state"])
        )
    numbers, label = numbers or range(len(keys)), b"e%d" % epoch if epoch else b""
    must_exceed(
        {
            n
            for s in c["signatures"]
            if (n := s["validator"]) in range(len(keys))
            and signed(keys[n], numbers[n], s["signature"], cluster, b"\1\4", digest, label)
        },
        f,
    )
    return value


# Secrets are sealed with HPKE (RFC 9180) in base mode: X25519, HKDF-SHA256, AES-256-GCM.
def mac(key, *parts):
    return hmac.digest(key, b"".join(parts), "sha256")


def extract(suite, salt, label, secret):
    return mac(salt, b"HPKE-v1", suite, label, secret)


def expand(suite, key, label, info, size):
    return mac(key, size.to_bytes(2, "big"), b"HPKE-v1", suite, label, info, b"\1")[:size]


def cipher(shared, sender, receiver, info):
    """Returns key and nonce of one message."""
    kem, suite = b"KEM\0\x20", b"HPKE\0\x20\0\1\0\2"
    secret = expand(kem, extract(kem, b"", b"eae_prk", shared), b"shared_secret", sender + receiver, 32)
    context = b"\0" + extract(suite, b"", b"psk_id_hash", b"") + extract(suite, b"", b"info_hash", info)
    secret = extract(suite, secret, b"secret", b"")
    return AESGCM(expand(suite, secret, b"key", context, 32)), expand(suite, secret, b"base_nonce", context, 12)


def seal(receiver, info, secret):
    """Closes a secret for whoever has an X25519 key."""
    once = X25519PrivateKey.generate()
    key, nonce = cipher(once.exchange(X25519PublicKey.from_public_bytes(receiver)), public(once), receiver, info)
    return public(once) + key.encrypt(nonce, secret, b"")


def seal_to_account(account, info, secret):
    """Seals a secret to an account's Ed25519 key, converted to X25519."""
    p, y = 2**255 - 19, int.from_bytes(account, "little") & 2**255 - 1
    return seal(((1 + y) * pow(1 - y, -1, p) % p).to_bytes(32, "little"), info, secret)


def unseal(seed, info, sealed):
    """Opens what was sealed for the account with this seed."""
    mine = X25519PrivateKey.from_private_bytes(hashlib.sha512(seed).digest()[:32])
    key, nonce = cipher(mine.exchange(X25519PublicKey.from_public_bytes(sealed[:32])), sealed[:32], public(mine), info)
    return key.decrypt(nonce, sealed[32:], b"")
