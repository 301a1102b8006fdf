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

// Mistakes returns variants of PBFT with one injected bug each. A bug wraps a correct orderer and alters its input, its
// output, its log records or its state after a step.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "pbft-few-commits", Wrong: "a slot is decided with 2f COMMITs instead of 2f+1",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(smallCommitQuorum),
		},
		{
			Name: "pbft-few-checkpoints", Wrong: "a checkpoint is stable with 2f CHECKPOINTs instead of 2f+1",
			Breaks: "liveness", Source: zoo.Own, NewReplica: withBug(smallCheckpointQuorum),
		},
		{
			Name: "pbft-hasty", Wrong: "a batch is executed when it is proposed",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(executeBeforeCommit),
		},
		{
			Name: "pbft-two-votes", Wrong: "a backup votes for a second proposal for a slot",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(voteTwice),
		},
		{
			Name: "pbft-credulous", Wrong: "NEW-VIEW is accepted without the VIEW-CHANGEs that justify it",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(skipNewViewCheck),
		},
		{
			Name: "pbft-lowest-view", Wrong: "NEW-VIEW takes the batch that prepared in the lowest view, not in the highest",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(chooseLowestView),
		},
		{
			Name: "pbft-small-new-view", Wrong: "a view begins with 2f VIEW-CHANGEs instead of 2f+1",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(smallViewChangeQuorum),
		},
		{
			Name: "pbft-old-view-changes", Wrong: "VIEW-CHANGEs for earlier views count for a later one",
			Breaks: "agreement", Source: "bft-smart/library, issue 121", NewReplica: withBug(reuseOldViewChanges),
		},
		{
			Name: "pbft-forgetful", Wrong: "VIEW-CHANGE omits the prepared proposals",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(omitPreparedSet),
		},
		{
			Name: "pbft-short-log", Wrong: "prepared proposals are lost when the log is compacted at a view change",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(loseVotesInCompaction),
		},
		{
			Name: "pbft-fixed-quorum", Wrong: "quorums have 2f+1 replicas although there are more than 3f+1",
			Breaks: "agreement", Source: "Saltini, arXiv 1901.07160", NewReplica: withBug(fixedQuorum),
		},
		{
			Name: "pbft-committed", Wrong: "a replica that sent COMMIT does not leave its view until the slot is decided",
			Breaks: "liveness", Source: "neo-project/neo, issue 792 (dBFT 2.0)", NewReplica: withBug(stayInViewAfterCommit),
		},
		{
			Name: "pbft-many-replies",
			Wrong: "clients wait for 2f+1 matching replies instead of f+1, " +
				"and a replica that starts a view change alone stays isolated, as in the paper",
			Breaks: "liveness", Source: "Berger, Reiser, Bessani, arXiv 2107.11144",
			NewClient: largeReplyQuorumClient, NewReplica: withBug(ignoreIsolatedPeers),
		},
		{
			Name: "pbft-unsigned", Wrong: "a primary keeps proposing requests whose authenticators the backups rejected (big MAC attack)",
			Breaks: "liveness", Source: "Clement et al., NSDI 2009 (Aardvark)", NewReplica: neverRequireSignatures,
		},
		{
			Name: "pbft-hoarder", Wrong: "VIEW-CHANGEs of past views are never pruned",
			Breaks: "bounds", Source: zoo.Own, NewReplica: withBug(neverPruneViewChanges),
		},
	}
	for i := range all {
		all[i].Of = Protocol()
	}
	return all
}

// withBug returns a constructor of replicas whose orderers have the given bug.
func withBug(rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		oc := Configure(c)
		o := NewOrderer(oc)
		return o.injectBug(smr.NewReplica(c, o, replicaOptions(c, oc)), rule)
	}
}

// injectBug wraps x, the replica that contains this orderer, with a bug.
func (o *Orderer) injectBug(x *smr.Replica, rule func(o *Orderer) zoo.Rule) []protocols.Node {
	r := rule(o)
	if after := r.After; after != nil {
		r.After = func() {
			if o.env != nil { // nil if the replica rejected its disk and never started the orderer
				after()
			}
		}
	}
	return zoo.Replica(r, x)
}

// forgeLastVote adds a forged vote if v is exactly one short of a quorum, and reports whether it did.
func (o *Orderer) forgeLastVote(v *smr.Votes) bool {
	d, count := v.Leader()
	for i := range o.cfg.N {
		if count == o.quorum-1 && !v.Voted(i) {
			v.Add(i, d)
			return true
		}
	}
	return false
}

func smallCommitQuorum(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		o.log.each(o.lowWatermark, func(s *slot) {
			if !s.committed && o.forgeLastVote(&s.commits) {
				o.advance(s)
			}
		})
	}}
}

func smallCheckpointQuorum(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		for _, c := range slices.Clone(o.checkpoints.ownEntries) {
			if v := o.checkpoints.votes[c.Seq]; v != nil && o.forgeLastVote(v) {
				o.checkStable(c.Seq, v)
			}
		}
	}}
}

func executeBeforeCommit(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		o.log.each(o.lowWatermark, func(s *slot) {
			if s.accepted && s.hasBody && !s.committed {
				s.committed = true
				o.deliver()
			}
		})
	}}
}

