// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// SlowPrimary returns the published attack on Aardvark. The argument "prefix" is empty unless another protocol embeds
// Aardvark. It is then the prefix of Aardvark's option names in that protocol.
//
// The attacker computes the required throughput from the proposals that it sees while it is active. If the option
// "after" delays the attack, the attacker therefore has no data on earlier views.
func SlowPrimary(prefix string) protocols.Attack {
	return adversary.Own("slow-primary", "as Aardvark's primary, delays proposals to stay just above the required throughput and just within the heartbeat timeout",
		[]protocols.Option{{Name: "margin", Kind: protocols.OptionInt, Default: 20, Min: 0, Max: 1000, Doc: "margin above the required throughput, in thousandths"}},
		Messages, func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &slowPrimary{marginPermille: o.Int("margin"), maxPause: minHeartbeatTimeout(c.Options, prefix) * 3 / 4, throughput: newThroughputMonitor(c, prefix)}
		})
}

// slowPrimary implements the attack "slow-primary", in which a primary delays its proposals.
type slowPrimary struct {
	adversary.Honest
	marginPermille int
	maxPause       time.Duration     // the longest gap between proposals that safely avoids the heartbeat timeout
	throughput     throughputMonitor // mirrors the backups' monitor, counting proposals as decisions

	view, seq     uint64         // the view and sequence number of the last proposal
	heldProposals []heldProposal // oldest first; limited by the pipeline depth
	timerRunning  bool
}

type heldProposal struct {
	env protocols.Env
	to  protocols.Group
	m   *pbft.PrePrepare
}

// recordIfNew reports whether a proposal is later than all previous proposals, and if so records its view and sequence
// number. A new view also drops the held proposals and advances the throughput monitor.
func (s *slowPrimary) recordIfNew(m *pbft.PrePrepare) bool {
	if m.View > s.view {
		s.view, s.seq, s.heldProposals = m.View, 0, nil
		s.throughput.startNextView()
	}
	if m.View < s.view || m.Seq <= s.seq {
		return false
	}
	s.seq = m.Seq
	return true
}

// Receive implements adversary.Behaviour.
func (s *slowPrimary) Receive(a *adversary.Actor, _ *protocols.Envelope, m protocols.WireMessage) {
	if p, ok := m.(*pbft.PrePrepare); ok && s.recordIfNew(p) {
		s.throughput.recordDecision(a.Now(), p.Seq, len(p.Requests))
	}
}

// Send implements adversary.Behaviour.
func (s *slowPrimary) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	p, proposes := m.(*pbft.PrePrepare)
	switch {
	case proposes && s.recordIfNew(p):
		s.heldProposals = append(s.heldProposals, heldProposal{e, slices.Clone(to), p})
		s.sendDueProposals(a)
	case proposes && len(s.heldProposals) > 0 && p.Seq >= s.heldProposals[0].m.Seq:
		// drop retransmissions of held proposals
	default:
		a.Pass(e, to, m)
	}
}

// Timeout implements adversary.Behaviour.
func (s *slowPrimary) Timeout(a *adversary.Actor, _ uint64) {
	s.timerRunning = false
	s.sendDueProposals(a)
}

// sendDueProposals sends the proposals that cannot wait any longer.
func (s *slowPrimary) sendDueProposals(a *adversary.Actor) {
	for e := &s.throughput; len(s.heldProposals) > 0 && !s.timerRunning; s.heldProposals = s.heldProposals[1:] {
		p := s.heldProposals[0]
		due := min(e.lastDecisionAt.Add(s.maxPause), e.measuringSince.Add(e.requiredRate.scaleByPermille(1000+s.marginPermille).durationOf(e.requestCount+uint64(len(p.m.Requests)))))
		if wait := due.Sub(a.Now()); wait > 0 && e.slotCount > 0 {
			s.timerRunning = true
			a.SetTimer(wait, 0)
			return
		}
		a.Pass(p.env, p.to, p.m)
		e.recordDecision(a.Now(), p.m.Seq, len(p.m.Requests))
	}
}
