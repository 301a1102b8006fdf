# SPDX-License-Identifier: Apache-2.0
"""The steps of TestPayerInPython. Arguments: step, portal, key file and device. The price is 2, and the fee is 1."""
import os
import shutil
import sys
import tracemalloc
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from tempfile import TemporaryDirectory
from unittest import TestCase
from unittest.mock import patch

import payer

step, portal, key_file, device = sys.argv[1:]
bob = payer.Payer(portal, key_file)
raises = TestCase().assertRaisesRegex


def buy(path="/echo", body=b"sunny", **options):
    response = bob.call(device, path, body, **options)
    assert (response.status, response.body.read(), response.price) == (200, body, 2), response
    return response


def edit(name, **fields):
    with bob._files.lock(name) as record:
        old = dict(record)
        record.save(**fields)
    return old


def refusals():
    buy("/é x?a=b c", b"", method="HEAD")
    for path, status in ("/free", 200), ("/missing", 404):
        response = bob.call(device, path)
        assert (response.status, response.price) == (status, 0), response
    for path, kind, reason in [
        ("/valve", payer.Refused, "owner"), ("/free/../echo", payer.Refused, "could leave"),
        ("/../echo", payer.Refused, "could leave"), ("/expensive", payer.LimitReached, "per call is 10"),
        ("echo", ValueError, "valid request"), ("/100%", ValueError, "valid request"),
    ]:
        raises(kind, reason, bob.call, device, path)
    raises(ValueError, "valid header", buy, headers={"A": "b\r\nC: d"})
    raises(ValueError, "exceeds", buy, body=bytes(payer.MAX_BODY + 1))
    raises(ValueError, "device ID", bob.call, "../budget", "/")
    raises(payer.PaymentError, "check the ID", bob.call, bytes(16), "/")
    buy()
    with patch.object(payer._Channel, "promise", side_effect=AssertionError):
        assert b"routes" in bob.call(device, "/.edgebft/terms").body.read()
    old = edit("budget.json", perDay=1)
    raises(payer.LimitReached, "daily limit", buy)
    edit("budget.json", **old)

    state = bob._device(device)
    state.confirm_after = 0
    with patch.object(state, "ask", return_value={"promise": "01" * 88, "closed": False}):
        raises(payer.PaymentError, "never promised", buy)
    state.peer = state.peer | {"key": "01" * 32}
    raises(payer.Unreachable, "not the device's key.*through.*not the device's key", state.dial)
    [channel] = payer.Portal(portal).account(bob._seed).channels()
    channel.last()
    buy()  # rereads the key
    raises(ValueError, "for a call", channel.pay)

    old = edit(device + ".device.json", revoked=True, applied=1 << 60)  # the portal now lags
    assert old["applied"]
    raises(payer.PaymentError, "was revoked", state.find, True)
    edit(device + ".device.json", **old)


def lose_responses(count):
    load, lost = payer._Reply.load, iter(range(count))

    def load_and_fail(reply, *limit):
        load(reply, *limit)
        if "Edgebft-Price" in reply.headers and next(lost, None) is not None:
            raise ConnectionResetError

    return patch.object(payer._Reply, "load", load_and_fail)


def retries():
    with lose_responses(1):
        assert buy().headers["Edgebft-Replay"]
    with lose_responses(1), patch.object(payer, "RETRY_TIME", 0), raises(payer.OutcomeUnknown, "repeat") as caught:
        buy()
    again = bob.call(device, "/echo", b"sunny", headers={"idempotency-key": caught.exception.key})
    assert (again.body.read(), again.price) == (b"sunny", 0), again
    with lose_responses(1), patch.object(payer, "RETRY_TIME", 0):
        raises(payer.OutcomeUnknown, "repeat", buy)  # Go confirms this call


def streams():
    print(buy(body=bytes(range(256)) * 1000).via)
    tracemalloc.start()
    with bob.stream(device, "/large") as response:
        assert sum(map(len, iter(lambda: response.body.read(65536), b""))) == 4 << 20 and response.price == 2
    assert tracemalloc.get_traced_memory()[1] < 1 << 20
    tracemalloc.stop()
    with bob.stream(device, "/large") as response:  # abandoned, and charged
        raises(payer.PaymentError, "in sequence", buy)
    raises(ConnectionError, "incomplete", response.body.read)
    with bob.stream(device, "/truncated") as response:
        raises(ConnectionError, "incomplete|closed", response.body.read)


def tunnel():
    old = edit(device + ".device.json", address="without a port")
    streams()
    edit(device + ".device.json", **old)


def proxy() -> None:
    """The tunnel asks the environment's proxy, which refuses here, unless no_proxy lists the portal."""
    requests = []

    class Proxy(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            requests.append((self.path, self.headers["Proxy-Authorization"]))
            self.send_error(403)

    with HTTPServer(("127.0.0.1", 0), Proxy) as server, ThreadPoolExecutor(1) as pool:
        address, host = f"http://bob:p%40ss@127.0.0.1:{server.server_port}", portal.removeprefix("http://")
        server.timeout = 60
        for scheme in "http", "https":
            with patch.dict(os.environ, {scheme + "_proxy": address, "no_proxy": ""}):
                pool.submit(server.handle_request)
                raises(OSError, "Tunnel connection failed: 403", payer._Tunnel, f"{scheme}://{host}/tunnel")
    assert requests == [(host, "Basic Ym9iOnBAc3M=")] * 2, requests
    with patch.dict(os.environ, http_proxy=address, no_proxy="127.0.0.1"):
        payer._Tunnel(f"{portal}/v1/devices/{device}/tunnel").close()


def threads():
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(buy, ["/echo"] * 15))


def replacement():
    name = device + ".channel.json"
    for max_lag, replaced in (-1, False), (payer.MAX_LAG_MS, True):
        old = edit(name, opened=1, deposit=0)
        with patch.object(payer, "MAX_LAG_MS", max_lag):
            buy()
        assert (edit(name)["channel"] != old["channel"]) == replaced
    [channel] = payer.Portal(portal).account(bob._seed).channels()
    channel.close()
    with patch.object(payer._Funding, "finish_opening", side_effect=KeyboardInterrupt):
        raises(KeyboardInterrupt, "", buy)  # Go sends the stored transaction
    assert edit(name)["opening"]


def recovery() -> None:
    """Finds the channel and its total with the key alone."""
    name = device + ".channel.json"
    channel = edit(name)["channel"]
    with TemporaryDirectory() as directory:
        stateless = payer.Payer(portal, shutil.copy(key_file, directory))
        stateless._files.path.joinpath(name).write_text('{"vers')
        raises(payer.LimitReached, "maximum price is 1", stateless.call, device, "/echo",
               headers={"Edgebft-Max-Price": "1"})
        assert stateless.call(device, "/missing").status == 404
        with stateless._files.lock(name) as found, stateless._files.budget() as budget:
            assert (found["channel"], found["total"], budget["promised"]) == (channel, edit(name)["total"], 2), found
        stateless.close()


globals()[step]()
bob.close()
