// SPDX-License-Identifier: Apache-2.0

package device

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"strconv"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// MaxOperation is the maximum size of a Request's operation, in bytes. It is small because a gateway must hold the
	// whole operation in memory before it can verify the sender.
	MaxOperation = 16 << 10

	requestPrefix     = "\x00edgebft/signed"
	requestHeaderSize = 8 + 8 + len(Key{}) + ed25519.SignatureSize
	requestDomain     = "edgebft device request 1\n"
)

// Request is a signed operation. Its encoding is requestPrefix, followed by the fields.
type Request struct {
	Cluster uint64
	// Sequence is the request's sequence number. The requests that are signed with one key are numbered from 1.
	Sequence  uint64
	Key       Key
	Signature [ed25519.SignatureSize]byte
	Op        []byte
}

// IsRequest reports whether op has the prefix of a Request.
func IsRequest(op []byte) bool { return bytes.HasPrefix(op, []byte(requestPrefix)) }

// Encode returns the request as an operation.
func (r *Request) Encode() []byte {
	b := append(make([]byte, 0, len(requestPrefix)+requestHeaderSize+len(r.Op)), requestPrefix...)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, r.Cluster), r.Sequence)
	return append(append(append(b, r.Key[:]...), r.Signature[:]...), r.Op...)
}

// DecodeRequest returns nil unless op is a well-formed request. The field Op aliases op.
func DecodeRequest(op []byte) *Request {
	b, ok := bytes.CutPrefix(op, []byte(requestPrefix))
	if !ok || len(b) < requestHeaderSize || len(b) > requestHeaderSize+MaxOperation {
		return nil
	}
	return &Request{
		Cluster: binary.BigEndian.Uint64(b), Sequence: binary.BigEndian.Uint64(b[8:]),
		Key: Key(b[16:]), Signature: [ed25519.SignatureSize]byte(b[48:]), Op: b[requestHeaderSize:],
	}
}

// Message returns the bytes that the device signs. They begin with three lines of text, so that a shell script can
// build the message.
func (r *Request) Message() []byte {
	b := append(make([]byte, 0, len(requestDomain)+2*21+len(r.Op)), requestDomain...)
	b = append(strconv.AppendUint(b, r.Cluster, 10), '\n')
	b = append(strconv.AppendUint(b, r.Sequence, 10), '\n')
	return append(b, r.Op...)
}

// Check returns the signature check that authenticates the request.
func (r *Request) Check() protocols.SigCheck {
	return protocols.SigCheck{Key: r.Key, Message: r.Message(), Signature: r.Signature[:], Cofactored: true}
}

// Status is the outcome of a Request or a Change.
type Status byte

// Values of Status. Only two values mean that a Request has changed the state: Executed, and ResultDropped in the first
// reply to that request.
const (
	Executed Status = iota + 1
	// Replayed means that the request repeats the session's last request. The reply has the stored result.
	Replayed
	// ResultDropped means that the request has executed, but its result was too large to store or to return.
	ResultDropped
	Malformed
	WrongCluster
	UnknownKey
	Revoked
	BadSignature
	// SequenceUsed means that the sequence number is below the session's current number, or that a different operation
	// has used it.
	SequenceUsed
	SequenceGap
	// OverBudget means that the enrolments of a Change would exceed the state's budget. Only the revocations of that
	// Change have taken effect.
	OverBudget
)

// ReplyHeader is the size of a Reply without its Result.
const ReplyHeader = 1 + 8

// Reply is the result of a Request or a Change.
type Reply struct {
	Status Status
	// Sequence is the session's sequence number. It is set only if the signature of a Request was valid.
	Sequence uint64
	Result   []byte
}

// Encode returns the reply's fields, concatenated in order.
func (r Reply) Encode() []byte {
	b := append(make([]byte, 0, ReplyHeader+len(r.Result)), byte(r.Status))
	return append(binary.BigEndian.AppendUint64(b, r.Sequence), r.Result...)
}

// DecodeReply returns a zero Status if b is too short. Result aliases b.
func DecodeReply(b []byte) Reply {
	if len(b) < ReplyHeader {
		return Reply{}
	}
	return Reply{Status(b[0]), binary.BigEndian.Uint64(b[1:]), b[ReplyHeader:]}
}
