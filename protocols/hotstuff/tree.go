// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// forward relays a proposal from an inner tree node to that node's children. The node does so before it validates the
// block.
func (o *Orderer) forward(x *storedProposal) {
	if o.missedProposalCount = 0; o.turnOf(x.View) == o.layout.turn && o.layout.isInner(o.Self) {
		o.sendProposal(o.layout.children, x)
	}
}

func (o *Orderer) sendProposal(to protocols.Group, x *storedProposal) {
	if x.m.Leader == o.Self {
		o.Env.Multicast(to, x.m)
	} else if len(to) > 0 {
		o.Env.Multicast(to, &Forward{*x.m})
	}
}

// probationFactor is the length of a child's probation, in multiples of the option "gather". Probation begins when the
// child misses a vote deadline. During probation, the parent does not wait for the child's votes. A child that
// alternates between voting and silence thus delays the tree for only a small share of the time.
const probationFactor = 16

// voter tracks whether an inner node should wait for a replica's votes. The replica is one of the node's assigned
// children, or the node itself.
type voter struct {
	id           protocols.NodeID
	silent       bool           // the replica has not voted since it missed a deadline
	probationEnd protocols.Time // the voter is not awaited before this time
}

// shouldAwaitVotes reports whether an inner node should wait for another vote in a tally.
func (o *Orderer) shouldAwaitVotes(t *tally) bool {
	now := o.Env.Now()
	return slices.ContainsFunc(o.layout.voters, func(v voter) bool {
		return !v.silent && now >= v.probationEnd && !t.voters.Has(v.id)
	})
}

// noteVote records at an inner node that a voter is alive, even if its vote comes too late to count.
func (o *Orderer) noteVote(from protocols.NodeID) {
	if i := slices.IndexFunc(o.layout.voters, func(v voter) bool { return v.id == from }); i >= 0 {
		o.layout.voters[i].silent = false
	}
}

// onVoteDeadline ends the wait for the votes of a view, and stops waiting for the voters that missed it.
func (o *Orderer) onVoteDeadline(view uint64) {
	at := slices.IndexFunc(o.votesByView, func(p *viewVotes) bool { return p.view == view })
	if at < 0 || o.votesByView[at].aggregateSent || o.turnOf(view) != o.layout.turn {
		return
	}
	for i := range o.layout.voters {
		v := &o.layout.voters[i]
		if !slices.ContainsFunc(o.votesByView[at].tallies, func(t *tally) bool { return t.voters.Has(v.id) }) {
			v.silent, v.probationEnd = true, o.Env.Now().Add(probationFactor*o.Options.Duration("gather"))
		}
	}
	o.sendVotesToRoot(view, false)
}

// sendAggregateOrWait sends an inner node's collected votes to the root once all awaited replicas have voted, and again
// after each later vote. While votes are outstanding, it starts the deadline timer instead.
func (o *Orderer) sendAggregateOrWait(p *viewVotes, t *tally) {
	switch {
	case p.aggregateSent || !o.shouldAwaitVotes(t):
		p.aggregateSent = true
		if votes := o.buildCertificate(t, o.N); len(votes.Signers) > 0 {
			o.Env.Send(o.layout.root, &Aggregate{t.block, votes})
		}
	case !p.timerStarted:
		p.timerStarted = true
		o.Env.SetTimer(o.Options.Duration("gather"), timerGather, p.view)
	}
}

// sendVotesToRoot sends an inner node's votes for a view to the root. Votes that were already sent are repeated only if
// the boolean argument is true.
func (o *Orderer) sendVotesToRoot(view uint64, again bool) {
	for _, p := range o.votesByView {
		if p.view != view || p.aggregateSent && !again || o.turnOf(view) != o.layout.turn || !o.layout.isInner(o.Self) {
			continue
		}
		for _, t := range p.tallies {
			if p.aggregateSent = true; t.signerCount > 0 {
				o.sendAggregateOrWait(p, t)
			}
		}
	}
}

// shouldRetryTree reports whether to switch from a star back to a tree. If the measured timeout has doubled and stayed
// that high since the last tree failed, that tree probably failed only because the links are slow. On slow links a star
// is much slower than a tree. Each further retry needs another doubling, so a tree that is really broken is retried
// only a few times.
func (o *Orderer) shouldRetryTree() bool {
	timeout := o.kit.RoundTimeout(0)
	return len(o.layout.innerNodes) == 0 && o.timeoutWhenTreeLeft > 0 && timeout >= 2*o.timeoutWhenTreeLeft &&
		o.Env.Now().Sub(o.leftTreeAt) > 2*timeout
}

// noteMissedProposal records a QC that arrived without a proposal. After two such QCs, a leaf asks another inner node
// to adopt it.
func (o *Orderer) noteMissedProposal() {
	if o.missedProposalCount++; o.missedProposalCount < 2 || !o.layout.isInner(o.layout.parent) {
		return
	}
	o.missedProposalCount = 0
	o.adoptsSent++
	o.Env.Send(o.layout.innerNodes[(slices.Index(o.layout.innerNodes, o.layout.parent)+int(o.Self)+o.adoptsSent)%len(o.layout.innerNodes)], &Adopt{o.layout.turn})
}

// onAdopt handles ADOPT, with which a leaf asks this inner node to become its parent. An inner node serves at most
// twice its normal number of leaves. It forwards proposals to adopted leaves and passes their votes on. It never waits
// for those votes, because one Byzantine leaf could then delay every inner node.
func (o *Orderer) onAdopt(from protocols.NodeID, m *Adopt) {
	l := &o.layout
	if m.Turn == l.turn && l.isInner(o.Self) && from != l.root && !l.isInner(from) && !slices.Contains(l.children, from) && len(l.children) < 2*(o.N/o.fanout) {
		l.children = append(slices.Clone(l.children), from)
	}
}
