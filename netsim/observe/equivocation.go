// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// equivocationChecker checks that no correct node equivocates, even across restarts. For each message type that
// declares MessageType.Once, a node may send only one content per subject (instance, view, slot and phase). It is
// irrelevant whether another node was misled, because an equivocation that is harmless in this run may be harmful in
// another.
type equivocationChecker struct {
	findings       *findings
	generationSize int
	sentByNode     map[protocols.NodeID]*sentMessages
	exclusiveTypes map[protocols.Tag][]*protocols.MessageType
}

// sentMessages maps the subjects (instance, view, slot and phase) of one node's messages to their contents, both as
// 64-bit hashes. To bound memory, a full current map becomes the previous map, whose entries are discarded.
type sentMessages struct{ current, previous map[uint64]uint64 }

// Bounds on the entries in each of the two maps of a sentMessages. The nodes share about maxSubjectsTotal entries (16
// MB) for their current maps, subject to a minimum and a maximum per node.
const (
	minSubjectsPerNode = 1 << 8
	maxSubjectsPerNode = 1 << 14
	maxSubjectsTotal   = 1 << 18
)

func newEquivocationChecker(n int, f *findings) *equivocationChecker {
	keep := max(minSubjectsPerNode, min(maxSubjectsPerNode, maxSubjectsTotal/max(n, 1)))
	return &equivocationChecker{findings: f, generationSize: keep, sentByNode: make(map[protocols.NodeID]*sentMessages)}
}

func (p *equivocationChecker) onSent(
	at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage,
) {
	if mt.Once == nil {
		return
	}
	round := mt.Once(m)
	if round == (protocols.Round{}) {
		return // a zero Round exempts the message from the equivocation check
	}
	p.findings.markChecked(Promise)
	body := newContentHash(uint64(mt.Tag))
	if mt.Trace != nil {
		mt.Trace(m, &body)
	} else if encoded, err := m.MarshalMsg(nil); err == nil {
		for _, b := range encoded {
			body.U64(uint64(b))
		}
	}
	if !p.recordAndCheckContent(node, subjectHash(uint64(mt.Tag), path, round), body.sum) {
		p.findings.addViolation(Promise, at, node,
			"contradicts itself: a second, different %s%s about view %d, slot %d",
			mt.Name, pathSuffix(path), round.View, round.Seq)
	}
	// A node may send only one of two mutually exclusive message types. To check this, treat the pair as one more
	// subject, and the type that was sent as its content.
	round.Phase = 0
	for _, other := range p.exclusiveTypes[mt.Tag] {
		pair := 1<<32 | uint64(min(mt.Tag, other.Tag))<<16 | uint64(max(mt.Tag, other.Tag))
		if !p.recordAndCheckContent(node, subjectHash(pair, path, round), uint64(mt.Tag)) {
			p.findings.addViolation(Promise, at, node, "contradicts itself: %s after %s%s about view %d, slot %d",
				mt.Name, other.Name, pathSuffix(path), round.View, round.Seq)
		}
	}
}

// mutuallyExclusiveTypes maps each message type to the types that it excludes or that exclude it
// (MessageType.Excludes).
func mutuallyExclusiveTypes(table *protocols.MessageTable) map[protocols.Tag][]*protocols.MessageType {
	all := make(map[protocols.Tag][]*protocols.MessageType)
	for _, mt := range table.Types() {
		for _, tag := range mt.Excludes {
			all[mt.Tag], all[tag] = append(all[mt.Tag], table.Lookup(tag)), append(all[tag], mt)
		}
	}
	return all
}

// pathSuffix returns the text that names a nested instance in a violation.
func pathSuffix(path string) string {
	if path == "" {
		return ""
	}
	return " of " + path
}

func subjectHash(kind uint64, path string, round protocols.Round) uint64 {
	k := newContentHash(kind)
	for i := range len(path) {
		k.U64(uint64(path[i]))
	}
	k.U64(round.View)
	k.U64(round.Seq)
	k.U64(uint64(round.Phase))
	return k.sum
}

// recordAndCheckContent records the content of a node's message for a subject (instance, view, slot and phase). It
// returns false if the node's first message for that subject had a different content.
func (p *equivocationChecker) recordAndCheckContent(node protocols.NodeID, subject, content uint64) bool {
	s := p.sentByNode[node]
	if s == nil {
		s = &sentMessages{current: make(map[uint64]uint64)}
		p.sentByNode[node] = s
	}
	before, known := s.current[subject]
	if !known {
		before, known = s.previous[subject]
		if len(s.current) >= p.generationSize {
			s.current, s.previous = make(map[uint64]uint64, p.generationSize), s.current
		}
		if !known {
			before = content
		}
		s.current[subject] = before
	}
	return before == content
}

// contentHash is a protocols.TraceHash that hashes digests by value.
type contentHash struct{ sum uint64 }

func newContentHash(seed uint64) contentHash { return contentHash{mix64(seed + 1)} }

// U64 implements protocols.TraceHash.
func (c *contentHash) U64(v uint64) { c.sum = mix64(c.sum ^ v) }

// Digest implements protocols.TraceHash.
func (c *contentHash) Digest(d protocols.Digest) {
	for i := 0; i < protocols.DigestSize; i += 8 {
		c.sum = mix64(c.sum ^ binary.LittleEndian.Uint64(d[i:]))
	}
}
