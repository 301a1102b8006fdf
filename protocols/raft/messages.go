// SPDX-License-Identifier: Apache-2.0

package raft

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Head
//msgp:tuple RequestVote
//msgp:tuple Vote
//msgp:tuple VoteReply
//msgp:tuple Entry
//msgp:tuple Append
//msgp:tuple AppendReply
//msgp:tuple Heartbeat
//msgp:tuple HeartbeatReply
//msgp:tuple Members
//msgp:tuple Snapshot
//msgp:tuple Join
//msgp:tuple Batch
//msgp:tuple LogRecord
//msgp:tuple AppendRecord
//msgp:tuple SnapshotRecord
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Tags of this package.
const (
	TagRequestVote    protocols.Tag = 0x0301
	TagVote           protocols.Tag = 0x0302
	TagVoteReply      protocols.Tag = 0x0303
	TagAppend         protocols.Tag = 0x0304
	TagAppendReply    protocols.Tag = 0x0305
	TagHeartbeat      protocols.Tag = 0x0306
	TagHeartbeatReply protocols.Tag = 0x0307
	TagSnapshot       protocols.Tag = 0x0308
	TagJoin           protocols.Tag = 0x0309
	TagLogRecord      protocols.Tag = 0x030a
	TagAppendRecord   protocols.Tag = 0x030b
	TagSnapshotRecord protocols.Tag = 0x030c
	TagBatch          protocols.Tag = 0x030d
	TagStored         protocols.Tag = 0x030e
)

// Message size limits. maxEntryBytes is the maximum entry size in bytes, enough for a batch of MaxBatchBytes or for a
// single request. maxAppendBytes limits an APPEND that has more than one entry.
const (
	MaxBatch       = 4096
	MaxBatchBytes  = 4 << 20
	maxEntryBytes  = 8 << 20
	maxAppendBytes = 1 << 20
)

// Head is the header of messages between members. From and To are Raft member IDs, as returned by memberID.
type Head struct{ From, To, Term uint64 }

// RequestVote (REQUEST-VOTE) requests a vote, or a pre-vote if Pre is set. Index and LogTerm identify the last entry of
// the candidate's log.
type RequestVote struct {
	Head           Head
	Index, LogTerm uint64
	Pre            bool
}

// Vote (VOTE) grants a vote. A member votes at most once per term.
type Vote struct{ Head Head }

// VoteReply (VOTE-REPLY) rejects a REQUEST-VOTE, or answers a pre-vote.
type VoteReply struct {
	Head        Head
	Pre, Reject bool
}

// Entry is a log entry. Kind is a raftpb.EntryType. Data is an encoded Batch or membership change.
type Entry struct {
	Term uint64
	Kind uint8
	Data []byte `msg:",zerocopy,limit=8388608"`
}

// Append (APPEND, the paper's AppendEntries) replicates the entries that follow Index, whose term is LogTerm. It also
// carries the commit index.
type Append struct {
	Head                   Head
	Index, LogTerm, Commit uint64
	Entries                []Entry `msg:",limit=262144"`
}

// AppendReply (APPEND-REPLY) reports how far the follower's log matches or, on rejection, where it might match.
type AppendReply struct {
	Head                               Head
	Index, LogTerm, Commit, RejectHint uint64
	Reject                             bool
}

// Heartbeat (HEARTBEAT) signals that the leader is alive.
type Heartbeat struct {
	Head   Head
	Commit uint64
}

// HeartbeatReply (HEARTBEAT-REPLY) signals that a follower is alive.
type HeartbeatReply struct{ Head Head }

// Members is a Raft configuration: the voters and, during a membership change, the outgoing voters.
type Members struct {
	Voters, Learners, Outgoing, Next []uint64 `msg:",limit=32768"`
	AutoLeave                        bool
}

// Snapshot (SNAPSHOT, the paper's InstallSnapshot) announces a snapshot that replaces the leader's log up to Index. The
// state itself is fetched by smr's state transfer.
type Snapshot struct {
	Head      Head
	Index     uint64
	IndexTerm uint64
	Members   Members
	Digest    protocols.Digest
}

// Join (JOIN) asks the leader to readmit a replica that lost its disk. The field Life is the number of the incarnation
// in which the replica lost its disk.
type Join struct{ Life uint64 }

