// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// ClientAttacks returns the PBFT-specific attacks of a Byzantine client.
func ClientAttacks() []protocols.Attack {
	const doc = "sends each replica different requests, whose authenticators verify at no other replica"
	return []protocols.Attack{adversary.Own("private", doc, []protocols.Option{
		{
			Name: "period", Kind: protocols.OptionDuration, Default: int64(20 * time.Millisecond),
			Min: int64(time.Millisecond), Max: int64(time.Hour),
			Doc: "time between two requests to one replica",
		},
	}, Messages, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
		return &selectiveMACClient{period: o.Duration("period")}
	})}
}

// selectiveMACClient sends each replica a different request whose authenticator is valid only at that replica. Every
// primary then proposes a batch that cannot prepare.
type selectiveMACClient struct {
	adversary.Honest
	period        time.Duration
	rounds        int
	lastTimestamp uint64
}

// maxSelectiveMACRounds limits the requests per replica. A few suffice, because unexecuted requests are requeued after
// a view change.
const maxSelectiveMACRounds = 16

// Start implements adversary.Behaviour.
func (p *selectiveMACClient) Start(a *adversary.Actor) { a.SetTimer(p.period, 0) }

// Send implements adversary.Behaviour. It tracks the client's timestamps, so that forged requests use higher ones.
func (p *selectiveMACClient) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if r, ok := m.(*protocols.Request); ok {
		p.lastTimestamp = max(p.lastTimestamp, r.Timestamp)
	}
	a.Pass(e, to, m)
}

// Timeout implements adversary.Behaviour.
func (p *selectiveMACClient) Timeout(a *adversary.Actor, _ uint64) {
	if p.rounds == maxSelectiveMACRounds || !a.Self().IsClient() {
		return
	}
	a.SetTimer(p.period, 0)
	if p.lastTimestamp == 0 { // the client has not sent a request yet
		return
	}
	p.rounds++
	e, all := a.Env(""), a.Config().Replicas
	for i, to := range all {
		p.lastTimestamp++
		r := &protocols.Request{Client: a.Self(), Timestamp: p.lastTimestamp, Op: []byte{1}}
		r.Auth = e.Auth().MACs(protocols.TagRequest, all, r.Digest(e.Auth()))
		for j := range all {
			if j != i {
				r.Auth[j*protocols.MACSize] ^= 1
			}
		}
		e.Send(to, r)
	}
}
