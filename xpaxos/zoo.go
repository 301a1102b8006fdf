// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes are XPaxos with one rule broken.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "xpaxos-hasty", Wrong: "VC-FINAL is sent with n-t VIEW-CHANGEs, before 2Δ have elapsed",
			Breaks: "agreement", NewReplica: mistaken(hasty),
		},
		{
			Name: "xpaxos-led", Wrong: "a SUSPECT for a future view skips all views in between",
			Breaks: "liveness", NewReplica: mistaken(led),
		},
		{
			Name: "xpaxos-credulous", Wrong: "a passive replica can end the view",
			Breaks: "liveness", NewReplica: mistaken(credulous),
		},
		{
			Name: "xpaxos-selfish", Wrong: "each replica starts a view from the VIEW-CHANGEs that it received, not from those of all active replicas",
			Breaks: "liveness", NewReplica: mistaken(selfish),
		},
		{
			Name: "xpaxos-trusting", Wrong: "NEW-VIEW is not checked against the VIEW-CHANGEs",
			Breaks: "agreement", NewReplica: mistaken(trusting),
		},
		{
			Name: "xpaxos-stubborn", Wrong: "executed batches are not rolled back when a new view replaces them",
			Breaks: "agreement", NewReplica: mistaken(stubborn),
		},
		{
			Name: "xpaxos-careless", Wrong: "a client does not check that a reply matches its request",
			Breaks: "agreement", NewClient: func(c *protocols.Config) protocols.Client { x := newClient(c); return zoo.Client(careless(x), x) },
			Hidden: "the follower's signature covers the reply's recipient, so message admission rejects the reply anyway",
		},
	}
	for i := range all {
		all[i].Of, all[i].Source = Protocol(), zoo.Own
	}
	return all
}

// mistaken returns a constructor of replicas that break a rule.
func mistaken(rule func(x *Replica) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		x := NewReplica(c)
		return zoo.Replica(rule(x), x)
	}
}

func hasty(x *Replica) zoo.Rule {
	return zoo.Rule{After: func() {
		if c := x.change; c != nil && !c.expired {
			c.expired = true
			x.collect()
			x.wake()
		}
	}}
}

func led(x *Replica) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if s, ok := m.(*Suspect); ok && s.View > x.view && x.groups.At(s.View).Has(s.Replica) && x.signed(s) {
			x.view = s.View
		}
		next(m)
	}}
}

// signed reports whether a replica has signed a SUSPECT.
func (x *Replica) signed(s *Suspect) bool {
	auth := x.env.Auth()
	p := signature(s.Replica, x.env.Path(), TagSuspect, s.digest(auth), s.Signature)
	return s.Replica.IsReplica() && int(s.Replica) < x.cfg.N && auth.VerifyPart(&p, 0, x.cfg.N)
}

func credulous(x *Replica) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		var said []Suspect
		switch m := m.(type) {
		case *Suspect:
			said = []Suspect{*m}
		case *Chain:
			said = m.Suspects
		}
		for i := range said {
			if s := &said[i]; s.View >= x.view && s.View-x.view <= maxFuture && x.future[s.View] == nil && x.signed(s) {
				x.future[s.View] = s
			}
		}
		next(m)
		x.follow()
	}}
}

// deferred holds messages of a type back until a replica is ready for them, and changes them then.
func deferred(x *Replica, tag protocols.Tag, ready func(protocols.Message) bool, change func(protocols.Message) protocols.Message) zoo.Rule {
	type late struct {
		m    protocols.Message
		next func(protocols.Message)
	}
	var held []late
	return zoo.Rule{
		Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			if m.Tag() == tag && len(held) < maxHeld {
				held = append(held, late{m, next})
				return
			}
			next(m)
		},
		After: func() {
			for {
				i := slices.IndexFunc(held, func(l late) bool { return ready(l.m) })
				if i < 0 {
					return
				}
				l := held[i]
				held = slices.Delete(held, i, i+1)
				l.next(change(l.m))
				x.wake()
			}
		},
	}
}

func trusting(x *Replica) zoo.Rule {
	return deferred(x, TagNewView, func(m protocols.Message) bool {
		n := m.(*NewView)
		return n.View < x.view || n.View == x.view && x.change != nil && x.change.choice != nil
	}, func(m protocols.Message) protocols.Message {
		if n := m.(*NewView); n.View == x.view {
			c := &selection{base: x.change.choice.base}
			for i := range n.Chosen {
				c.batches = append(c.batches, n.Chosen[i].Digest)
			}
			x.change.choice = c
		}
		return m
	})
}

// finals changes the VC-FINALs of others, once the own one was sent.
func finals(x *Replica, change func(f *VCFinal)) zoo.Rule {
	return deferred(x, TagVCFinal, func(m protocols.Message) bool {
		f := m.(*VCFinal)
		return f.View < x.view || f.View == x.view && x.change != nil && x.change.final != nil
	}, func(m protocols.Message) protocols.Message {
		f := *m.(*VCFinal)
		if f.View == x.view {
			change(&f)
		}
		return &f
	})
}

func selfish(x *Replica) zoo.Rule {
	return finals(x, func(f *VCFinal) {
		own := x.change.final.Set
		f.Set = slices.DeleteFunc(slices.Clone(f.Set), func(m ViewChange) bool {
			return m.Replica != f.Replica && !slices.ContainsFunc(own, func(o ViewChange) bool { return o.Replica == m.Replica })
		})
	})
}

func stubborn(x *Replica) zoo.Rule {
	keep := func(seq uint64, d protocols.Digest) { // as if it had executed that
		if s := x.at(seq); s != nil && s.ran {
			s.did = d
		}
	}
	r := finals(x, func(f *VCFinal) {
		all := slices.Clone(x.change.finals)
		if k := x.group.Members.Index(f.Replica); k >= 0 {
			all[k] = f
		}
		if slices.Contains(all, nil) {
			return
		}
		set, _ := union(x.env.Auth(), all)
		begins := choose(set)
		for i, d := range begins.batches {
			keep(begins.base.Seq+uint64(i)+1, d)
		}
	})
	receive := r.Receive
	r.Receive = func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if l, ok := m.(*Lazy); ok && !x.active() {
			for i := range l.Entries {
				n := &l.Entries[i]
				if s := x.at(n.Seq); s != nil && (s.entry == nil || s.entry.View < n.View) && x.genuine(n) {
					keep(n.Seq, n.Digest)
				}
			}
		}
		receive(e, m, next)
	}
	return r
}

// genuine reports whether an entry of a commit log is one, and everybody has signed it.
func (x *Replica) genuine(e *Entry) bool {
	auth := x.env.Auth()
	return e.valid(&x.groups) && !slices.ContainsFunc(e.parts(nil, auth, x.env.Path()), func(p protocols.Part) bool {
		return !auth.VerifyPart(&p, 0, x.cfg.N)
	})
}

func careless(c *client) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if r, ok := m.(*Reply); ok && c.request != nil {
			own := *r
			own.Request = c.request.Known(c.env.Auth())
			m = &own
		}
		next(m)
	}}
}
