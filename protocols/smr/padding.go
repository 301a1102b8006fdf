// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// noOpRun is the latest run of consecutive no-ops, at the positions (after, end]. It is a local hint and is not
// replicated.
type noOpRun struct{ after, end uint64 }

func (n *noOpRun) record(op []byte, position uint64) {
	if string(op) != padding.NoOp {
		*n = noOpRun{}
		return
	}
	if n.end != position-1 {
		n.after = position - 1
	}
	n.end = position
}

// onPaddingQuery replies with the number of no-op requests that would fill the unfinished block. It replies in two
// cases.
//
// First, the block contains a real operation. A block of only no-ops is left unfinished, or surplus no-ops would cause
// ever more padding.
//
// Second, this replica has not retained the previous block, as happens when a cluster gets its first readers. Those
// readers need one complete block to find out that there is a state to fetch.
func (x *notary) onPaddingQuery(from protocols.NodeID) {
	if x.opt.Block <= 1 {
		return
	}
	executed := x.exec.Executed()
	open := executed % x.opt.Block
	start := executed - open
	hasOperations := open > 0 && (x.noOps.end != executed || x.noOps.after > start)
	if hasOperations || start > 0 && start <= x.finalizedRequestCount() && x.blocks.requestsEndingAt(start) == nil {
		x.env.Send(from, &Block{From: uint32(x.opt.Block - open)})
	}
}
