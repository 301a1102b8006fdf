// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// attacks are lies in the terms of the protocol. Each aims at a rule that no other attack needs.
func attacks() []protocols.Attack {
	attack := func(name, doc string, begin func(c *protocols.Config, o protocols.Options) adversary.Behaviour, options ...protocols.Option) protocols.Attack {
		return adversary.Own(name, doc, options, Messages, begin)
	}
	period := protocols.Option{Name: "period", Kind: protocols.OptionDuration, Default: int64(time.Second), Min: int64(100 * time.Microsecond), Max: int64(time.Hour), Doc: "interval between forced view changes"}
	return []protocols.Attack{
		attack("confide", "commits proposals but withholds its votes; in a view change, sends its commit log to only one replica",
			func(c *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &confidant{friend: protocols.NodeID(o.Int("to") % c.N)}
			},
			protocols.Option{Name: "to", Kind: protocols.OptionInt, Min: 0, Max: protocols.MaxReplicas - 1, Doc: "index of the replica that receives the log, modulo n"}),
		attack("alarm", "sends only SUSPECTs, before 2Δ elapse: for the current view, even if passive, and for the next view in which it is active",
			func(c *protocols.Config, _ protocols.Options) adversary.Behaviour {
				o := newOptions(c.Options)
				return &alarmist{every: 3 * o.delta / 2, groups: Groups{N: c.N, T: c.F, Rotate: o.rotate}}
			}),
		attack("replace", "periodically ends the view and, as primary, starts new views with empty batches in place of committed ones",
			func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
				return &usurper{every: o.Duration("period")}
			}, period),
		{
			Name: "forget", Doc: "periodically discards its state, ends the view, and continues while ignoring the VIEW-CHANGEs of f replicas",
			Options: []protocols.Option{period, {Name: "first", Kind: protocols.OptionInt, Default: 1, Min: 1, Max: protocols.MaxReplicas - 1, Doc: "first ignored replica, as an offset from the attacker"}},
			New: func(c *protocols.Config, o protocols.Options, _ protocols.Group) protocols.Adversary {
				return around(func(n protocols.Node) protocols.Node {
					return &amnesiac{Node: n, cfg: c, every: o.Duration("period"), first: o.Int("first")}
				})
			},
		},
	}
}

// confidant is the behaviour of "confide". What one replica alone learns has to reach all active ones.
type confidant struct {
	adversary.Honest
	friend protocols.NodeID
}

// Send implements adversary.Behaviour.
func (c *confidant) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if m.Tag() == TagViewChange && slices.Contains(to, c.friend) {
		a.Pass(e, protocols.Group{c.friend}, m)
	}
}

// alarmist is the behaviour of "alarm". Only an active replica may end a view, and none before its time.
type alarmist struct {
	adversary.Honest
	every  time.Duration
	groups Groups
	view   uint64
}

// Start implements adversary.Behaviour.
func (l *alarmist) Start(a *adversary.Actor) { a.SetTimer(l.every, 0) }

// Send implements adversary.Behaviour.
func (l *alarmist) Send(_ *adversary.Actor, _ protocols.Env, _ protocols.Group, m protocols.WireMessage) {
	l.follow(m)
}

// Receive implements adversary.Behaviour.
func (l *alarmist) Receive(_ *adversary.Actor, _ *protocols.Envelope, m protocols.WireMessage) {
	l.follow(m)
}

// follow finds out which view the others are in.
func (l *alarmist) follow(m protocols.WireMessage) {
	switch m := m.(type) {
	case *ViewChange:
		l.view = max(l.view, m.View)
	case *Status:
		l.view = max(l.view, m.View)
	}
}

// Timeout implements adversary.Behaviour.
func (l *alarmist) Timeout(a *adversary.Actor, _ uint64) {
	if e := a.Env(""); e != nil {
		to, _ := a.Split(a.Config().Replicas, a.Outsider)
		next := l.view + 1
		for next-l.view < maxFuture && !l.groups.At(next).Has(a.Self()) {
			next++
		}
		a.Pass(e, to, signedSuspect(e, l.view))
		a.Pass(e, to, signedSuspect(e, next))
		a.Pass(e, to, &Status{View: l.view}) // otherwise they would send it the whole chain of SUSPECTs
		a.SetTimer(l.every, 0)
	}
}

func signedSuspect(e protocols.Env, view uint64) *Suspect {
	s := &Suspect{View: view, Replica: e.Self()}
	s.Signature = e.Auth().Sign(TagSuspect, s.digest(e.Auth()))
	return s
}

// usurper is the behaviour of "replace". Each active replica has to look at what a view begins with.
type usurper struct {
	adversary.Honest
	every time.Duration
	view  uint64
}

