// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// attacks returns the Tendermint-specific attacks. All their messages carry valid signatures.
func attacks() (all []protocols.Attack) {
	for _, a := range []struct {
		name, doc string
		does      byzantineReplica
	}{
		{"two-faced", "proposes two values in one round, and sends PREVOTE and PRECOMMIT for every value that it sees", byzantineReplica{equivocate: true, voteForAll: true}},
		{"lone-locks", "sends its votes for a value to one replica and nil votes to the others, so that they lock different values in different rounds", byzantineReplica{splitVote: true}},
		{"traitor", "combines two-faced and lone-locks, and proposes new values instead of the valid value", byzantineReplica{equivocate: true, voteForAll: true, splitVote: true}},
	} {
		all = append(all, adversary.Own(a.name, a.doc, []protocols.Option{adversary.Rate(700, "attacks per 1,000 opportunities")}, messages,
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				t := a.does
				t.ratePermille = o.Int("rate")
				return &t
			}))
	}
	return all
}

// byzantineReplica wraps a correct replica, modifies its outgoing messages, and sends additional messages.
type byzantineReplica struct {
	adversary.Honest
	equivocate, voteForAll, splitVote bool
	ratePermille                      int
}

// Receive implements adversary.Behaviour.
func (t *byzantineReplica) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if p, ok := m.(*Proposal); ok && t.voteForAll && a.Env(e.Path) != nil && a.Chance(t.ratePermille) {
		to, _ := a.Split(a.Config().Replicas, func(protocols.NodeID) bool { return !t.splitVote || a.Chance(600) })
		voteFor(a, a.Env(e.Path), to, p)
	}
}

// voteFor sends both PREVOTE and PRECOMMIT for a proposal.
func voteFor(a *adversary.Actor, e protocols.Env, to protocols.Group, p *Proposal) {
	v := Vote{Height: p.Height, Round: p.Round, ID: valueID(e.Auth(), p.Height, p.Requests)}
	a.Pass(e, to, &Prevote{signVote(e, TagPrevote, v)})
	a.Pass(e, to, &Precommit{signVote(e, TagPrecommit, v)})
}

func signVote(e protocols.Env, t protocols.Tag, v Vote) Vote {
	v.Signature = e.Auth().Sign(t, v.signedDigest(e.Auth()))
	return v
}

// Send implements adversary.Behaviour.
func (t *byzantineReplica) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if !a.Chance(t.ratePermille) || len(to) == 0 {
		a.Pass(e, to, m)
		return
	}
	favourite := to[a.Rand().IntN(len(to))]
	one, others := a.Split(to, func(id protocols.NodeID) bool { return id == favourite || !a.Outsider(id) })
	switch m := m.(type) {
	case *Proposal:
		if t.equivocate {
			second := &Proposal{Height: m.Height, Round: m.Round, Requests: slots.Shorter(m.Requests)}
			a.Pass(e, one, m)
			voteFor(a, e, one, m)
			a.Pass(e, others, second)
			voteFor(a, e, others, second)
			return
		}
	case *Prevote:
		if t.splitVote {
			a.Pass(e, one, m)
			a.Pass(e, others, &Prevote{signVote(e, TagPrevote, Vote{Height: m.Vote.Height, Round: m.Vote.Round})})
			return
		}
	case *Precommit:
		if t.splitVote {
			a.Pass(e, one, m)
			a.Pass(e, others, &Precommit{signVote(e, TagPrecommit, Vote{Height: m.Vote.Height, Round: m.Vote.Round})})
			return
		}
	case *Polka, *Decision:
		if t.splitVote {
			return
		}
	}
	a.Pass(e, to, m)
}