func voteTwice(o *Orderer) zoo.Rule {
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		if p, ok := m.(*PrePrepare); ok && o.active && p.View == o.voteView && e.From == o.Primary() &&
			o.inWindow(p.Seq) && p.Seq > o.viewChange.lastChosenSlot {
			s := o.log.at(p.Seq)
			if s.heldProposal != nil && s.heldProposal.Digest != p.Digest {
				s.heldProposal = nil
				o.normal.heldProposals.count--
			}
			if s.accepted && s.digest != p.Digest && !s.prepared {
				s.accepted, s.voted = false, false
			}
		}
		next(m)
	}}
}

func skipNewViewCheck(o *Orderer) zoo.Rule {
	return zoo.Rule{Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		nv, ok := m.(*NewView)
		if !ok {
			next(m)
			return
		}
		claims := slices.Clone(o.peers.latestStatus)
		for i := range o.weakQuorum { // pretend that f+1 replicas vouch for the NEW-VIEW
			o.peers.latestStatus[i] = Status{View: nv.View, Active: true, NewView: o.digestOf(nv)}
		}
		next(m)
		copy(o.peers.latestStatus, claims)
	}}
}

func chooseLowestView(o *Orderer) zoo.Rule {
	o.decide = func(set []*ViewChange, quorum, weak, window int) (newViewContent, bool) {
		d, ok := decide(set, quorum, weak, window)
		for i := range d.chosenSlots {
			c, lowest := &d.chosenSlots[i], ^uint64(0)
			for _, vc := range set {
				if p, ok := findPreparedEntry(vc, c.Seq); ok && p.View < lowest {
					c.Digest, lowest = p.Digest, p.View
				}
			}
		}
		return d, ok
	}
	return zoo.Rule{}
}

func smallViewChangeQuorum(o *Orderer) zoo.Rule {
	o.decide = func(set []*ViewChange, quorum, weak, window int) (newViewContent, bool) {
		return decide(set, quorum-1, weak, window)
	}
	return zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
		nv, ok := m.(*NewView)
		if !ok || len(nv.ViewChanges) != o.quorum-1 || e.From != o.cfg.Primary(nv.View) || nv.View < o.view ||
			nv.View == o.view && o.active ||
			slices.ContainsFunc(nv.ViewChanges, func(r ViewChangeRef) bool { return r.Replica < 0 || int(r.Replica) >= o.cfg.N }) {
			next(m)
			return
		}
		o.viewChange.unverifiedNewViews[e.From] = nv // as in onNewView, but without the quorum check
		o.tryAcceptNewViews()
		o.fetchViewChanges()
	}}
}

func reuseOldViewChanges(o *Orderer) zoo.Rule {
	last := make([]storedViewChange, o.cfg.N) // per replica: its VIEW-CHANGE for the highest view
	return zoo.Rule{After: func() {
		for i := range last {
			k := viewChangeKey{o.view, protocols.NodeID(i)}
			if e, ok := o.viewChange.messages[k]; ok {
				last[i] = e
			} else if last[i].message != nil && !o.active && k.replica != o.cfg.Self {
				o.viewChange.messages[k] = last[i]
				o.viewChange.acks[k] = new(smr.Votes)
				for j := range o.cfg.N {
					o.viewChange.acks[k].Add(j, last[i].digest)
				}
			}
		}
		o.tryNewView()
		o.tryAcceptNewViews()
	}}
}

func omitPreparedSet(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() { o.log.each(o.lowWatermark, func(s *slot) { s.hasPreparedEntry = false }) }}
}

func loseVotesInCompaction(o *Orderer) zoo.Rule {
	// These variables hold the orderer's view and active flag from before the current step.
	view, active := uint64(0), true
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

func stayInViewAfterCommit(o *Orderer) zoo.Rule {
	return zoo.Rule{Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
		stays := false
		o.log.each(o.lowWatermark, func(s *slot) { stays = stays || s.prepared && !s.committed })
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

// neverRequireSignatures returns a replica that keeps proposing unsigned requests, even from clients whose requests
// kept a batch from preparing, and even after two views without progress.
func neverRequireSignatures(c *protocols.Config) []protocols.Node {
	oc := Configure(c)
	o, opt := NewOrderer(oc), replicaOptions(c, oc)
	opt.SignFor = 0
	failed, delivered := uint(0), uint64(0)
	return o.injectBug(smr.NewReplica(c, o, opt), func(*Orderer) zoo.Rule {
		return zoo.Rule{After: func() {
			if o.deliveredSlot > delivered {
				failed, delivered = 0, o.deliveredSlot
			}
			failed += o.progress.timeouts.Failures()
			// Reset the failure count, but preserve the exponential backoff.
			o.progress.timeouts = backoff.Timeout{Base: backoff.Doubled(oc.Timeout, failed, oc.MaxTimeout), Max: oc.MaxTimeout}
		}}
	})
}

func neverPruneViewChanges(o *Orderer) zoo.Rule {
	kept := make(map[viewChangeKey]storedViewChange)
	return zoo.Rule{After: func() {
		maps.Copy(kept, o.viewChange.messages)
		maps.DeleteFunc(kept, func(k viewChangeKey, _ storedViewChange) bool {
			_, ok := o.viewChange.messages[k]
			return !ok && k.view >= o.view
		})
		maps.Copy(o.viewChange.messages, kept)
	}}
}

// ignoreIsolatedPeers never follows a peer that waits alone for the next view, so that peer may never reply again.
func ignoreIsolatedPeers(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() { clear(o.peers.isolated) }}
}

func largeReplyQuorumClient(c *protocols.Config) protocols.Client {
	opt := clientOptions(c)
	opt.Quorum = protocols.Quorum(c.N, c.F)
	return smr.NewClient(c, opt)
}
