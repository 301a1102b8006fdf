// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks returns the attacks on Chain. They keep the attacker's own MACs valid.
func attacks() []protocols.Attack {
	table := func() *protocols.MessageTable { return protocols.NewMessageTable(messages()) }
	return []protocols.Attack{
		adversary.Own("forged-chain", "forwards an altered operation, authenticated as far as its own keys allow",
			[]protocols.Option{adversary.Rate(500, "CHAIN messages attacked per 1,000")},
			table,
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &forger{n: c.N, f: c.F, ratePerMille: o.Int("rate")}
			}),
		adversary.Own("stale-reply", "as the tail, sends a client its previous reply before each new one", nil, table,
			func(*protocols.Config, protocols.Options) adversary.Behaviour {
				return &staleReplier{previous: make(map[protocols.NodeID]protocols.WireMessage)}
			}),
	}
}

// staleReplier aims at SHORT-RESP, which does not name its request.
type staleReplier struct {
	adversary.Honest
	previous map[protocols.NodeID]protocols.WireMessage
}

// Send implements adversary.Behaviour.
func (t *staleReplier) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if m.Tag() == tagShortResp || m.Tag() == TagResp {
		if old := t.previous[to[0]]; old != nil {
			a.Pass(e, to, old)
		}
		t.previous[to[0]] = m
	}
	a.Pass(e, to, m)
}

type forger struct {
	adversary.Honest
	n, f, ratePerMille int
}

// Send implements adversary.Behaviour.
func (t *forger) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if c := unpack(m); c != nil && len(c.Items) > 0 && a.Chance(t.ratePerMille) {
		forged := *c
		forged.Items = slices.Clone(c.Items)
		r := forged.Items[0].Request.Request.Clone()
		r.Op = append(slices.Clone(r.Op), 1)
		forged.Items[0].Request.Request = *r
		c = t.reauthenticate(e, &forged)
		if m.Tag() == tagPackedChain {
			m = pack(c)
		} else {
			m = c
		}
	}
	a.Pass(e, to, m)
}

// reauthenticate recomputes the sender's MACs in the chain authenticator for the altered message.
func (t *forger) reauthenticate(e protocols.Env, c *Chain) *Chain {
	self, at := int(e.Self()), 0
	c.MACs = slices.Clone(c.MACs)
	digest := c.Digest(e.Auth())
	from, to := successors(self, t.n, t.f)
	for j := from; j <= to; j++ {
		first, _ := predecessors(j, t.f)
		at += (self - first) * protocols.MACSize // skip the predecessors' MACs
		copy(c.MACs[at:], e.Auth().MACs(TagChain, protocols.Group{protocols.NodeID(j)}, digest))
		at += protocols.MACSize
	}
	return c
}
