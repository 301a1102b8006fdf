// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// noOps is the latest run of no-ops, at the positions from after+1 to end. It is a hint, and is not replicated.
type noOps struct{ after, end uint64 }

func (n *noOps) note(op []byte, position uint64) {
	if string(op) != padding.NoOp {
		*n = noOps{}
		return
	}
	if n.end != position-1 {
		n.after = position - 1
	}
	n.end = position
}

// onPaddingQuery reports how many operations the unfinished block lacks. A block of only no-ops is not reported, so
// surplus padding does not cause more padding. The exception is a replica that lacks the previous block, as after the
// enrolment of the first readers, because readers learn of a state only from a whole block.
func (x *notary) onPaddingQuery(from protocols.NodeID) {
	if x.opt.Block <= 1 {
		return
	}
	executed := x.exec.Executed()
	open := executed % x.opt.Block
	start := executed - open
	hasOperations := open > 0 && (x.noOps.end != executed || x.noOps.after > start)
	if hasOperations || start > 0 && start <= x.final() && x.blocks.at(start) == nil {
		x.env.Send(from, &Block{From: uint32(x.opt.Block - open)})
	}
}
