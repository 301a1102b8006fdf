// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Mistakes returns variants of etcd-raft, each with one injected bug. A bug changes a correct orderer's input, output,
// log records or state after a step.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "etcd-raft-hasty", Wrong: "the leader executes an entry when it appends it",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(deliverUncommitted),
		},
		{
			Name: "etcd-raft-old-terms", Wrong: "an entry of an earlier term is committed when a majority has copies",
			Breaks: "agreement", Source: "Ongaro, Ousterhout, ATC 2014, figure 8", NewReplica: withBug(commitOldTermsByCount),
		},
		{
			Name: "etcd-raft-lost-votes", Wrong: "term and vote are not durable",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(omitVotesFromLog),
		},
		{
			Name: "etcd-raft-lost-entries", Wrong: "entries are not durable",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBug(omitEntriesFromLog),
		},
		{
			Name: "etcd-raft-same-member", Wrong: "a replica that lost its disk rejoins under its old member ID",
			Breaks: "agreement", Source: "Michael et al., DISC 2017 (Paxos Made Live, JPaxos)", NewReplica: withBug(keepMemberIDAfterWipe),
		},
		{
			Name: "etcd-raft-lone-leader", Wrong: "a leader cut off from the majority does not step down, and its followers vote for no other candidate (PreVote without CheckQuorum)",
			Breaks: "liveness", Source: "Howard, Abraham, Decentralized Thoughts 2020", NewReplica: withBug(leadWithoutMajority),
		},
		{
			Name: "etcd-raft-rebels", Wrong: "a replica cut off from the leader deposes it although others can reach it (neither PreVote nor CheckQuorum)",
			Breaks: "liveness", Source: "Howard, Abraham, Decentralized Thoughts 2020", NewReplica: withBug(skipPreVote),
			Hidden: "each leader serves some requests before it is deposed, so only throughput suffers",
		},
	}
	for i := range all {
		all[i].Of = EtcdProtocol()
	}
	return all
}

// withBug returns a constructor of replicas whose orderers break a rule.
func withBug(rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		o := NewOrderer(Configure(c))
		return o.injectBug(smr.NewReplica(c, o, replicaOptions(c)), rule)
	}
}

// injectBug wraps this orderer's replica x so that the given rule injects its bug.
func (o *Orderer) injectBug(x *smr.Replica, rule func(o *Orderer) zoo.Rule) []protocols.Node {
	r := rule(o)
	if after := r.After; after != nil {
		r.After = func() {
			if o.node != nil && o.fatalErr == nil {
				after()
			}
		}
	}
	return zoo.Replica(r, x)
}

// deliverTo makes a leader execute the entries up to a slot, even if they are not committed. It stops before a
// membership change. It also stops before a checkpoint, which would discard entries that Raft still needs.
func (o *Orderer) deliverTo(slot uint64) {
	for o.isLeader && o.deliveredSlot < min(slot, o.log.lastIndex()) {
		e := o.log.entries[o.deliveredSlot-o.log.prevIndex]
		if e.GetType() != raftpb.EntryNormal || e.GetIndex()%uint64(o.cfg.Interval) == 0 {
			return
		}
		o.deliver(e)
	}
}

func deliverUncommitted(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() { o.deliverTo(o.log.lastIndex()) }}
}

// commitOldTermsByCount injects a bug: the leader commits entries of earlier terms once a majority stores them. The bug
// shows only while a majority has the old entries but no entry of the new term. The leader prolongs that state with
// delays that Raft permits. It sends one entry at a time, and withholds the entries of its own term for four election
// timeouts.
func commitOldTermsByCount(o *Orderer) zoo.Rule {
	term, since := uint64(0), protocols.Time(0)
	return zoo.Rule{
		Send: func(env protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			a, ok := m.(*Append)
			if !ok || len(a.Entries) == 0 {
				return m
			}
			if a.Head.Term != term {
				term, since = a.Head.Term, env.Now()
			}
			c := *a
			if c.Entries = a.Entries[:1]; c.Entries[0].Term == term && env.Now().Sub(since) < 4*o.cfg.Election {
				c.Entries = nil
			}
			return &c
		},
		After: func() {
			var copies []uint64 // per voter: the last entry that it has
			o.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
				if slices.Contains(o.members.Voters, id) {
					copies = append(copies, pr.Match)
				}
			})
			if len(copies) > 0 && len(o.members.Outgoing) == 0 {
				slices.Sort(copies)
				o.deliverTo(copies[(len(copies)-1)/2])
			}
		},
	}
}

func omitVotesFromLog(*Orderer) zoo.Rule {
	return zoo.Rule{Log: func(_ protocols.Env, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*AppendRecord); ok && len(r.Entries) == 0 {
			return nil
		}
		return m
	}}
}

func omitEntriesFromLog(*Orderer) zoo.Rule {
	return zoo.Rule{Log: func(_ protocols.Env, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*AppendRecord); ok {
			return &AppendRecord{Term: r.Term, Vote: r.Vote, Commit: r.Commit}
		}
		return m
	}}
}

// injectFakeReplies passes the library a fabricated response from every other member.
func (o *Orderer) injectFakeReplies(t raftpb.MessageType, term uint64) {
	for _, v := range o.members.Voters {
		if v != o.selfMemberID {
			_ = o.node.Step(&raftpb.Message{Type: t.Enum(), From: proto.Uint64(v), To: proto.Uint64(o.selfMemberID), Term: proto.Uint64(term)})
		}
	}
	o.processReady()
}

func leadWithoutMajority(o *Orderer) zoo.Rule {
	last := protocols.Time(0)
	return zoo.Rule{After: func() {
		if now := o.env.Now(); o.isLeader && now.Sub(last) >= o.cfg.Election/2 {
			last = now
			o.injectFakeReplies(raftpb.MsgHeartbeatResp, o.term)
		}
	}}
}

func skipPreVote(o *Orderer) zoo.Rule {
	preVoteTerm := uint64(0) // the term of a pre-vote that is under way
	return zoo.Rule{
		Receive: func(_ *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
			if v, ok := m.(*RequestVote); ok && !v.Pre && o.node != nil && !o.isLeader {
				_ = o.node.ForgetLeader() // otherwise the library would ignore the request
			}
			next(m)
		},
		Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			if v, ok := m.(*RequestVote); ok && v.Pre {
				preVoteTerm = v.Head.Term
				return nil
			}
			return m
		},
		After: func() {
			if term := preVoteTerm; term > 0 {
				preVoteTerm = 0
				o.injectFakeReplies(raftpb.MsgPreVoteResp, term)
			}
		},
	}
}

func keepMemberIDAfterWipe(*Orderer) zoo.Rule {
	return zoo.Rule{Start: func(_ protocols.Env, b protocols.Boot) protocols.Boot {
		if b.Kind == protocols.Wiped {
			b.Kind = protocols.Recovered
		}
		return b
	}}
}
