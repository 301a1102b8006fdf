# SPDX-License-Identifier: Apache-2.0
"""Registers a device, auctions its readings, opens the key that was won, and verifies the sale.

    edgebft portal demo
    python3 marketplace_example.py http://127.0.0.1:8080 edgebft-demo/keys edgebft-demo/cluster/cluster.yaml

It plays everybody, and takes two minutes, the shortest auction of that marketplace.
"""
import base64
import json
import secrets
import sys
from pathlib import Path

from marketplace import DEVICE, OWNER, Portal, account_key, seal_to_account, sha, u64, unseal, validators

url, keys, cluster = sys.argv[1:]
portal = Portal(url)
maker, alice, bob = (
    portal.account(bytes.fromhex(Path(keys, name + ".key").read_text())) for name in ("maker", "alice", "bob")
)
chain = portal.ask("/v1/status")["chain"]

# A device's ID is a prefix of its key's hash. The ledger stores the hash of its description.
secret = secrets.token_bytes(32)
device = sha(account_key(secret))[:16]
thing = json.dumps(
    {
        "@context": "https://www.w3.org/2022/wot/td/v1.1",
        "id": f"urn:edgebft:{chain}:{device.hex()}",
        "title": "Cellar plug",
        "securityDefinitions": {"paid": {"scheme": "basic", "in": "auto"}},
        "security": "paid",
    }
).encode()
portal.ask(f"/v1/things/{sha(thing).hex()}", thing, "PUT", "application/td+json")
model = bytes.fromhex(portal.ask("/v1/models")["items"][0]["model"])
maker.send(
    "DeviceRegister",
    account_key(secret),
    model,
    sha(thing),
    52520,
    13405,
    0,
    [],
    others=[(OWNER, alice.number, alice.seed), (DEVICE, 0, secret)],
)
alice.send("DeviceCheckIn", device, 0, 500, 0, 3_600_000)  # at least 500 for a term of one hour
print("registered", device.hex())

# Bob asks for an hour and bids 800, which nobody sees before all have bid.
now, shortest = portal.ask("/v1/status"), int(portal.ask("/v1/params")["params"]["w_min_ms"])
commit = int(now["time"]) + int(now["behind"]) + shortest + 4000
opened = bob.send(
    "AuctionOpen", device, 1, 1, 500, 0, 3_600_000, commit, commit + shortest + 4000, 0
)  # first price; bids are locked in full
auction, salt = bytes.fromhex(opened["result"]["auction"]), secrets.token_bytes(32)
bob.send(
    "BidCommit",
    auction,
    sha(b"BFTMKT/bid/v1", chain.to_bytes(4, "big"), auction, u64(bob.number), u64(800), salt),
    1000,
)
purpose = b"BFTMKT/key/v1" + auction
for name, event in portal.events(opened["applied"], object=auction.hex()):
    print(name)
    if name == "auctionRevealing":
        bob.send("BidReveal", auction, 800, salt)
    elif name == "auctionAwarded":  # now it is Alice's turn
        winner, key = portal.ask(f"/v1/accounts/{event['account']}"), secrets.token_bytes(32)
        alice.send("KeyDeliver", auction, seal_to_account(bytes.fromhex(winner["key"]), purpose, key), sha(key))
    elif name in ("keyDelivered", "auctionFailed"):
        break

sealed = portal.ask(f"/v1/grants/{device.hex()}/{bob.number}")["sealed"]
won = unseal(bob.seed, purpose, base64.urlsafe_b64decode(sealed + "=="))
print("won", won.hex())

# The record has start u64, end u64, ref id, purchase u8 and keyHash h32.
record = portal.proven(f"/v1/grants/{device.hex()}/{bob.number}", 7, device + u64(bob.number), validators(cluster))
print("proven" if record[33:65] == sha(won) else "this portal lies")
