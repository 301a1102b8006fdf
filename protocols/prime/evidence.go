// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
)

// ruleChecker is a simulation observer. It checks that a correct replica reports a batch in PO-SUMMARY or PREORDERED
// only after a quorum has acknowledged the same digest. Only the latest era is checked.
type ruleChecker struct {
	phases.Audit
	era         uint64
	acks        []phases.Tally // the PO-ACKs for each originator's batches, by sequence number
	checkedSeqs []uint64       // per originator, the highest sequence number in a summary
}

var _ protocols.SendObserver = (*ruleChecker)(nil)

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	e := &ruleChecker{Audit: phases.NewAudit(c, correct), acks: make([]phases.Tally, c.N), checkedSeqs: make([]uint64, c.N)}
	return append(phases.Observers(c, correct), e)
}

// exposeToObservers makes the simulator pass messages of this type to observers, without enforcing one message per
// round.
func exposeToObservers(mt protocols.MessageType) protocols.MessageType {
	mt.Once = func(protocols.WireMessage) protocols.Round { return protocols.Round{} }
	return mt
}

// enterEra discards the recorded votes if the given era is new. It returns false if the era is outdated.
func (e *ruleChecker) enterEra(era uint64) bool {
	if era > e.era {
		e.era = era
		clear(e.acks)
		clear(e.checkedSeqs)
	}
	return era == e.era
}

// acksOf returns the acknowledgements of a batch, or nil if they are unknown. An observer cannot compute digests, so
// PO-REQUESTs are recorded under the zero digest.
func (e *ruleChecker) acksOf(path string, n Name, digest protocols.Digest) *phases.Votes {
	if !e.enterEra(n.Era) || n.Origin < 0 || int(n.Origin) >= len(e.acks) {
		return nil
	}
	return e.acks[n.Origin].Of(phases.Subject{Slot: n.Seq, ID: digest, Path: path})
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	if !e.Correct(node) {
		return
	}
	switch m := m.(type) {
	case *PORequest:
		e.acksOf(path, m.Name, protocols.Digest{}).Add(node)
	case *POAck:
		v := e.acksOf(path, m.Name, m.Digest)
		v.Add(node)
		if e.Correct(m.Name.Origin) { // the originator's PO-REQUEST counts as its PO-ACK
			v.Add(m.Name.Origin)
		}
	case *Preordered:
		e.checkPreordered(at, node, path, "PREORDERED", m.Name)
	case *Summary:
		if !e.enterEra(m.Era) {
			return
		}
		for i, seq := range m.Seqs[:min(len(m.Seqs), len(e.checkedSeqs))] {
			for e.checkedSeqs[i] < seq && e.checkPreordered(at, node, path, "PO-SUMMARY", Name{m.Era, protocols.NodeID(i), e.checkedSeqs[i] + 1}) {
				e.checkedSeqs[i]++
			}
		}
	}
}

// checkPreordered reports whether a replica may treat a batch as pre-ordered, and records a violation if not.
func (e *ruleChecker) checkPreordered(at protocols.Time, node protocols.NodeID, path, message string, n Name) bool {
	supports := func(v *phases.Votes) bool { return e.Supports(v, node) }
	if supports(e.acksOf(path, n, protocols.Digest{})) || e.acks[n.Origin].Any(path, n.Seq, supports) {
		return true
	}
	e.Violate(at, node, "sends %s for batch %d of replica %d in era %d, which no quorum has acknowledged",
		message, n.Seq, n.Origin, n.Era)
	return false
}

// Observe implements protocols.Observer.
func (*ruleChecker) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}
