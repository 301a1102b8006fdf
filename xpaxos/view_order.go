// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"math"
	"math/bits"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// minLargeCluster is the number of replicas from which view changes use strides and packedVCFinal.
	minLargeCluster = 9
	// largeClusterVersion is the first cluster version whose members all support both.
	largeClusterVersion = 5
	// maxStridedViews bounds the view numbers that strides consume. Later views are consecutive, to avoid overflow.
	maxStridedViews = 1 << 61
)

// isLargeCluster reports whether view changes use strides and packedVCFinal. All replicas must agree on this throughout
// an epoch, so it is false wherever a release up to 0.3 may take part or may have written the log.
func isLargeCluster(c *protocols.Config) bool {
	return c.N >= minLargeCluster && (c.SingleRelease || c.ClusterVersion >= largeClusterVersion || edge.On(c.Options))
}

// viewOrder is the increasing sequence of the views that a cluster uses. The zero value uses every view.
//
// Consecutive views have nearly the same group: with 16 replicas, the first 6435 groups all include replica 0. A large
// cluster therefore moves from view 0 to the last group, which has the fewest members in common with the first, and
// then advances by a fixed stride. The stride is about 0.618 times the number of groups, which spreads the groups
// evenly. It is coprime to that number and to t+1, so every group and every rotating primary still gets its turn.
//
// This only renumbers the views: each has one successor, which one SUSPECT leads to. Clients of older releases
// misjudge that successor, but recover by RE-SEND, because replies name their view and each view keeps its group.
type viewOrder struct {
	second, stride uint64 // the view after view 0, and the distance between later views
}

func newViewOrder(c *protocols.Config) viewOrder {
	if !isLargeCluster(c) {
		return viewOrder{}
	}
	return stridedOrder(&Groups{N: c.N, T: c.F})
}

// stridedOrder returns the order for a large cluster.
func stridedOrder(g *Groups) viewOrder {
	period := g.Period()
	if period < 2 || period > maxStridedViews {
		return viewOrder{}
	}
	const goldenFraction = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	stride, _ := bits.Mul64(period, goldenFraction)
	for !coprime(stride, period) || !coprime(stride, uint64(g.T+1)) {
		stride++
	}
	return viewOrder{second: period - 1, stride: stride}
}

func coprime(a, b uint64) bool {
	for b != 0 {
		a, b = b, a%b
	}
	return a == 1
}

// viewAt returns the view that is reached after the given number of view changes.
func (o viewOrder) viewAt(index uint64) uint64 {
	if o.stride == 0 || index == 0 {
		return index
	}
	strides := min(index-1, maxStridedViews/o.stride)
	return o.second + strides*o.stride + index - 1 - strides
}

// indexOf is the inverse of viewAt. It rounds an unused view down.
func (o viewOrder) indexOf(view uint64) uint64 {
	switch {
	case o.stride == 0:
		return view
	case view < o.second:
		return 0
	}
	distance, maxStrides := view-o.second, maxStridedViews/o.stride
	if distance/o.stride < maxStrides {
		return 1 + distance/o.stride
	}
	return 1 + maxStrides + distance - maxStrides*o.stride
}

// after returns the view that the given number of view changes lead to.
func (o viewOrder) after(view, changes uint64) uint64 { return o.viewAt(o.indexOf(view) + changes) }

// upcoming reports whether at most maxFutureViews view changes lead from the current view to view.
func (o viewOrder) upcoming(current, view uint64) bool {
	return view == current || view > current && view <= o.after(current, maxFutureViews) && view == o.after(view, 0)
}

// span returns by how much the last view changes before view raised its number, or MaxUint64 if there were fewer.
func (o viewOrder) span(view, changes uint64) uint64 {
	if index := o.indexOf(view); index >= changes {
		return view - o.viewAt(index-changes)
	}
	return math.MaxUint64
}
