// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks are what a Byzantine replica can do in the framework's own terms.
func attacks(table func() *protocols.MessageTable) []protocols.Attack {
	return []protocols.Attack{
		adversary.Own("other-inits", "starts an instance with one init history and sends a replica a different one with a valid proof; its own ABORT breaks the tie where correct replicas ordered requests differently", nil, table,
			func(c *protocols.Config, _ protocols.Options) adversary.Behaviour { return &tempter{f: c.F} }),
		adversary.Own("other-bodies", "signs histories in which the operations of clients' requests are altered, and serves the altered requests when they are fetched", nil, table,
			func(*protocols.Config, protocols.Options) adversary.Behaviour { return new(forger) }),
	}
}

// forger is the behaviour of other-bodies.
type forger struct {
	adversary.Honest
	lie    *Abort // the last one
	bodies []protocols.Request
}

// Send implements adversary.Behaviour.
func (t *forger) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if truth, ok := m.(*Abort); ok && truth.Replica == a.Self() {
		if t.lie == nil || t.lie.Instance != truth.Instance {
			t.forge(e.Auth(), truth)
		}
		m = t.lie
	}
	a.Pass(e, to, m)
}

// forge makes the ABORT of an instance: the last requests of its history have other bodies.
func (t *forger) forge(auth protocols.Auth, truth *Abort) {
	lie := *truth
	entries := slices.Clone(lie.History.Entries)
	lie.History.Entries, t.bodies = entries, nil
	for i := max(0, len(entries)-fetchMax); i < len(entries); i++ {
		r := protocols.Request{Client: entries[i].Client, Timestamp: entries[i].Timestamp, Op: []byte("another")}
		entries[i].Digest = r.Digest(auth)
		t.bodies = append(t.bodies, r)
	}
	lie.Signature = auth.Sign(TagAbort, lie.Digest(auth))
	t.lie = &lie
}

// Receive implements adversary.Behaviour.
func (t *forger) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	if _, ok := m.(*Fetch); ok && len(t.bodies) > 0 {
		a.Pass(a.Env(e.Path), protocols.Group{e.From}, &Fetched{Requests: t.bodies})
	}
}

// tempter is the behaviour of other-inits. It is an honest replica but for the HEREs that it
// sends unasked.
type tempter struct {
	adversary.Honest
	f    int
	last uint64 // instance that it has shown another beginning of
}

// initOf returns the proof that a message brings.
func initOf(m protocols.WireMessage) (uint64, []Abort) {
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

// Receive implements adversary.Behaviour. A replica that gets the other proof first begins the
// instance with that.
func (t *tempter) Receive(a *adversary.Actor, e *protocols.Envelope, m protocols.WireMessage) {
	instance, proof := initOf(m)
	env := a.Env(e.Path)
	if instance <= t.last || len(proof) != correctly.size(t.f) || proof[0].Next != instance || env == nil {
		return
	}
	t.last = instance
	if other := t.another(env, proof); other != nil {
		others, _ := a.Split(a.Config().Replicas, a.Outsider)
		if len(others) > 0 {
			a.Pass(env, protocols.Group{others[a.Rand().IntN(len(others))]}, &Here{Instance: instance, Init: other})
		}
	}
}

// another returns a proof of the same instance with another history that is as long, or nil:
// this replica signs what one of the others has signed, in place of itself or of a third one.
func (t *tempter) another(env protocols.Env, proof []Abort) []Abort {
	auth := env.Auth()
	truth, err := correctly.follow(auth, proof, t.f)
	if err != nil {
		return nil
	}
	whole := slices.Clone(proof)
	for i := range whole {
		if whole[i].brief() {
			j := slices.IndexFunc(whole, func(o Abort) bool { return !o.brief() && o.sum(auth) == whole[i].Sum })
			whole[i].History, whole[i].Sum = whole[j].History, protocols.Digest{}
		}
	}
	replaced := slices.IndexFunc(whole, func(o Abort) bool { return o.Replica == env.Self() })
	for i := range whole {
		for out := range whole {
			if out == i || replaced >= 0 && out != replaced {
				continue
			}
			lie := whole[i]
			lie.Replica = env.Self()
			lie.Signature = auth.Sign(TagAbort, lie.Digest(auth))
			other := slices.Clone(whole)
			other[out] = lie
			slices.SortFunc(other, func(a, b Abort) int { return int(a.Replica - b.Replica) })
			other = condensed(auth, other)
			if h, err := correctly.follow(auth, other, t.f); err == nil && h.Len() == truth.Len() && !h.equal(&truth) {
				return other
			}
		}
	}
	return nil
}
