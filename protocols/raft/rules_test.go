// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
)

// ordererFixture runs a single orderer of a cluster of three, and stands in for its smr.Replica. The checkpoint
// interval is 4.
type ordererFixture struct {
	smr.Shell
	id                protocols.NodeID
	h                 *scripted.Host
	o                 *Orderer
	delivered         uint64
	fetchedSlot       uint64 // slot of the last state transfer
	manualCheckpoints bool   // the test calls Checkpoint
}

var stateDigest = protocols.Digest{1}

func (r *ordererFixture) Deliver(slot, _ uint64, _ protocols.Digest, _ []protocols.Request) {
	r.delivered = slot
}

func (r *ordererFixture) Behind(slot uint64, _ protocols.Digest, _ []int) { r.fetchedSlot = slot }
func (*ordererFixture) Stable(uint64, protocols.Digest) bool              { return true }
func (*ordererFixture) Done(protocols.RequestKey) bool                    { return false }

func (r *ordererFixture) CheckpointDue(slot uint64) {
	if !r.manualCheckpoints {
		r.o.Checkpoint(slot, stateDigest)
	}
}

func newOrdererFixture(id protocols.NodeID) *ordererFixture {
	r := &ordererFixture{id: id, h: scripted.NewHost(auth.NewModelled(1, 1).Keys(id), Messages(), 3)}
	r.start(protocols.Boot{}, 0)
	return r
}

// newLeader returns replica 0 as the leader of term 1.
func newLeader() *ordererFixture {
	r := newOrdererFixture(0)
	r.elect(1)
	return r
}

// elect gives a campaigning replica the vote of replica 2.
func (r *ordererFixture) elect(term uint64) {
	r.receive(2, &VoteReply{Head: r.head(2, term), Pre: true})
	r.receive(2, &Vote{r.head(2, term)})
}

// start begins an incarnation whose durable state is at slot.
func (r *ordererFixture) start(boot protocols.Boot, slot uint64) {
	r.delivered, r.o = slot, NewOrderer(OrdererConfig{
		Self: r.id, N: 3, Replicas: protocols.Replicas(3),
		BatchMax: 1, Pipeline: 8, Window: 8, Interval: 4, PendingMax: 8, Election: time.Second,
	})
	r.o.Begin(r, slot, stateDigest)
	r.o.Start(r.h.Env(""), boot)
}

func (r *ordererFixture) head(from protocols.NodeID, term uint64) Head {
	return Head{From: memberID(from, 0), To: r.o.selfMemberID, Term: term}
}

// receive discards the earlier output, delivers m and completes all disk writes.
func (r *ordererFixture) receive(from protocols.NodeID, m protocols.WireMessage) {
	r.h.Sends = nil
	r.h.Deliver(r.o, from, "", m)
	for ; len(r.h.Posts) > 0; r.h.Posts = r.h.Posts[1:] {
		r.o.Receive(&protocols.Envelope{Local: true}, r.h.Posts[0].Message, protocols.Verdicts{})
	}
}

// replicate delivers the first n entries from replica 0, and then commits them.
func (r *ordererFixture) replicate(n int) {
	r.receive(0, &Append{Head: r.head(0, 1), Entries: slices.Repeat([]Entry{{Term: 1}}, n)})
	r.receive(0, &Heartbeat{Head: r.head(0, 1), Commit: uint64(n)})
}

func (r *ordererFixture) snapshot(index uint64) *Snapshot {
	return &Snapshot{Head: r.head(0, 2), Index: index, IndexTerm: 1, Members: initialMembers(3), Digest: stateDigest}
}

func TestOrdererAnswersOnlyReplicas(t *testing.T) {
	for name, e := range map[string]protocols.Envelope{
		"valid":           {From: 2},
		"local post":      {From: 2, Local: true},
		"no sender":       {From: protocols.Nobody},
		"unknown replica": {From: 3},
	} {
		r := newOrdererFixture(1)
		r.o.Receive(&e, &probe.Echo{}, protocols.Verdicts{})
		require.Equal(t, name == "valid", len(r.h.Sends) > 0, name)
	}
}

