# SPDX-License-Identifier: Apache-2.0
"""Opens the sealed secrets of a file, and seals the first one anew, which is printed in hex."""

import json
import sys

from cryptography.hazmat.primitives import hpke  # type: ignore[attr-defined]  # absent from older releases
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

suite = hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)
vectors = json.load(open(sys.argv[1]))
for v in vectors:
    v = {name: bytes.fromhex(text) for name, text in v.items()}
    private = X25519PrivateKey.from_private_bytes(v["private"])
    assert private.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw) == v["to"]
    assert suite.decrypt(v["sealed"], private, info=v["info"]) == v["secret"]
v = {name: bytes.fromhex(text) for name, text in vectors[0].items()}
print(suite.encrypt(v["secret"], X25519PublicKey.from_public_bytes(v["to"]), info=v["info"]).hex(), end="")
