// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh" //lint:allow determinism keys are derived only from Env.Rand
	"crypto/sha256"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// The host encrypts the links. Messages that monitors relay are also encrypted end to end with AES-256-GCM. The key for
// a KeyResponse comes from an X25519 key agreement, and the key for a Serve from the secret in that KeyResponse. Each
// key encrypts one message, so the nonce is zero.

// newKeyPair generates an X25519 key pair.
func newKeyPair(r *rand.Rand) (private, public []byte) {
	private = make([]byte, 32)
	for i := range private {
		private[i] = byte(r.Uint32())
	}
	// Clamp the key. X25519 ignores these bits, so a proof that contains the key would otherwise be malleable.
	private[0] &= 0xf8
	private[31] = private[31]&0x3f | 0x40
	return private, publicKeyOf(private)
}

// publicKeyOf returns the public key of a clamped X25519 private key, or nil for any other input.
func publicKeyOf(private []byte) []byte {
	k, err := ecdh.X25519().NewPrivateKey(private)
	if err != nil || private[0]&7 != 0 || private[31]&0xc0 != 0x40 {
		return nil
	}
	return k.PublicKey().Bytes()
}

// sharedKey derives an encryption key by X25519 key agreement. If the peer's public key is invalid, it returns a key
// that the peer cannot compute.
func sharedKey(private, public []byte, context protocols.Digest) []byte {
	shared := private
	if k, err := ecdh.X25519().NewPrivateKey(private); err == nil {
		if p, err := ecdh.X25519().NewPublicKey(public); err == nil {
			if s, err := k.ECDH(p); err == nil {
				shared = s
			}
		}
	}
	return deriveKey(shared, context)
}

// serveEncryptionKey returns the key that encrypts the Serve sent in reply to k.
func (r *verifier) serveEncryptionKey(k *KeyResponse) []byte {
	return deriveKey(k.Secret, k.digest(r.auth))
}

func deriveKey(secret []byte, context protocols.Digest) []byte {
	d := sha256.Sum256(digestInput("edgebft/pag/box/").bytes(secret).digest(context))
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

// encryptMessage encodes and encrypts a message.
func encryptMessage(key []byte, m protocols.WireMessage) []byte {
	plain, err := m.MarshalMsg(nil)
	if err != nil {
		panic(err) // generated codecs do not fail
	}
	return aead(key).Seal(nil, make([]byte, 12), plain, nil)
}

// decryptMessage decrypts box into m, and reports whether the plaintext is the canonical encoding of m.
func decryptMessage(key, box []byte, m protocols.WireMessage) bool {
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
