// SPDX-License-Identifier: Apache-2.0

package rbft

//go:generate go tool -modfile=../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Ident
//msgp:tuple Signed
//msgp:tuple Propagate
//msgp:tuple Have
//msgp:tuple Fetch
//msgp:tuple query
//msgp:tuple announce
//msgp:tuple wantBodies
//msgp:tuple InstanceChange
//msgp:tuple BodiesRecord
//msgp:tuple VoteRecord
//msgp:tuple OrderedRecord
//msgp:tuple PlaceRecord
//msgp:tuple LossRecord
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagSigned         protocols.Tag = 0x0500
	TagPropagate      protocols.Tag = 0x0501
	TagFetch          protocols.Tag = 0x0502
	TagInstanceChange protocols.Tag = 0x0503
	TagHave           protocols.Tag = 0x0504
	tagQuery          protocols.Tag = 0x0505
	tagAnnounce       protocols.Tag = 0x0506
	tagWantBodies     protocols.Tag = 0x0507
	TagBodies         protocols.Tag = 0x0510
	TagVote           protocols.Tag = 0x0511
	TagOrdered        protocols.Tag = 0x0512
	TagPlace          protocols.Tag = 0x0513
	TagLoss           protocols.Tag = 0x0514
)

// Ident identifies a request body. Two bodies with the same client and timestamp have different identifiers, and only
// one of them is executed. The digest does not cover the client's signature.
type Ident struct {
	Client    protocols.NodeID
	Timestamp uint64
	Digest    protocols.Digest
}

func ident(r *protocols.Request, h protocols.Hasher) Ident {
	return Ident{r.Client, r.Timestamp, r.Known(h)}
}

func (i Ident) key() protocols.RequestKey {
	return protocols.RequestKey{Client: i.Client, Timestamp: i.Timestamp}
}

// request wraps the identifier in a Request without a body, for the instances to order. It sets the Signed flag,
// because this node has verified the client's signature. With that flag, an orderer expects its primary to propose the
// request.
func (i Ident) request() protocols.Request {
	return protocols.Request{Client: i.Client, Timestamp: i.Timestamp, Ident: i.Digest[:], Signed: true}
}

// Signed (REQUEST) is a client's signed request with a MAC for each node. The MACs also cover the signature, so a node
// can reject a forged request without verifying its signature. With the option "edge", each copy has only the MAC for
// its receiver.
type Signed struct {
	Request protocols.Request
	MACs    []byte `msg:",zerocopy,limit=262144"`
}

// Brings implements protocols.Bringer.
func (m *Signed) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return append(dst, m.Request.Key())
}

// Propagate (PROPAGATE) forwards signed requests that its sender has verified.
type Propagate struct {
	// Again is unused and not encoded. Retransmissions use HAVE-REQUESTS.
	Again    bool                `msg:"-"`
	Requests []protocols.Request `msg:",limit=4096"`
}

// Brings implements protocols.Bringer.
func (m *Propagate) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// Have (HAVE-REQUESTS) lists requests that its sender has already propagated. The receiver counts it like a PROPAGATE,
// without another transfer of the bodies. The flag Again marks a response, which is not answered.
type Have struct {
	Again  bool
	Idents []Ident `msg:",limit=4096"`
}

// Fetch (FETCH-REQUESTS) asks for requests that an instance has ordered, or is about to. The
// answer is a PROPAGATE.
type Fetch struct {
	Idents []Ident `msg:",limit=4096"`
}

// query (QUERY-REQUESTS) asks which of these requests the receiver has. The response is a HAVE-REQUESTS, possibly
// empty.
type query struct {
	Idents []Ident `msg:",limit=4096"`
}

// announce (ANNOUNCE) lists requests that its sender has verified and supplies on demand.
type announce struct {
	Keys     []int64          `msg:",limit=512"` // see packKeys
	Digest   protocols.Digest // digest of the requests' digests
	MaxBytes uint32           // size of the largest operation; release 0.4 derives its wait from it
}

// wantBodies (WANT-BODIES) asks for requests that the receiver has announced. The answer is a PROPAGATE.
type wantBodies struct {
	Keys []int64 `msg:",limit=512"` // see packKeys
}

// InstanceChange (INSTANCE_CHANGE) is a vote to leave view CPI, the paper's instance change counter. If the flag Again
// is set, the sender has already left that view. If the flag Stays is set, the message withdraws the sender's vote.
type InstanceChange struct {
	CPI          uint64
	Again, Stays bool
}

// BodiesRecord logs the bodies of requests that f+1 nodes have propagated or that the master has ordered.
type BodiesRecord struct {
	Requests []protocols.Request
}

// VoteRecord logs the node's current view and whether the node has voted to leave it.
type VoteRecord struct {
	CPI   uint64
	Voted bool
}

// OrderedRecord logs a batch that the master has ordered, so that it can be executed after a restart.
type OrderedRecord struct {
	Slot, View uint64
	Digest     protocols.Digest
	Idents     []Ident
}

// PlaceRecord logs the slot and digest of an instance's last stable checkpoint. For the master, Ordered may hold the
// batches that the last durable snapshot does not cover.
type PlaceRecord struct {
	Slot    uint64
	Digest  protocols.Digest
	Ordered []OrderedRecord
}

// LossRecord logs that the node lost its disk. Over is set once every instance has logged the loss itself.
type LossRecord struct {
	Over bool
}

// Tag implements protocols.Message.
func (*LossRecord) Tag() protocols.Tag { return TagLoss }

// Tag implements protocols.Message.
func (*Signed) Tag() protocols.Tag { return TagSigned }

// Tag implements protocols.Message.
func (*Propagate) Tag() protocols.Tag { return TagPropagate }

// Tag implements protocols.Message.
func (*Have) Tag() protocols.Tag { return TagHave }

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*query) Tag() protocols.Tag { return tagQuery }

// Tag implements protocols.Message.
func (*announce) Tag() protocols.Tag { return tagAnnounce }

// Tag implements protocols.Message.
func (*wantBodies) Tag() protocols.Tag { return tagWantBodies }

// Tag implements protocols.Message.
func (*InstanceChange) Tag() protocols.Tag { return TagInstanceChange }

// Tag implements protocols.Message.
func (*BodiesRecord) Tag() protocols.Tag { return TagBodies }

// Tag implements protocols.Message.
func (*VoteRecord) Tag() protocols.Tag { return TagVote }

// Tag implements protocols.Message.
func (*OrderedRecord) Tag() protocols.Tag { return TagOrdered }

// Tag implements protocols.Message.
func (*PlaceRecord) Tag() protocols.Tag { return TagPlace }

// digest returns the digest that the MACs authenticate. It covers the request and its signature.
func (m *Signed) digest(h protocols.Hasher) protocols.Digest {
	d := m.Request.Digest(h)
	b := append(make([]byte, 0, len(d)+len(m.Request.Auth)), d[:]...)
	return h.Digest(append(b, m.Request.Auth...))
}
