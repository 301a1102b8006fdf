// SPDX-License-Identifier: Apache-2.0

package protocols

import (
	"encoding/binary"
)

//go:generate go tool -modfile=../tools/go.mod msgp -file=request.go -o=request_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen request_gen.go

//msgp:tuple Request
//msgp:tuple Reply
//msgp:limit arrays:65536 maps:0
//msgp:replace Digest with:[32]byte
//msgp:replace NodeID with:int32

// MaxOperation bounds an operation or a result, in bytes.
const MaxOperation = 1 << 20

// MaxReplicas bounds the number of replicas of a cluster.
const MaxReplicas = 16384

// Request carries a client's operation. It is the REQUEST message of every protocol here.
//
// Timestamp increases with every request of a client. Its upper 32 bits hold the client's incarnation number. Its lower
// 32 bits hold a counter that starts at Boot.Offset.
//
// A request has two forms. Clients send the full form, which carries Op and Auth. Protocols that order only identifiers
// (RBFT) use the identifier form, in which Op is empty and Ident is the digest of the body. In that form, the
// authenticator covers Client, Timestamp and Ident. An authenticator for one form is never valid for the other.
type Request struct {
	Client    NodeID
	Timestamp uint64
	Op        []byte `msg:",zerocopy,limit=1048576"`
	// Ident is empty, or the 32-byte digest of the body in the identifier form.
	Ident []byte `msg:",zerocopy,limit=32"`
	// Signed indicates that Auth is one signature; otherwise it is one MAC per replica.
	Signed bool
	Auth   []byte `msg:",zerocopy,limit=262144"`

	digest Digest
}

// Tag implements Message.
func (*Request) Tag() Tag { return TagRequest }

// Digest returns the digest of (client, timestamp, operation), or Ident in the identifier form. It charges the CPU cost
// even if the digest is already cached: in the simulator a receiver is handed the sender's object, but a real receiver
// would have to compute the digest. The digest does not cover the field Auth, because one body can have several valid
// authenticators.
func (r *Request) Digest(h Hasher) Digest {
	switch c, ok := h.(interface{ Charge(Op, int) }); {
	case r.isIdentifierForm():
		return Digest(r.Ident)
	case r.digest.IsZero():
		r.digest = r.computeBodyDigest(h)
	case ok:
		c.Charge(OpDigest, len(r.Op)+requestHeaderSize)
	}
	return r.digest
}

// Known returns the digest without charging its CPU cost. Use it only if this node has already called Digest on the
// request: at admission if the request is a part of a message, otherwise in the handler that received it.
func (r *Request) Known(h Hasher) Digest {
	if r.digest.IsZero() {
		return r.Digest(h)
	}
	return r.digest
}

const requestHeaderSize = 12

// isIdentifierForm reports whether r is in the identifier form. Any other request with a non-empty Ident is malformed.
func (r *Request) isIdentifierForm() bool { return len(r.Ident) == DigestSize && len(r.Op) == 0 }

func (r *Request) computeBodyDigest(h Hasher) Digest {
	scratch := scratchPool.Get().(*[]byte)
	defer scratchPool.Put(scratch)
	b := binary.BigEndian.AppendUint32((*scratch)[:0], uint32(r.Client))
	b = append(binary.BigEndian.AppendUint64(b, r.Timestamp), r.Op...)
	d := h.Digest(b)
	// Prefix the hash input of a malformed request, so that it cannot collide with a well-formed request. The input of a
	// well-formed request begins with a client id, and the bytes "edge" are not a client id.
	if len(r.Ident) != 0 {
		b = append(append(append(b[:0], "edgebft/malformed/v1"...), d[:]...), r.Ident...)
		d = h.Digest(b)
	}
	if cap(b) <= maxScratchBytes {
		*scratch = b
	}
	return d
}

// Key identifies a request: two requests with equal keys are the same request, whatever their bodies.
func (r *Request) Key() RequestKey { return RequestKey{Client: r.Client, Timestamp: r.Timestamp} }

