// SPDX-License-Identifier: Apache-2.0

package node

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// checkpointTracker tracks the position of the last stable checkpoint in the total order. Checkpoint events give only a
// slot number, and a slot holds any number of requests.
type checkpointTracker struct {
	isComposition bool

	mu          sync.Mutex
	recentSlots []slotEnd // slots whose checkpoints may still become stable
	height      uint64
	hasHeight   bool
}

// slotEnd maps a slot to the position of its last request.
type slotEnd struct{ slot, height uint64 }

// maxRecentSlots bounds checkpointTracker.recentSlots. It is larger than the number of checkpoints in a log window.
const maxRecentSlots = 64

func (s *checkpointTracker) observe(ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventFinal, protocols.EventCheckpoint, protocols.EventTransfer:
	default:
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch ev.Kind {
	case protocols.EventFinal:
		s.recentSlots = appendBounded(s.recentSlots, slotEnd{ev.Seq, ev.Index}, maxRecentSlots)
	case protocols.EventTransfer: // the state was agreed on by the peers, or by this replica before its restart
		s.height, s.hasHeight = max(s.height, ev.Index), true
	case protocols.EventCheckpoint:
		if s.isComposition && ev.Path != "" || ev.Path != "" && ev.Path[0] >= '1' && ev.Path[0] <= '9' {
			// Ignore checkpoints of a protocol inside a composition, and of a redundant instance whose order is not executed.
			return
		}
		for i := range s.recentSlots {
			// A composed protocol numbers checkpoints per instance, so the checkpoint's slot number cannot be looked up in
			// recentSlots. Use the last slot instead, whose EventFinal directly precedes the checkpoint.
			if f := &s.recentSlots[i]; f.slot == ev.Seq && !s.isComposition || s.isComposition && i == len(s.recentSlots)-1 {
				s.height, s.hasHeight = max(s.height, f.height), true
			}
		}
	}
}

// stableHeight returns the position of the last stable checkpoint, or false if the protocol has reported none.
func (s *checkpointTracker) stableHeight() (height uint64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.height, s.hasHeight
}

// heightAt returns the position of the last request in the given consensus slot. It returns 0 unless the slot is in
// recentSlots.
func (s *checkpointTracker) heightAt(slot uint64) (height uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.recentSlots {
		if p.slot == slot {
			height = p.height
		}
	}
	return height
}