// Batch is the payload of a normal entry.
type Batch struct {
	Requests []protocols.Request `msg:",limit=4096"`
}

// LogRecord is the record that compaction writes. It replaces all earlier log records. The state at Slot is durable,
// Members is the configuration at Slot, and Entries is the log after Slot.
type LogRecord struct {
	Life, Term, Vote, Commit uint64
	Slot, SlotTerm           uint64
	Members                  Members
	Entries                  []Entry          `msg:",limit=1048576"`
	Announced                []SnapshotRecord `msg:",limit=16"`
}

// AppendRecord logs the current term and vote, and new entries. The entries replace the log from Index on.
type AppendRecord struct {
	Term, Vote, Commit, Index uint64
	Entries                   []Entry `msg:",limit=262144"`
}

// SnapshotRecord logs a snapshot that a leader announced, so that its metadata is known when the state arrives.
type SnapshotRecord struct {
	Index, Term uint64
	Members     Members
	Digest      protocols.Digest
}

// Tag implements protocols.Message.
func (*RequestVote) Tag() protocols.Tag { return TagRequestVote }

// Tag implements protocols.Message.
func (*Vote) Tag() protocols.Tag { return TagVote }

// Tag implements protocols.Message.
func (*VoteReply) Tag() protocols.Tag { return TagVoteReply }

// Tag implements protocols.Message.
func (*Append) Tag() protocols.Tag { return TagAppend }

// Tag implements protocols.Message.
func (*AppendReply) Tag() protocols.Tag { return TagAppendReply }

// Tag implements protocols.Message.
func (*Heartbeat) Tag() protocols.Tag { return TagHeartbeat }

// Tag implements protocols.Message.
func (*HeartbeatReply) Tag() protocols.Tag { return TagHeartbeatReply }

// Tag implements protocols.Message.
func (*Snapshot) Tag() protocols.Tag { return TagSnapshot }

// Tag implements protocols.Message.
func (*Join) Tag() protocols.Tag { return TagJoin }

// Tag implements protocols.Message.
func (*LogRecord) Tag() protocols.Tag { return TagLogRecord }

// Tag implements protocols.Message.
func (*AppendRecord) Tag() protocols.Tag { return TagAppendRecord }

// Tag implements protocols.Message.
func (*SnapshotRecord) Tag() protocols.Tag { return TagSnapshotRecord }

// Tag implements protocols.Message.
func (*Batch) Tag() protocols.Tag { return TagBatch }

// tracer writes a message to a trace hash, starting with its header.
type tracer struct {
	t protocols.TraceHash
}

func (x tracer) writeHead(h Head, more ...uint64) {
	x.t.U64(h.From)
	x.t.U64(h.To)
	x.t.U64(h.Term)
	for _, v := range more {
		x.t.U64(v)
	}
}

