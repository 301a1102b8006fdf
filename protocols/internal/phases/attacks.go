// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Traitor is a Byzantine replica that misuses this package's messages, with valid signatures. It proposes two values in
// one round, votes for every value for which it receives a PREPARE, and claims in MERGE to have prepared nothing.
type Traitor struct {
	adversary.Honest
	// Rate is the number of attacks per 1,000 opportunities.
	Rate int
}

// Receive implements adversary.Behaviour.
func (t *Traitor) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	p, ok := m.(*Prepare)
	if !ok || a.Env(e.Path) == nil || !a.Outsider(e.From) || !a.Chance(t.Rate) {
		return
	}
	env, v := a.Env(e.Path), p.Vote
	subject := v.subject(env.Auth())
	v.Signature = env.Auth().Sign(TagPrepare, subject)
	env.Send(e.From, &Prepare{v})
	v.Signature = env.Auth().Sign(TagCommit, subject)
	env.Send(e.From, &Commit{v})
}

// Send implements adversary.Behaviour.
func (t *Traitor) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if !a.Chance(t.Rate) {
		a.Pass(e, to, m)
		return
	}
	one, other := a.Split(to, func(protocols.NodeID) bool { return a.Chance(500) })
	switch m := m.(type) {
	case *PrePrepare:
		second := *m
		second.Prepared, second.Value.Round, second.Value.Requests = 0, m.Round, slots.Shorter(m.Value.Requests)
		a.Pass(e, one, m)
		a.Pass(e, other, &second)
	case *Prepare, *Commit:
		a.Pass(e, one, m)
	case *Merge:
		a.Pass(e, to, &Merge{Slot: m.Slot, Round: m.Round, Signature: e.Auth().Sign(TagMerge, mergeSubject(e.Auth(), m.Slot, m.Round, 0))})
	case *Decision:
	default:
		a.Pass(e, to, m)
	}
}

// Dawdler is a primary that holds back its proposals of round 0.
type Dawdler struct {
	adversary.Honest
	// Delay returns how long a proposal is held back.
	Delay func() time.Duration

	env  protocols.Env
	held *PrePrepare
}

// Send implements adversary.Behaviour.
func (d *Dawdler) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch p, ok := m.(*PrePrepare); {
	case !ok || p.Round > 0:
		a.Pass(e, to, m)
	case d.held == nil || d.held.Slot < p.Slot:
		d.env, d.held = e, p
		a.SetTimer(max(d.Delay(), 1), p.Slot)
	}
}

// Timeout implements adversary.Behaviour.
func (d *Dawdler) Timeout(a *adversary.Actor, slot uint64) {
	if d.held != nil && d.held.Slot == slot {
		a.Pass(d.env, a.Config().Replicas, d.held)
		d.held = nil
	}
}
