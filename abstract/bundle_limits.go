// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"sort"

	"github.com/edgebft/edgebft/internal/contract/wrapper"
)

// This file limits the bytes of bundles where other limits count requests. A history is pruned only at checkpoints, so
// its limits never fall below one or two checkpoint intervals.

const (
	// maxHistoryBundleBytes complements the option history_max.
	maxHistoryBundleBytes = 8 << 20
	// maxBatchBundleBytes ends a Batch, so that its message fits a frame with any batch size.
	maxBatchBundleBytes = 4 << 20
	// maxUnloggedBundleBytes complements maxUnloggedRequests.
	maxUnloggedBundleBytes = 512 << 10
	// bundleBytesPerQuota lets the largest quota fill half of the Backup's order log, as it does with single requests.
	bundleBytesPerQuota = 1 << 10
	// bundlingVersion is the first cluster version with bundles.
	bundlingVersion = 6
)

// limitOrderLog lets the Backup limit the bundles in its order log. Unlike the other limits, this one must be equal at
// all replicas, so it depends on the cluster version.
func (x *Replica) limitOrderLog() {
	for _, s := range x.instances {
		b, ok := s.(interface{ LimitBundles() })
		if ok && (x.epoch.hooks == nil || x.epoch.hooks.Version >= bundlingVersion) {
			b.LimitBundles()
			x.backup.limitsBundles = true
		}
	}
}

// quotaWeight returns how much an operation counts towards the quota of a Backup. Such a Backup must fit into the order
// log, because a replica that misses a part of it cannot rejoin, and it cannot end without f+1 replicas.
func (x *Replica) quotaWeight(op []byte) uint64 {
	if !x.backup.limitsBundles || x.adaptive() {
		return 1
	}
	return 1 + uint64(wrapper.BundleSize(op)/bundleBytesPerQuota)
}

// bundleBytesAfter returns the size of the executed bundles after a position, which is at least start().
func (l *localHistory) bundleBytesAfter(position uint64) uint64 {
	if position >= l.len() {
		return 0
	}
	return l.bundleBytes - l.items[position-l.start()].bundleOffset
}

// bundlesReachLimit reports whether the history after a position has reached a multiple of its limit on bundles.
func (x *Replica) bundlesReachLimit(position, times uint64) bool {
	return x.Length()-position >= times*2*x.opt.checkpointInterval &&
		x.history.bundleBytesAfter(position) >= times*maxHistoryBundleBytes
}

// backupRetention returns how many of its last requests a Backup retains under a multiple of its limits.
func (x *Replica) backupRetention(times uint64) uint64 {
	l, keep := &x.history, times*min(x.opt.historyMax/2, 16*x.opt.checkpointInterval)
	excess := sort.Search(len(l.items), func(i int) bool {
		return l.bundleBytes-l.items[i].bundleOffset <= times*maxHistoryBundleBytes/2
	})
	if excess == 0 {
		return keep
	}
	return min(keep, max(uint64(len(l.items)-excess), x.opt.checkpointInterval))
}

// countBundles counts the bundles among items towards the next compaction. The items must have become stable or been
// rolled back. An earlier compaction would have to execute and log them again.
func (w *walState) countBundles(items []historyItem) {
	w.lastBundleWeight = 0
	for i := range items {
		if r := items[i].request; r != nil && wrapper.BundleSize(r.Op) > 0 {
			w.lastBundleWeight += wrapper.LogWeight(r.Op)
		}
	}
	w.executedCount += w.lastBundleWeight
}

// limitBundles evicts the oldest requests beyond maxHistoryBundleBytes, but retains minCount requests. It must not be
// called while an adoption collects its bodies.
func (b *bodyCache) limitBundles(minCount int) {
	for b.bundleBytes > maxHistoryBundleBytes && len(b.evictionOrder) > minCount {
		b.evictOldest()
	}
}

// BundleBytes returns the size of the request's operation if it bundles many transactions, as those of portals and
// gateways do. Otherwise it returns 0.
func (m *Req) BundleBytes() int { return wrapper.BundleSize(m.Request.Op) }
