// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

func omitAttack() protocols.Attack {
	return newAttack(Omit, "a replica withholds the messages of one layer from its victims, and half of the types from all nodes",
		func(o protocols.Options) adversary.Behaviour {
			return &layerOmitter{layer: o.Int("layer"), selectionSeed: uint64(o.Int("plan")), victims: victimSet(o.Int("victims"))}
		},
		victimsOption(), intOption("layer", 0, "high byte of the tags of the attacked types"),
		intOption("plan", 0, "seed that selects the types that only colluding replicas receive; 0 selects none"))
}

// layerOmitter withholds the messages of one protocol layer. It leaves the other layers intact, so that their timeouts
// do not cause the attacker to be replaced.
type layerOmitter struct {
	adversary.Honest
	layer         int
	selectionSeed uint64
	victims       victimSet
}

func (o *layerOmitter) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if int(m.Tag()>>8) == o.layer {
		withheld := o.selectionSeed != 0 && rand.NewPCG(o.selectionSeed, uint64(m.Tag())).Uint64()>>63 == 0
		to, _ = a.Split(to, func(id protocols.NodeID) bool { return !a.Outsider(id) || !withheld && !o.victims.has(id) })
	}
	a.Pass(e, to, m)
}
