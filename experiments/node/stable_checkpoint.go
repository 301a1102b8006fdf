// SPDX-License-Identifier: Apache-2.0

package node

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// stable finds out up to which position in the total order the last stable checkpoint reaches. Checkpoints are named by
// slots, of which each holds any number of requests.
type stable struct {
	composed bool

	mu     sync.Mutex
	recent []place // whose checkpoint may still become stable
	height uint64
	known  bool
}

// place is the position in the order that a slot ends with.
type place struct{ slot, height uint64 }

// maxRecent is more than the checkpoints that a window has.
const maxRecent = 64

func (s *stable) observe(ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventFinal, protocols.EventCheckpoint, protocols.EventTransfer:
	default:
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch ev.Kind {
	case protocols.EventFinal:
		s.recent = keep(s.recent, place{ev.Seq, ev.Index}, maxRecent)
	case protocols.EventTransfer: // others had agreed on that state, or this replica before it was restarted
		s.height, s.known = max(s.height, ev.Index), true
	case protocols.EventCheckpoint:
		if s.composed && ev.Path != "" || ev.Path != "" && ev.Path[0] >= '1' && ev.Path[0] <= '9' {
			return // of an orderer inside, or of an instance whose order is not executed
		}
		for i := range s.recent {
			// A composition says what is final just before it names the place in the history of the instance.
			if f := &s.recent[i]; f.slot == ev.Seq && !s.composed || s.composed && i == len(s.recent)-1 {
				s.height, s.known = max(s.height, f.height), true
			}
		}
	}
}

// now returns that position, and false if there was no checkpoint yet, or the protocol speaks of none.
func (s *stable) now() (height uint64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.height, s.known
}

// heightAt returns the position at which a recent checkpoint's slot ends, or 0 if it is unknown.
func (s *stable) heightAt(slot uint64) (height uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.recent {
		if p.slot == slot {
			height = p.height
		}
	}
	return height
}
