// SPDX-License-Identifier: Apache-2.0

package hotstuff

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Ref
//msgp:tuple Block
//msgp:tuple QC
//msgp:tuple TC
//msgp:tuple Propose
//msgp:tuple Forward
//msgp:tuple Vote
//msgp:tuple Aggregate
//msgp:tuple Adopt
//msgp:tuple Timeout
//msgp:tuple Sync
//msgp:tuple Fetch
//msgp:tuple Blocks
//msgp:tuple Promise
//msgp:tuple Credit
//msgp:tuple CreditedBlock
//msgp:tuple CreditedBlocks
//msgp:tuple CreditedPromise
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Tags of this package.
const (
	TagPropose protocols.Tag = iota + 0x0B01
	TagForward
	TagVote
	TagAggregate
	TagAdopt
	TagTimeout
	TagSync
	TagFetch
	TagBlocks
	TagBlock
	TagPromise
	TagCreditedBlocks
	TagCreditedBlock
	TagCreditedPromise
)

// Ref names a block. The zero value is the genesis; views count from 1.
type Ref struct {
	View uint64
	ID   protocols.Digest
}

// Block is a batch with its position in the chain. Committed blocks are also log records.
type Block struct {
	View, Height uint64
	Parent       protocols.Digest
	// Justify is the latest ancestor for which the leader had a QC. That is the parent, unless blocks are pipelined.
	Justify  Ref
	Requests []protocols.Request `msg:",limit=8192"`
}

// QC (quorum certificate) is a quorum of votes for a block. The genesis QC has no votes.
type QC struct {
	Block Ref
	Votes kit.Certificate
}

// TC (timeout certificate) is a quorum of TIMEOUTs for the last view of a turn, each with the view of its sender's
// highest QC. View 0 means no TC.
type TC struct {
	View     uint64
	Timeouts slots.Reports
}

// Propose (PROPOSE) is a leader's block with the votes for Block.Justify. It also carries the TC that started the
// leader's turn, unless the leader has a newer QC.
type Propose struct {
	Block     Block
	Votes     kit.Certificate
	TC        TC
	Leader    protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Forward (FORWARD) is a PROPOSE on its way from an inner node of Kauri's tree to a leaf.
type Forward struct{ Propose Propose }

// Vote (VOTE) goes to the leader of the next view, or up the tree.
type Vote struct {
	Block     Ref
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Aggregate (AGGREGATE) carries the votes of an inner node of Kauri's tree, and the votes of that node's children.
type Aggregate struct {
	Block Ref
	Votes kit.Certificate
}

// Adopt (ADOPT) is sent by a leaf that gets no proposals from its parent. It asks another inner node to forward the
// proposals of the given leader turn.
type Adopt struct{ Turn uint64 }

// Timeout (TIMEOUT) announces that its sender abandons the leader turn that ends with View. The field High is the view
// of the sender's highest QC. Under Jolteon the sender never votes in that turn again.
type Timeout struct {
	View, High uint64
	Signature  []byte `msg:",zerocopy,limit=64"`
}

// Sync (SYNC) carries the certificates that justify its sender's current view.
type Sync struct {
	QC QC
	TC TC
}

// Fetch (FETCH) asks for a block, and for its ancestors above a height.
type Fetch struct {
	ID    protocols.Digest
	Above uint64
}

// Blocks (BLOCKS) answers FETCH, with the highest block first.
type Blocks struct {
	Blocks []Block `msg:",limit=32"`
}

// Promise is the log record of a replica's voting state, the certificates that justify it, and the blocks that no
// earlier record contains.
type Promise struct {
	Voted          Ref
	Lock           uint64
	TimedOut, High uint64
	Sync           Sync
	Blocks         []Block
}

// Credit identifies the author of a block and the signers of its QC, which are the input of leader reputation. If
// reputation is enabled, a block's ID covers its Credit, and the three types below replace Block, Blocks and Promise.
// PROPOSE needs no such variant, because it already contains the author and the signers.
type Credit struct {
	Author  protocols.NodeID
	Signers []byte `msg:",zerocopy,limit=2048"` // a slots.Set
}

// CreditedBlock is the log record of a committed block together with its [Credit].
type CreditedBlock struct {
	Block  Block
	Credit Credit
}

// CreditedBlocks (CREDITED-BLOCKS) is like [Blocks], but adds the [Credit] of each block.
type CreditedBlocks struct {
	Blocks  Blocks
	Credits []Credit `msg:",limit=32"`
}

// CreditedPromise is like [Promise], but adds the [Credit] of each block.
type CreditedPromise struct {
	Promise Promise
	Credits []Credit
}

// Tag implements protocols.Message.
func (*Propose) Tag() protocols.Tag { return TagPropose }

// Tag implements protocols.Message.
func (*Forward) Tag() protocols.Tag { return TagForward }

// Tag implements protocols.Message.
func (*Vote) Tag() protocols.Tag { return TagVote }

// Tag implements protocols.Message.
func (*Aggregate) Tag() protocols.Tag { return TagAggregate }

// Tag implements protocols.Message.
func (*Adopt) Tag() protocols.Tag { return TagAdopt }

// Tag implements protocols.Message.
func (*Timeout) Tag() protocols.Tag { return TagTimeout }

// Tag implements protocols.Message.
func (*Sync) Tag() protocols.Tag { return TagSync }

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*Blocks) Tag() protocols.Tag { return TagBlocks }

// Tag implements protocols.Message.
func (*Block) Tag() protocols.Tag { return TagBlock }

// Tag implements protocols.Message.
func (*Promise) Tag() protocols.Tag { return TagPromise }

// Tag implements protocols.Message.
func (*CreditedBlocks) Tag() protocols.Tag { return TagCreditedBlocks }

// Tag implements protocols.Message.
func (*CreditedBlock) Tag() protocols.Tag { return TagCreditedBlock }

// Tag implements protocols.Message.
func (*CreditedPromise) Tag() protocols.Tag { return TagCreditedPromise }
