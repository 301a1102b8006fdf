// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Mistakes are PBFT with one rule broken, each by a change to what a correct orderer is told, sends, logs
// or knows after a step.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "pbft-few-commits", Wrong: "a slot is decided with 2f COMMITs instead of 2f+1",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(fewCommits),
		},
		{
			Name: "pbft-few-checkpoints", Wrong: "a checkpoint is stable with 2f CHECKPOINTs instead of 2f+1",
			Breaks: "liveness", Source: zoo.Own, NewReplica: mistaken(fewCheckpoints),
		},
		{
			Name: "pbft-hasty", Wrong: "a batch is executed when it is proposed",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(hasty),
		},
		{
			Name: "pbft-two-votes", Wrong: "a backup votes for a second proposal for a slot",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(twoVotes),
		},
		{
			Name: "pbft-credulous", Wrong: "NEW-VIEW is accepted without the VIEW-CHANGEs that justify it",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(credulous),
		},
		{
			Name: "pbft-lowest-view", Wrong: "NEW-VIEW takes the batch that prepared in the lowest view, not in the highest",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(lowestView),
		},
		{
			Name: "pbft-small-new-view", Wrong: "a view begins with 2f VIEW-CHANGEs instead of 2f+1",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(smallNewView),
		},
		{
			Name: "pbft-old-view-changes", Wrong: "VIEW-CHANGEs for earlier views count for a later one",
			Breaks: "agreement", Source: "bft-smart/library, issue 121", NewReplica: mistaken(oldViewChanges),
		},
		{
			Name: "pbft-forgetful", Wrong: "VIEW-CHANGE omits the prepared proposals",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(forgetful),
		},
		{
			Name: "pbft-short-log", Wrong: "prepared proposals are lost when the log is compacted at a view change",
			Breaks: "agreement", Source: zoo.Own, NewReplica: mistaken(shortLog),
		},
		{
			Name: "pbft-fixed-quorum", Wrong: "quorums have 2f+1 replicas although there are more than 3f+1",
			Breaks: "agreement", Source: "Saltini, arXiv 1901.07160", NewReplica: mistaken(fixedQuorum),
		},
		{
			Name: "pbft-committed", Wrong: "a replica that sent COMMIT does not leave its view until the slot is decided",
			Breaks: "liveness", Source: "neo-project/neo, issue 792 (dBFT 2.0)", NewReplica: mistaken(committed),
		},
		{
			Name: "pbft-many-replies", Wrong: "clients wait for 2f+1 matching replies instead of f+1, and a replica that starts a view change alone stays isolated, as in the paper",
			Breaks: "liveness", Source: "Berger, Reiser, Bessani, arXiv 2107.11144", NewClient: manyReplies, NewReplica: mistaken(unfollowed),
		},
		{
			Name: "pbft-unsigned", Wrong: "a primary keeps proposing requests whose authenticators the backups rejected (big MAC attack)",
			Breaks: "liveness", Source: "Clement et al., NSDI 2009 (Aardvark)", NewReplica: unsigned,
		},
		{
			Name: "pbft-hoarder", Wrong: "VIEW-CHANGEs of past views are never pruned",
			Breaks: "bounds", Source: zoo.Own, NewReplica: mistaken(hoarder),
		},
	}
	for i := range all {
		all[i].Of = Protocol()
	}
	return all
}

// mistaken returns a constructor of replicas whose orderers break a rule.
func mistaken(rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		oc := Configure(c)
		o := NewOrderer(oc)
		return o.breaking(smr.NewReplica(c, o, replicaOptions(c, oc)), rule)
	}
}

// breaking puts a rule around the replica of this orderer.
func (o *Orderer) breaking(x *smr.Replica, rule func(o *Orderer) zoo.Rule) []protocols.Node {
	r := rule(o)
	if after := r.After; after != nil {
		r.After = func() {
			if o.env != nil { // the replica found its disk fit
				after()
			}
		}
	}
	return zoo.Replica(r, x)
}

// stuff adds a vote that nobody cast, if one is missing for a quorum.
func (o *Orderer) stuff(v *smr.Votes) bool {
	d, count := v.Leader()
	for i := range o.cfg.N {
		if count == o.quorum-1 && !v.Voted(i) {
			v.Add(i, d)
			return true
		}
	}
	return false
}

func fewCommits(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		o.log.each(o.h, func(s *slot) {
			if !s.committed && o.stuff(&s.commits) {
				o.advance(s)
			}
		})
	}}
}

func fewCheckpoints(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		for _, c := range slices.Clone(o.own) {
			if v := o.checkpoints[c.Seq]; v != nil && o.stuff(v) {
				o.checkStable(c.Seq, v)
			}
		}
	}}
}

func hasty(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		o.log.each(o.h, func(s *slot) {
			if s.accepted && s.hasBody && !s.committed {
				s.committed = true
				o.deliver()
			}
		})
	}}
}

func twoVotes(o *Orderer) zoo.Rule {
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if p, ok := m.(*PrePrepare); ok && o.active && p.View == o.voteView && e.From == o.Primary() && o.inWindow(p.Seq) && p.Seq > o.chosenTop {
			s := o.log.at(p.Seq)
			if s.held != nil && s.held.Digest != p.Digest {
				s.held = nil
				o.heldSlots--
			}
			if s.accepted && s.digest != p.Digest && !s.prepared {
				s.accepted, s.voted = false, false
			}
		}
		next(m)
	}}
}

