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

// Secret is the plaintext of a credential or access key.
type Secret [32]byte

// Password encodes the secret as a broker password.
func (s Secret) Password() string { return base64.RawURLEncoding.EncodeToString(s[:]) }

// ParsePassword is the inverse of Secret.Password.
func ParsePassword(text string) (s Secret, err error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) != len(s) {
		return s, errors.New("a password is 32 bytes in base64url, which are 43 characters")
	}
	return Secret(b), nil
}

// Credential returns the HPKE info for a secret that a buyer sends to the broker of a topic.
func Credential(chain uint32, topic market.ID, buyer uint64) []byte {
	b := binary.BigEndian.AppendUint32([]byte("BFTMKT/cred/v1"), chain)
	return binary.BigEndian.AppendUint64(append(b, topic[:]...), buyer)
}

// Key returns the HPKE info for the access key that is sent to the winner of an auction.
func Key(auction market.ID) []byte { return append([]byte("BFTMKT/key/v1"), auction[:]...) }

// Seal encrypts a secret to a public key. info comes from Credential or Key. The result has market.SealedSize bytes.
func Seal(to *ecdh.PublicKey, info []byte, s Secret) ([]byte, error) {
	pk, err := hpke.NewDHKEMPublicKey(to)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(pk, hpke.HKDFSHA256(), hpke.AES256GCM(), info, s[:])
}

// Open decrypts a sealed secret. info must be the value that was passed to Seal.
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

// AccountKey converts an account's Ed25519 public key to an X25519 key for Seal. Both encode the same curve point.
func AccountKey(key market.Key) (*ecdh.PublicKey, error) {
	p, err := new(edwards25519.Point).SetBytes(key[:])
	if err != nil {
		return nil, fmt.Errorf("%x is not a valid Ed25519 key", key)
	}
	return ecdh.X25519().NewPublicKey(p.BytesMontgomery())
}

// AccountSecret returns the X25519 private key that matches AccountKey: the first half of the SHA-512 of the Ed25519
// seed.
func AccountSecret(seed [32]byte) (*ecdh.PrivateKey, error) {
	h := sha512.Sum512(seed[:])
	return ecdh.X25519().NewPrivateKey(h[:32])
}
