// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of Bullshark, each with one injected bug.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "bullshark-few-links", Wrong: "f links commit an anchor instead of f+1",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(commitWithTooFewLinks),
		},
		{
			Name: "bullshark-two-acks", Wrong: "a replica acknowledges a second header of an author in one round",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(ackConflictingHeaders),
		},
	}
	for i := range all {
		all[i].Of = Protocol()
	}
	return all
}

func withBug(rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		o := newOrderer(c)
		return zoo.Replica(rule(o), o.Replica(o))
	}
}

func commitWithTooFewLinks(o *Orderer) zoo.Rule {
	o.linksToCommit--
	return zoo.Rule{}
}

func ackConflictingHeaders(o *Orderer) zoo.Rule {
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if h, ok := m.(*Header); ok && o.Env != nil && h.Author == e.From && o.wellFormed(h) && !o.kit.Recovering() {
			if r := o.lookupRound(h.Round); r != nil && r.ackedAuthors.Has(h.Author) {
				o.sendAck(&vertex{Header: h, id: h.id(o.Env.Auth())})
			}
		}
		next(m)
	}}
}
