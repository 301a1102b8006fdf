// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// tactics are the ways in which an attacker deviates from the rules.
type tactics struct{ equivocate, splitVote, fork, withhold, voteAll bool }

// attacks returns the attacks that work on every protocol built on this package. Their messages carry valid signatures.
func (s *Spec) attacks(table func() *protocols.MessageTable) (all []protocols.Attack) {
	for _, a := range []struct {
		name, doc string
		tactics
	}{
		{"two-faced", "proposes two blocks in one view and casts every kind of vote", tactics{equivocate: true, voteAll: true}},
		{"split-vote", "proposes a different block to each replica", tactics{splitVote: true}},
		{"tail-fork", "extends an older or abandoned block and casts every kind of vote", tactics{fork: true, voteAll: true}},
		{"favourites", "proposes to just enough replicas for a certificate, and serves no blocks", tactics{withhold: true}},
		{"traitor", "combines two-faced, split-vote, tail-fork and favourites", tactics{true, true, true, true, true}},
	} {
		rate := []protocols.Option{adversary.Rate(500, "attacks per 1,000 opportunities")}
		all = append(all, adversary.Own(a.name, a.doc, rate, table,
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &attacker{tactics: a.tactics, spec: s, ratePermille: o.Int("rate")}
			}))
	}
	return all
}

// attacker makes a correct replica Byzantine: it replaces the replica's outgoing proposals, and sends additional votes.
type attacker struct {
	adversary.Honest
	tactics
	spec         *Spec
	ratePermille int

	recentBlocks     []Ref  // the last maxForkDepth proposed blocks of other replicas
	lastAttackedView uint64 // the last view whose proposal was replaced
}

const maxForkDepth = 4

func (t *attacker) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if p, ok := m.(*Proposal); ok && a.Env(e.Path) != nil {
		b, env := p.Block, a.Env(e.Path)
		b.Requests = slices.Clone(b.Requests) // copy the shared requests, because hashing modifies them
		others, _ := a.Split(a.Config().Replicas, func(protocols.NodeID) bool { return true })
		if ref := b.Ref(env.Auth()); !slices.Contains(t.recentBlocks, ref) {
			t.recentBlocks = append(t.recentBlocks[max(len(t.recentBlocks)+1-maxForkDepth, 0):], ref)
			t.vote(a, env, others, ref)
		}
	}
}

func (t *attacker) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if _, fetched := m.(*Block); fetched && t.withhold {
		return
	}
	p, ok := m.(*Proposal)
	if !ok {
		a.Pass(e, to, m)
		return
	}
	b := p.Block
	older := slices.DeleteFunc(slices.Clone(t.recentBlocks), func(r Ref) bool {
		return r == b.Parent || r.View+1 >= b.View
	})
	switch {
	case b.View == t.lastAttackedView: // drop retransmissions of the original proposal
	case t.fork && len(older) > 0 && a.Chance(t.ratePermille):
		b.Parent = older[a.Rand().IntN(len(older))]
		t.propose(a, e, to, b)
	case t.equivocate && len(b.Requests) > 0 && a.Chance(t.ratePermille):
		some, rest := a.Split(to, func(protocols.NodeID) bool { return a.Chance(500) })
		t.propose(a, e, some, b)
		b.dropLastRequest()
		t.propose(a, e, rest, b)
	case t.splitVote && len(b.Requests) > 0 && a.Chance(t.ratePermille):
		for i, id := range to {
			b.Requests = slices.Repeat(p.Block.Requests[:1], i)
			t.propose(a, e, protocols.Group{id}, b)
		}
	case t.withhold && a.Chance(t.ratePermille):
		threshold, _ := t.spec.Votes[0].thresholds(a.Config().N, a.Config().F)
		to = slices.Clone(to)
		a.Rand().Shuffle(len(to), func(i, j int) { to[i], to[j] = to[j], to[i] })
		t.propose(a, e, to[:min(threshold-1, len(to))], b)
	default:
		a.Pass(e, to, m)
	}
}

func (t *attacker) propose(a *adversary.Actor, e protocols.Env, to protocols.Group, b Block) {
	t.lastAttackedView, b.Requests = b.View, slices.Clone(b.Requests)
	ref := b.Ref(e.Auth())
	a.Pass(e, to, &Proposal{Block: b, Signature: NewVote(e.Auth(), 0, ref).Signature})
	t.vote(a, e, to, ref)
}

// vote casts every kind of vote for a block, and sometimes also casts a timeout vote for the block's view.
func (t *attacker) vote(a *adversary.Actor, e protocols.Env, to protocols.Group, block Ref) {
	for kind, v := range t.spec.Votes {
		switch {
		case !t.voteAll:
		case !v.Timeout:
			a.Pass(e, to, NewVote(e.Auth(), Kind(kind), block))
		case a.Chance(t.ratePermille):
			a.Pass(e, to, NewVote(e.Auth(), Kind(kind), Ref{View: block.View}))
		}
	}
}
