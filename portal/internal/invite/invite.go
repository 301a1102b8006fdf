// SPDX-License-Identifier: Apache-2.0

// Package invite implements registrars' invitation codes. A code contains the registrar, the expiry time, the initial
// balance, and a secret derived from these fields and the registrar's key. Registrars therefore store only the codes
// that were used.
//
// An applicant presents the public fields and proves knowledge of the secret with a hash that covers the new key. An
// observer, such as the portal, cannot reuse the proof for another key.
package invite

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	publicFieldsSize = 8 + 8 + 4 + 8
	secretSize       = 16
)

// Invitation holds the public fields of an invitation code.
type Invitation struct {
	// ID is the invitation's random identifier.
	ID [8]byte
	// Registrar is the account that issued the invitation.
	Registrar uint64
	// End is the expiry time by the registrar's clock. It is stored in whole seconds, and must be before the year 2106.
	End time.Time
	// Tokens is the new account's initial balance.
	Tokens uint64
}

func (v *Invitation) encode() []byte {
	b := binary.BigEndian.AppendUint64(v.ID[:], v.Registrar)
	b = binary.BigEndian.AppendUint32(b, uint32(v.End.Unix()))
	return binary.BigEndian.AppendUint64(b, v.Tokens)
}

func (v *Invitation) deriveSecret(seed [32]byte, chain uint32) ([]byte, error) {
	return hkdf.Key(sha256.New, seed[:], binary.BigEndian.AppendUint32(v.encode(), chain), "edgebft/invitation/v1", secretSize)
}

// New returns an invitation code for a marketplace. seed is the registrar's private key.
func New(seed [32]byte, registrar uint64, chain uint32, end time.Time, tokens uint64) (string, error) {
	if s := end.Unix(); s < 0 || s > math.MaxUint32 {
		return "", errors.New("an invitation must expire before the year 2106")
	}
	v := Invitation{Registrar: registrar, End: end, Tokens: tokens}
	if _, err := rand.Read(v.ID[:]); err != nil {
		return "", err
	}
	secret, err := v.deriveSecret(seed, chain)
	return base64.RawURLEncoding.EncodeToString(append(v.encode(), secret...)), err
}

// proof returns the HMAC that an applicant presents instead of the secret.
func proof(secret []byte, chain uint32, key market.Key) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write(binary.BigEndian.AppendUint32([]byte("BFTMKT/newcomer/v1"), chain))
	h.Write(key[:])
	return h.Sum(nil)
}

var errInvalidCode = errors.New("invalid invitation: copy the whole code or link")

// Show converts an invitation code into the credential that an applicant sends to the portal to enrol a new key.
func Show(code string, chain uint32, key market.Key) (string, error) {
	b, err := base64.RawURLEncoding.DecodeString(code)
	if err != nil || len(b) != publicFieldsSize+secretSize {
		return "", errInvalidCode
	}
	return base64.RawURLEncoding.EncodeToString(append(b[:publicFieldsSize:publicFieldsSize], proof(b[publicFieldsSize:], chain, key)...)), nil
}

// Read decodes a credential from Show into the invitation and its proof, without verifying them.
func Read(shown string) (v Invitation, proof []byte, err error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(shown)
	if err != nil || len(b) != publicFieldsSize+sha256.Size {
		return v, nil, errInvalidCode
	}
	v.ID = [8]byte(b)
	v.Registrar = binary.BigEndian.Uint64(b[8:])
	v.End = time.Unix(int64(binary.BigEndian.Uint32(b[16:])), 0)
	v.Tokens = binary.BigEndian.Uint64(b[20:])
	return v, b[publicFieldsSize:], nil
}

// Check verifies a credential from Show with the registrar's private key (seed), and returns the invitation. The error
// messages are worded for the applicant.
func Check(shown string, seed [32]byte, chain uint32, key market.Key, now time.Time) (v Invitation, err error) {
	v, proven, err := Read(shown)
	if err != nil {
		return v, err
	}
	secret, err := v.deriveSecret(seed, chain)
	switch {
	case err != nil:
		return v, err
	case !hmac.Equal(proven, proof(secret, chain, key)):
		return v, errors.New("this invitation is not from the registrar of this marketplace")
	case !now.Before(v.End):
		return v, errors.New("this invitation expired on " + v.End.UTC().Format("2 Jan 2006, 15:04 MST") + ": ask for a new one")
	}
	return v, nil
}

// Verdict returns the bytes that a registrar signs to answer an applicant, either with the draft transaction that opens
// the account or with a refusal.
func Verdict(chain uint32, key market.Key, draft market.Hash, refusal string) []byte {
	b := binary.BigEndian.AppendUint32([]byte("BFTMKT/enrol/v1"), chain)
	return append(append(append(b, key[:]...), draft[:]...), refusal...)
}
