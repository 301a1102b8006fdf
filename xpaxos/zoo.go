// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of XPaxos with one injected bug each.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "xpaxos-hasty", Wrong: "VC-FINAL is sent with n-t VIEW-CHANGEs, before 2Δ have elapsed",
			Breaks: "agreement", NewReplica: withBug(skipTwoDeltaWait),
		},
		{
			Name: "xpaxos-led", Wrong: "a SUSPECT for a future view skips all views in between",
			Breaks: "liveness", NewReplica: withBug(jumpToFutureSuspect),
		},
		{
			Name: "xpaxos-credulous", Wrong: "a passive replica can end the view",
			Breaks: "liveness", NewReplica: withBug(acceptPassiveSuspect),
		},
		{
			Name:   "xpaxos-selfish",
			Wrong:  "each replica starts a view from the VIEW-CHANGEs that it received, not from those of all active replicas",
			Breaks: "liveness", NewReplica: withBug(skipUnionOfFinals),
		},
		{
			Name: "xpaxos-trusting", Wrong: "NEW-VIEW is not checked against the VIEW-CHANGEs",
			Breaks: "agreement", NewReplica: withBug(skipNewViewCheck),
		},
		{
			Name: "xpaxos-stubborn", Wrong: "executed batches are not rolled back when a new view replaces them",
			Breaks: "agreement", NewReplica: withBug(skipRollback),
		},
		{
			Name: "xpaxos-careless", Wrong: "a client does not check that a reply matches its request",
			Breaks: "agreement", NewClient: func(c *protocols.Config) protocols.Client {
				x := newClient(c)
				return zoo.Client(skipRequestDigestCheck(x), x)
			},
			Hidden: "the follower's signature covers the reply's recipient, so message admission rejects the reply anyway",
		},
	}
	for i := range all {
		all[i].Of, all[i].Source = Protocol(), zoo.Own
	}
	return all
}

// withBug returns a constructor of replicas with an injected bug.
func withBug(rule func(x *Replica) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		x := NewReplica(c)
		return zoo.Replica(rule(x), x)
	}
}

func skipTwoDeltaWait(x *Replica) zoo.Rule {
	return zoo.Rule{After: func() {
		if c := x.viewChange; c != nil && !c.netTimerExpired {
			c.netTimerExpired = true
			x.trySendVCFinal()
			x.armStatusTimer()
		}
	}}
}

func jumpToFutureSuspect(x *Replica) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if s, ok := m.(*Suspect); ok && s.View > x.view && x.groups.At(s.View).Has(s.Replica) && x.verifySuspect(s) {
			x.view = s.View
		}
		next(m)
	}}
}

// verifySuspect reports whether a SUSPECT has the valid signature of a replica, active or passive.
func (x *Replica) verifySuspect(s *Suspect) bool {
	auth := x.env.Auth()
	p := signaturePart(s.Replica, x.env.Path(), TagSuspect, s.digest(auth), s.Signature)
	return s.Replica.IsReplica() && int(s.Replica) < x.cfg.N && auth.VerifyPart(&p, 0, x.cfg.N)
}

func acceptPassiveSuspect(x *Replica) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		var suspects []Suspect
		switch m := m.(type) {
		case *Suspect:
			suspects = []Suspect{*m}
		case *Chain:
			suspects = m.Suspects
		}
		for i := range suspects {
			if s := &suspects[i]; x.order.upcoming(x.view, s.View) &&
				x.views.futureSuspects[s.View] == nil && x.verifySuspect(s) {
				x.views.futureSuspects[s.View] = s
			}
		}
		next(m)
		x.advanceView()
	}}
}