func TestSendDropsUnroutableMessages(t *testing.T) {
	known, unknown := memberID(2, 0), memberID(3, 0)
	for name, m := range map[string]*raftpb.Message{
		"valid":            {Type: raftpb.MsgHeartbeat.Enum(), To: &known},
		"no recipient":     {Type: raftpb.MsgHeartbeat.Enum()},
		"unknown replica":  {Type: raftpb.MsgHeartbeat.Enum(), To: &unknown},
		"unsupported type": {Type: raftpb.MsgTimeoutNow.Enum(), To: &known},
	} {
		r := newOrdererFixture(1)
		r.o.send(m)
		require.Equal(t, name == "valid", len(r.h.Sends) > 0, name)
	}
}

func TestInvalidEntriesAreNotLogged(t *testing.T) {
	for name, e := range map[string]Entry{
		"valid":                   {Term: 3},
		"term decreases":          {Term: 1},
		"term above the leader's": {Term: 4},
		"unknown kind":            {Term: 3, Kind: 3},
	} {
		r := newOrdererFixture(1)
		r.receive(0, &Append{Head: r.head(0, 3), Entries: []Entry{{Term: 2}, e}})
		require.Equal(t, name == "valid", len(r.h.Records) > 0, name)
	}
}

func TestInvalidSnapshotIsIgnored(t *testing.T) {
	for name, spoil := range map[string]func(*Snapshot){
		"valid":                   func(*Snapshot) {},
		"for another incarnation": func(m *Snapshot) { m.Head.To = memberID(1, 1) },
		"earlier leader":          func(m *Snapshot) { m.Head.Term = 1 },
		"index 0":                 func(m *Snapshot) { m.Index = 0 },
		"term 0":                  func(m *Snapshot) { m.IndexTerm = 0 },
		"term above the leader's": func(m *Snapshot) { m.IndexTerm = 3 },
		"no voters":               func(m *Snapshot) { m.Members = Members{} },
	} {
		r := newOrdererFixture(1)
		r.receive(0, &Heartbeat{Head: r.head(0, 2)})
		m := r.snapshot(4)
		spoil(m)
		r.receive(0, m)
		require.Equal(t, name == "valid", r.fetchedSlot > 0, name)
		require.Empty(t, r.h.Sends, name)
	}
}

func TestJoinNeedsNewIncarnation(t *testing.T) {
	for name, incarnation := range map[string]uint64{"valid": 1, "current member": 0, "out of range": 1 << 32} {
		r := newLeader()
		before := len(r.h.Records)
		r.receive(1, &Join{Life: incarnation})
		require.Equal(t, name == "valid", len(r.h.Records) > before, name)
	}
}

func TestRequestInFlightIsAppendedOnce(t *testing.T) {
	r := newLeader()
	before := r.o.log.lastIndex()
	for range 2 {
		r.o.Submit(&protocols.Request{Client: protocols.FirstClient, Timestamp: 1})
		require.Equal(t, before+1, r.o.log.lastIndex())
	}
}

// A leader steps down when it completes a state transfer, so its uncommitted entries may be overwritten. Once
// re-elected, it must append a request from such an entry again.
func TestRequestLostInStateTransferIsAppendedAgain(t *testing.T) {
	r, q := newLeader(), &protocols.Request{Client: protocols.FirstClient, Timestamp: 1}
	r.o.AwaitState()
	r.o.Submit(q)
	r.o.Jump(0, stateDigest)
	r.receive(1, &Append{Head: r.head(1, 2), Entries: []Entry{{Term: 2}}})
	r.h.Advance(r.o, 2*time.Second)
	r.elect(3)
	require.True(t, r.o.isLeader)
	before := r.o.log.lastIndex()
	r.o.Submit(q)
	require.Equal(t, before+1, r.o.log.lastIndex())
}
