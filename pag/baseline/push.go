// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// pushNode forwards the updates of the last Window rounds to its successors in each round.
type pushNode struct {
	node
	sendsOffers bool
}

// NewPush returns a member or source of PAG's gossip without privacy and accountability. With offers, a member sends
// only the updates that its successor lacks, as with a buffermap. Without offers, each update arrives about f*W times.
func NewPush(c *pag.Config, offers bool) protocols.Node {
	return &pushNode{node: node{Config: c}, sendsOffers: offers}
}

// Start implements protocols.Node.
func (p *pushNode) Start(env protocols.Env, _ protocols.Boot) { p.start(env) }

// Timeout implements protocols.Node.
func (p *pushNode) Timeout(protocols.Timer) {
	round, list := p.beginRound()
	for i := len(p.arrivals) - 1; i >= 0 && p.arrivals[i].round+uint64(p.Window) >= round; i-- {
		list = append(list, p.arrivals[i].Update)
	}
	if len(list) == 0 {
		return
	}
	var m protocols.WireMessage = &Push{Updates: list}
	if p.sendsOffers && !p.isSource {
		m = newOffer(list)
	}
	p.multicast(p.plan.Round(round).Successors(p.env.Self()), m)
}

// Receive implements protocols.Node.
func (p *pushNode) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if m, ok := m.(*Push); ok {
		p.accept(m)
		return
	}
	p.onOfferOrWant(e.From, m, false, func(Ref) bool { return true })
}

// unicastNode is a node of the baseline in which sources send directly to every member.
type unicastNode struct{ node }

// NewUnicast returns a member, which only receives, or a source, which sends everything to
// every member.
func NewUnicast(c *pag.Config) protocols.Node { return &unicastNode{node{Config: c}} }

// Start implements protocols.Node.
func (u *unicastNode) Start(env protocols.Env, _ protocols.Boot) { u.start(env) }

// Timeout implements protocols.Node.
func (u *unicastNode) Timeout(protocols.Timer) {
	if _, made := u.beginRound(); len(made) > 0 {
		u.multicast(u.plan.Members, &Push{Updates: made})
	}
}

// Receive implements protocols.Node.
func (u *unicastNode) Receive(_ *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if m, ok := m.(*Push); ok {
		u.accept(m)
	}
}
