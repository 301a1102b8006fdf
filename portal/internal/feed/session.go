// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"encoding/base64"
	"encoding/binary"
	"errors"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Session lets an account read its purchased topics over HTTP, without a broker password. It is signed with the
// account's key, is valid for only one portal address, and must expire within PassMS.
type Session struct {
	Account uint64
	// End is the expiry time (exclusive), in ms of ledger time.
	End uint64
	Sig market.Sig
}

// sessionMessage returns the bytes that a session's signature covers. origin is the portal's web origin, such as
// https://portal.example.
func sessionMessage(chain uint32, origin string, account, end uint64) []byte {
	b := binary.BigEndian.AppendUint32([]byte("edgebft/session/v1"), chain)
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(origin))), origin...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, account), end)
}

// NewSession returns a signed session.
func NewSession(scheme protocols.AppScheme, seed [32]byte, chain uint32, origin string, account, end uint64) Session {
	return Session{account, end, market.Sig(scheme.Sign(seed, sessionMessage(chain, origin, account, end)))}
}

// Token encodes the session as a bearer token.
func (s Session) Token() string {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, s.Account), s.End)
	return base64.RawURLEncoding.EncodeToString(append(b, s.Sig[:]...))
}

// ParseToken is the inverse of Session.Token.
func ParseToken(text string) (s Session, err error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) != 16+len(s.Sig) {
		return s, errors.New("a token must be 80 bytes in base64url: account, expiry time and signature")
	}
	return Session{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), market.Sig(b[16:])}, nil
}

// SignedBy reports whether the session was signed with the given key.
func (s Session) SignedBy(scheme protocols.AppScheme, key market.Key, chain uint32, origin string) bool {
	return scheme.Verify(key, sessionMessage(chain, origin, s.Account, s.End), s.Sig[:])
}
