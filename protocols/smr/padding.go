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

// onPaddingQuery replies with the number of no-ops that would complete the open block. It does not reply if the block
// holds only no-ops, so that surplus padding causes no further padding. It always replies if this replica lacks the
// previous block, as it does after the first readers have enrolled. Those readers need one complete block to discover a
// state.
func (x *notary) onPaddingQuery(from protocols.NodeID) {
	if x.opt.Block <= 1 {
		return
	}
	executed := x.exec.Executed()
	open := executed % x.opt.Block
	start := executed - open
	hasOperations := open > 0 && (x.noOps.end != executed || x.noOps.after > start)
	if hasOperations || start > 0 && start <= x.finalCount() && x.blocks.requestsEndingAt(start) == nil {
		x.env.Send(from, &Block{From: uint32(x.opt.Block - open)})
	}
}
