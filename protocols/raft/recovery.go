// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/protocols"
)

// recover makes the log from the records of earlier lives.
func (o *Orderer) recover(boot protocols.Boot) {
	l := &o.log
	o.self, l.members = member(o.cfg.Self, 0), founders(o.cfg.N)
	if boot.Kind == protocols.Wiped {
		o.reborn(boot.Incarnation)
		return
	}
	for _, r := range boot.Records {
		switch m := r.Message.(type) {
		case *LogRecord:
			o.life, o.self = m.Life, member(o.cfg.Self, m.Life)
			l.prev, l.prevTerm, l.members = m.Slot, m.SlotTerm, m.Members
			l.snapshot = SnapshotRecord{Index: m.Slot, Term: m.SlotTerm, Members: m.Members}
			l.entries, l.bytes = nil, 0
			l.append(toEntries(m.Slot+1, m.Entries))
			l.hard.Term, l.hard.Vote, l.hard.Commit = proto.Uint64(m.Term), proto.Uint64(m.Vote), proto.Uint64(m.Commit)
			o.announced = append(o.announced[:0], m.Announced...)
		case *AppendRecord:
			l.hard.Term, l.hard.Vote, l.hard.Commit = proto.Uint64(m.Term), proto.Uint64(m.Vote), proto.Uint64(m.Commit)
			if m.Index > l.prev && m.Index <= l.last()+1 {
				l.append(toEntries(m.Index, m.Entries))
			}
		case *SnapshotRecord:
			o.announce(m)
		}
	}
	// A state that came by transfer may be durable when the log that follows it is not yet.
	if a := o.find(o.durable, o.durableDigest); a != nil && !l.matches(a.Index, a.Term) {
		l.install(a)
	}
	if l.snapshot.Index == o.durable { // the log does not say it, and who needs the state believes it by its digest
		l.snapshot.Digest = o.durableDigest
	}
	if o.durable > l.last() || o.durable < l.prev {
		o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.durable, Note: "the log does not belong to the state: it counts as lost"})
		o.reborn(boot.Incarnation)
	}
	o.term = l.hard.GetTerm()
}

// reborn begins the life of a replica without its disk: as a new member, which has
// promised nothing and is none until a leader lets it in.
func (o *Orderer) reborn(incarnation uint32) {
	o.life = uint64(max(incarnation, 1))
	o.self = member(o.cfg.Self, o.life)
	o.log = log{members: founders(o.cfg.N)} // where the log begins; this one is not among them
	o.announced = o.announced[:0]
	o.env.Compact(&LogRecord{Life: o.life, Members: o.log.members})
}

// joined reports whether this replica is a member.
func (o *Orderer) joined() bool { return o.members.voter(o.cfg.Self) == o.self }

// restored reports whether this replica has a state and has fully replaced the member that it was before its disk
// loss. During the joint configuration, that lost member still counts toward a majority.
func (o *Orderer) restored() bool {
	outgoing := o.members.Outgoing
	return o.joined() && !o.awaits && (len(outgoing) == 0 || slices.Contains(outgoing, o.self))
}

// rejoined is posted by a replica to itself, and arrives when its recovery is durable.
type rejoined struct{}

// Tag implements protocols.Message.
func (*rejoined) Tag() protocols.Tag { return 0 }

func (o *Orderer) onRejoined() {
	o.learns = false
	o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.delivered, Note: protocols.NoteRecovered})
	if o.leader != protocols.Nobody {
		o.tellView()
	}
}

// join asks to be a member, again and again.
func (o *Orderer) join() {
	if o.joined() {
		return
	}
	o.env.Multicast(o.cfg.Replicas, &Join{Life: o.life})
	o.env.SetTimer(o.cfg.Election, timerJoin, 0)
}

// onJoin handles JOIN: the leader has the members changed, in one joint step, so that
// the new one takes the place of the one whose promises are lost.
func (o *Orderer) onJoin(from protocols.NodeID, m *Join) {
	now := o.members.voter(from)
	if _, life := replicaOf(now); !o.leads || m.Life >= 1<<32 || now != 0 && life >= m.Life || len(o.members.Outgoing) > 0 || o.changing > o.applied {
		return
	}
	change := func(t raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
		return &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: proto.Uint64(id)}
	}
	cc := &raftpb.ConfChangeV2{}
	if now != 0 {
		cc.Changes = append(cc.Changes, change(raftpb.ConfChangeRemoveNode, now))
	}
	cc.Changes = append(cc.Changes, change(raftpb.ConfChangeAddNode, member(from, m.Life)))
	if o.node.ProposeConfChange(cc) == nil {
		o.changing = o.log.last() + 1
	}
}

// change applies a change of the members.
func (o *Orderer) change(e *raftpb.Entry) {
	var cc raftpb.ConfChangeI
	if e.GetType() == raftpb.EntryConfChange {
		x := new(raftpb.ConfChange)
		if proto.Unmarshal(e.GetData(), x) != nil {
			return
		}
		cc = x
	} else {
		x := new(raftpb.ConfChangeV2)
		if proto.Unmarshal(e.GetData(), x) != nil {
			return
		}
		cc = x
	}
	o.members = membersOf(o.node.ApplyConfChange(cc))
}

