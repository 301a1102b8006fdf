// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// ruleChecker is a simulation observer. It builds the DAG from the HEADERs and ACKs that were really sent, and checks
// the headers, ACKs and commits of correct replicas against that DAG. It assumes that faulty replicas have signed
// everything. It shares no code with the orderer, except for the computation of header IDs.
type ruleChecker struct {
	isCorrect         func(protocols.NodeID) bool
	n, quorum         int
	minCorrectSigners int                // the minimum number of correct signers in a quorum
	hashers           []protocols.Hasher // the hash functions that the run may use
	rounds            map[uint64][]dagPosition
	// the lowest unpruned round, and the highest round in which a correct replica signed
	lowestRound, highestRound uint64
	highestUnrecordedRound    uint64 // highest round with an acknowledged but unrecorded header
	lastAuthor                int    // author of the last committed header; Observe's next search starts there
	violations                []protocols.Violation
}

// dagPosition holds what was sent for one author in one round.
type dagPosition struct {
	headers   []*Header
	acked     []*ackedHeader
	certified *ackedHeader
	linkCount int  // certified headers of the next round that link to this anchor
	ordered   bool // the header is in the causal history of a committable anchor
}

type ackedHeader struct {
	id      protocols.Digest
	header  *Header   // nil if it was not kept
	signers slots.Set // correct signers only
}

// Limits on the observer's memory. It keeps maxRecordedRounds rounds above and below the highest round, and
// maxRecordedHeaders headers per author and round.
const (
	maxRecordedRounds  = 128
	maxRecordedHeaders = 8
)

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	faulty, quorum := len(slices.DeleteFunc(slices.Clone(protocols.Replicas(c.N)), correct)), protocols.Quorum(c.N, c.F)
	// There is nothing to check if the cluster has a single replica, which sends no messages, or if more than f replicas
	// are faulty.
	if c.N == 1 || faulty > c.F {
		return nil
	}
	return []protocols.Observer{&ruleChecker{
		isCorrect: correct, n: c.N, quorum: quorum, minCorrectSigners: quorum - faulty, rounds: make(map[uint64][]dagPosition),
		hashers: []protocols.Hasher{auth.NewModelled(0, 0).Keys(0), sha256Hasher{}},
	}}
}

type sha256Hasher struct{}

func (sha256Hasher) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

// positionAt returns the record of an author in a round. It returns nil if the round is outside the stored range or the
// author is not a replica.
func (e *ruleChecker) positionAt(round uint64, author protocols.NodeID) *dagPosition {
	if round < e.lowestRound || round > e.highestRound+maxRecordedRounds || author < 0 || int(author) >= e.n {
		return nil
	}
	r := e.rounds[round]
	if r == nil {
		r = make([]dagPosition, e.n)
		e.rounds[round] = r
	}
	return &r[author]
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, from protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	if !from.IsReplica() || int(from) >= e.n || e.violations != nil {
		return
	}
	switch m := m.(type) {
	case *Header:
		if p := e.positionAt(m.Round, from); p != nil && m.Author == from && len(p.headers) < maxRecordedHeaders {
			p.headers = append(p.headers, m)
		}
		if e.isCorrect(from) {
			e.report(at, from, e.checkParents(m))
		}
	case *Ack:
		if e.isCorrect(from) && m.Round >= e.lowestRound {
			e.report(at, from, e.recordAck(from, m))
		}
	}
}

func (e *ruleChecker) report(at protocols.Time, replica protocols.NodeID, err error) {
	if err != nil {
		e.violations = []protocols.Violation{{Invariant: "evidence", At: at, Node: replica, Detail: err.Error()}}
	}
}

// checkParents checks that a header has a quorum of parents and links only to certified headers. It skips the weak
// links of a faulty author, because a correct voter ignores weak links below its own cutoff round.
func (e *ruleChecker) checkParents(h *Header) error {
	parents := slots.Set(h.Parents)
	if h.Round != 1 && parents.Len() < e.quorum {
		return fmt.Errorf("signs a header of round %d with %d parents; a quorum is %d", h.Round, parents.Len(), e.quorum)
	}
	for l := range h.links {
		if l.Round < e.lowestRound || l.Round+1 < h.Round && !e.isCorrect(h.Author) {
			continue
		}
		if p := e.positionAt(l.Round, l.Author); p == nil || p.certified == nil {
			return fmt.Errorf("signs a header of round %d that links to replica %d in round %d, whose header no quorum acknowledged",
				h.Round, l.Author, l.Round)
		}
	}
	return nil
}

