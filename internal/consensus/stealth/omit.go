// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

func omitAttack() protocols.Attack {
	return attack(Omit, "a replica withholds the messages of one layer from its victims, and half of the types from all nodes",
		func(o protocols.Options) adversary.Behaviour {
			return &omit{layer: o.Int("layer"), plan: uint64(o.Int("plan")), victims: victims(o.Int("victims"))}
		},
		victimsOption(), number("layer", 0, "high byte of the tags of the attacked types"),
		number("plan", 0, "seed that selects the types that only colluding replicas receive; 0 selects none"))
}

// omit withholds the messages of one protocol layer. It leaves the other layers intact, so that their timeouts do not
// cause the attacker to be replaced.
type omit struct {
	adversary.Honest
	layer   int
	plan    uint64
	victims victims
}

func (o *omit) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if int(m.Tag()>>8) == o.layer {
		withheld := o.plan != 0 && rand.NewPCG(o.plan, uint64(m.Tag())).Uint64()>>63 == 0
		to, _ = a.Split(to, func(id protocols.NodeID) bool { return !a.Outsider(id) || !withheld && !o.victims.has(id) })
	}
	a.Pass(e, to, m)
}
