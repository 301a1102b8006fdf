// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh" //lint:allow determinism its keys are made from given bytes only
	"crypto/sha256"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Links are encrypted by the host. What monitors pass on from one node to the other is sealed
// by the ends with AES-256-GCM: the Serve under the secret that the receiver drew for this
// exchange, the KeyResponse, which brings that secret, under a key agreed on by X25519. Every
// key seals one text, so the nonce is zero.

// newPair draws an X25519 key pair.
func newPair(r *rand.Rand) (private, public []byte) {
	private = make([]byte, 32)
	for i := range private {
		private[i] = byte(r.Uint32())
	}
	private[0] &= 0xf8 // X25519 takes no notice of these bits, and proofs have no bits to spare
	private[31] = private[31]&0x3f | 0x40
	return private, publicOf(private)
}

// publicOf returns the public key that belongs to a private one as newPair makes them, else nil.
func publicOf(private []byte) []byte {
	k, err := ecdh.X25519().NewPrivateKey(private)
	if err != nil || private[0]&7 != 0 || private[31]&0xc0 != 0x40 {
		return nil
	}
	return k.PublicKey().Bytes()
}

// sharedKey is the key that two nodes compute from each other's public keys. With a bad public key
// the other node cannot compute it.
func sharedKey(private, public []byte, context protocols.Digest) []byte {
	shared := private
	if k, err := ecdh.X25519().NewPrivateKey(private); err == nil {
		if p, err := ecdh.X25519().NewPublicKey(public); err == nil {
			if s, err := k.ECDH(p); err == nil {
				shared = s
			}
		}
	}
	return boxKey(shared, context)
}

// secretKey seals what answers a KeyResponse.
func (r *rules) secretKey(k *KeyResponse) []byte { return boxKey(k.Secret, k.digest(r.auth)) }

func boxKey(secret []byte, context protocols.Digest) []byte {
	d := sha256.Sum256(text("edgebft/pag/box/").bytes(secret).digest(context))
	return d[:]
}

func aead(key []byte) cipher.AEAD {
	b, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // keys have 32 bytes
	}
	g, err := cipher.NewGCM(b)
	if err != nil {
		panic(err)
	}
	return g
}

// seal encodes and encrypts a message.
func seal(key []byte, m protocols.WireMessage) []byte {
	plain, err := m.MarshalMsg(nil)
	if err != nil {
		panic(err) // our own messages encode
	}
	return aead(key).Seal(nil, make([]byte, 12), plain, nil)
}

// open decrypts and decodes a message, and reports whether that is what it was made from.
func open(key, box []byte, m protocols.WireMessage) bool {
	plain, err := aead(key).Open(nil, make([]byte, 12), box, nil)
	if err != nil {
		return false
	}
	rest, err := m.UnmarshalMsg(plain)
	if err != nil || len(rest) > 0 {
		return false
	}
	again, err := m.MarshalMsg(nil)
	return err == nil && bytes.Equal(again, plain)
}
