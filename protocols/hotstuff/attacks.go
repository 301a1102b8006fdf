// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// tactics selects the ways in which a byzantineReplica misbehaves.
type tactics struct{ equivocate, voteForAll, hideQC, sendSelectively, dropVotes bool }

// attacks returns the protocol-specific attacks. All their messages carry valid signatures.
func (k kind) attacks(table func() *protocols.MessageTable) (all []protocols.Attack) {
	type attack struct {
		name, doc string
		uses      tactics
	}
	list := []attack{
		{"two-faced", "proposes two blocks in one view and votes for every block that it receives", tactics{equivocate: true, voteForAll: true}},
		{"tail-fork", "hides the highest QC: reports an older QC in TIMEOUT, lets the view before its own time out, and extends an older block", tactics{hideQC: true, voteForAll: true}},
		{"favourites", "sends its proposals to just enough replicas for a quorum", tactics{sendSelectively: true}},
		{"traitor", "combines two-faced, tail-fork and favourites", tactics{equivocate: true, voteForAll: true, hideQC: true, sendSelectively: true}},
	}
	if k == kauriTree {
		list = append(list, attack{"lazy-inner", "drops the votes of its children as an inner node", tactics{dropVotes: true}})
	}
	for _, a := range list {
		all = append(all, adversary.Own(a.name, a.doc, []protocols.Option{adversary.Rate(500, "attacks per 1,000 opportunities")}, table,
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &byzantineReplica{tactics: a.uses, rules: k.rules(c), ratePermille: o.Int("rate"), usesAggregates: c.Options.Choice("votes") == votesBLS, timeouts: make([]Timeout, c.N)}
			}))
	}
	return all
}

// byzantineReplica wraps a correct replica, modifies its outgoing messages, and sends additional messages.
type byzantineReplica struct {
	adversary.Honest
	tactics
	*rules
	ratePermille   int
	usesAggregates bool

	recentCertified []certifiedBlock // the last blocks with their QCs
	recentBlocks    []Block          // the heights of recent blocks; Parent is reused to hold each block's own ID
	heldProposal    *Propose         // a proposal that is withheld until the previous view has a TC
	timeouts        []Timeout
}

type certifiedBlock struct {
	QC
	height uint64
}

// maxHistoryLength is the maximum number of old blocks and QCs that the attacker keeps to build forks on.
const maxHistoryLength = 6

// Receive implements adversary.Behaviour.
func (t *byzantineReplica) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	env := a.Env(e.Path)
	if env == nil || !e.From.IsReplica() || int(e.From) >= t.n {
		return
	}
	switch m := m.(type) {
	case *Forward:
		t.observe(a, env, &m.Propose)
	case *Propose:
		t.observe(a, env, m)
	case *Timeout:
		t.timeouts[e.From] = *m
		t.fork(a, env)
	}
}

// observe records a proposal, and may vote for it regardless of the voting rule.
func (t *byzantineReplica) observe(a *adversary.Actor, env protocols.Env, m *Propose) {
	b, auth := &m.Block, env.Auth()
	id := t.nodeOfProposal(auth, m, b.id(auth, kit.BatchDigest(auth, b.Requests))).id
	if at := slices.IndexFunc(t.recentBlocks, func(h Block) bool { return h.Parent == b.Justify.ID }); at >= 0 {
		t.recentCertified = append(t.recentCertified[max(len(t.recentCertified)-maxHistoryLength, 0):], certifiedBlock{QC{b.Justify, m.Votes}, t.recentBlocks[at].Height})
	}
	t.recentBlocks = append(t.recentBlocks[max(len(t.recentBlocks)-4*maxHistoryLength, 0):], Block{Height: b.Height, Parent: id})
	if !t.voteForAll {
		return
	}
	v := &Vote{Block: Ref{b.View, id}}
	if sums, ok := auth.(protocols.Aggregator); ok && t.usesAggregates {
		v.Signature = sums.Share(TagVote, v.Block.subject(auth))
	} else {
		v.Signature = auth.Sign(TagVote, v.Block.subject(auth))
	}
	if t.reputationEnabled { // any replica may be the next leader
		env.Multicast(a.Config().Replicas, v)
	} else {
		env.Send(t.leaderOfView(b.View+1), v)
	}
}

