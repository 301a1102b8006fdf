// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
)

// MaxStoredResult is the maximum size of the result in a Session, in bytes. If a result is longer, only its hash is
// stored.
const MaxStoredResult = 1 << 10

const (
	flagRevoked = 1 << iota
	flagHashed

	sessionHeaderSize = 1 + 8 + sha256.Size + 1
)

// Session is the replicated state of one device key. Its encoding is one byte of flags, Sequence, Digest, the length of
// Name in one byte, Name and Result.
type Session struct {
	Name    string
	Revoked bool
	// Sequence is the number of the last executed request, and Digest the SHA-256 of its operation.
	Sequence uint64
	Digest   [sha256.Size]byte
	// Result is the result of the last executed request or, if Hashed is set, the SHA-256 of that result.
	Result []byte
	Hashed bool
}

// Record stores a request and its result as the latest in the session.
func (s *Session) Record(sequence uint64, op, result []byte) {
	s.Sequence, s.Digest, s.Result = sequence, sha256.Sum256(op), result
	if s.Hashed = len(result) > MaxStoredResult; s.Hashed {
		hash := sha256.Sum256(result)
		s.Result = hash[:]
	}
}

// Confirms reports whether the arguments match the session's last request and its result.
func (s *Session) Confirms(sequence uint64, op, result []byte) bool {
	claimed := *s
	claimed.Record(sequence, op, result)
	return bytes.Equal(claimed.Encode(), s.Encode())
}

// Refusal returns the reply to a request that cannot be executed, because its sequence number is not s.Sequence+1. If r
// repeats the last request, the reply carries the stored result, if there is one.
func (s *Session) Refusal(r *Request) Reply {
	reply := Reply{Sequence: s.Sequence}
	switch {
	case r.Sequence > s.Sequence:
		reply.Status = SequenceGap
	case r.Sequence < s.Sequence || sha256.Sum256(r.Op) != s.Digest:
		reply.Status = SequenceUsed
	case s.Hashed:
		reply.Status = ResultDropped
	default:
		reply.Status, reply.Result = Replayed, s.Result
	}
	return reply
}

// Encode returns the session as it is stored in the replicated state.
func (s *Session) Encode() []byte {
	b := make([]byte, 1, sessionHeaderSize+len(s.Name)+len(s.Result))
	if s.Revoked {
		b[0] |= flagRevoked
	}
	if s.Hashed {
		b[0] |= flagHashed
	}
	b = append(binary.BigEndian.AppendUint64(b, s.Sequence), s.Digest[:]...)
	return append(append(append(b, byte(len(s.Name))), s.Name...), s.Result...)
}

// DecodeSession decodes the output of [Session.Encode]. The field Result aliases b.
func DecodeSession(b []byte) (s Session, ok bool) {
	if len(b) < sessionHeaderSize || len(b) < sessionHeaderSize+int(b[sessionHeaderSize-1]) {
		return s, false
	}
	end := sessionHeaderSize + int(b[sessionHeaderSize-1])
	return Session{
		Name: string(b[sessionHeaderSize:end]), Revoked: b[0]&flagRevoked != 0,
		Sequence: binary.BigEndian.Uint64(b[1:]),
		Digest:   [sha256.Size]byte(b[9:]), Result: b[end:], Hashed: b[0]&flagHashed != 0,
	}, true
}
