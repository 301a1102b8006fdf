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

// probation is for how many times option gather an inner node does not wait for a voter that has missed the deadline.
// A child that alternates between voting and silence thus delays the tree for a small share of the time only.
const probation = 16

// voter is an inner node's record of itself or of one of the children that the tree assigns to it.
type voter struct {
	id     protocols.NodeID
	silent bool           // it has not voted since it missed a deadline
	until  protocols.Time // the end of its probation
}

// awaits reports whether an inner node should wait for another vote in a tally.
func (o *Orderer) awaits(t *tally) bool {
	now := o.Env.Now()
	return slices.ContainsFunc(o.at.voters, func(v voter) bool { return !v.silent && now >= v.until && !t.voters.Has(v.id) })
}

// noteVote records at an inner node that a voter is alive, even if its vote comes too late to count.
func (o *Orderer) noteVote(from protocols.NodeID) {
	if i := slices.IndexFunc(o.at.voters, func(v voter) bool { return v.id == from }); i >= 0 {
		o.at.voters[i].silent = false
	}
}

// onDeadline ends the wait for the votes of a view, and stops waiting for the voters that missed it.
func (o *Orderer) onDeadline(view uint64) {
	at := slices.IndexFunc(o.polls, func(p *poll) bool { return p.view == view })
	if at < 0 || o.polls[at].sent || o.turnOf(view) != o.at.turn {
		return
	}
	for i := range o.at.voters {
		v := &o.at.voters[i]
		if !slices.ContainsFunc(o.polls[at].tallies, func(t *tally) bool { return t.voters.Has(v.id) }) {
			v.silent, v.until = true, o.Env.Now().Add(probation*o.Options.Duration("gather"))
		}
	}
	o.sendUp(view, false)
}

// gather lets an inner node send its votes up when all awaited voters have voted, and again with each later vote.
func (o *Orderer) gather(p *poll, t *tally) {
	switch {
	case p.sent || !o.awaits(t):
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

// retriesTree reports whether a star is given up because the last tree had too little time: the timeout has doubled
// since then, and has stayed up. On such links a star is much slower than a tree. Each further retry needs another
// doubling, so a tree that is really broken is retried a few times only.
func (o *Orderer) retriesTree() bool {
	timeout := o.kit.RoundTimeout(0)
	return len(o.at.inner) == 0 && o.treeTimeout > 0 && timeout >= 2*o.treeTimeout && o.Env.Now().Sub(o.leftTree) > 2*timeout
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

// onAdopt handles ADOPT. An inner node takes twice its share of the leaves at most. It forwards proposals to
// adopted leaves and passes their votes on, but never waits for them: any leaf can ask every inner node.
func (o *Orderer) onAdopt(from protocols.NodeID, m *Adopt) {
	l := &o.at
	if m.Turn == l.turn && l.isInner(o.Self) && from != l.root && !l.isInner(from) && !slices.Contains(l.children, from) && len(l.children) < 2*(o.N/o.fanout) {
		l.children = append(slices.Clone(l.children), from)
	}
}
