// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// The range of slots to retransmit must not overflow: a range that ends at the maximum would loop forever.
func TestStatusWithHugeSlotGetsNoVotes(t *testing.T) {
	for _, delivered := range []uint64{0, math.MaxUint64, math.MaxUint64 - maxResendSlots} {
		r := newSoloReplica(t, 3)
		r.receive(newPrePrepare(0, 1), 0)
		r.receive(&Status{Active: true, Delivered: delivered}, 1)
		require.Equal(t, delivered == 0, hasSent[*Prepare](r), "delivered %d", delivered)
	}
}

// Under the attack "forge", a replica accepts any checkpoint. Its loops over slots must still end, or the simulation
// hangs.
func TestWindowAtTheLargestSequenceNumbers(t *testing.T) {
	for _, room := range []uint64{maxResendSlots, uint64(newSoloReplica(t, 3).orderer.cfg.Window)} {
		r := newSoloReplica(t, 3)
		r.receive(newPrePrepare(0, 1), 0)
		r.orderer.moveWindow(math.MaxUint64-room, protocols.Digest{})
		r.receive(&Status{Active: true}, 1)
		require.False(t, hasSent[*Prepare](r))
		r.orderer.log.each(r.orderer.lowWatermark, func(s *slot) { t.Errorf("slot %d is outside the window", s.seq) })
		r.orderer.moveWindow(math.MaxUint64, protocols.Digest{})
	}
}

func TestStatusOfEarlierIncarnationIsIgnored(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.receive(newPrePrepare(0, 1), 0)
	r.receive(&QueryStable{Life: 1}, 1)
	r.receive(&Status{}, 1)
	require.Empty(t, r.cluster.queue)
	r.receive(&Status{Life: 1}, 1)
	require.True(t, hasSent[*Prepare](r))
}

func TestVotesInTransitAreNotRetransmitted(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.wait(time.Second)
	r.receive(newPrePrepare(0, 1), 0)
	r.wait(80 * time.Millisecond) // the measured latency of a slot
	r.receive(&Commit{Seq: 1}, 0, 1, 2)
	r.receive(newPrePrepare(0, 2), 0)
	r.receive(&Status{Active: true, Delivered: 1}, 1)
	require.False(t, hasSent[*Prepare](r))
	r.wait(time.Second)
	r.receive(&Status{Active: true, Delivered: 1}, 1)
	require.True(t, hasSent[*Prepare](r))
}

func TestRetransmittedProposalsAreBounded(t *testing.T) {
	r := newSoloReplica(t, 0)
	for client := range 2 {
		q := request(client, 1, 4)
		q.Op = make([]byte, 1<<16)
		r.orderer.Submit(q)
	}
	r.receive(&Prepare{0, 1, sentMessages[*PrePrepare](r.cluster, 0)[0].Digest}, 1, 2)
	r.receive(&Status{Active: true}, 3)
	require.Len(t, sentMessages[*PrePrepare](r.cluster, 0), 1, "one large batch fills an answer")
	require.True(t, hasSent[*Commit](r))
	for range 8 {
		r.wait(r.orderer.cfg.Resend)
		r.receive(&Status{Active: true}, 3)
	}
	require.Empty(t, r.cluster.queue, "the answer ends at the proposal that exceeds the peer's budget")
}

func TestBatchIsFetchedOnlyAfterCommitQuorum(t *testing.T) {
	r, m := newSoloReplica(t, 3), newPrePrepare(0, 1, request(1, 1, 4))
	r.receive(&Commit{0, 1, m.Digest}, 0, 1)
	r.cluster.fireTimer(timerResend, 3)
	require.False(t, hasSent[*FetchBatch](r))
	r.receive(&Batch{m.Requests}, 1)
	r.receive(&Commit{0, 1, m.Digest}, 2)
	require.Empty(t, r.decidedDigests, "the unsolicited batch was not stored")
	r.cluster.fireTimer(timerResend, 3)
	require.True(t, hasSent[*FetchBatch](r))
	r.receive(&Batch{m.Requests}, 1)
	require.Equal(t, []protocols.Digest{m.Digest}, r.decidedDigests)
}

func TestNullRequestIsNotServed(t *testing.T) {
	r, m := newSoloReplica(t, 3), newPrePrepare(0, 1, request(1, 1, 4))
	r.receive(m, 0)
	r.receive(&FetchBatch{}, 1)
	require.Empty(t, r.cluster.queue)
	r.receive(&FetchBatch{m.Digest}, 1)
	require.True(t, hasSent[*Batch](r))
}

func TestEchoWithoutFasterRoundTripKeepsTimers(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.receive(newPrePrepare(0, 1), 0)
	before := slices.Clone(r.timers)
	r.receive(&probe.Echo{Round: 1}, 1)
	require.True(t, hasSent[*probe.Echo](r))
	require.Equal(t, before, r.timers)
}

func TestPassiveReplicaFollowsViewOfWeakQuorum(t *testing.T) {
	for name, prepare := range map[string]func(soloReplica){
		"one view ahead": func(r soloReplica) { r.orderer.Leave(2) },
		"learner":        func(r soloReplica) { r.start(protocols.Wiped) },
	} {
		r := newSoloReplica(t, 3)
		prepare(r)
		for from := range protocols.NodeID(2) {
			require.Empty(t, r.decidedDigests, name)
			r.receive(&Status{View: 1, Active: true}, from)
			r.receive(&Commit{View: 1, Seq: 1}, 0, 1, 2)
		}
		require.Len(t, r.decidedDigests, 1, name)
	}
}

func TestIsolatedReplicaIsFollowedOncePerMaxTimeout(t *testing.T) {
	r := newSoloReplica(t, 3)
	follows := func(view uint64, after time.Duration) bool {
		r.receive(emptyViewChange(view, 0), 0)
		r.receive(&Status{View: view}, 0)
		r.wait(after)
		r.receive(&Status{View: view}, 0)
		return r.orderer.View() == view
	}
	require.True(t, follows(1, timeoutsBeforeJoiningPeer*r.orderer.cfg.Timeout))
	r.enterView(&NewView{View: 1})
	require.False(t, follows(2, timeoutsBeforeJoiningPeer*r.orderer.cfg.Timeout))
	require.True(t, follows(2, r.orderer.cfg.MaxTimeout))
}
