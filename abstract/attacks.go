// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks returns the attacks on the framework's switching protocol.
func attacks(table func() *protocols.MessageTable) []protocols.Attack {
	return []protocols.Attack{
		adversary.Own("other-inits",
			"starts an instance with one init history and sends a replica a different one with a valid proof; "+
				"its own ABORT breaks the tie where correct replicas ordered requests differently",
			nil, table,
			func(c *protocols.Config, _ protocols.Options) adversary.Behaviour {
				return &conflictingProofAttack{maxFaults: c.F}
			}),
		adversary.Own("other-bodies",
			"signs histories in which the operations of clients' requests are altered, "+
				"and serves the altered requests when they are fetched",
			nil, table,
			func(*protocols.Config, protocols.Options) adversary.Behaviour { return new(bodyForger) }),
	}
}

// bodyForger implements the attack other-bodies.
type bodyForger struct {
	adversary.Honest
	forgedAbort *Abort // the most recent forged ABORT
	bodies      []protocols.Request
}

// Send implements adversary.Behaviour.
func (t *bodyForger) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if original, ok := m.(*Abort); ok && original.Replica == a.Self() {
		if t.forgedAbort == nil || t.forgedAbort.Instance != original.Instance {
			t.forge(e.Auth(), original)
		}
		m = t.forgedAbort
	}
	a.Pass(e, to, m)
}

// forge builds and signs a copy of an ABORT in which the last requests have different operations.
func (t *bodyForger) forge(auth protocols.Auth, original *Abort) {
	forged := *original
	entries := slices.Clone(forged.History.Entries)
	forged.History.Entries, t.bodies = entries, nil
	for i := max(0, len(entries)-maxFetchRequests); i < len(entries); i++ {
		r := protocols.Request{Client: entries[i].client(), Timestamp: entries[i].Timestamp, Op: []byte("another")}
		entries[i].Digest = r.Digest(auth)
		t.bodies = append(t.bodies, r)
	}
	forged.Signature = auth.Sign(TagAbort, forged.Digest(auth))
	t.forgedAbort = &forged
}

// Receive implements adversary.Behaviour.
func (t *bodyForger) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if _, ok := m.(*Fetch); ok && len(t.bodies) > 0 {
		a.Pass(a.Env(e.Path), protocols.Group{e.From}, &Fetched{Requests: t.bodies})
	}
}

// conflictingProofAttack implements the attack other-inits. The replica behaves correctly, except that it sends
// unsolicited HEREs with conflicting proofs.
type conflictingProofAttack struct {
	adversary.Honest
	maxFaults    int
	lastInstance uint64 // the latest instance attacked
}

// instanceAndProofOf returns the instance that a message names and the proof that it carries, if any.
func instanceAndProofOf(m protocols.WireMessage) (uint64, []Abort) {
	switch m := m.(type) {
	case *Req:
		return m.Instance, m.Init
	case *Panic:
		return m.Instance, m.Init
	case *Here:
		return m.Instance, m.Init
	case Carrier:
		return m.Of()
	}
	return 0, nil
}

// Receive implements adversary.Behaviour. It sends a conflicting proof to one peer, which uses that proof if it arrives
// first.
func (t *conflictingProofAttack) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	instance, proof := instanceAndProofOf(m)
	env := a.Env(e.Path)
	if instance <= t.lastInstance || len(proof) != standardProofRules.size(t.maxFaults) || proof[0].Next != instance ||
		env == nil {
		return
	}
	t.lastInstance = instance
	if other := t.conflictingProof(env, proof); other != nil {
		others, _ := a.Split(a.Config().Replicas, a.Outsider)
		if len(others) > 0 {
			a.Pass(env, protocols.Group{others[a.Rand().IntN(len(others))]}, &Here{Instance: instance, Init: other})
		}
	}
}

// conflictingProof returns a valid proof for the same instance that yields a different history of equal length, or nil.
// The attacker signs a copy of one peer's history. That ABORT replaces the attacker's own in the proof or, if there is
// none, another peer's.
func (t *conflictingProofAttack) conflictingProof(env protocols.Env, proof []Abort) []Abort {
	auth := env.Auth()
	original, err := standardProofRules.extractVerified(auth, proof, t.maxFaults)
	if err != nil {
		return nil
	}
	whole := slices.Clone(proof)
	for i := range whole {
		if whole[i].omitsHistory() {
			j := slices.IndexFunc(whole, func(o Abort) bool { return !o.omitsHistory() && o.historyDigest(auth) == whole[i].Sum })
			whole[i].History, whole[i].Sum = whole[j].History, protocols.Digest{}
		}
	}
	replaced := slices.IndexFunc(whole, func(o Abort) bool { return o.Replica == env.Self() })
	for i := range whole {
		for out := range whole {
			if out == i || replaced >= 0 && out != replaced {
				continue
			}
			forged := whole[i]
			forged.Replica = env.Self()
			forged.Signature = auth.Sign(TagAbort, forged.Digest(auth))
			other := slices.Clone(whole)
			other[out] = forged
			slices.SortFunc(other, func(a, b Abort) int { return int(a.Replica - b.Replica) })
			other = compactProof(auth, other)
			if h, err := standardProofRules.extractVerified(auth, other, t.maxFaults); err == nil &&
				h.Len() == original.Len() && !h.equal(&original) {
				return other
			}
		}
	}
	return nil
}
