// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// promises checks that no correct node contradicts what it said, also across its
// lives: of the message types that declare MessageType.Once it says one thing about
// each subject. Whether another node was deceived does not matter: a contradiction that
// is harmless in this run may do harm in another one.
type promises struct {
	found    *findings
	keep     int
	nodes    map[protocols.NodeID]*said
	excludes map[protocols.Tag][]*protocols.MessageType
}

// said is what one node has promised: subjects and contents as 64-bit hashes, in two
// generations, of which the older one is forgotten as a whole when the younger one is
// full.
type said struct{ young, old map[uint64]uint64 }

// Bounds: a node's last leastPromises promises are remembered at least, and of all
// nodes together about allPromises at most (16 MB).
const (
	leastPromises = 1 << 8
	mostPromises  = 1 << 14
	allPromises   = 1 << 18
)

func newPromises(n int, f *findings) *promises {
	keep := max(leastPromises, min(mostPromises, allPromises/max(n, 1)))
	return &promises{found: f, keep: keep, nodes: make(map[protocols.NodeID]*said)}
}

func (p *promises) sent(at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	if mt.Once == nil {
		return
	}
	about := mt.Once(m)
	if about == (protocols.Round{}) {
		return // no promise
	}
	p.found.saw(Promise)
	what := newContent(uint64(mt.Tag))
	if mt.Trace != nil {
		mt.Trace(m, &what)
	} else if body, err := m.MarshalMsg(nil); err == nil {
		for _, b := range body {
			what.U64(uint64(b))
		}
	}
	if !p.consistent(node, subject(uint64(mt.Tag), path, about), what.h) {
		p.found.violate(Promise, at, node, "contradicts itself: a second, different %s%s about view %d, slot %d", mt.Name, of(path), about.View, about.Seq)
	}
	// Two types that exclude each other share one more subject, whose content is the type.
	about.Phase = 0
	for _, other := range p.excludes[mt.Tag] {
		pair := 1<<32 | uint64(min(mt.Tag, other.Tag))<<16 | uint64(max(mt.Tag, other.Tag))
		if !p.consistent(node, subject(pair, path, about), uint64(mt.Tag)) {
			p.found.violate(Promise, at, node, "contradicts itself: %s after %s%s about view %d, slot %d", mt.Name, other.Name, of(path), about.View, about.Seq)
		}
	}
}

// exclusions returns MessageType.Excludes in both directions.
func exclusions(table *protocols.MessageTable) map[protocols.Tag][]*protocols.MessageType {
	all := make(map[protocols.Tag][]*protocols.MessageType)
	for _, mt := range table.Types() {
		for _, tag := range mt.Excludes {
			all[mt.Tag], all[tag] = append(all[mt.Tag], table.Lookup(tag)), append(all[tag], mt)
		}
	}
	return all
}

// of names an inner instance in a violation.
func of(path string) string {
	if path == "" {
		return ""
	}
	return " of " + path
}

func subject(kind uint64, path string, about protocols.Round) uint64 {
	k := newContent(kind)
	for i := range len(path) {
		k.U64(uint64(path[i]))
	}
	k.U64(about.View)
	k.U64(about.Seq)
	k.U64(uint64(about.Phase))
	return k.h
}

// consistent records a promise, and reports whether it equals the node's first one about the subject.
func (p *promises) consistent(node protocols.NodeID, subject, what uint64) bool {
	s := p.nodes[node]
	if s == nil {
		s = &said{young: make(map[uint64]uint64)}
		p.nodes[node] = s
	}
	before, known := s.young[subject]
	if !known {
		before, known = s.old[subject]
		if len(s.young) >= p.keep {
			s.young, s.old = make(map[uint64]uint64, p.keep), s.young
		}
		if !known {
			before = what
		}
		s.young[subject] = before
	}
	return before == what
}

// content is a protocols.TraceHash that digests enter as they are.
type content struct{ h uint64 }

func newContent(seed uint64) content { return content{mix(seed + 1)} }

// U64 implements protocols.TraceHash.
func (c *content) U64(v uint64) { c.h = mix(c.h ^ v) }

// Digest implements protocols.TraceHash.
func (c *content) Digest(d protocols.Digest) {
	for i := 0; i < protocols.DigestSize; i += 8 {
		c.h = mix(c.h ^ binary.LittleEndian.Uint64(d[i:]))
	}
}
