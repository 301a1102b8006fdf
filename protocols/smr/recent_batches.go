// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// While a peer fetches a state, the byte limit of the recent batches is multiplied by transferRetentionFactor. The
// higher limit lasts for transferRetentionTime after the last chunk, because restoring a large state is slow.
const (
	transferRetentionFactor = 8
	transferRetentionTime   = time.Minute
)

// minRecentBytes is the minimum retention even for a small state. A replica that fetches a state needs the batches
// ordered during the transfer.
const minRecentBytes = 1 << 20

// recentBatches retains the most recently executed batches for lagging replicas. Their total size is limited to the
// size of the state, beyond which a snapshot is cheaper to send.
type recentBatches struct {
	maxBytes    int    // ReplicaOptions.Recent; 0 disables retention
	targetBytes int    // bytes to retain while no peer fetches a state
	baseSlot    uint64 // the slot before the first batch
	list        []recentBatch
	head        int // index of the oldest retained batch in list
	bytes       int
}

// recentBatch holds the requests executed after the previous entry, up to slot. It usually covers one slot.
type recentBatch struct {
	slot     uint64
	requests []protocols.Request
	bytes    int
	// digest is the checkpoint digest at slot, or zero if no checkpoint was taken.
	digest protocols.Digest
}

// requestOverhead is the approximate memory of a request in bytes, excluding its operation and authenticator.
const requestOverhead = 160

// reset discards all batches after the state at slot has been installed.
func (x *recentBatches) reset(slot uint64) {
	*x = recentBatches{maxBytes: x.maxBytes, targetBytes: x.targetBytes, baseSlot: slot}
}

// adaptToSnapshotSize adapts the retention to the size of the latest snapshot.
func (x *recentBatches) adaptToSnapshotSize(s *State) {
	if s != nil {
		x.targetBytes = min(x.maxBytes, max(minRecentBytes, int(s.Size())))
	}
}

func (x *recentBatches) add(slot uint64, requests []protocols.Request) {
	b := recentBatch{slot: slot, requests: requests, bytes: requestOverhead}
	for i := range requests {
		b.bytes += len(requests[i].Op) + len(requests[i].Auth) + requestOverhead
	}
	x.list, x.bytes = append(x.list, b), x.bytes+b.bytes
}

// setDigest records the checkpoint digest after the last batch.
func (x *recentBatches) setDigest(slot uint64, digest protocols.Digest) {
	if n := len(x.list); n > x.head && x.list[n-1].slot == slot {
		x.list[n-1].digest = digest
	}
}

// trim drops the oldest batches until at most maxBytes remain.
func (x *recentBatches) trim(maxBytes int) {
	for x.bytes > maxBytes {
		b := &x.list[x.head]
		x.baseSlot, x.bytes = b.slot, x.bytes-b.bytes
		*b = recentBatch{}
		x.head++
	}
	if 2*x.head >= len(x.list) && x.head > 0 {
		n := copy(x.list, x.list[x.head:])
		clear(x.list[n:])
		x.list, x.head = x.list[:n], 0
	}
}

// between returns the batches of the slots (after, to]. ok is false if some are not retained, or if the range would
// split a recentBatch that covers several slots.
func (x *recentBatches) between(after, to uint64) (list []recentBatch, ok bool) {
	live := x.list[x.head:]
	find := func(slot uint64) int { // returns the index after the entry that ends at slot, or -1
		if slot == x.baseSlot {
			return 0
		}
		i := sort.Search(len(live), func(i int) bool { return live[i].slot >= slot })
		if i == len(live) || live[i].slot != slot {
			return -1
		}
		return i + 1
	}
	i, j := find(after), find(to)
	if x.maxBytes == 0 || i < 0 || j < i {
		return nil, false
	}
	return live[i:j], true
}

// hasAllAfter reports whether all batches after slot are retained.
func (x *recentBatches) hasAllAfter(slot uint64) bool {
	_, ok := x.between(slot, slot)
	return ok
}

// retainBatch adds the requests executed up to slot to the recent batches.
func (x *Replica) retainBatch(slot uint64, requests []protocols.Request) {
	if x.recentBatches.maxBytes == 0 {
		return
	}
	x.recentBatches.add(slot, requests)
	if maxBytes := x.recentBatches.targetBytes; x.recentBatches.bytes > maxBytes {
		if x.env.Now().Sub(x.transfer.servedSnapshots.lastFetchAt) < transferRetentionTime {
			maxBytes *= transferRetentionFactor
		}
		x.recentBatches.trim(maxBytes)
	}
}
