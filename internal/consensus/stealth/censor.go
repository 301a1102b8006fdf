// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// NoteFalseAnswer is the note of the event that a censor emits with each false answer to a probe.
const NoteFalseAnswer = "answers a probe falsely"

func censorAttack() protocols.Attack {
	return newAttack(Censor, "a replica ignores some clients and serves the others",
		func(o protocols.Options) adversary.Behaviour {
			return &censor{clientsPerVictim: o.Int("every"), dropMode: o.Choice("drops"), probeMode: o.Choice("probes")}
		},
		intOption("every", 1, "the last of each this many clients is ignored"),
		protocols.Option{
			Name: "drops", Kind: protocols.OptionChoice, Choices: []string{"replies", "requests", "relayed"},
			Doc: "only replies, also requests, or also the requests that other replicas relay",
		},
		protocols.Option{
			Name: "probes", Kind: protocols.OptionChoice, Choices: []string{"unanswered", "held", "random"},
			Doc: "answer to an ignored client's probes: none, that the request is held and the queue advances, or random flags",
		})
}

type censor struct {
	adversary.Honest
	clientsPerVictim    int
	dropMode, probeMode string
}

func (c *censor) serves(id protocols.NodeID) bool {
	return !id.IsClient() || int(id-protocols.FirstClient+1)%c.clientsPerVictim != 0
}

func (c *censor) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	served, _ := a.Split(to, c.serves)
	a.Pass(e, served, m)
}

func (c *censor) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	p, ok := m.(*probe.Probe)
	env := a.Env(e.Path)
	if !ok || env == nil || c.serves(e.From) || c.probeMode == "unanswered" {
		return
	}
	answer := &probe.Busy{Timestamp: p.Timestamp, Round: p.Round, Held: true}
	if c.probeMode == "random" {
		for _, flag := range []*bool{&answer.Stalled, &answer.Final, &answer.Held, &answer.Leads, &answer.Full} {
			*flag = a.Chance(500)
		}
	}
	env.Send(e.From, answer)
	env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: e.From, Note: NoteFalseAnswer})
}

// Ignores reports whether a message carries only censored requests, and must therefore be hidden from the replica.
func (c *censor) Ignores(e *protocols.Envelope, m protocols.WireMessage) bool {
	b, ok := m.(protocols.Bringer)
	if !ok || c.dropMode == "replies" || c.dropMode == "requests" && e.From.IsReplica() {
		return false
	}
	keys := b.Brings(nil)
	return len(keys) > 0 && !slices.ContainsFunc(keys, func(k protocols.RequestKey) bool { return c.serves(k.Client) })
}
