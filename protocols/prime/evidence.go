// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
)

// evidence checks that the PO-SUMMARY and PREORDERED messages of a correct replica cover only batches for which a
// quorum has acknowledged one digest. It follows the latest era.
type evidence struct {
	phases.Audit
	era     uint64
	acks    []phases.Tally // per originator; a slot is a sequence number
	checked []uint64       // per originator, the highest sequence number in a summary
}

var _ protocols.SendObserver = (*evidence)(nil)

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	e := &evidence{Audit: phases.NewAudit(c, correct), acks: make([]phases.Tally, c.N), checked: make([]uint64, c.N)}
	return append(phases.Observers(c, correct), e)
}

// observed shows a message type to observers, without the guarantee that a replica sends one message per round.
func observed(mt protocols.MessageType) protocols.MessageType {
	mt.Once = func(protocols.WireMessage) protocols.Round { return protocols.Round{} }
	return mt
}

// enter prunes earlier eras, and reports whether an era is the latest.
func (e *evidence) enter(era uint64) bool {
	if era > e.era {
		e.era = era
		clear(e.acks)
		clear(e.checked)
	}
	return era == e.era
}

// votes returns the acknowledgements of a batch, or nil if they are unknown. An observer cannot compute digests, so
// PO-REQUESTs are recorded under the zero digest.
func (e *evidence) votes(path string, n Name, digest protocols.Digest) *phases.Votes {
	if !e.enter(n.Era) || n.Origin < 0 || int(n.Origin) >= len(e.acks) {
		return nil
	}
	return e.acks[n.Origin].Of(phases.Subject{Slot: n.Seq, ID: digest, Path: path})
}

// Sent implements protocols.SendObserver.
func (e *evidence) Sent(at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage) {
	if !e.Correct(node) {
		return
	}
	switch m := m.(type) {
	case *PORequest:
		e.votes(path, m.Name, protocols.Digest{}).Add(node)
	case *POAck:
		v := e.votes(path, m.Name, m.Digest)
		v.Add(node)
		if e.Correct(m.Name.Origin) { // its PO-REQUEST is its acknowledgement
			v.Add(m.Name.Origin)
		}
	case *Preordered:
		e.check(at, node, path, "PREORDERED", m.Name)
	case *Summary:
		if !e.enter(m.Era) {
			return
		}
		for i, seq := range m.Seqs[:min(len(m.Seqs), len(e.checked))] {
			for e.checked[i] < seq && e.check(at, node, path, "PO-SUMMARY", Name{m.Era, protocols.NodeID(i), e.checked[i] + 1}) {
				e.checked[i]++
			}
		}
	}
}

// check reports whether a replica may treat a batch as pre-ordered, and records a violation if not.
func (e *evidence) check(at protocols.Time, node protocols.NodeID, path, message string, n Name) bool {
	supports := func(v *phases.Votes) bool { return e.Supports(v, node) }
	if supports(e.votes(path, n, protocols.Digest{})) || e.acks[n.Origin].Any(path, n.Seq, supports) {
		return true
	}
	e.Violate(at, node, "sends %s for batch %d of replica %d in era %d, which no quorum has acknowledged",
		message, n.Seq, n.Origin, n.Era)
	return false
}

// Observe implements protocols.Observer.
func (*evidence) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}