// Send implements adversary.Behaviour.
func (t *byzantineReplica) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m := m.(type) {
	case *Propose:
		t.propose(a, e, to, m)
		return
	case *Timeout:
		if t.hideQC {
			a.Pass(e, to, t.timeoutHidingQC(e, m.View))
			return
		}
	case *Sync:
		if t.heldProposal != nil {
			return
		}
	case *Aggregate:
		if t.dropVotes && a.Chance(t.ratePermille) {
			return
		}
	}
	a.Pass(e, to, m)
}

func (t *byzantineReplica) timeoutHidingQC(e protocols.Env, view uint64) *Timeout {
	return &Timeout{View: view, Signature: e.Auth().Sign(TagTimeout, timeoutSubject(e.Auth(), view, 0))}
}

func (t *byzantineReplica) propose(a *adversary.Actor, e protocols.Env, to protocols.Group, m *Propose) {
	view := m.Block.View
	if t.heldProposal != nil && t.heldProposal.Block.View == view {
		return
	}
	t.heldProposal = nil
	t.observe(a, e, m)
	switch {
	case t.hideQC && view > 1 && view == t.firstViewOfTurn(view) && a.Chance(t.ratePermille):
		if m.TC.View > 0 {
			t.proposeOnOlderQC(a, e, m)
		} else {
			t.heldProposal = m
		}
	case t.equivocate && len(m.Block.Requests) > 0 && a.Chance(t.ratePermille):
		second := *m
		second.Block.Requests = slots.Shorter(m.Block.Requests)
		one, other := a.Split(to, func(protocols.NodeID) bool { return a.Chance(500) })
		a.Pass(e, one, m)
		t.signAndSend(a, e, other, &second)
	case t.sendSelectively && a.Chance(t.ratePermille):
		spare := t.n - protocols.Quorum(t.n, t.f)
		_, served := a.Split(to, func(id protocols.NodeID) bool {
			left := spare > 0 && a.Outsider(id) && a.Chance(500)
			if left {
				spare--
			}
			return left
		})
		a.Pass(e, served, m)
	default:
		a.Pass(e, to, m)
	}
}

// fork builds a TC for the withheld proposal once enough TIMEOUTs have arrived, and then proposes a block that extends
// an older block.
func (t *byzantineReplica) fork(a *adversary.Actor, e protocols.Env) {
	if t.heldProposal == nil {
		return
	}
	m := *t.heldProposal
	m.TC = TC{View: m.Block.View - 1}
	t.timeouts[a.Self()] = *t.timeoutHidingQC(e, m.TC.View)
	for i, x := range t.timeouts {
		if x.View == m.TC.View {
			m.TC.Timeouts.Add(protocols.NodeID(i), x.High, x.Signature)
		}
	}
	if len(m.TC.Timeouts.Numbers) >= protocols.Quorum(t.n, t.f) {
		t.heldProposal = nil
		t.proposeOnOlderQC(a, e, &m)
	}
}

// proposeOnOlderQC proposes a block that is justified by an older QC: either the oldest QC that the TC allows, or a
// random QC.
func (t *byzantineReplica) proposeOnOlderQC(a *adversary.Actor, e protocols.Env, m *Propose) {
	old := certifiedBlock{}
	if at := slices.IndexFunc(t.recentCertified, func(c certifiedBlock) bool { return c.Block.View >= m.TC.Timeouts.Highest() }); at >= 0 && a.Chance(500) {
		old = t.recentCertified[at]
	} else if len(t.recentCertified) > 0 {
		old = t.recentCertified[a.Rand().IntN(len(t.recentCertified))]
	}
	forked := *m
	forked.Block.Parent, forked.Block.Justify, forked.Block.Height, forked.Votes = old.Block.ID, old.Block, old.height+1, old.Votes
	t.signAndSend(a, e, a.Config().Replicas, &forked)
}

func (t *byzantineReplica) signAndSend(a *adversary.Actor, e protocols.Env, to protocols.Group, m *Propose) {
	auth := e.Auth()
	m.Signature = auth.Sign(TagPropose, m.Block.id(auth, kit.BatchDigest(auth, m.Block.Requests)))
	a.Pass(e, to, m)
	t.observe(a, e, m)
}