// links yields the parents and the weak links.
func (m *Header) links(yield func(Link) bool) {
	for _, id := range slots.Set(m.Parents).All() {
		if !yield(Link{m.Round - 1, id}) {
			return
		}
	}
	slices.Values(m.Late)(yield)
}

// recordAck records and checks the ACK of a correct replica.
func (e *ruleChecker) recordAck(from protocols.NodeID, m *Ack) error {
	p := e.positionAt(m.Round, m.Author)
	if p == nil {
		return fmt.Errorf("acknowledges a header of replica %d in round %d, which cannot exist yet", m.Author, m.Round)
	}
	var a *ackedHeader
	for _, other := range p.acked {
		if other.id == m.ID {
			a = other
		} else if other.signers.Has(from) {
			return fmt.Errorf("acknowledges two headers of replica %d in round %d", m.Author, m.Round)
		}
	}
	if a == nil {
		a = &ackedHeader{id: m.ID, header: e.headerOf(p, m.ID)}
		p.acked = append(p.acked, a)
		switch {
		case e.isCorrect(m.Author) && a.header == nil:
			return fmt.Errorf("acknowledges a header of round %d that replica %d never sent", m.Round, m.Author)
		case e.isCorrect(m.Author):
			a.signers.Add(m.Author)
		case a.header == nil:
			e.highestUnrecordedRound = max(e.highestUnrecordedRound, m.Round)
		default:
			if err := e.checkParents(a.header); err != nil {
				return err
			}
		}
	}
	if a.signers.Add(from); p.certified == nil && a.signers.Len() >= e.minCorrectSigners {
		p.certified = a
		e.countLink(a.header)
	}
	for e.highestRound = max(e.highestRound, m.Round); e.lowestRound+maxRecordedRounds < e.highestRound; e.lowestRound++ {
		delete(e.rounds, e.lowestRound)
	}
	return nil
}

func (e *ruleChecker) headerOf(p *dagPosition, id protocols.Digest) *Header {
	for _, hasher := range e.hashers {
		for _, h := range p.headers {
			if h.id(hasher) == id {
				return h
			}
		}
	}
	return nil
}

// countLink counts the link from a newly certified header to the previous round's anchor, if there is such a link. Once
// the anchor has enough links for a direct commit, its causal history is marked as ordered.
func (e *ruleChecker) countLink(h *Header) {
	if h == nil || h.Round%2 == 1 {
		return
	}
	author := protocols.NodeID((h.Round - 1) / 2 % uint64(e.n))
	if anchor := e.positionAt(h.Round-1, author); anchor != nil && slots.Set(h.Parents).Has(author) {
		if anchor.linkCount++; anchor.linkCount+e.quorum > e.n {
			e.markHistoryOrdered(anchor)
		}
	}
}

func (e *ruleChecker) markHistoryOrdered(p *dagPosition) {
	if p == nil || p.ordered || p.certified == nil {
		return
	}
	p.ordered = true
	if h := p.certified.header; h != nil {
		for l := range h.links {
			e.markHistoryOrdered(e.positionAt(l.Round, l.Author))
		}
	}
}

// Observe implements protocols.Observer. A committed header must be in the history of an anchor with enough links.
func (e *ruleChecker) Observe(at protocols.Time, replica protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventCommitted || e.violations != nil || !e.isCorrect(replica) || ev.View < e.lowestRound {
		return
	}
	r := e.rounds[ev.View]
	for i := range r {
		author := (e.lastAuthor + i) % e.n
		if p := &r[author]; p.certified != nil && p.certified.id == ev.Digest {
			if e.lastAuthor = author; !p.ordered && ev.View >= e.highestUnrecordedRound {
				e.report(at, replica, fmt.Errorf("commits the header of replica %d in round %d, which no anchor with %d links reaches",
					author, ev.View, e.n-e.quorum+1))
			}
			return
		}
	}
	e.report(at, replica, fmt.Errorf("commits a header of round %d that no quorum acknowledged", ev.View))
}

// Finish implements protocols.Observer.
func (e *ruleChecker) Finish(protocols.Time) []protocols.Violation { return e.violations }
