// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// attacks returns the Bullshark-specific attacks. All their messages carry valid signatures.
func attacks() (all []protocols.Attack) {
	for _, a := range []struct {
		name, doc string
		does      byzantineReplica
	}{
		{"two-faced", "creates two headers in one round, certifies both if possible, and acknowledges every header that it receives", byzantineReplica{equivocate: true}},
		{"shy-anchor", "sends its certificates to at most f+1 replicas, so that only some replicas can link to its anchors", byzantineReplica{limitCerts: true}},
		{"spoiler", "leaves the anchor out of the parents of its headers", byzantineReplica{omitAnchor: true}},
		{"traitor", "combines two-faced, shy-anchor and spoiler", byzantineReplica{equivocate: true, limitCerts: true, omitAnchor: true}},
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
	equivocate, limitCerts, omitAnchor bool
	ratePermille                       int

	conflictingHeader *Header // the latest conflicting header, which the wrapped replica has not seen
	acks              slots.Ballot
}

// Receive implements adversary.Behaviour.
func (t *byzantineReplica) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	env, c := a.Env(e.Path), a.Config()
	if env == nil || !e.From.IsReplica() {
		return
	}
	auth, quorum := env.Auth(), protocols.Quorum(c.N, c.F)
	switch m := m.(type) {
	case *Header:
		if id := m.id(auth); t.equivocate {
			env.Send(e.From, &Ack{Round: m.Round, Author: m.Author, ID: id, Signature: auth.Sign(TagAck, id)})
		}
	case *Ack:
		if t.conflictingHeader == nil || m.ID != t.conflictingHeader.id(auth) {
			return
		}
		if t.acks.Add(e.From, m.Signature); t.acks.Len() == quorum {
			t.Send(a, env, c.Replicas, &Cert{Header: *t.conflictingHeader, Acks: t.acks.Signatures(quorum)})
		}
	}
}

// Send implements adversary.Behaviour.
func (t *byzantineReplica) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	c := a.Config()
	switch m := m.(type) {
	case *Header:
		if (t.equivocate || t.omitAnchor) && a.Chance(t.ratePermille) {
			second := *m
			if anchor := protocols.NodeID((m.Round - 1) / 2 % uint64(c.N)); t.omitAnchor && slots.Set(m.Parents).Has(anchor) && slots.Set(m.Parents).Len() > protocols.Quorum(c.N, c.F) {
				second.Parents = slices.Clone(m.Parents)
				second.Parents[anchor>>3] &^= 1 << (anchor & 7)
			} else if t.equivocate {
				second.Batches = nil
			}
			t.conflictingHeader, t.acks = &second, slots.Ballot{}
			t.acks.Add(a.Self(), e.Auth().Sign(TagAck, second.id(e.Auth())))
			one, other := a.Split(to, func(protocols.NodeID) bool { return t.equivocate && a.Chance(400) })
			a.Pass(e, one, m)
			a.Pass(e, other, &second)
			if t.equivocate {
				a.Pass(e, one, &second)
				a.Pass(e, other, m)
			}
			return
		}
	case *Cert, *Vertex:
		if t.limitCerts && a.Chance(t.ratePermille) {
			left := c.F + 1
			to, _ = a.Split(to, func(protocols.NodeID) bool {
				if left == 0 || a.Chance(500) {
					return false
				}
				left--
				return true
			})
		}
	}
	a.Pass(e, to, m)
}
