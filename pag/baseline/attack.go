// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// FreeRide returns the attack of a member that receives updates but forwards none. The baselines cannot detect it.
func FreeRide() protocols.Attack {
	table := func() *protocols.MessageTable { return protocols.NewMessageTable(MessageTypes()) }
	return adversary.Own("free-ride", "receives updates and forwards none", nil, table,
		func(*protocols.Config, protocols.Options) adversary.Behaviour { return freeRider{} })
}

type freeRider struct{ adversary.Honest }

// Send implements adversary.Behaviour.
func (freeRider) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch m.(type) {
	case *Push, *Offer:
	default:
		a.Pass(e, to, m)
	}
}
