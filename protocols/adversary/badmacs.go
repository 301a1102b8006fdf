// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"github.com/edgebft/edgebft/internal/consensus/mutation"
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
		if c := mutation.Copy(mt, m); c != nil && l.corruptMACs(e, mt, c, bad) {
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

// corruptMACs corrupts the victims' entries in the node's own MAC vectors inside m, and reports whether there were any.
// m must be a private copy.
func (l *lane) corruptMACs(e protocols.Env, mt *protocols.MessageType, m protocols.WireMessage, isVictim func(protocols.NodeID) bool) (corrupted bool) {
	for _, p := range mt.Parts(nil, e.Auth(), &protocols.Envelope{From: l.self(), To: l.self(), Path: e.Path(), Type: mt}, m) {
		isOwnVector := p.Kind == protocols.PartMAC && p.Signer == l.self() && p.Path == e.Path() &&
			len(p.Proof) == len(l.cfg.Replicas)*protocols.MACSize
		for i, id := range l.cfg.Replicas {
			if isOwnVector && isVictim(id) {
				p.Proof[i*protocols.MACSize] ^= 1
				corrupted = true
			}
		}
	}
	return corrupted
}