// RequestKey is the identity of a request.
type RequestKey struct {
	Client    NodeID
	Timestamp uint64
}

// Bringer is a message that carries clients' requests to a replica. Hosts use it to measure request latency.
type Bringer interface {
	// Brings appends the keys of the requests that the message carries.
	Brings(dst []RequestKey) []RequestKey
}

// Brings implements Bringer.
func (r *Request) Brings(dst []RequestKey) []RequestKey { return append(dst, r.Key()) }

// AppendKeys appends the keys of a batch.
func AppendKeys(dst []RequestKey, batch []Request) []RequestKey {
	for i := range batch {
		dst = append(dst, batch[i].Key())
	}
	return dst
}

// Part returns the authenticator of the request, which the client made for the instance at path. Part.Proof is empty
// for a malformed request, that is, if Ident has the wrong size or both Ident and Op are set.
func (r *Request) Part(h Hasher, path string) Part {
	p := Part{Kind: PartMAC, Signer: r.Client, Path: path, Type: TagRequest, Digest: r.Digest(h), Proof: r.Auth}
	if r.Signed {
		p.Kind = PartSignature
	}
	switch {
	case r.isIdentifierForm():
		var stack [96]byte
		b := append(stack[:0], "edgebft/request identifier/v1"...)
		b = binary.BigEndian.AppendUint32(b, uint32(r.Client))
		b = binary.BigEndian.AppendUint64(b, r.Timestamp)
		p.Digest = h.Digest(append(b, r.Ident...))
	case len(r.Ident) != 0:
		p.Proof = nil
	}
	return p
}

// Reply is a replica's answer to a Request.
type Reply struct {
	View      uint64
	Client    NodeID
	Timestamp uint64
	Replica   NodeID
	Result    []byte `msg:",zerocopy,limit=1048576"`
}

// Tag implements Message.
func (*Reply) Tag() Tag { return TagReply }

// RequestType returns the message type of REQUEST. The message has no per-hop MAC or signature. It contains the
// client's authenticator instead, which stays valid when the request is relayed.
func RequestType() MessageType {
	return MessageType{
		Tag: TagRequest, Name: "REQUEST", Class: ClassClient, Seal: SealNone, Asks: true,
		New: func() WireMessage { return new(Request) },
		Parts: func(dst []Part, h Hasher, e *Envelope, m WireMessage) []Part {
			return append(dst, m.(*Request).Part(h, e.Path))
		},
		Round: func(m WireMessage) Round { return Round{Seq: m.(*Request).Timestamp} },
		Trace: func(m WireMessage, t TraceHash) { TraceRequest(m.(*Request), t) },
	}
}

// ReplyType returns the message type of REPLY.
func ReplyType() MessageType {
	return MessageType{
		Tag: TagReply, Name: "REPLY", Class: ClassClient, Seal: SealMAC,
		New:   func() WireMessage { return new(Reply) },
		Round: func(m WireMessage) Round { r := m.(*Reply); return Round{View: r.View, Seq: r.Timestamp, Phase: 9} },
		Trace: func(m WireMessage, t TraceHash) {
			r := m.(*Reply)
			t.U64(r.View)
			t.U64(uint64(uint32(r.Client)))
			t.U64(r.Timestamp)
			t.U64(uint64(len(r.Result)))
		},
	}
}

// TraceRequest adds the identity and size of a request to a trace. It omits the digest, because the digest may or may
// not be cached, depending on how the Request was created.
func TraceRequest(r *Request, t TraceHash) {
	t.U64(uint64(uint32(r.Client)))
	t.U64(r.Timestamp)
	t.U64(uint64(len(r.Op)))
	t.U64(uint64(len(r.Ident)))
}

// Clone returns a copy of r without the cached digest, so that an adversary can modify the copy.
func (r *Request) Clone() *Request {
	c := *r
	c.digest = Digest{}
	return &c
}
