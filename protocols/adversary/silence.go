// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"github.com/edgebft/edgebft/protocols"
)

// silentAttack sends nothing.
type silentAttack struct{ honest }

func newSilent(*protocols.Config, protocols.Options) func() attacker {
	return func() attacker { return silentAttack{} }
}

func (silentAttack) send(*lane, protocols.Env, protocols.Group, protocols.WireMessage) {}

// silentToAttack sends nothing to its victims.
type silentToAttack struct {
	honest
	victims victims
}

func newSilentTo(c *protocols.Config, o protocols.Options) func() attacker {
	v := victimsOf(c, o)
	return func() attacker { return silentToAttack{victims: v} }
}

func (a silentToAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	_, others := l.split(to, func(id protocols.NodeID) bool { return l.isOutsider(id) && a.victims.has(id) })
	sendUnchanged(e, others, m)
}

// selectiveAttack sends each message to only some replicas.
type selectiveAttack struct {
	honest
	receiverCount     int
	hasFixedReceivers bool
	fixedReceivers    []bool // by replica: whether it is a receiver; used only if the receivers are fixed
}

func selectiveOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "reach", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas, Doc: "number of replicas that receive each message; 0 means f+1"},
		{Name: "fixed", Kind: protocols.OptionBool, Doc: "whether every message goes to the same replicas"},
	}
}

func newSelective(c *protocols.Config, o protocols.Options) func() attacker {
	reach := o.Int("reach")
	if reach == 0 {
		reach = protocols.WeakQuorum(c.F)
	}
	fixed := o.Bool("fixed")
	return func() attacker { return &selectiveAttack{receiverCount: reach, hasFixedReceivers: fixed} }
}

func (a *selectiveAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	set := a.fixedReceivers
	if set == nil {
		set = make([]bool, l.cfg.N)
		for k, i := range l.rand().Perm(l.cfg.N) {
			set[i] = k < a.receiverCount
		}
		if a.hasFixedReceivers {
			a.fixedReceivers = set
		}
	}
	reached, _ := l.split(to, func(id protocols.NodeID) bool {
		return !id.IsReplica() || !l.isOutsider(id) || int(id) < len(set) && set[id]
	})
	sendUnchanged(e, reached, m)
}
