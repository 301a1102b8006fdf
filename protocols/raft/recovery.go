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

// recover rebuilds the log from the records of earlier incarnations.
func (o *Orderer) recover(boot protocols.Boot) {
	l := &o.log
	o.selfMemberID, l.members = memberID(o.cfg.Self, 0), initialMembers(o.cfg.N)
	if boot.Kind == protocols.Wiped {
		o.startAsNewMember(boot.Incarnation)
		return
	}
	for _, r := range boot.Records {
		switch m := r.Message.(type) {
		case *LogRecord:
			o.lossIncarnation, o.selfMemberID = m.Life, memberID(o.cfg.Self, m.Life)
			l.prevIndex, l.prevTerm, l.members = m.Slot, m.SlotTerm, m.Members
			l.snapshot = SnapshotRecord{Index: m.Slot, Term: m.SlotTerm, Members: m.Members}
			l.entries, l.totalBytes = nil, 0
			l.append(toEntries(m.Slot+1, m.Entries))
			l.hardState.Term, l.hardState.Vote, l.hardState.Commit = proto.Uint64(m.Term), proto.Uint64(m.Vote), proto.Uint64(m.Commit)
			o.announcedSnapshots = append(o.announcedSnapshots[:0], m.Announced...)
		case *AppendRecord:
			l.hardState.Term, l.hardState.Vote, l.hardState.Commit = proto.Uint64(m.Term), proto.Uint64(m.Vote), proto.Uint64(m.Commit)
			if m.Index > l.prevIndex && m.Index <= l.lastIndex()+1 {
				l.append(toEntries(m.Index, m.Entries))
			}
		case *SnapshotRecord:
			o.addAnnouncedSnapshot(m)
		}
	}
	// A transferred state may have become durable before the corresponding log did.
	if a := o.findAnnouncedSnapshot(o.durableSlot, o.durableDigest); a != nil && !l.matches(a.Index, a.Term) {
		l.installSnapshot(a)
	}
	// Fill in the snapshot's digest, which is not logged. Followers need the digest to verify a state transfer.
	if l.snapshot.Index == o.durableSlot {
		l.snapshot.Digest = o.durableDigest
	}
	if o.durableSlot > l.lastIndex() || o.durableSlot < l.prevIndex {
		o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.durableSlot, Note: "the log does not belong to the state: it counts as lost"})
		o.startAsNewMember(boot.Incarnation)
	}
	o.term = l.hardState.GetTerm()
}

// startAsNewMember resets a replica that lost its disk. It gets a new member ID without voting history, and is not part
// of the configuration until a leader adds it.
func (o *Orderer) startAsNewMember(incarnation uint32) {
	o.lossIncarnation = uint64(max(incarnation, 1))
	o.selfMemberID = memberID(o.cfg.Self, o.lossIncarnation)
	o.log = log{members: initialMembers(o.cfg.N)} // the initial configuration, which excludes the new member
	o.announcedSnapshots = o.announcedSnapshots[:0]
	o.env.Compact(&LogRecord{Life: o.lossIncarnation, Members: o.log.members})
}

// isMember reports whether this replica's current member ID is a voter in Raft's configuration.
func (o *Orderer) isMember() bool { return o.members.voterID(o.cfg.Self) == o.selfMemberID }

// isFullyRecovered reports whether this replica has an application state, and its member ID from before the disk loss
// has left the configuration. During joint consensus the old ID still counts toward a majority, so recovery is not
// complete yet.
func (o *Orderer) isFullyRecovered() bool {
	outgoing := o.members.Outgoing
	return o.isMember() && !o.awaitingState && (len(outgoing) == 0 || slices.Contains(outgoing, o.selfMemberID))
}

// rejoined is a message that a replica posts to itself. It arrives once the replica's recovery from a disk loss is
// durable.
type rejoined struct{}

// Tag implements protocols.Message.
func (*rejoined) Tag() protocols.Tag { return 0 }

func (o *Orderer) onRejoined() {
	o.recovering = false
	o.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: o.deliveredSlot, Note: protocols.NoteRecovered})
	if o.leader != protocols.Nobody {
		o.emitView()
	}
}

// requestJoin sends JOIN periodically until this replica is a member.
func (o *Orderer) requestJoin() {
	if o.isMember() {
		return
	}
	o.env.Multicast(o.cfg.Replicas, &Join{Life: o.lossIncarnation})
	o.env.SetTimer(o.cfg.Election, timerJoin, 0)
}

// onJoin handles JOIN. The leader proposes one joint configuration change that replaces the old member, whose votes are
// lost, with the new member.
func (o *Orderer) onJoin(from protocols.NodeID, m *Join) {
	current := o.members.voterID(from)
	if _, incarnation := replicaOf(current); !o.isLeader || m.Life >= 1<<32 || current != 0 && incarnation >= m.Life ||
		len(o.members.Outgoing) > 0 || o.confChangeIndex > o.appliedIndex {
		return
	}
	change := func(t raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
		return &raftpb.ConfChangeSingle{Type: t.Enum(), NodeId: proto.Uint64(id)}
	}
	cc := &raftpb.ConfChangeV2{}
	if current != 0 {
		cc.Changes = append(cc.Changes, change(raftpb.ConfChangeRemoveNode, current))
	}
	cc.Changes = append(cc.Changes, change(raftpb.ConfChangeAddNode, memberID(from, m.Life)))
	if o.node.ProposeConfChange(cc) == nil {
		o.confChangeIndex = o.log.lastIndex() + 1
	}
}

