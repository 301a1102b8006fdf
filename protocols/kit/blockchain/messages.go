// SPDX-License-Identifier: Apache-2.0

package blockchain

//go:generate go run github.com/edgebft/edgebft/cmd/codecgen

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

const (
	tagProposal protocols.Tag = iota + 0x0A41
	tagCertificate
	tagFetchCertificates
	tagFetchAncestors
	tagBlock
	tagRecord

	tagFirstVote protocols.Tag = 0x0A50
)

// Ref identifies what a vote is for. Normally that is a block, given by its view and ID. A Ref with a zero ID stands
// for the view itself, as in a timeout vote. The zero Ref is the genesis block.
type Ref struct {
	View uint64
	ID   protocols.Digest
}

// Block (ANCESTOR) is a batch of requests that extends its parent. A [Rule] refers to a block by its Ref.
type Block struct {
	View     uint64
	Parent   Ref
	Requests []protocols.Request `msg:",limit=8192"`
}

// Proposal (PROPOSE) carries a leader's block. Its signature also serves as the leader's vote for the block (Kind 0).
type Proposal struct {
	Block     Block
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Vote is a signed vote. Its tag identifies its kind.
type Vote struct {
	Ref       Ref
	Signature []byte `msg:",zerocopy,limit=64"`
	kind      Kind   `msg:"-"`
}

// certificate (CERTIFICATE) holds enough matching votes to reach the threshold of their kind.
type certificate struct {
	Kind  uint8
	Ref   Ref
	Votes kit.Certificate
}

// fetchCertificates (FETCH-CERTIFICATES) requests the certificates of the views from Above+1 to View.
type fetchCertificates struct{ View, Above uint64 }

// fetchAncestors (FETCH-ANCESTORS) requests a block, and those of its ancestors whose view is higher than Above.
type fetchAncestors struct {
	Ref   Ref
	Above uint64
}

// record is an incremental log record. Replaying all records since the last compaction restores the durable state.
type record struct {
	View         uint64
	Committed    Ref
	Blocks       []Block       `msg:",limit=1048576"`
	Certificates []certificate `msg:",limit=1048576"`
	Votes        []loggedVote  `msg:",limit=1048576"`
}

type loggedVote struct {
	Kind uint8
	Ref  Ref
}

// Tag implements protocols.Message.
func (*Block) Tag() protocols.Tag { return tagBlock }

// Tag implements protocols.Message.
func (*Proposal) Tag() protocols.Tag { return tagProposal }

// Tag implements protocols.Message.
func (v *Vote) Tag() protocols.Tag { return v.kind.Tag() }

func (*certificate) Tag() protocols.Tag       { return tagCertificate }
func (*fetchCertificates) Tag() protocols.Tag { return tagFetchCertificates }
func (*fetchAncestors) Tag() protocols.Tag    { return tagFetchAncestors }
func (*record) Tag() protocols.Tag            { return tagRecord }