func boolToBit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// Messages returns the message types of etcd-raft: Raft's messages and those of package smr. They carry no
// certificates, MACs or signatures. TLS identifies the sender, as in real Raft deployments, which suffices without
// Byzantine faults.
func Messages() *protocols.MessageTable {
	shell := append(smr.MessageTypes(), probe.EchoType())
	plain := shell[:0:0]
	for _, mt := range shell {
		switch mt.Tag {
		case smr.TagCertify, certroute.TagWantVotes, certroute.TagCertificate, vouch.TagChallenge, vouch.TagVouch:
			continue
		}
		mt.Seal, mt.Parts = protocols.SealNone, nil
		plain = append(plain, mt)
	}
	order := func(tag protocols.Tag, name string, empty func() protocols.WireMessage, round func(m protocols.WireMessage) protocols.Round, trace func(m protocols.WireMessage, x tracer)) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassOrder, Seal: protocols.SealNone, New: empty, Round: round,
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { trace(m, tracer{t}) },
		}
	}
	record := func(tag protocols.Tag, name string, empty func() protocols.WireMessage) protocols.MessageType {
		return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassOrder, Record: true, New: empty}
	}
	vote := order(TagVote, "VOTE", func() protocols.WireMessage { return new(Vote) },
		func(m protocols.WireMessage) protocols.Round {
			return protocols.Round{View: m.(*Vote).Head.Term, Phase: 2}
		},
		func(m protocols.WireMessage, x tracer) { x.writeHead(m.(*Vote).Head) })
	vote.Once = func(m protocols.WireMessage) protocols.Round {
		h := m.(*Vote).Head
		return protocols.Round{View: h.Term, Seq: h.From}
	}
	appended := order(TagAppend, "APPEND", func() protocols.WireMessage { return new(Append) },
		func(m protocols.WireMessage) protocols.Round {
			a := m.(*Append)
			return protocols.Round{View: a.Head.Term, Seq: a.Index + 1, Phase: 3}
		},
		func(m protocols.WireMessage, x tracer) {
			a := m.(*Append)
			x.writeHead(a.Head, a.Index, a.LogTerm, a.Commit, uint64(len(a.Entries)))
			for i := range a.Entries {
				e := &a.Entries[i]
				x.t.U64(e.Term)
				x.t.U64(uint64(e.Kind)<<32 | uint64(len(e.Data)))
			}
		})
	return protocols.NewMessageTable(plain, []protocols.MessageType{
		order(TagRequestVote, "REQUEST-VOTE", func() protocols.WireMessage { return new(RequestVote) },
			func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*RequestVote).Head.Term, Phase: 1}
			},
			func(m protocols.WireMessage, x tracer) {
				r := m.(*RequestVote)
				x.writeHead(r.Head, r.Index, r.LogTerm, boolToBit(r.Pre))
			}),
		vote,
		order(TagVoteReply, "VOTE-REPLY", func() protocols.WireMessage { return new(VoteReply) },
			func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*VoteReply).Head.Term, Phase: 2}
			},
			func(m protocols.WireMessage, x tracer) {
				r := m.(*VoteReply)
				x.writeHead(r.Head, boolToBit(r.Pre), boolToBit(r.Reject))
			}),
		appended,
		order(TagAppendReply, "APPEND-REPLY", func() protocols.WireMessage { return new(AppendReply) },
			func(m protocols.WireMessage) protocols.Round {
				r := m.(*AppendReply)
				return protocols.Round{View: r.Head.Term, Seq: r.Index, Phase: 4}
			},
			func(m protocols.WireMessage, x tracer) {
				r := m.(*AppendReply)
				x.writeHead(r.Head, r.Index, r.LogTerm, r.Commit, r.RejectHint, boolToBit(r.Reject))
			}),
		order(TagHeartbeat, "HEARTBEAT", func() protocols.WireMessage { return new(Heartbeat) },
			func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*Heartbeat).Head.Term, Phase: 5}
			},
			func(m protocols.WireMessage, x tracer) {
				h := m.(*Heartbeat)
				x.writeHead(h.Head, h.Commit)
			}),
		order(TagHeartbeatReply, "HEARTBEAT-REPLY", func() protocols.WireMessage { return new(HeartbeatReply) },
			func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*HeartbeatReply).Head.Term, Phase: 6}
			},
			func(m protocols.WireMessage, x tracer) { x.writeHead(m.(*HeartbeatReply).Head) }),
		order(TagSnapshot, "SNAPSHOT", func() protocols.WireMessage { return new(Snapshot) },
			func(m protocols.WireMessage) protocols.Round {
				s := m.(*Snapshot)
				return protocols.Round{View: s.Head.Term, Seq: s.Index, Phase: 7}
			},
			func(m protocols.WireMessage, x tracer) {
				s := m.(*Snapshot)
				x.writeHead(s.Head, s.Index, s.IndexTerm, uint64(len(s.Members.Voters)))
				x.t.Digest(s.Digest)
			}),
		order(TagJoin, "JOIN", func() protocols.WireMessage { return new(Join) }, nil,
			func(m protocols.WireMessage, x tracer) { x.t.U64(m.(*Join).Life) }),
		record(TagBatch, "batch", func() protocols.WireMessage { return new(Batch) }),
		record(TagLogRecord, "log record", func() protocols.WireMessage { return new(LogRecord) }),
		record(TagAppendRecord, "append record", func() protocols.WireMessage { return new(AppendRecord) }),
		record(TagSnapshotRecord, "snapshot record", func() protocols.WireMessage { return new(SnapshotRecord) }),
	})
}
