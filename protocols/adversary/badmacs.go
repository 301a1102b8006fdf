// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"github.com/edgebft/edgebft/protocols"
)

// badMACs is an attack that makes its victims reject the node's messages. In each authenticator that the node puts
// inside a message, it corrupts the victims' MACs. A client's request then verifies at only some replicas. If the host
// supports it, the attack also corrupts the seal, which authenticates the message as a whole.
type badMACs struct {
	honest
	victims victims
}

func newBadMACs(c *protocols.Config, o protocols.Options) func() attacker {
	v := victimsOf(c, o)
	return func() attacker { return badMACs{victims: v} }
}

func (a badMACs) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	bad := func(id protocols.NodeID) bool { return l.isOutsider(id) && a.victims.has(id) }
	mt := l.table.Lookup(m.Tag())
	if mt != nil && mt.Parts != nil {
		if c := copyOf(mt, m); c != nil && l.reauthenticate(e, mt, c, bad) {
			m = c
		}
	}
	t, ok := e.(protocols.Tamper)
	if !ok || mt == nil || mt.Seal == protocols.SealNone {
		sendUnchanged(e, to, m)
		return
	}
	t.MulticastBad(to, m, bad)
}
