// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// progressTracker is an observer that tracks the leader and the position of each replica.
type progressTracker struct {
	faulty            []bool   // Byzantine replicas, whose events are ignored
	isNonMember       []bool   // replicas that are not currently members
	executedIndex     []uint64 // highest index executed or adopted
	epoch             uint64   // the current membership epoch
	view              uint64
	primary           protocols.NodeID
	lastAnswerAt      protocols.Time
	firstLeaderChange *leaderChange // nil until the first leader is replaced
}

// leaderChange records that a correct replica has entered a later view.
type leaderChange struct {
	at   protocols.Time
	node protocols.NodeID
}

func newProgressTracker(s *scenario.Scenario) *progressTracker {
	n := s.Machines()
	p := &progressTracker{faulty: make([]bool, n), isNonMember: make([]bool, n), executedIndex: make([]uint64, n)}
	for i := s.N; i < n; i++ {
		p.isNonMember[i] = true
	}
	return p
}

// Observe implements protocols.Observer.
func (p *progressTracker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventAccepted {
		p.lastAnswerAt = at
	}
	if int(node) >= len(p.executedIndex) || node < 0 || p.faulty[node] {
		return
	}
	switch ev.Kind {
	case protocols.EventExecuted, protocols.EventTransfer, protocols.EventRolledBack:
		p.executedIndex[node] = ev.Index
	case protocols.EventProtocol:
		switch ev.Note {
		case protocols.NoteMember:
			if p.isNonMember[node] = false; ev.Seq > p.epoch {
				p.epoch, p.view = ev.Seq, 0
			}
		case protocols.NoteNoMember:
			p.isNonMember[node] = true
		}
	case protocols.EventNewView:
		if ev.View > 0 && p.firstLeaderChange == nil {
			p.firstLeaderChange = &leaderChange{at, node}
		}
		if ev.Index == 0 && ev.View >= p.view && ev.Peer.IsReplica() {
			p.view, p.primary = ev.View, ev.Peer
		}
	}
}

// Finish implements protocols.Observer.
func (p *progressTracker) Finish(protocols.Time) []protocols.Violation { return nil }

// maxExecutedIndex is the highest index that a correct replica executed.
func (p *progressTracker) maxExecutedIndex() uint64 {
	var highest uint64
	for i, x := range p.executedIndex {
		if !p.faulty[i] {
			highest = max(highest, x)
		}
	}
	return highest
}

// laggingReplica returns a correct replica that has not executed up to index, or Nobody.
func (p *progressTracker) laggingReplica(index uint64) protocols.NodeID {
	for i, x := range p.executedIndex {
		if !p.faulty[i] && !p.isNonMember[i] && x < index {
			return protocols.NodeID(i)
		}
	}
	return protocols.Nobody
}

func (p *progressTracker) String() string {
	return fmt.Sprintf("view %d, executed %v", p.view, p.executedIndex)
}
