// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks are what a Byzantine replica can do in a chain that the mutations of CHAIN cannot:
// its own MACs are good.
func attacks() []protocols.Attack {
	return []protocols.Attack{adversary.Own("forged-chain", "forwards an altered operation, authenticated as far as its own keys allow",
		[]protocols.Option{adversary.Rate(500, "CHAIN messages attacked per 1,000")},
		func() *protocols.MessageTable { return protocols.NewMessageTable(messages()) },
		func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &forger{n: c.N, f: c.F, rate: o.Int("rate")}
		})}
}

type forger struct {
	adversary.Honest
	n, f, rate int
}

// Send implements adversary.Behaviour.
func (t *forger) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if c, ok := m.(*Chain); ok && len(c.Items) > 0 && a.Chance(t.rate) {
		lie := *c
		lie.Items = slices.Clone(c.Items)
		r := lie.Items[0].Request.Request.Clone()
		r.Op = append(slices.Clone(r.Op), 1)
		lie.Items[0].Request.Request = *r
		m = t.vouch(e, &lie)
	}
	a.Pass(e, to, m)
}

// vouch replaces the sender's own MACs in the chain authenticator by such over the present
// content.
func (t *forger) vouch(e protocols.Env, c *Chain) *Chain {
	self, at := int(e.Self()), 0
	c.MACs = slices.Clone(c.MACs)
	digest := c.Digest(e.Auth())
	from, to := successors(self, t.n, t.f)
	for j := from; j <= to; j++ {
		first, _ := predecessors(j, t.f)
		at += (self - first) * protocols.MACSize // those of others
		copy(c.MACs[at:], e.Auth().MACs(TagChain, protocols.Group{protocols.NodeID(j)}, digest))
		at += protocols.MACSize
	}
	return c
}