// Start implements adversary.Behaviour.
func (u *usurper) Start(a *adversary.Actor) { a.SetTimer(u.every, 0) }

// Timeout implements adversary.Behaviour: the replica hears of its SUSPECT from others.
func (u *usurper) Timeout(a *adversary.Actor, _ uint64) {
	if e := a.Env(""); e != nil {
		a.Pass(e, a.Config().Replicas.Without(a.Self()), signedSuspect(e, u.view))
		a.SetTimer(u.every, 0)
	}
}

// Send implements adversary.Behaviour.
func (u *usurper) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	switch v := m.(type) {
	case *ViewChange:
		u.view = max(u.view, v.View)
	case *NewView:
		lie := *v
		lie.Chosen = slices.Clone(v.Chosen)
		for i := range lie.Chosen {
			c := &lie.Chosen[i]
			c.Digest = protocols.Digest{}
			c.Signature = e.Auth().Sign(TagPrepare, proposed(e.Auth(), v.View, c.Seq, c.Digest))
		}
		m = &lie
	}
	a.Pass(e, to, m)
}

// around is an adversary that decorates the node only.
type around func(protocols.Node) protocols.Node

// Env implements protocols.Adversary.
func (around) Env(_ int, inner protocols.Env) protocols.Env { return inner }

// Node implements protocols.Adversary.
func (f around) Node(_ int, inner protocols.Node) protocols.Node { return f(inner) }

// amnesiac is the behaviour of "forget". The requests that it has helped to commit have to come from other replicas, which may be slow.
type amnesiac struct {
	protocols.Node
	cfg   *protocols.Config
	every time.Duration
	first int

	env, own protocols.Env
	view     uint64
	life     uint64
	// due says that it will forget as soon as it has committed something, which few know of yet.
	due, committed bool
}

// Start implements protocols.Node.
func (x *amnesiac) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.own = env, env.Sub("forget")
	x.own.SetTimer(x.every, 0, 0)
	x.Node.Start(&forgetting{env, x, 0}, boot)
}

// Receive implements protocols.Node.
func (x *amnesiac) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch said := m.(type) {
	case *protocols.Checked:
		if said.ID>>32 != x.life { // an earlier life has asked
			return
		}
		own := *said
		own.ID &= 1<<32 - 1
		m = &own
	case *Suspect:
		x.view = max(x.view, said.View+1)
	case *ViewChange:
		x.view = max(x.view, said.View)
		if n := x.cfg.N; (int(e.From)-int(x.env.Self())-x.first+2*n)%n < x.cfg.F {
			return
		}
	}
	x.committed = false
	x.Node.Receive(e, m, v)
	if x.due && x.committed {
		x.forget()
	}
}

// Timeout implements protocols.Node.
func (x *amnesiac) Timeout(t protocols.Timer) {
	if t.Path != x.own.Path() {
		x.Node.Timeout(t)
		return
	}
	x.own.SetTimer(x.every, 0, 0)
	if x.due { // for a whole period
		x.forget()
	}
	x.due = x.cfg.Age(0) >= 0
}

func (x *amnesiac) forget() {
	x.due = false
	x.life++
	x.Node = NewReplica(x.cfg)
	x.Node.Start(&forgetting{x.env, x, x.life}, protocols.Boot{})
	x.env.Multicast(x.cfg.Replicas.Without(x.env.Self()), signedSuspect(x.env, x.view))
}

// forgetting is the Env of a life. Those after the first leave no trace on the disk.
type forgetting struct {
	protocols.Env
	x    *amnesiac
	life uint64
}

// Send implements protocols.Env.
func (e *forgetting) Send(to protocols.NodeID, m protocols.WireMessage) {
	e.x.committed = e.x.committed || m.Tag() == TagCommit || m.Tag() == TagReply
	e.Env.Send(to, m)
}

// NewState implements protocols.StateEnv.
func (e *forgetting) NewState() protocols.State { return protocols.NewState(e.Env) }

// QueueDelay implements protocols.QueueEnv.
func (e *forgetting) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}

// Check implements protocols.Env.
func (e *forgetting) Check(id uint64, checks []protocols.SigCheck) {
	e.Env.Check(e.life<<32|id, checks)
}

// Log implements protocols.Env.
func (e *forgetting) Log(m protocols.WireMessage) {
	if e.life == 0 {
		e.Env.Log(m)
	}
}

// LogLazily implements protocols.Env.
func (e *forgetting) LogLazily(m protocols.WireMessage) {
	if e.life == 0 {
		e.Env.LogLazily(m)
	}
}

// Compact implements protocols.Env.
func (e *forgetting) Compact(m protocols.WireMessage) {
	if e.life == 0 {
		e.Env.Compact(m)
	}
}
