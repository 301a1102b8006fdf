// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"github.com/edgebft/edgebft/protocols"
)

// mutate applies one of the message type's mutations to a copy of m, and regenerates this node's authenticators in the
// copy. The argument pick selects the mutation. The second result is false if the type has no mutations, the selected
// mutation does not apply to m, or the mutated message cannot be encoded.
func (l *lane) mutate(e protocols.Env, m protocols.WireMessage, pick uint64) (protocols.WireMessage, bool) {
	mt := l.table.Lookup(m.Tag())
	if mt == nil || len(mt.Mutations) == 0 {
		return nil, false
	}
	c := mt.Mutations[pick%uint64(len(mt.Mutations))].Apply(m, l.rand())
	if c == nil || c.Tag() != m.Tag() {
		return nil, false
	}
	c = copyOf(mt, c)
	if c == nil {
		return nil, false
	}
	l.reauthenticate(e, mt, c, nil)
	return c, true
}

// mutateRandomly calls mutate with a random mutation.
func (l *lane) mutateRandomly(e protocols.Env, m protocols.WireMessage) (protocols.WireMessage, bool) {
	return l.mutate(e, m, l.rand().Uint64())
}

// copyOf returns a deep copy that shares nothing with m, or nil if m cannot be
// encoded or would not be accepted by a decoder.
func copyOf(mt *protocols.MessageType, m protocols.WireMessage) protocols.WireMessage {
	body, err := m.MarshalMsg(nil)
	if err != nil {
		return nil
	}
	c, err := protocols.DecodeMessage(mt, body)
	if err != nil {
		return nil
	}
	return c
}

// reauthenticate regenerates this node's authenticators inside m. It overwrites them in place, so m must be a private
// deep copy. The callback, if not nil, selects the receivers that get an invalid MAC. The result reports whether any
// MAC was made invalid.
func (l *lane) reauthenticate(e protocols.Env, mt *protocols.MessageType, m protocols.WireMessage, corrupt func(protocols.NodeID) bool) (corrupted bool) {
	if mt.Parts == nil {
		return false
	}
	auth := e.Auth()
	for _, p := range mt.Parts(nil, auth, &protocols.Envelope{From: l.self(), To: l.self(), Path: e.Path(), Type: mt}, m) {
		if p.Signer != l.self() || p.Path != e.Path() {
			continue // signed by another node, or for a path for which this Env cannot sign
		}
		switch {
		case p.Kind == protocols.PartSignature && len(p.Proof) == protocols.SignatureSize:
			copy(p.Proof, auth.Sign(p.Type, p.Digest))
		case p.Kind == protocols.PartMAC && len(p.Proof) == len(l.cfg.Replicas)*protocols.MACSize:
			copy(p.Proof, auth.MACs(p.Type, l.cfg.Replicas, p.Digest))
			for i, id := range l.cfg.Replicas {
				if corrupt != nil && corrupt(id) {
					p.Proof[i*protocols.MACSize] ^= 1
					corrupted = true
				}
			}
		}
	}
	return corrupted
}

// equivocationAttack sends conflicting messages to different receivers.
type equivocationAttack struct {
	honest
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
		if len(half) == 0 {
			continue
		}
		if c, ok := l.mutateRandomly(e, m); ok {
			sendUnchanged(e, half, c)
		} else {
			sendUnchanged(e, half, m)
		}
	}
}

// doubleVoteAttack sends every receiver both the original and a mutated message. For the attack "mutate" it sends only
// the mutated message.
type doubleVoteAttack struct {
	honest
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
	c, ok := l.mutateRandomly(e, m)
	if !ok {
		sendUnchanged(e, to, m)
		return
	}
	outsiders, peers := l.split(to, l.isOutsider)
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
	honest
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
	if mt != nil && len(mt.Mutations) > 0 && l.chance(a.attackPermille) {
		pick := uint64(len(mt.Mutations) - 1) // by convention, the last mutation changes the payload
		if r := mt.Round; r != nil {
			at := r(m)
			if at.Seq%4 == 3 { // occasionally mutate another field
				pick = at.Seq / 4
			}
		}
		if c, ok := l.mutate(e, m, pick); ok {
			m = c
		}
	}
	sendUnchanged(e, clients, m)
}
