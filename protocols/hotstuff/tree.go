// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// forward lets an inner node relay a proposal to its children, before it validates the block.
func (o *Orderer) forward(x *offer) {
	if o.missedProposals = 0; o.turnOf(x.View) == o.layout.turn && o.layout.isInner(o.Self) {
		o.sendProposal(o.layout.children, x)
	}
}

func (o *Orderer) sendProposal(to protocols.Group, x *offer) {
	if x.m.Leader == o.Self {
		o.Env.Multicast(to, x.m)
	} else if len(to) > 0 {
		o.Env.Multicast(to, &Forward{*x.m})
	}
}

// probation is how long, in multiples of option gather, an inner node stops waiting for a voter that has missed the
// deadline. A child that alternates between voting and silence thus delays the tree for only a small share of the time.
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
	return slices.ContainsFunc(o.layout.voters, func(v voter) bool { return !v.silent && now >= v.until && !t.voters.Has(v.id) })
}

// noteVote records at an inner node that a voter is alive, even if its vote comes too late to count.
func (o *Orderer) noteVote(from protocols.NodeID) {
	if i := slices.IndexFunc(o.layout.voters, func(v voter) bool { return v.id == from }); i >= 0 {
		o.layout.voters[i].silent = false
	}
}

// onDeadline ends the wait for the votes of a view, and stops waiting for the voters that missed it.
func (o *Orderer) onDeadline(view uint64) {
	at := slices.IndexFunc(o.polls, func(p *poll) bool { return p.view == view })
	if at < 0 || o.polls[at].sent || o.turnOf(view) != o.layout.turn {
		return
	}
	for i := range o.layout.voters {
		v := &o.layout.voters[i]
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
		if votes := o.certificate(t, o.N); len(votes.Signers) > 0 {
			o.Env.Send(o.layout.root, &Aggregate{t.block, votes})
		}
	case !p.waits:
		p.waits = true
		o.Env.SetTimer(o.Options.Duration("gather"), timerGather, p.view)
	}
}

// sendUp sends an inner node's votes for a view to the root, if they have not been sent yet or again is set.
func (o *Orderer) sendUp(view uint64, again bool) {
	for _, p := range o.polls {
		if p.view != view || p.sent && !again || o.turnOf(view) != o.layout.turn || !o.layout.isInner(o.Self) {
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
	return len(o.layout.inner) == 0 && o.treeTimeout > 0 && timeout >= 2*o.treeTimeout && o.Env.Now().Sub(o.leftTree) > 2*timeout
}

// noteMissedProposal records a QC that arrived without a proposal. After two such QCs, a leaf asks another inner node
// to adopt it.
func (o *Orderer) noteMissedProposal() {
	if o.missedProposals++; o.missedProposals < 2 || !o.layout.isInner(o.layout.parent) {
		return
	}
	o.missedProposals = 0
	o.adoptions++
	o.Env.Send(o.layout.inner[(slices.Index(o.layout.inner, o.layout.parent)+int(o.Self)+o.adoptions)%len(o.layout.inner)], &Adopt{o.layout.turn})
}

// onAdopt handles ADOPT. An inner node takes twice its share of the leaves at most. It forwards proposals to
// adopted leaves and passes their votes on, but never waits for them: any leaf can ask every inner node.
func (o *Orderer) onAdopt(from protocols.NodeID, m *Adopt) {
	l := &o.layout
	if m.Turn == l.turn && l.isInner(o.Self) && from != l.root && !l.isInner(from) && !slices.Contains(l.children, from) && len(l.children) < 2*(o.N/o.fanout) {
		l.children = append(slices.Clone(l.children), from)
	}
}
