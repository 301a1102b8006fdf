// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/wrapper"
)

// bundleBytesPerOperation converts the size of a bundle to the operations that the limits of a sharedExecution count.
// It exceeds the size of a transaction, so that a working copy's journal covers a portal's bundles in flight.
const bundleBytesPerOperation = 512

func (n *historyNode) bundleWeight() int { return wrapper.BundleSize(n.op) / bundleBytesPerOperation }

// generation divides a history by the weight of its bundles. Its owner retains the current and the previous generation.
type generation struct {
	start  uint64
	weight int
}

// add counts a node at a point of the history. If that completes the generation, it returns the generation's start.
func (g *generation) add(n *historyNode, at uint64, maxWeight int) (start uint64, complete bool) {
	if g.weight += n.bundleWeight(); g.weight <= maxWeight {
		return 0, false
	}
	start, *g = g.start, generation{start: at}
	return start, true
}

// evictBefore evicts the nodes that were created, and the copies that were last used, before a value of executed.
func (x *sharedExecution) evictBefore(executed uint64) {
	for i, branches := range x.recent {
		x.recent[i] = slices.DeleteFunc(branches, func(n *historyNode) bool { return n.createdAt < executed })
	}
	x.copies = slices.DeleteFunc(x.copies, func(w *workingCopy) bool { return w.lastUsed < executed })
}
