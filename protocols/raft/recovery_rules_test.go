// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestSecondCandidateIsRejectedAfterRestart(t *testing.T) {
	r := newOrdererFixture(1)
	r.receive(0, &RequestVote{Head: r.head(0, 1)})
	require.Len(t, scripted.Sent[*Vote](r.h), 1)
	r.start(r.h.Crash(), 0)
	r.receive(2, &RequestVote{Head: r.head(2, 1)})
	require.Empty(t, scripted.Sent[*Vote](r.h))
	require.True(t, scripted.Sent[*VoteReply](r.h)[0].Reject)
}

func TestDiskLossSurvivesRestart(t *testing.T) {
	r := newOrdererFixture(1)
	r.start(protocols.Boot{Kind: protocols.Wiped, Incarnation: 5}, 0)
	r.start(r.h.Crash(), 0)
	require.Equal(t, []*Join{{Life: 5}}, scripted.Sent[*Join](r.h))
}

func TestSettledCommitIndexSurvivesRestart(t *testing.T) {
	r := newOrdererFixture(1)
	r.replicate(3)
	r.o.Settle()
	r.start(r.h.Crash(), 0)
	require.EqualValues(t, 3, r.delivered)
}

// The replica crashes after a fetched state has become durable, but before Orderer.Jump is called. After the restart it
// must still have the metadata of that snapshot.
func TestAnnouncedSnapshotSurvivesRestart(t *testing.T) {
	r := newOrdererFixture(1)
	r.receive(0, r.snapshot(4))
	r.start(r.h.Crash(), 4)
	require.True(t, r.o.isMember())
	require.True(t, r.o.log.matches(4, 1))
}

// During a slow transfer the leader announces more snapshots than a LogRecord can hold.
func TestManyAnnouncedSnapshotsSurviveCompaction(t *testing.T) {
	r := newOrdererFixture(1)
	for i := range uint64(maxAnnouncedSnapshots) {
		r.receive(0, r.snapshot(4*(i+1)))
	}
	require.NotPanics(t, func() { r.o.Jump(4, stateDigest) }, "the host decodes every record")
	r.start(r.h.Crash(), 4)
	for slot := uint64(8); slot <= 4*maxAnnouncedSnapshots; slot += 4 {
		require.True(t, r.o.Vouched(slot, stateDigest), "slot %d", slot)
	}
}

func TestDurableStateCompactsLog(t *testing.T) {
	for name, reach := range map[string]func(*ordererFixture){
		"checkpoint during delivery": func(r *ordererFixture) { r.replicate(4) },
		"checkpoint after delivery": func(r *ordererFixture) {
			r.manualCheckpoints = true
			r.replicate(4)
			r.o.Checkpoint(4, stateDigest)
		},
		"state transfer while a newer snapshot is announced": func(r *ordererFixture) {
			r.receive(0, r.snapshot(4))
			r.receive(0, r.snapshot(8))
			r.o.Jump(4, stateDigest)
		},
	} {
		r := newOrdererFixture(1)
		reach(r)
		require.Empty(t, r.o.log.entries, name)
		require.Len(t, r.h.Records, 1, name)
		r.start(r.h.Crash(), 4)
		require.EqualValues(t, 4, r.o.log.prevIndex, name)
	}
}

func TestInstallKeepsOnlyEntriesThatFollowSnapshot(t *testing.T) {
	for term, kept := range map[uint64]int{1: 1, 2: 0} {
		var l log
		l.append(toEntries(1, []Entry{{Term: 1}, {Term: 1}, {Term: 1}}))
		l.installSnapshot(&SnapshotRecord{Index: 2, Term: term})
		require.EqualValues(t, 2, l.prevIndex)
		require.Len(t, l.entries, kept)
	}
}

func TestRecoveryIsReportedOnceAfterJointConfiguration(t *testing.T) {
	r := newOrdererFixture(1)
	r.start(protocols.Boot{Kind: protocols.Wiped, Incarnation: 5}, 0)
	// install transfers a snapshot in which the replica is a voter. It returns how often the replica has reported its
	// recovery since it started.
	install := func(slot uint64, outgoing []uint64) (reports int) {
		m := r.snapshot(slot)
		m.Members.Voters[1], m.Members.Outgoing = r.o.selfMemberID, outgoing
		r.receive(0, m)
		r.o.Jump(slot, stateDigest)
		r.receive(0, &Heartbeat{Head: r.head(0, 2)})
		require.True(t, r.o.isMember())
		for _, e := range r.h.Events {
			if e.Note == protocols.NoteRecovered {
				reports++
			}
		}
		return reports
	}
	require.Zero(t, install(4, initialMembers(3).Voters), "the lost member still counts")
	require.Equal(t, 1, install(8, nil))
	require.Equal(t, 1, install(12, nil))
	r.start(r.h.Crash(), 12)
	require.Zero(t, install(16, nil))
}

// The replica crashes after its state at slot 4 has become durable, but before it compacts the log.
func TestRestartDeliversOnlySlotsAfterTheDurableState(t *testing.T) {
	r := newOrdererFixture(1)
	r.manualCheckpoints = true
	r.replicate(5)
	r.o.Settle()
	r.start(r.h.Crash(), 4)
	var committed []uint64
	for _, e := range r.h.Events {
		if e.Kind == protocols.EventCommitted {
			committed = append(committed, e.Seq)
		}
	}
	require.Equal(t, []uint64{5}, committed)
}
