// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"github.com/edgebft/edgebft/protocols"
)

// slotChecker checks that correct replicas never decide different values in the same slot of an instance. This includes
// one replica before and after a restart.
type slotChecker struct {
	findings         *findings
	windowSize       int
	ringsByPath      map[string]*slotRing
	pathsOldestFirst []string
}

// maxTrackedInstances bounds the tracked instances; the oldest are evicted.
const maxTrackedInstances = 1024

// slotRing keeps the decisions of an instance's latest slots, at most Config.Window of them.
type slotRing struct{ ring []decidedSlot }

type decidedSlot struct {
	seq      uint64
	digest   protocols.Digest
	node     protocols.NodeID
	occupied bool
}

func newSlotChecker(window int, f *findings) *slotChecker {
	return &slotChecker{findings: f, windowSize: window, ringsByPath: make(map[string]*slotRing)}
}

func (s *slotChecker) onCommitted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	s.findings.markChecked(Agreement)
	p := s.ringsByPath[ev.Path]
	if p == nil {
		if len(s.pathsOldestFirst) >= maxTrackedInstances {
			delete(s.ringsByPath, s.pathsOldestFirst[0])
			s.pathsOldestFirst = append(s.pathsOldestFirst[:0], s.pathsOldestFirst[1:]...)
		}
		p = &slotRing{ring: make([]decidedSlot, min(64, s.windowSize))}
		s.ringsByPath[ev.Path] = p
		s.pathsOldestFirst = append(s.pathsOldestFirst, ev.Path)
	}
	x := p.entryFor(ev.Seq, s.windowSize)
	switch {
	case !x.occupied || x.seq < ev.Seq:
		*x = decidedSlot{seq: ev.Seq, digest: ev.Digest, node: node, occupied: true}
	case x.seq == ev.Seq && x.digest != ev.Digest:
		s.findings.addViolation(Agreement, at, node, "decides %s in slot %d%s (view %d), replica %d decided %s",
			ev.Digest, ev.Seq, pathSuffix(ev.Path), ev.View, x.node, x.digest)
	}
}

// entryFor returns the ring element for a slot. On a collision the ring doubles, up to the given window size.
func (p *slotRing) entryFor(seq uint64, window int) *decidedSlot {
	for {
		x := &p.ring[seq%uint64(len(p.ring))]
		if !x.occupied || x.seq == seq || len(p.ring) >= window {
			return x
		}
		bigger := make([]decidedSlot, min(2*len(p.ring), window))
		for _, old := range p.ring {
			if y := &bigger[old.seq%uint64(len(bigger))]; old.occupied && (!y.occupied || y.seq < old.seq) {
				*y = old
			}
		}
		p.ring = bigger
	}
}