func credulous(o *Orderer) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		nv, ok := m.(*NewView)
		if !ok {
			next(m)
			return
		}
		claims := slices.Clone(o.claims)
		for i := range o.weak { // as if they had vouched for it
			o.claims[i] = Status{View: nv.View, Active: true, NewView: o.digestOf(nv)}
		}
		next(m)
		copy(o.claims, claims)
	}}
}

func lowestView(o *Orderer) zoo.Rule {
	o.decide = func(set []*ViewChange, quorum, weak, window int) (decision, bool) {
		d, ok := decide(set, quorum, weak, window)
		for i := range d.chosen {
			c, lowest := &d.chosen[i], ^uint64(0)
			for _, vc := range set {
				if p, ok := preparedAt(vc, c.Seq); ok && p.View < lowest {
					c.Digest, lowest = p.Digest, p.View
				}
			}
		}
		return d, ok
	}
	return zoo.Rule{}
}

func smallNewView(o *Orderer) zoo.Rule {
	o.decide = func(set []*ViewChange, quorum, weak, window int) (decision, bool) {
		return decide(set, quorum-1, weak, window)
	}
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		nv, ok := m.(*NewView)
		if !ok || len(nv.ViewChanges) != o.quorum-1 || e.From != o.cfg.Primary(nv.View) || nv.View < o.view || nv.View == o.view && o.active ||
			slices.ContainsFunc(nv.ViewChanges, func(r ViewChangeRef) bool { return r.Replica < 0 || int(r.Replica) >= o.cfg.N }) {
			next(m)
			return
		}
		o.offered[e.From] = nv // what onNewView does with enough of them
		o.tryAccept()
		o.askForViewChanges()
	}}
}

func oldViewChanges(o *Orderer) zoo.Rule {
	last := make([]vcEntry, o.cfg.N) // of each replica, for the highest view
	return zoo.Rule{After: func() {
		for i := range last {
			k := vcKey{o.view, protocols.NodeID(i)}
			if e, ok := o.vcs[k]; ok {
				last[i] = e
			} else if last[i].vc != nil && !o.active && k.replica != o.cfg.Self {
				o.vcs[k] = last[i]
				o.acks[k] = new(smr.Votes)
				for j := range o.cfg.N {
					o.acks[k].Add(j, last[i].digest)
				}
			}
		}
		o.tryNewView()
		o.tryAccept()
	}}
}

func forgetful(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() { o.log.each(o.h, func(s *slot) { s.hasP = false }) }}
}

func shortLog(o *Orderer) zoo.Rule {
	view, active := uint64(0), true // before the present step
	return zoo.Rule{
		After: func() { view, active = o.view, o.active },
		Log: func(_ protocols.Env, m protocols.WireMessage) protocols.WireMessage {
			s, ok := m.(*Summary)
			if !ok || s.View == view && s.Active == active {
				return m
			}
			c := *s
			c.Prepared, c.PrePrepared = nil, nil
			return &c
		},
	}
}

func fixedQuorum(o *Orderer) zoo.Rule {
	o.quorum = 2*o.cfg.F + 1
	return zoo.Rule{}
}

func committed(o *Orderer) zoo.Rule {
	return zoo.Rule{Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
		stays := false
		o.log.each(o.h, func(s *slot) { stays = stays || s.prepared && !s.committed })
		switch v := m.(type) {
		case *ViewChange:
			if stays && v.Replica == o.cfg.Self {
				return nil
			}
		case *ViewChangeCopy:
			if stays && v.ViewChange.Replica == o.cfg.Self {
				return nil
			}
		}
		return m
	}}
}

// unsigned is a replica that never insists on signatures: neither on those of the clients whose requests kept a
// batch from preparing, nor after two views without progress.
func unsigned(c *protocols.Config) []protocols.Node {
	oc := Configure(c)
	o, opt := NewOrderer(oc), replicaOptions(c, oc)
	opt.SignFor = 0
	failed, delivered := uint(0), uint64(0)
	return o.breaking(smr.NewReplica(c, o, opt), func(*Orderer) zoo.Rule {
		return zoo.Rule{After: func() {
			if o.delivered > delivered {
				failed, delivered = 0, o.delivered
			}
			failed += o.timeouts.Failures()
			o.timeouts = backoff.Timeout{Base: backoff.Doubled(oc.Timeout, failed, oc.MaxTimeout), Max: oc.MaxTimeout} // it backs off as ever
		}}
	})
}

func hoarder(o *Orderer) zoo.Rule {
	kept := make(map[vcKey]vcEntry)
	return zoo.Rule{After: func() {
		maps.Copy(kept, o.vcs)
		maps.DeleteFunc(kept, func(k vcKey, _ vcEntry) bool { _, ok := o.vcs[k]; return !ok && k.view >= o.view })
		maps.Copy(o.vcs, kept)
	}}
}

// unfollowed replicas never follow a replica that waits alone for the next view, so that it may never reply again.
func unfollowed(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() { clear(o.loners) }}
}

func manyReplies(c *protocols.Config) protocols.Client {
	opt := clientOptions(c)
	opt.Quorum = protocols.Quorum(c.N, c.F)
	return smr.NewClient(c, opt)
}
