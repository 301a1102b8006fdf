// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/edgebft/edgebft/protocols"
)

// send sends a message of the library to a member.
func (o *Orderer) send(m *raftpb.Message) {
	to, _ := replicaOf(m.GetTo())
	if m.GetTo() == 0 || int(to) >= o.cfg.N {
		return
	}
	out := toWire(m)
	if out == nil {
		return
	}
	if m.GetType() == raftpb.MsgVoteResp && !m.GetReject() {
		o.lastContact = o.env.Now()
	}
	o.env.Send(to, out)
}

// toWire converts a message of the library to a wire message, or returns nil for an unsupported type.
func toWire(m *raftpb.Message) protocols.WireMessage {
	head := Head{From: m.GetFrom(), To: m.GetTo(), Term: m.GetTerm()}
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		return &RequestVote{Head: head, Index: m.GetIndex(), LogTerm: m.GetLogTerm(), Pre: m.GetType() == raftpb.MsgPreVote}
	case raftpb.MsgVoteResp:
		if m.GetReject() {
			return &VoteReply{Head: head, Reject: true}
		}
		return &Vote{Head: head}
	case raftpb.MsgPreVoteResp:
		return &VoteReply{Head: head, Pre: true, Reject: m.GetReject()}
	case raftpb.MsgApp:
		return &Append{Head: head, Index: m.GetIndex(), LogTerm: m.GetLogTerm(), Commit: m.GetCommit(), Entries: fromEntries(m.GetEntries())}
	case raftpb.MsgAppResp:
		return &AppendReply{Head: head, Index: m.GetIndex(), LogTerm: m.GetLogTerm(), Commit: m.GetCommit(), RejectHint: m.GetRejectHint(), Reject: m.GetReject()}
	case raftpb.MsgHeartbeat:
		return &Heartbeat{Head: head, Commit: m.GetCommit()}
	case raftpb.MsgHeartbeatResp:
		return &HeartbeatReply{Head: head}
	case raftpb.MsgSnap:
		meta := m.GetSnapshot().GetMetadata()
		return &Snapshot{
			Head: head, Index: meta.GetIndex(), IndexTerm: meta.GetTerm(), Members: membersOf(meta.GetConfState()),
			Digest: protocols.Digest(m.GetSnapshot().GetData()),
		}
	}
	return nil // no other message type is used
}

// fromWire converts a wire message for the library. It returns nil if the message is addressed to another incarnation
// of this replica, names the wrong sender, or is invalid.
func (o *Orderer) fromWire(from protocols.NodeID, m protocols.Message) *raftpb.Message {
	begin := func(h Head, t raftpb.MessageType) *raftpb.Message {
		if id, _ := replicaOf(h.From); h.From == 0 || id != from || h.To != o.selfMemberID || h.Term == 0 {
			return nil
		}
		return &raftpb.Message{Type: t.Enum(), From: proto.Uint64(h.From), To: proto.Uint64(h.To), Term: proto.Uint64(h.Term)}
	}
	switch m := m.(type) {
	case *RequestVote:
		t := raftpb.MsgVote
		if m.Pre {
			t = raftpb.MsgPreVote
		}
		if r := begin(m.Head, t); r != nil {
			r.Index, r.LogTerm = proto.Uint64(m.Index), proto.Uint64(m.LogTerm)
			return r
		}
	case *Vote:
		return begin(m.Head, raftpb.MsgVoteResp)
	case *VoteReply:
		t := raftpb.MsgVoteResp
		if m.Pre {
			t = raftpb.MsgPreVoteResp
		}
		if r := begin(m.Head, t); r != nil && (m.Pre || m.Reject) {
			r.Reject = proto.Bool(m.Reject)
			return r
		}
	case *Append:
		if r := begin(m.Head, raftpb.MsgApp); r != nil && o.hasValidEntries(m) {
			r.Index, r.LogTerm, r.Commit = proto.Uint64(m.Index), proto.Uint64(m.LogTerm), proto.Uint64(m.Commit)
			r.Entries = toEntries(m.Index+1, m.Entries)
			return r
		}
	case *AppendReply:
		if r := begin(m.Head, raftpb.MsgAppResp); r != nil && (m.Reject || m.Index <= o.log.lastIndex()) {
			r.Index, r.LogTerm, r.Commit = proto.Uint64(m.Index), proto.Uint64(m.LogTerm), proto.Uint64(m.Commit)
			r.RejectHint, r.Reject = proto.Uint64(m.RejectHint), proto.Bool(m.Reject)
			return r
		}
	case *Heartbeat:
		if r := begin(m.Head, raftpb.MsgHeartbeat); r != nil && m.Commit <= o.log.lastIndex() {
			r.Commit = proto.Uint64(m.Commit)
			return r
		}
	case *HeartbeatReply:
		return begin(m.Head, raftpb.MsgHeartbeatResp)
	case *Snapshot:
		r := begin(m.Head, raftpb.MsgSnap)
		if r == nil || m.Index == 0 || m.IndexTerm == 0 || m.IndexTerm > m.Head.Term || len(m.Members.Voters) == 0 {
			return nil
		}
		return o.onSnapshot(m, r)
	}
	return nil
}

// hasValidEntries reports whether the entries of an APPEND form a valid log: their terms do not decrease, and their
// kinds are known.
func (o *Orderer) hasValidEntries(m *Append) bool {
	term := m.LogTerm
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Term < term || e.Term > m.Head.Term || raftpb.EntryType(e.Kind) > raftpb.EntryConfChangeV2 {
			return false
		}
		term = e.Term
	}
	return m.Index+uint64(len(m.Entries)) >= m.Index
}

func (s *Snapshot) record() SnapshotRecord {
	return SnapshotRecord{Index: s.Index, Term: s.IndexTerm, Members: s.Members, Digest: s.Digest}
}
