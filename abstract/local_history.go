// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// localHistory is the sequence of requests that a replica has executed, LH in the paper. Unlike History, it includes
// the data needed to roll requests back and to serve them to peers.
//
// Invariant: after Replica.Start there is at least one checkpoint, and items[i] has position start()+i+1.
type localHistory struct {
	checkpoints []localCheckpoint // sorted by position; requests before the first one are pruned
	stableIndex int               // index of the last stable checkpoint
	items       []historyItem     // the requests after the first checkpoint
	bundleBytes uint64            // size of the bundles in items and in the pruned items
}

// localCheckpoint is a checkpoint of the local history.
type localCheckpoint struct {
	Mark
	executedCount uint64 // number of requests executed up to here, without duplicates
	// hasState is set if this replica has held the checkpoint's state. Only then are executedCount and stateRoot valid.
	hasState  bool
	stateRoot protocols.Digest
}

// historyItem is a request in the local history.
type historyItem struct {
	Entry
	request       *protocols.Request // nil if a state transfer skipped the request
	historyDigest protocols.Digest   // digest of the history up to and including this item
	executedCount uint64             // the executor's request count after this item
	bundleOffset  uint64             // localHistory.bundleBytes before this item
}

func (l *localHistory) start() uint64                { return l.checkpoints[0].Position }
func (l *localHistory) len() uint64                  { return l.start() + uint64(len(l.items)) }
func (l *localHistory) lastStable() *localCheckpoint { return &l.checkpoints[l.stableIndex] }

// digestAndCountAt returns the history digest and the executor's request count at a position between start() and len().
func (l *localHistory) digestAndCountAt(position uint64) (history protocols.Digest, index uint64) {
	if position == l.start() {
		return l.checkpoints[0].History, l.checkpoints[0].executedCount
	}
	i := &l.items[position-l.start()-1]
	return i.historyDigest, i.executedCount
}

// export returns the History to sign in an ABORT: the stable checkpoints starting at index from, and all requests after
// the first of them.
func (l *localHistory) export(from int) History {
	first := l.checkpoints[from].Position - l.start()
	h := History{Entries: make([]Entry, 0, uint64(len(l.items))-first)}
	for i := from; i <= l.stableIndex; i++ {
		h.Stable = append(h.Stable, l.checkpoints[i].Mark)
	}
	for i := range l.items[first:] {
		h.Entries = append(h.Entries, l.items[first:][i].Entry)
	}
	return h
}

// checkpointAt returns the checkpoint at a position, or nil.
func (l *localHistory) checkpointAt(position uint64) *localCheckpoint {
	i := slices.IndexFunc(l.checkpoints, func(m localCheckpoint) bool { return m.Position == position })
	if i < 0 {
		return nil
	}
	return &l.checkpoints[i]
}

// markStable marks all checkpoints up to a position as stable.
func (l *localHistory) markStable(position uint64) {
	for l.stableIndex+1 < len(l.checkpoints) && l.checkpoints[l.stableIndex+1].Position <= position {
		l.stableIndex++
	}
}

// prune discards the history below the highest stable checkpoint at or before position. It returns the number of
// discarded requests.
func (l *localHistory) prune(position uint64) int {
	i := l.stableIndex
	for i > 0 && l.checkpoints[i].Position > position {
		i--
	}
	if i == 0 {
		return 0
	}
	n := int(l.checkpoints[i].Position - l.start())
	l.checkpoints = append(l.checkpoints[:0], l.checkpoints[i:]...)
	l.stableIndex -= i
	left := copy(l.items, l.items[n:])
	clear(l.items[left:])
	l.items = l.items[:left]
	return n
}

// truncate removes and returns the items above a position.
func (l *localHistory) truncate(position uint64) []historyItem {
	n := int(position - l.start())
	l.bundleBytes -= l.bundleBytesAfter(position)
	dropped := slices.Clone(l.items[n:])
	clear(l.items[n:])
	l.items = l.items[:n]
	for l.checkpoints[len(l.checkpoints)-1].Position > position {
		l.checkpoints = l.checkpoints[:len(l.checkpoints)-1]
	}
	l.stableIndex = min(l.stableIndex, len(l.checkpoints)-1)
	return dropped
}

// commonPrefix returns the length of the longest common prefix of the local history and h. It returns false if they
// match at no position that both retain.
func (l *localHistory) commonPrefix(hash protocols.Hasher, h *History) (uint64, bool) {
	low, high := max(l.start(), h.Start()), min(l.len(), h.Len())
	d, best, found := h.Stable[0].History, uint64(0), false
	for p := h.Start(); p <= high; p++ {
		if p > h.Start() {
			d = extendDigest(hash, d, h.At(p))
		}
		if p < low {
			continue
		}
		if own, _ := l.digestAndCountAt(p); own != d {
			break
		}
		best, found = p, true
	}
	return best, found
}
