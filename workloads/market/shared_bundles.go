// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
)

// bundleBytesPerOperation converts the size of a transaction bundle to a number of operations, the unit in which a
// sharedExecution limits its history. The value is deliberately larger than the size of a typical transaction. A
// working copy thus retains enough history to roll back all bundles that a portal has in flight.
const bundleBytesPerOperation = 512

func (n *historyNode) bundleSizeInOps() int {
	return wrapper.BundleSize(n.op) / bundleBytesPerOperation
}

// historySegment is a run of consecutive operations. It ends when the total size of its transaction bundles exceeds a
// limit. Callers bound their memory by retaining only the current and the previous segment.
type historySegment struct {
	start           uint64
	bundleSizeInOps int
}

// add adds the size of n's transaction bundle to the segment. If the total exceeds maxWeight, the segment is complete:
// add returns the completed segment's start and true, and begins a new segment whose start is the argument "at".
func (g *historySegment) add(n *historyNode, at uint64, maxWeight int) (start uint64, complete bool) {
	if g.bundleSizeInOps += n.bundleSizeInOps(); g.bundleSizeInOps <= maxWeight {
		return 0, false
	}
	start, *g = g.start, historySegment{start: at}
	return start, true
}

// evictBefore evicts the history nodes that were created, and the working copies that were last used, before
// executedOps reached the given value.
func (x *sharedExecution) evictBefore(executed uint64) {
	for i, branches := range x.recentNodes {
		for _, n := range branches {
			if n.createdAtOp < executed {
				n.checks = nil // the node may live on as an ancestor, but a replay needs only failedChecks
			}
		}
		x.recentNodes[i] = slices.DeleteFunc(branches, func(n *historyNode) bool { return n.createdAtOp < executed })
	}
	x.copies = slices.DeleteFunc(x.copies, func(w *workingCopy) bool { return w.lastUsedAtOp < executed })
}
