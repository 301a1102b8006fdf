// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// forward lets an inner node pass a proposal on, before it judges the block.
func (o *Orderer) forward(x *offer) {
	if o.starved = 0; o.turnOf(x.View) == o.at.turn && o.at.isInner(o.Self) {
		o.pass(o.at.children, x)
	}
}

func (o *Orderer) pass(to protocols.Group, x *offer) {
	if x.m.Leader == o.Self {
		o.Env.Multicast(to, x.m)
	} else if len(to) > 0 {
		o.Env.Multicast(to, &Forward{*x.m})
	}
}

// gather lets an inner node send its votes up when all children have voted, or when it has waited for them.
func (o *Orderer) gather(p *poll, t *tally) {
	switch {
	case p.sent || t.signers > len(o.at.children):
		p.sent = true
		if votes := o.total(t, o.N); len(votes.Signers) > 0 {
			o.Env.Send(o.at.root, &Aggregate{t.block, votes})
		}
	case !p.waits:
		p.waits = true
		o.Env.SetTimer(o.Options.Duration("gather"), timerGather, p.view)
	}
}

// sendUp sends the votes of a view that an inner node has, if it has not yet or is to do so again.
func (o *Orderer) sendUp(view uint64, again bool) {
	for _, p := range o.polls {
		if p.view != view || p.sent && !again || o.turnOf(view) != o.at.turn || !o.at.isInner(o.Self) {
			continue
		}
		for _, t := range p.tallies {
			if p.sent = true; t.signers > 0 {
				o.gather(p, t)
			}
		}
	}
}

// hunger lets a leaf that hears of QCs and gets no proposals ask another inner node.
func (o *Orderer) hunger() {
	if o.starved++; o.starved < 2 || !o.at.isInner(o.at.parent) {
		return
	}
	o.starved = 0
	o.adoptions++
	o.Env.Send(o.at.inner[(slices.Index(o.at.inner, o.at.parent)+int(o.Self)+o.adoptions)%len(o.at.inner)], &Adopt{o.at.turn})
}

// onAdopt handles ADOPT. An inner node takes twice its share of the leaves at most.
func (o *Orderer) onAdopt(from protocols.NodeID, m *Adopt) {
	l := &o.at
	if m.Turn == l.turn && l.isInner(o.Self) && from != l.root && !l.isInner(from) && !slices.Contains(l.children, from) && len(l.children) < 2*(o.N/o.fanout) {
		l.children = append(slices.Clone(l.children), from)
	}
}
