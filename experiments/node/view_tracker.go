// SPDX-License-Identifier: Apache-2.0

package node

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// viewTracker derives a replica's current view, or a composition's current instance, from its events.
type viewTracker struct {
	composed bool
	elects   bool // the leader of the first view is elected, too

	mu               sync.Mutex
	epoch            uint64 // membership epoch
	view             uint64
	primary          protocols.NodeID
	known            bool                // the replica takes part in the view; false if a lost disk prevents it
	backupRecovering bool                // the replica may not vote in the Backup of its composition yet
	changingView     map[string]struct{} // paths of the orderers that are in a view change
	fresh            bool                // the replica never ran before
	diskLost         bool                // the replica lost its disk and may not vote yet
	lossReported     bool                // the protocol reported the loss in this epoch, so only NoteRecovered ends it
}

func newViewTracker(e *protocols.Entry) *viewTracker {
	return &viewTracker{composed: len(e.Instances) > 0, elects: e.FaultModel == protocols.Crash, changingView: make(map[string]struct{})}
}

// begin records the replica's boot kind. A fresh replica is in view 0, unless the first leader must be elected. A
// restarted replica reports its view with an event. A composition resumes its instance unless an event changes that.
func (s *viewTracker) begin(kind protocols.BootKind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = kind == protocols.Fresh && !s.elects || s.composed
	s.backupRecovering = s.composed && kind == protocols.Wiped
	s.diskLost = kind == protocols.Wiped
	s.fresh = kind == protocols.Fresh
}

// observe handles an event from any of the replica's lanes.
func (s *viewTracker) observe(ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventNewView, protocols.EventViewChange, protocols.EventProtocol:
	default:
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ev.Path != epoch.Path && epoch.OfPath(ev.Path) != s.epoch { // from a lane that is still in an old epoch
		return
	}
	switch ev.Note {
	case protocols.NoteMember, protocols.NoteNoMember: // a new epoch resets the view
		s.epoch, s.lossReported = ev.Seq, false
		clear(s.changingView)
		s.view, s.primary, s.known = 0, protocols.Nobody, false
		return
	case protocols.NoteLearns, protocols.NoteLost:
		s.diskLost, s.lossReported = true, true
	case protocols.NoteRecovered:
		s.diskLost = false
	case protocols.NoteFollows:
		s.diskLost = s.diskLost && s.lossReported
	default:
		s.diskLost = s.diskLost && (s.lossReported || ev.Kind != protocols.EventNewView || ev.Index > 0)
	}
	switch {
	case s.composed:
		s.observeComposition(ev)
	case ev.Note == protocols.NoteRotated:
		s.view, s.primary = ev.View, ev.Peer
	case ev.Kind == protocols.EventNewView:
		delete(s.changingView, ev.Path)
		if ev.Index == 0 {
			s.view, s.primary, s.known = ev.View, ev.Peer, true
		}
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteFollows:
		delete(s.changingView, ev.Path)
		s.view, s.primary, s.known = ev.View, ev.Peer, true
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.changingView[ev.Path] = struct{}{}
		if ev.Index == 0 {
			s.view, s.primary, s.known = ev.View, ev.Peer, false
		}
	case ev.Kind == protocols.EventViewChange:
		s.changingView[ev.Path] = struct{}{}
		if !s.known && ev.Peer != protocols.Nobody { // no earlier view is known, so report the target view
			s.view, s.primary = ev.View, ev.Peer
		}
	}
}

// observeComposition handles an event of a composition, whose Backup has its own views.
func (s *viewTracker) observeComposition(ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventNewView && ev.Index == 0:
		s.primary, s.backupRecovering = ev.Peer, false
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.backupRecovering = true
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteLost:
		s.known = false
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered:
		s.view, s.known, s.backupRecovering = ev.View, true, false
	}
	if b, ok := ev.Numbers.(protocols.InstanceBegun); ok {
		s.view, s.known = b.Instance, !b.Out
	}
}

// joined returns the last view in which this incarnation participated and its leader, or zeros if there is none.
func (s *viewTracker) joined() (view uint64, primary protocols.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.known || s.backupRecovering {
		return 0, 0
	}
	return s.view, s.primary
}

// current returns the view, its leader, and whether the replica takes part in it.
func (s *viewTracker) current() (view uint64, primary protocols.NodeID, participating bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view, s.primary, s.known && !s.backupRecovering && !s.diskLost && len(s.changingView) == 0
}

// neverRan reports whether this is the replica's first incarnation.
func (s *viewTracker) neverRan() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fresh
}

// recovering reports whether the replica lost its disk and may not vote yet.
func (s *viewTracker) recovering() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.diskLost
}
