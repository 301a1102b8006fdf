// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
)

// mutating is embedded by the attackers that mutate messages. It makes the lane record the values and the cryptographic
// operations from which mutants are built.
type mutating struct{ honest }

func (mutating) mutates() {}

// newMutator returns the lane's Mutator. Unless the simulator shares keys, it has only the node's own keys.
func (l *lane) newMutator() *mutation.Mutator {
	if l.accomplices != nil {
		return mutation.New(l.table, l.cfg.Replicas, l.accomplices)
	}
	nodes := append(l.colluders.Without(l.self()), l.self())
	slices.Sort(nodes)
	ownAuth := func(node protocols.NodeID, path string) protocols.Auth {
		if e := l.envs[path]; e != nil && node == l.self() {
			return e.Auth()
		}
		return nil
	}
	return mutation.New(l.table, l.cfg.Replicas, &mutation.Accomplices{Nodes: nodes, Auth: ownAuth})
}

// original describes a message that the node sends through e.
func (l *lane) original(e protocols.Env, to protocols.Group, m protocols.WireMessage) mutation.Original {
	return mutation.Original{Message: m, From: l.self(), To: to, Path: e.Path(), Hasher: e.Auth()}
}

// mutate returns a mutant of m for the given receivers, or nil if it finds none. The seed selects the mutation. If the
// message type declares mutations, half of the seeds select one of those.
func (l *lane) mutate(e protocols.Env, to protocols.Group, m protocols.WireMessage, seed uint64) protocols.WireMessage {
	mt := l.table.Lookup(m.Tag())
	if mt == nil || len(to) == 0 {
		return nil
	}
	if declared := mt.Mutations; len(declared) > 0 && seed%2 == 0 {
		changed := declared[seed/2%uint64(len(declared))].Apply(m, l.rand())
		if mutant := l.mutator.Renew(l.original(e, to, m), changed); mutant != nil {
			return mutant
		}
	}
	return l.mutator.Mutate(l.original(e, to, m), mutation.Content, seed)
}

// equivocationAttack sends conflicting messages to different receivers.
type equivocationAttack struct {
	mutating
	attackPermille, deceivedPermille int
	class                            string
}

func equivocateOptions() []protocols.Option {
	return []protocols.Option{
		rateOption(1000, "messages attacked per 1,000"),
		{Name: "share", Kind: protocols.OptionInt, Default: 500, Min: 1, Max: 1000, Doc: "receivers that get a conflicting message, per 1,000"},
		classOption(2),
	}
}

func newEquivocate(_ *protocols.Config, o protocols.Options) func() attacker {
	a := equivocationAttack{attackPermille: o.Int("rate"), deceivedPermille: o.Int("share"), class: o.Choice("class")}
	return func() attacker { return a }
}

func (a equivocationAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if !l.inClass(a.class, m) || !l.chance(a.attackPermille) {
		sendUnchanged(e, to, m)
		return
	}
	deceived, others := l.split(to, func(id protocols.NodeID) bool { return l.isOutsider(id) && l.chance(a.deceivedPermille) })
	sendUnchanged(e, others, m)
	// Two mutated versions and the original are enough to split any quorum three ways.
	for _, half := range []protocols.Group{deceived[:len(deceived)/2], deceived[len(deceived)/2:]} {
		sendUnchanged(e, half, cmp.Or(l.mutate(e, half, m, l.rand().Uint64()), m))
	}
}

// doubleVoteAttack sends every receiver both the original and a mutated message. For the attack "mutate" it sends only
// the mutated message.
type doubleVoteAttack struct {
	mutating
	attackPermille int
	class          string
	mutatedOnly    bool
}

func newDoubleVote(_ *protocols.Config, o protocols.Options) func() attacker {
	a := doubleVoteAttack{attackPermille: o.Int("rate"), class: o.Choice("class")}
	return func() attacker { return a }
}

func newMutate(_ *protocols.Config, o protocols.Options) func() attacker {
	a := doubleVoteAttack{attackPermille: o.Int("rate"), class: o.Choice("class"), mutatedOnly: true}
	return func() attacker { return a }
}

func (a doubleVoteAttack) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if !l.inClass(a.class, m) || !l.chance(a.attackPermille) {
		sendUnchanged(e, to, m)
		return
	}
	outsiders, peers := l.split(to, l.isOutsider)
	c := l.mutate(e, outsiders, m, l.rand().Uint64())
	if c == nil {
		sendUnchanged(e, to, m)
		return
	}
	sendUnchanged(e, peers, m)
	first, second := m, c
	if !a.mutatedOnly && l.rand().Uint64()&1 == 0 {
		first, second = c, m // receivers may accept only the version that arrives first
	}
	if !a.mutatedOnly {
		sendUnchanged(e, outsiders, first)
	}
	sendUnchanged(e, outsiders, second)
}

// wrongReplies sends wrong replies to clients. The mutation depends only on the message, so that colluding replicas
// send the same wrong reply.
type wrongReplies struct {
	mutating
	attackPermille int
}

func newWrongReplies(_ *protocols.Config, o protocols.Options) func() attacker {
	a := wrongReplies{attackPermille: o.Int("rate")}
	return func() attacker { return a }
}

func (a wrongReplies) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	clients, others := l.split(to, func(id protocols.NodeID) bool { return id.IsClient() && l.isOutsider(id) })
	sendUnchanged(e, others, m)
	if len(clients) == 0 {
		return
	}
	mt := l.table.Lookup(m.Tag())
	if mt == nil || !l.chance(a.attackPermille) {
		sendUnchanged(e, clients, m)
		return
	}
	var seed uint64
	if mt.Round != nil {
		seed = mt.Round(m).Seq
	}
	if seed%4 != 3 { // occasionally mutate another field than the result
		if wrong := l.mutator.Renew(l.original(e, clients, m), withWrongResult(l, mt, m)); wrong != nil {
			sendUnchanged(e, clients, wrong)
			return
		}
	}
	sendUnchanged(e, clients, cmp.Or(l.mutate(e, clients, m, seed/4), m))
}

// withWrongResult returns a copy of a reply with another result, or nil if m has no result.
func withWrongResult(l *lane, mt *protocols.MessageType, m protocols.WireMessage) protocols.WireMessage {
	if n := len(mt.Mutations); n > 0 { // by convention, the last declared mutation changes the result
		return mt.Mutations[n-1].Apply(m, l.rand())
	}
	if c := mutation.Copy(mt, m); c != nil && mutation.ExtendResult(c) {
		return c
	}
	return nil
}
