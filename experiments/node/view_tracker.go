// SPDX-License-Identifier: Apache-2.0

package node

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// viewTracker derives a replica's current view, or a composition's current instance, from its events.
type viewTracker struct {
	isComposition     bool
	electsFirstLeader bool // the protocol has no fixed initial leader, and elects one

	mu                sync.Mutex
	epoch             uint64 // membership epoch
	view              uint64
	primary           protocols.NodeID
	isInView          bool                // the replica takes part in the view; false if a lost disk prevents it
	backupRecovering  bool                // the replica may not yet vote in its composition's Backup instance
	pathsInViewChange map[string]struct{} // paths of the protocol instances that are in a view change
	isFirstBoot       bool                // the replica never ran before
	diskLost          bool                // the replica lost its disk and may not vote yet
	// diskLossReported is set if the protocol itself reported the disk loss in this epoch. In that case, only the event
	// NoteRecovered clears diskLost.
	diskLossReported bool
}

func newViewTracker(e *protocols.Entry) *viewTracker {
	return &viewTracker{
		isComposition: len(e.Instances) > 0, electsFirstLeader: e.FaultModel == protocols.Crash,
		pathsInViewChange: make(map[string]struct{}),
	}
}

// recordBoot records the replica's boot kind. A fresh replica is in view 0, unless the first leader must be elected. A
// restarted replica reports its view with an event. A replica of a composition is assumed to take part in its current
// instance, until an event reports otherwise.
func (s *viewTracker) recordBoot(kind protocols.BootKind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isInView = kind == protocols.Fresh && !s.electsFirstLeader || s.isComposition
	s.backupRecovering = s.isComposition && kind == protocols.Wiped
	s.diskLost = kind == protocols.Wiped
	s.isFirstBoot = kind == protocols.Fresh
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
	// Ignore events from an event loop that is still in an old epoch.
	if ev.Path != epoch.Path && epoch.OfPath(ev.Path) != s.epoch {
		return
	}
	switch ev.Note {
	case protocols.NoteMember, protocols.NoteNoMember: // a new epoch resets the view
		s.epoch, s.diskLossReported = ev.Seq, false
		clear(s.pathsInViewChange)
		s.view, s.primary, s.isInView = 0, protocols.Nobody, false
		return
	case protocols.NoteLearns, protocols.NoteLost:
		s.diskLost, s.diskLossReported = true, true
	case protocols.NoteRecovered:
		s.diskLost = false
	case protocols.NoteFollows:
		s.diskLost = s.diskLost && s.diskLossReported
	default:
		s.diskLost = s.diskLost && (s.diskLossReported || ev.Kind != protocols.EventNewView || ev.Index > 0)
	}
	switch {
	case s.isComposition:
		s.observeComposition(ev)
	case ev.Note == protocols.NoteRotated:
		s.view, s.primary = ev.View, ev.Peer
	case ev.Kind == protocols.EventNewView:
		delete(s.pathsInViewChange, ev.Path)
		if ev.Index == 0 {
			s.view, s.primary, s.isInView = ev.View, ev.Peer, true
		}
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteFollows:
		delete(s.pathsInViewChange, ev.Path)
		s.view, s.primary, s.isInView = ev.View, ev.Peer, true
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.pathsInViewChange[ev.Path] = struct{}{}
		if ev.Index == 0 {
			s.view, s.primary, s.isInView = ev.View, ev.Peer, false
		}
	case ev.Kind == protocols.EventViewChange:
		s.pathsInViewChange[ev.Path] = struct{}{}
		if !s.isInView && ev.Peer != protocols.Nobody { // no earlier view is known, so report the target view
			s.view, s.primary = ev.View, ev.Peer
		}
	}
}

// observeComposition handles an event of a composition, whose Backup instance has its own views.
func (s *viewTracker) observeComposition(ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventNewView && ev.Index == 0:
		s.primary, s.backupRecovering = ev.Peer, false
	case ev.Kind == protocols.EventViewChange && ev.Note == protocols.NoteLearns:
		s.backupRecovering = true
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteLost:
		s.isInView = false
	case ev.Kind == protocols.EventProtocol && ev.Note == protocols.NoteRecovered:
		s.view, s.isInView, s.backupRecovering = ev.View, true, false
	}
	if b, ok := ev.Numbers.(protocols.InstanceBegun); ok {
		s.view, s.isInView = b.Instance, !b.Out
	}
}

// lastJoinedView returns the last view in which this incarnation participated, and that view's leader. It returns zeros
// if there is no such view.
func (s *viewTracker) lastJoinedView() (view uint64, primary protocols.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isInView || s.backupRecovering {
		return 0, 0
	}
	return s.view, s.primary
}

// currentView returns the view, its leader, and whether the replica takes part in it.
func (s *viewTracker) currentView() (view uint64, primary protocols.NodeID, participating bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view, s.primary, s.isInView && !s.backupRecovering && !s.diskLost && len(s.pathsInViewChange) == 0
}

// isFirstIncarnation reports whether this is the replica's first incarnation.
func (s *viewTracker) isFirstIncarnation() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isFirstBoot
}

// isRecovering reports whether the replica lost its disk and may not vote yet.
func (s *viewTracker) isRecovering() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.diskLost
}
