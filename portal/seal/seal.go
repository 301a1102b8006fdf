// SPDX-License-Identifier: Apache-2.0

// Package seal encrypts the secrets that are stored in the public ledger: buyers' credentials for the broker, and
// access keys for auction winners.
//
// A sealed secret is the output of HPKE (RFC 9180) in base mode with X25519, HKDF-SHA256 and AES-256-GCM, without
// additional data: a 32-byte encapsulated key and a 48-byte ciphertext. The HPKE info parameter binds the secret to its
// purpose, so a copy in another transaction cannot be decrypted:
//
//	BFTMKT/cred/v1, chain u32, topic id, buyer u64    the credential of AccessBuy
//	BFTMKT/key/v1, auction id                         the key of KeyDeliver
//
// Accounts have Ed25519 keys. Sealing to an account uses the X25519 key derived from the same private key; see
// [AccountKey].
package seal

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"filippo.io/edwards25519"

	"github.com/edgebft/edgebft/workloads/market"
)

// Secret is what is sealed.
type Secret [32]byte

// Password is the secret as people and programs give it to a broker.
func (s Secret) Password() string { return base64.RawURLEncoding.EncodeToString(s[:]) }

// ParsePassword reads what Password wrote.
func ParsePassword(text string) (s Secret, err error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) != len(s) {
		return s, errors.New("a password is 32 bytes in base64url, which are 43 characters")
	}
	return Secret(b), nil
}

// Credential says that a secret is for the broker that serves a topic, and from a buyer.
func Credential(chain uint32, topic market.ID, buyer uint64) []byte {
	b := binary.BigEndian.AppendUint32([]byte("BFTMKT/cred/v1"), chain)
	return binary.BigEndian.AppendUint64(append(b, topic[:]...), buyer)
}

// Key says that a secret is for the winner of an auction.
func Key(auction market.ID) []byte { return append([]byte("BFTMKT/key/v1"), auction[:]...) }

// Seal closes a secret for whoever has the private key of to. info is Credential or Key. The result has market.SealedSize bytes.
func Seal(to *ecdh.PublicKey, info []byte, s Secret) ([]byte, error) {
	pk, err := hpke.NewDHKEMPublicKey(to)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(pk, hpke.HKDFSHA256(), hpke.AES256GCM(), info, s[:])
}

// Open returns the secret that was sealed for a key, with the same info.
func Open(key *ecdh.PrivateKey, info, sealed []byte) (s Secret, err error) {
	if len(sealed) != market.SealedSize {
		return s, fmt.Errorf("a sealed secret has %d bytes, this has %d", market.SealedSize, len(sealed))
	}
	k, err := hpke.NewDHKEMPrivateKey(key)
	if err != nil {
		return s, err
	}
	b, err := hpke.Open(k, hpke.HKDFSHA256(), hpke.AES256GCM(), info, sealed)
	if err != nil {
		return s, errors.New("cannot decrypt the secret: wrong key, wrong purpose, or modified data")
	}
	return Secret(b), nil
}

// AccountKey returns the key to seal to for the owner of an Ed25519 key: the same point of the curve, as X25519 writes it.
func AccountKey(key market.Key) (*ecdh.PublicKey, error) {
	p, err := new(edwards25519.Point).SetBytes(key[:])
	if err != nil {
		return nil, fmt.Errorf("%x is not a valid Ed25519 key", key)
	}
	return ecdh.X25519().NewPublicKey(p.BytesMontgomery())
}

// AccountSecret returns the private key that belongs to AccountKey, from the seed of the Ed25519 key: the first half of its SHA-512.
func AccountSecret(seed [32]byte) (*ecdh.PrivateKey, error) {
	h := sha512.Sum512(seed[:])
	return ecdh.X25519().NewPrivateKey(h[:32])
}
