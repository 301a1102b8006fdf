// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// SlowPrimary is the published attack on Aardvark. prefix is what the names of this package's options begin with
// in a protocol that contains it. The attacker works out the bar from the proposals that it sees while it is
// active: one that begins late (option after) knows of no earlier view.
func SlowPrimary(prefix string) protocols.Attack {
	return adversary.Own("slow-primary", "as Aardvark's primary, delays proposals to stay just above the required throughput and just within the heartbeat timeout",
		[]protocols.Option{{Name: "margin", Kind: protocols.OptionInt, Default: 20, Min: 0, Max: 1000, Doc: "margin above the required throughput, in thousandths"}},
		Messages, func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &slow{margin: o.Int("margin"), pause: leastHeartbeat(c.Options, prefix) * 3 / 4, expected: newExpectation(c, prefix)}
		})
}

// slow is the behaviour of slow-primary.
type slow struct {
	adversary.Honest
	margin   int
	pause    time.Duration // longest that it dares
	expected expectation   // as the others have it, taking proposals for decisions

	view, seq uint64     // of the last proposal
	held      []proposal // oldest first; the pipeline bounds them
	timer     bool
}

type proposal struct {
	env protocols.Env
	to  protocols.Group
	m   *pbft.PrePrepare
}

// isNew follows the views, and reports whether a proposal is later than all before.
func (s *slow) isNew(m *pbft.PrePrepare) bool {
	if m.View > s.view {
		s.view, s.seq, s.held = m.View, 0, nil
		s.expected.nextView()
	}
	if m.View < s.view || m.Seq <= s.seq {
		return false
	}
	s.seq = m.Seq
	return true
}

// Receive implements adversary.Behaviour.
func (s *slow) Receive(a *adversary.Actor, _ *protocols.Envelope, m protocols.WireMessage) {
	if p, ok := m.(*pbft.PrePrepare); ok && s.isNew(p) {
		s.expected.decided(a.Now(), p.Seq, len(p.Requests))
	}
}

// Send implements adversary.Behaviour.
func (s *slow) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	p, proposes := m.(*pbft.PrePrepare)
	switch {
	case proposes && s.isNew(p):
		s.held = append(s.held, proposal{e, slices.Clone(to), p})
		s.release(a)
	case proposes && len(s.held) > 0 && p.Seq >= s.held[0].m.Seq: // asked for, and not due yet
	default:
		a.Pass(e, to, m)
	}
}

// Timeout implements adversary.Behaviour.
func (s *slow) Timeout(a *adversary.Actor, _ uint64) {
	s.timer = false
	s.release(a)
}

// release sends the proposals that cannot wait any longer.
func (s *slow) release(a *adversary.Actor) {
	for e := &s.expected; len(s.held) > 0 && !s.timer; s.held = s.held[1:] {
		p := s.held[0]
		due := min(e.last.Add(s.pause), e.since.Add(e.bar.thousandths(1000+s.margin).time(e.requests+uint64(len(p.m.Requests)))))
		if wait := due.Sub(a.Now()); wait > 0 && e.slots > 0 {
			s.timer = true
			a.SetTimer(wait, 0)
			return
		}
		a.Pass(p.env, p.to, p.m)
		e.decided(a.Now(), p.m.Seq, len(p.m.Requests))
	}
}
