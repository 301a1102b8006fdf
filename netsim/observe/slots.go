// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"github.com/edgebft/edgebft/protocols"
)

// slotChecker checks that correct replicas never decide different values in the same slot of an instance. This includes
// one replica before and after a restart.
type slotChecker struct {
	findings *findings
	window   int
	paths    map[string]*slotRing
	pathFIFO []string
}

// maxPaths bounds the tracked instances; the oldest are evicted.
const maxPaths = 1024

// slotRing keeps the decisions of the last window slots of an instance.
type slotRing struct{ ring []slot }

type slot struct {
	seq    uint64
	digest protocols.Digest
	node   protocols.NodeID
	set    bool
}

func newSlotChecker(window int, f *findings) *slotChecker {
	return &slotChecker{findings: f, window: window, paths: make(map[string]*slotRing)}
}

func (s *slotChecker) onCommitted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	s.findings.markChecked(Agreement)
	p := s.paths[ev.Path]
	if p == nil {
		if len(s.pathFIFO) >= maxPaths {
			delete(s.paths, s.pathFIFO[0])
			s.pathFIFO = append(s.pathFIFO[:0], s.pathFIFO[1:]...)
		}
		p = &slotRing{ring: make([]slot, min(64, s.window))}
		s.paths[ev.Path] = p
		s.pathFIFO = append(s.pathFIFO, ev.Path)
	}
	x := p.at(ev.Seq, s.window)
	switch {
	case !x.set || x.seq < ev.Seq:
		*x = slot{seq: ev.Seq, digest: ev.Digest, node: node, set: true}
	case x.seq == ev.Seq && x.digest != ev.Digest:
		s.findings.violate(Agreement, at, node, "decides %s in slot %d%s (view %d), replica %d decided %s",
			ev.Digest, ev.Seq, pathSuffix(ev.Path), ev.View, x.node, x.digest)
	}
}

// at returns the ring element for a slot. On a collision the ring doubles, until it has window elements.
func (p *slotRing) at(seq uint64, window int) *slot {
	for {
		x := &p.ring[seq%uint64(len(p.ring))]
		if !x.set || x.seq == seq || len(p.ring) >= window {
			return x
		}
		bigger := make([]slot, min(2*len(p.ring), window))
		for _, old := range p.ring {
			if y := &bigger[old.seq%uint64(len(bigger))]; old.set && (!y.set || y.seq < old.seq) {
				*y = old
			}
		}
		p.ring = bigger
	}
}
