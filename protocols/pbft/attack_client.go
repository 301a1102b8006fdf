// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// ClientAttacks are what a Byzantine client can do in PBFT's own terms.
func ClientAttacks() []protocols.Attack {
	return []protocols.Attack{adversary.Own("private", "sends each replica different requests, whose authenticators verify at no other replica", []protocols.Option{
		{Name: "period", Kind: protocols.OptionDuration, Default: int64(20 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour), Doc: "time between two requests to one replica"},
	}, Messages, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
		return &private{period: o.Duration("period")}
	})}
}

// private sends every replica a request of its own, whose authenticator is good at that replica only.
// Each primary proposes the one that it has, and the batch with it does not prepare.
type private struct {
	adversary.Honest
	period time.Duration
	rounds int
	last   uint64 // timestamp
}

// privateRounds bounds the requests to each replica: what was not executed waits there again after a view change.
const privateRounds = 16

// Start implements adversary.Behaviour.
func (p *private) Start(a *adversary.Actor) { a.SetTimer(p.period, 0) }

// Send implements adversary.Behaviour: it keeps to its own timestamps.
func (p *private) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if r, ok := m.(*protocols.Request); ok {
		p.last = max(p.last, r.Timestamp)
	}
	a.Pass(e, to, m)
}

// Timeout implements adversary.Behaviour.
func (p *private) Timeout(a *adversary.Actor, _ uint64) {
	if p.rounds == privateRounds || !a.Self().IsClient() {
		return
	}
	a.SetTimer(p.period, 0)
	if p.last == 0 { // it has asked for nothing yet
		return
	}
	p.rounds++
	e, all := a.Env(""), a.Config().Replicas
	for i, to := range all {
		p.last++
		r := &protocols.Request{Client: a.Self(), Timestamp: p.last, Op: []byte{1}}
		r.Auth = e.Auth().MACs(protocols.TagRequest, all, r.Digest(e.Auth()))
		for j := range all {
			if j != i {
				r.Auth[j*protocols.MACSize] ^= 1
			}
		}
		e.Send(to, r)
	}
}