// applyConfChange applies a membership change.
func (o *Orderer) applyConfChange(e *raftpb.Entry) {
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

// onSnapshot handles SNAPSHOT. It returns the message to pass to the library, or nil while the state has not arrived.
func (o *Orderer) onSnapshot(m *Snapshot, in *raftpb.Message) *raftpb.Message {
	s := m.record()
	if m.Index > o.deliveredSlot {
		if m.Head.Term < o.term {
			return nil
		}
		if o.findAnnouncedSnapshot(m.Index, m.Digest) == nil {
			o.addAnnouncedSnapshot(&s)
			// The announcement must be durable before the fetched state is, because a restart needs both; see
			// Orderer.recover.
			o.env.Log(&s)
		}
		o.unansweredSnapshot = m
		if m.Head.From == o.leaderMemberID {
			o.lastContact = o.env.Now()
		}
		holders := make([]int, o.cfg.N)
		for i := range holders {
			holders[i] = i
		}
		o.shell.Behind(m.Index, m.Digest, holders)
		return nil
	}
	if m.Index > o.appliedIndex { // the state is ahead of the log
		o.log.installSnapshot(&s)
		o.rebuildNode()
	}
	in.Snapshot = &raftpb.Snapshot{Data: m.Digest[:], Metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(m.Index), Term: proto.Uint64(m.IndexTerm), ConfState: m.Members.confState(),
	}}
	return in
}

// addAnnouncedSnapshot records a snapshot whose state has not arrived yet.
func (o *Orderer) addAnnouncedSnapshot(s *SnapshotRecord) {
	if len(o.announcedSnapshots) == maxAnnouncedSnapshots {
		o.announcedSnapshots = append(o.announcedSnapshots[:0], o.announcedSnapshots[1:]...)
	}
	o.announcedSnapshots = append(o.announcedSnapshots, *s)
}

// Settle logs the commit index. Normally a restarted replica gets that index from its peers, but after an epoch has
// ended no peer may be left to supply it.
func (o *Orderer) Settle() {
	h := &o.log.hardState
	o.env.Log(&AppendRecord{Term: h.GetTerm(), Vote: h.GetVote(), Commit: o.deliveredSlot})
}

// Jump implements smr.Orderer.
func (o *Orderer) Jump(slot uint64, digest protocols.Digest) {
	// The log already holds all entries after this state, so keep the log and resume execution from the given slot.
	if o.awaitingState && slot <= o.appliedIndex {
		o.awaitingState = false
		o.deliveredSlot, o.stableSlot, o.durableSlot, o.durableDigest = slot, slot, slot, digest
		o.rebuildNode()
		o.processReady()
		return
	}
	a := o.findAnnouncedSnapshot(slot, digest)
	if a == nil || o.fatalErr != nil {
		return // smr.Replica installs only states that Orderer.Vouched has accepted
	}
	o.deliveredSlot, o.stableSlot, o.durableSlot, o.durableDigest, o.awaitingState = slot, slot, slot, digest, false
	clear(o.requestedCheckpoints)
	o.requestedCheckpoints = o.requestedCheckpoints[:0]
	o.log.installSnapshot(a)
	o.rebuildNode()
	o.compact()
	if w := o.unansweredSnapshot; w != nil {
		o.unansweredSnapshot = nil
		from, _ := replicaOf(w.Head.From)
		if in := o.fromWire(from, w); in != nil {
			o.step(in)
			return
		}
	}
	o.processReady()
}

// maxAnnouncedPerRecord is the decoder's limit for LogRecord.Announced.
const maxAnnouncedPerRecord = 16

// compact truncates the durable log to the entries above the durable state, if that state has advanced.
func (o *Orderer) compact() {
	if o.log.snapshot.Index != o.durableSlot || o.compactedSlot == o.durableSlot {
		return
	}
	l := &o.log
	o.compactedSlot = o.durableSlot
	keep := o.announcedSnapshots[:0]
	for _, a := range o.announcedSnapshots {
		if a.Index > o.durableSlot {
			keep = append(keep, a)
		}
	}
	o.announcedSnapshots = keep
	inline := min(len(keep), maxAnnouncedPerRecord)
	o.env.Compact(&LogRecord{
		Life: o.lossIncarnation, Term: l.hardState.GetTerm(), Vote: l.hardState.GetVote(), Commit: l.hardState.GetCommit(),
		Slot: l.snapshot.Index, SlotTerm: l.snapshot.Term, Members: l.snapshot.Members,
		Entries: fromEntries(l.entries[l.snapshot.Index-l.prevIndex:]), Announced: append([]SnapshotRecord(nil), keep[:inline]...),
	})
	for _, a := range keep[inline:] {
		o.env.Log(&a)
	}
	l.compact(o.compactionIndex())
}

// maxRetainedEntries and maxRetainedBytes bound the log that a leader retains for lagging followers.
const (
	maxRetainedEntries = 1 << 16
	maxRetainedBytes   = 64 << 20
)

// compactionIndex returns the index up to which the in-memory log can be discarded. That index is normally
// OrdererConfig.Trailing entries below the durable state. A leader also retains the entries that responsive followers
// lack, including those after a snapshot that a follower is fetching.
func (o *Orderer) compactionIndex() uint64 {
	low := o.durableSlot - min(o.durableSlot, uint64(o.cfg.Trailing))
	if !o.isLeader || o.log.totalBytes > maxRetainedBytes || len(o.log.entries) > maxRetainedEntries {
		return low
	}
	o.node.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
		if !pr.RecentActive || pr.State == tracker.StateProbe { // unresponsive or partitioned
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

// announceNewSnapshot announces the new durable state to followers that are fetching an older state, so that they also
// accept the new state if their source replica sends it instead.
func (o *Orderer) announceNewSnapshot() {
	if !o.isLeader {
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
				Head: Head{From: o.selfMemberID, To: id, Term: o.term}, Index: s.Index, IndexTerm: s.Term, Members: s.Members, Digest: s.Digest,
			})
		}
	}
}