// holdAndRewrite holds each message with the given tag until ready returns true, and then delivers the result of
// change.
func holdAndRewrite(
	x *Replica, tag protocols.Tag, ready func(protocols.Message) bool, change func(protocols.Message) protocols.Message,
) zoo.Rule {
	type heldMessage struct {
		m    protocols.Message
		next func(protocols.Message)
	}
	var held []heldMessage
	return zoo.Rule{
		Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			if m.Tag() == tag && len(held) < maxDeferred {
				held = append(held, heldMessage{m, next})
				return
			}
			next(m)
		},
		After: func() {
			for {
				i := slices.IndexFunc(held, func(l heldMessage) bool { return ready(l.m) })
				if i < 0 {
					return
				}
				l := held[i]
				held = slices.Delete(held, i, i+1)
				l.next(change(l.m))
				x.armStatusTimer()
			}
		},
	}
}

func skipNewViewCheck(x *Replica) zoo.Rule {
	return holdAndRewrite(x, TagNewView, func(m protocols.Message) bool {
		n := m.(*NewView)
		return n.View < x.view || n.View == x.view && x.viewChange != nil && x.viewChange.selection != nil
	}, func(m protocols.Message) protocols.Message {
		if n := m.(*NewView); n.View == x.view {
			c := &selectedLog{checkpoint: x.viewChange.selection.checkpoint}
			for i := range n.Chosen {
				c.batchDigests = append(c.batchDigests, n.Chosen[i].Digest)
			}
			x.viewChange.selection = c
		}
		return m
	})
}

// rewriteFinals applies change to the VC-FINALs of other replicas, after this replica has sent its own.
func rewriteFinals(x *Replica, change func(f *VCFinal)) zoo.Rule {
	return holdAndRewrite(x, TagVCFinal, func(m protocols.Message) bool {
		f := m.(*VCFinal)
		return f.View < x.view || f.View == x.view && x.viewChange != nil && x.viewChange.ownVCFinal != nil
	}, func(m protocols.Message) protocols.Message {
		f := *m.(*VCFinal)
		if f.View == x.view {
			change(&f)
		}
		return &f
	})
}

func skipUnionOfFinals(x *Replica) zoo.Rule {
	return rewriteFinals(x, func(f *VCFinal) {
		own := x.viewChange.ownVCFinal.Set
		f.Set = slices.DeleteFunc(slices.Clone(f.Set), func(m ViewChange) bool {
			return m.Replica != f.Replica &&
				!slices.ContainsFunc(own, func(o ViewChange) bool { return o.Replica == m.Replica })
		})
	})
}

func skipRollback(x *Replica) zoo.Rule {
	keep := func(seq uint64, d protocols.Digest) { // pretends that batch d was executed in the slot
		if s := x.log.slotAt(seq); s != nil && s.executed {
			s.executedDigest = d
		}
	}
	r := rewriteFinals(x, func(f *VCFinal) {
		all := slices.Clone(x.viewChange.vcFinals)
		if k := x.group.Members.Index(f.Replica); k >= 0 {
			all[k] = f
		}
		if slices.Contains(all, nil) {
			return
		}
		set, _ := unionOfVCFinals(x.env.Auth(), all)
		selected := selectLog(set)
		for i, d := range selected.batchDigests {
			keep(selected.checkpoint.Seq+uint64(i)+1, d)
		}
	})
	receive := r.Receive
	r.Receive = func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if l, ok := m.(*Lazy); ok && !x.active() {
			for i := range l.Entries {
				n := &l.Entries[i]
				if s := x.log.slotAt(n.Seq); s != nil && (s.entry == nil || s.entry.View < n.View) && x.verifyEntry(n) {
					keep(n.Seq, n.Digest)
				}
			}
		}
		receive(e, m, next)
	}
	return r
}

// verifyEntry reports whether a commit log entry has valid signatures from its whole synchronous group.
func (x *Replica) verifyEntry(e *Entry) bool {
	auth := x.env.Auth()
	return e.valid(&x.groups) && !slices.ContainsFunc(e.parts(nil, auth, x.env.Path()), func(p protocols.Part) bool {
		return !auth.VerifyPart(&p, 0, x.cfg.N)
	})
}

func skipRequestDigestCheck(c *client) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if r, ok := m.(*Reply); ok && c.request != nil {
			own := *r
			own.Request = c.request.Known(c.env.Auth())
			m = &own
		}
		next(m)
	}}
}