// onSnapshot handles SNAPSHOT, and returns what Raft is told of it: nothing before the
// state is there.
func (o *Orderer) onSnapshot(m *Snapshot, in *raftpb.Message) *raftpb.Message {
	s := m.record()
	if m.Index > o.delivered {
		if m.Head.Term < o.term {
			return nil
		}
		if o.find(m.Index, m.Digest) == nil {
			o.announce(&s)
			o.env.Log(&s) // before the state: see recover
		}
		o.waiting = m
		if m.Head.From == o.led {
			o.heard = o.env.Now()
		}
		holders := make([]int, o.cfg.N)
		for i := range holders {
			holders[i] = i
		}
		o.shell.Behind(m.Index, m.Digest, holders)
		return nil
	}
	if m.Index > o.applied { // the state outlived the log
		o.log.install(&s)
		o.rebuild()
	}
	in.Snapshot = &raftpb.Snapshot{Data: m.Digest[:], Metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(m.Index), Term: proto.Uint64(m.IndexTerm), ConfState: m.Members.state(),
	}}
	return in
}

// announce remembers a snapshot whose state is not here.
func (o *Orderer) announce(s *SnapshotRecord) {
	if len(o.announced) == announcedMax {
		o.announced = append(o.announced[:0], o.announced[1:]...)
	}
	o.announced = append(o.announced, *s)
}

// Settle logs up to where entries are committed, which is not done otherwise: after the end of an epoch nobody else may say it.
func (o *Orderer) Settle() {
	h := &o.log.hard
	o.env.Log(&AppendRecord{Term: h.GetTerm(), Vote: h.GetVote(), Commit: o.delivered})
}

// Jump implements smr.Orderer.
func (o *Orderer) Jump(slot uint64, digest protocols.Digest) {
	if o.awaits && slot <= o.applied { // the log has all that follows
		o.awaits = false
		o.delivered, o.stable, o.durable, o.durableDigest = slot, slot, slot, digest
		o.rebuild()
		o.pump()
		return
	}
	a := o.find(slot, digest)
	if a == nil || o.dead != nil {
		return // the shell takes only what is vouched for
	}
	o.delivered, o.stable, o.durable, o.durableDigest, o.awaits = slot, slot, slot, digest, false
	clear(o.due)
	o.due = o.due[:0]
	o.log.install(a)
	o.rebuild()
	o.compact()
	if w := o.waiting; w != nil {
		o.waiting = nil
		from, _ := replicaOf(w.Head.From)
		if in := o.message(from, w); in != nil {
			o.step(in)
			return
		}
	}
	o.pump()
}

// maxAnnouncedPerRecord is the decoder's limit for LogRecord.Announced.
const maxAnnouncedPerRecord = 16

// compact replaces the durable log by what is above the durable state, if that is new.
func (o *Orderer) compact() {
	if o.log.snapshot.Index != o.durable || o.compacted == o.durable {
		return
	}
	l := &o.log
	o.compacted = o.durable
	keep := o.announced[:0]
	for _, a := range o.announced {
		if a.Index > o.durable {
			keep = append(keep, a)
		}
	}
	o.announced = keep
	inline := min(len(keep), maxAnnouncedPerRecord)
	o.env.Compact(&LogRecord{
		Life: o.life, Term: l.hard.GetTerm(), Vote: l.hard.GetVote(), Commit: l.hard.GetCommit(),
		Slot: l.snapshot.Index, SlotTerm: l.snapshot.Term, Members: l.snapshot.Members,
		Entries: fromEntries(l.entries[l.snapshot.Index-l.prev:]), Announced: append([]SnapshotRecord(nil), keep[:inline]...),
	})
	for _, a := range keep[inline:] {
		o.env.Log(&a)
	}
	l.compact(o.floor())
}

// keptEntries and keptBytes bound what a leader keeps for followers that are behind.
const (
	keptEntries = 1 << 16
	keptBytes   = 64 << 20
)

// floor is where the log in memory begins from now on: Trailing entries below the durable
// state, or at a leader where the slowest of those is that answer, or the state that one
// is fetching.
func (o *Orderer) floor() uint64 {
	low := o.durable - min(o.durable, uint64(o.cfg.Trailing))
	if !o.leads || o.log.bytes > keptBytes || len(o.log.entries) > keptEntries {
		return low
	}
	o.node.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
		if !pr.RecentActive || pr.State == tracker.StateProbe { // silent, or cut off
			return
		}
		has := pr.Match
		if pr.State == tracker.StateSnapshot {
			has = pr.PendingSnapshot
		}
		low = min(low, has)
	})
	return low
}

// tell announces the new durable state to those that fetch an older one, so that they may
// take it if that is what they are given.
func (o *Orderer) tell() {
	if !o.leads {
		return
	}
	var to []uint64
	o.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.State == tracker.StateSnapshot {
			to = append(to, id)
		}
	})
	s := &o.log.snapshot
	for _, id := range to {
		if r, _ := replicaOf(id); int(r) < o.cfg.N {
			o.env.Send(r, &Snapshot{
				Head: Head{From: o.self, To: id, Term: o.term}, Index: s.Index, IndexTerm: s.Term, Members: s.Members, Digest: s.Digest,
			})
		}
	}
}
