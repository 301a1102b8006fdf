// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/wrapper"
)

// bundleBytesPerOperation is the number of bundle bytes that count as one operation toward the limits of a
// sharedExecution. The value exceeds the size of a transaction, so that a working copy's undo journal is long enough
// for the bundles that a portal has in flight.
const bundleBytesPerOperation = 512

func (n *historyNode) bundleSizeInOps() int {
	return wrapper.BundleSize(n.op) / bundleBytesPerOperation
}

// historySegment is a stretch of history that ends once its bundles exceed a total size. Users of this type bound their
// memory by retaining only the current and the previous segment.
type historySegment struct {
	start           uint64
	bundleSizeInOps int
}

// add adds the size of n's bundle to the segment. If the total then exceeds maxWeight, add returns the start of the
// completed segment and true. The parameter at then becomes the start of the next segment.
func (g *historySegment) add(n *historyNode, at uint64, maxWeight int) (start uint64, complete bool) {
	if g.bundleSizeInOps += n.bundleSizeInOps(); g.bundleSizeInOps <= maxWeight {
		return 0, false
	}
	start, *g = g.start, historySegment{start: at}
	return start, true
}

// evictBefore evicts the nodes whose createdAt, and the working copies whose lastUsed, is below the given count of
// executed operations.
func (x *sharedExecution) evictBefore(executed uint64) {
	for i, branches := range x.recentNodes {
		x.recentNodes[i] = slices.DeleteFunc(branches, func(n *historyNode) bool { return n.createdAt < executed })
	}
	x.copies = slices.DeleteFunc(x.copies, func(w *workingCopy) bool { return w.lastUsed < executed })
}
