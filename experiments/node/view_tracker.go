// SPDX-License-Identifier: Apache-2.0

package node

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// stand is the place of a replica in the views of its protocol, or in the instances of a composition, derived
// from its events.
type stand struct {
	composed bool
	elects   bool // the leader of the first view is elected, too

	mu      sync.Mutex
	epoch   uint64 // of the members
	view    uint64
	primary protocols.NodeID
	known   bool                // the replica takes part in the view; false if a lost disk prevents it
	learns  bool                // the replica may not vote in the Backup of its composition yet
	between map[string]struct{} // paths of orderers that are between two views
	fresh   bool                // the replica never ran before
	lost    bool                // the replica says that it lost its disk and may not vote yet
	reports bool                // the protocol reported the loss in this epoch, so only NoteRecovered ends it
}

func newStand(e *protocols.Entry) *stand {
	return &stand{composed: len(e.Instances) > 0, elects: e.FaultModel == protocols.Crash, between: make(map[string]struct{})}
}

// begin notes how the life of the replica begins. A replica that never ran is in view 0, unless the first
// leader has to be elected. Others report their view by an event. A composition continues where it was, unless
// an event says otherwise.
func (s *stand) begin(kind protocols.BootKind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = kind == protocols.Fresh && !s.elects || s.composed
	s.learns = s.composed && kind == protocols.Wiped
	s.lost = kind == protocols.Wiped
	s.fresh = kind == protocols.Fresh
}

// observe takes the events of the replica, from any of its lanes.
func (s *stand) observe(ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventNewView, protocols.EventViewChange, protocols.EventProtocol:
	default:
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ev.Path != epoch.Path && epoch.OfPath(ev.Path) != s.epoch { // of a lane that has yet to hear that its epoch is over
		return
	}
	switch ev.Note {
	case protocols.NoteMember, protocols.NoteNoMember: // what it was in before is over
		s.epoch, s.reports = ev.Seq, false
		clear(s.between)
		s.view, s.primary, s.known = 0, protocols.Nobody, false
		return
	case protocols.NoteLearns, protocols.NoteLost:
		s.lost, s.reports = true, true
	case protocols.NoteRecovered:
		s.lost = false
	case protocols.NoteFollows:
		s.lost = s.lost && s.reports
	default:
		s.lost = s.lost && (s.reports || ev.Kind != protocols.EventNewView || ev.Index > 0)
	}
	switch {
	case s.composed:
		s.compose(ev)
	case ev.Note == protocols.NoteRotated:
		s.view, s.primary = ev.View, ev.Peer
	case ev.Kind == protocols.EventNewView:
		delete(s.between, ev.Path)
		if ev.Index == 0 {
			s.view, s.primary, s.known = ev.View, ev.Peer, true
		}
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteFollows:
		delete(s.between, ev.Path)
		s.view, s.primary, s.known = ev.View, ev.Peer, true
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.between[ev.Path] = struct{}{}
		if ev.Index == 0 {
			s.view, s.primary, s.known = ev.View, ev.Peer, false
		}
	case ev.Kind == protocols.EventViewChange:
		s.between[ev.Path] = struct{}{}
		if !s.known && ev.Peer != protocols.Nobody { // there is no earlier one to show
			s.view, s.primary = ev.View, ev.Peer
		}
	}
}

// compose takes an event of a composition, whose Backup has views of its own.
func (s *stand) compose(ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventNewView && ev.Index == 0:
		s.primary, s.learns = ev.Peer, false
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.learns = true
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteLost:
		s.known = false
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered:
		s.view, s.known, s.learns = ev.View, true, false
	}
	if b, ok := ev.Numbers.(protocols.InstanceBegun); ok {
		s.view, s.known = b.Instance, !b.Out
	}
}

// joined returns the last view that the replica took part in, and its leader; 0 if there was none in this
// life.
func (s *stand) joined() (view uint64, primary protocols.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.known || s.learns {
		return 0, 0
	}
	return s.view, s.primary
}

// now returns the view, its leader, and whether the replica takes part in it.
func (s *stand) now() (view uint64, primary protocols.NodeID, part bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view, s.primary, s.known && !s.learns && !s.lost && len(s.between) == 0
}

// neverRan reports whether this is the first life of the replica.
func (s *stand) neverRan() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fresh
}

// learning reports whether the replica lost its disk and may not vote yet.
func (s *stand) learning() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost
}
