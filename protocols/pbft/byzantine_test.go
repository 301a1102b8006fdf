// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// A replica that has left a view must not vote in it, nor record a proposal of that view in Q under the next view. With
// such an entry, a Byzantine primary of view 0 could make view 2 overturn a decided batch.
func TestNoVoteInAViewThatWasLeft(t *testing.T) {
	s := newScript(t, 4, 1, nil, 0)
	good, held := request(1, 1, 4), request(2, 1, 4, 3)
	a, b := newPrePrepare(0, 1, good), newPrePrepare(0, 1, held)
	s.send(0, a, 1, 2)
	s.send(0, b, 3) // the client's MAC for replica 3 is invalid, so replica 3 holds the proposal back
	s.drop = func(p packet) bool { return p.from != 0 && p.to == 3 }
	s.deliverRound()
	// Replicas 1 and 2 prepare. Only replica 1 decides, with the COMMITs of replicas 0 and 2.
	s.send(0, &Commit{0, 1, a.Digest}, 1)
	s.run()
	require.Len(t, s.replicas[1].decidedDigests, 1)
	require.Empty(t, s.replicas[2].decidedDigests)

	// Replica 3 moves to view 1, and then receives the held request directly from its client.
	s.drop = func(packet) bool { return true }
	s.suspectPrimary(3)
	s.run()
	s.drop = nil
	s.submit(withSignature(held), 3)
	require.Empty(t, sentMessages[*Prepare](s, 3), "a vote in a view that was left")
	s.queue = nil

	// Replica 1 is partitioned during views 1 and 2, and no replica enters view 1.
	s.drop = func(p packet) bool { return p.from == 1 || p.to == 1 }
	s.suspectPrimary(3)
	s.suspectPrimary(2)
	s.suspectPrimary(2)
	forged := &ViewChange{
		View: 2, Replica: 0, Checkpoints: []CheckpointEntry{{0, s.orderer(2).stableDigest}},
		Prepared: []Entry{{1, b.Digest, 1}}, PrePrepared: []Entry{{1, b.Digest, 1}},
	}
	s.send(0, forged, 2, 3)
	s.send(0, &ViewChangeAck{2, 3, s.orderer(3).digestOf(s.orderer(3).viewChange.ownMessage)}, 2)
	s.run()
	for range 3 { // replicas 0, 2 and 3 form a quorum in view 2
		for _, vote := range []protocols.WireMessage{&Prepare{2, 1, b.Digest}, &Commit{2, 1, b.Digest}} {
			s.send(0, vote, 2, 3)
		}
		s.run()
	}
	s.drop = nil
	s.run()
	s.requireAgreement()
}

// Any replica can send a NEW-VIEW for a far future view that it leads. That must not block the NEW-VIEWs of earlier
// views.
func TestFarFutureNewViewDoesNotBlockViewChange(t *testing.T) {
	s := newScript(t, 4, 1, nil, 3)
	bogus := &NewView{View: 4_000_003, ViewChanges: []ViewChangeRef{{0, 0, testDigest(1)}, {1, 0, testDigest(2)}, {2, 0, testDigest(3)}}}
	s.send(3, bogus, 0, 1, 2)
	s.run()
	s.submit(request(1, 1, 4), 1, 2)
	s.suspectPrimary(0, 1, 2)
	s.run()
	for id := range protocols.NodeID(3) {
		require.True(t, s.orderer(id).active && s.orderer(id).view == 1, "replica %d: view %d, active %v", id, s.orderer(id).view, s.orderer(id).active)
		require.Len(t, s.replicas[id].executed, 1)
	}
	// The replicas do not keep requesting the VIEW-CHANGEs of the bogus NEW-VIEW.
	s.advance(10 * time.Second)
	before := len(s.replicas[3].inbox)
	s.advance(10 * time.Second)
	require.Len(t, s.replicas[3].inbox, before)
}

// A replica votes for one proposal of an equivocating primary and then learns that the other was decided. It must not
// vote for the decided proposal after a restart.
func TestRestartDoesNotVoteTwice(t *testing.T) {
	s := newScript(t, 4, 1, nil, 0)
	a, b := newPrePrepare(0, 1, request(1, 1, 4)), newPrePrepare(0, 1, request(2, 1, 4))
	s.send(0, a, 1, 2)
	s.send(0, b, 3)
	for id := range protocols.NodeID(3) {
		s.send(0, &Commit{0, 1, a.Digest}, id+1)
	}
	var votes []protocols.Digest
	s.drop = func(p packet) bool {
		if v, ok := p.msg.(*Prepare); ok && p.from == 3 {
			votes = append(votes, v.Digest)
		}
		return false
	}
	s.run()
	s.advance(time.Second)
	require.Equal(t, []protocols.Digest{a.Digest}, s.replicas[3].decidedDigests, "replica 3 learned the decision")
	s.crash(3)
	s.restart(protocols.Recovered, 3)
	require.Equal(t, []protocols.Digest{a.Digest}, s.replicas[3].decidedDigests)
	s.run()
	s.send(1, &Status{}, 3)
	s.send(2, &Status{}, 3)
	s.run()
	require.NotEmpty(t, votes)
	for _, d := range votes {
		require.Equal(t, b.Digest, d, "a second vote for one slot and view")
	}
}

// A replica votes for the slots of a NEW-VIEW that are beyond its window as soon as the window reaches them.
func TestChosenSlotsAreVotedForWhenTheWindowReachesThem(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "pipeline": 4}, 0)
	// Replicas 1 and 2 execute slots 1 and 2, make that checkpoint stable with the help of replica 0, and prepare slots
	// up to 6. Replica 3 receives only the proposals.
	s.drop = func(p packet) bool { return p.to == 3 && p.msg.Tag() != TagPrePrepare }
	for n := range uint64(2) {
		s.send(0, newPrePrepare(0, n+1, request(1, n+1, 4)), 1, 2, 3)
	}
	s.run()
	for n := range uint64(2) {
		d := s.orderer(1).log.peek(n + 1).digest
		s.send(0, &Commit{0, n + 1, d}, 1, 2)
	}
	s.run()
	require.Equal(t, uint64(2), s.orderer(1).deliveredSlot)
	s.send(0, &Checkpoint{2, s.orderer(1).checkpoints.ownEntries[0].Digest}, 1, 2)
	s.run()
	require.Equal(t, uint64(2), s.orderer(1).lowWatermark)
	for _, n := range []uint64{3, 4, 6} { // slot 5 will get the null request
		s.send(0, newPrePrepare(0, n, request(1, n, 4)), 1, 2, 3)
	}
	s.run()
	require.Equal(t, uint64(0), s.orderer(3).lowWatermark)
	// Replica 0 stays silent during the view change, so every quorum needs replica 3.
	s.drop = nil
	s.suspectPrimary(1, 2, 3)
	s.run()
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Equal(t, uint64(1), s.orderer(id).view)
	}
	s.advance(900 * time.Millisecond)
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Equal(t, uint64(6), s.orderer(id).deliveredSlot, "replica %d", id)
		require.Equal(t, uint64(1), s.orderer(id).view, "no further view change was needed")
	}
}

// A flood from a Byzantine replica uses bounded memory. Proposals for future views are buffered only if they come from
// that view's primary and are near the window; batches are stored only if they were requested.
func TestMessageFloodUsesBoundedMemory(t *testing.T) {
	s := newScript(t, 4, 1, nil, 3)
	o := s.orderer(1)
	for n := range uint64(2000) {
		s.send(3, newPrePrepare(2, n+1, request(1, n+1, 4)), 1)           // the sender is not the primary
		s.send(3, newPrePrepare(3, n+9, request(1, n+1, 4)), 1)           // from the primary, but beyond the window
		s.send(3, newPrePrepare(4_000_003, n%8+1, request(1, n+1, 4)), 1) // from the primary, with repeated slots
		s.send(3, &Prepare{1 + n, 1, testDigest(byte(n))}, 1)             // any view
		s.send(3, &Checkpoint{n * 4, testDigest(1)}, 1)
		s.send(3, &ViewChangeAck{1 + 4*n, 2, testDigest(byte(n))}, 1) // views that replica 1 leads
		s.send(3, &ViewChange{View: 1 + n, Replica: 3, Checkpoints: []CheckpointEntry{{}}}, 1)
		s.send(3, &Status{View: n, Delivered: n}, 1)
	}
	s.run()
	proposals := 0
	for _, f := range o.futureViews.messages {
		if f.msg.Tag() == TagPrePrepare {
			proposals++
		}
	}
	require.LessOrEqual(t, proposals, o.cfg.Window)
	require.LessOrEqual(t, len(o.futureViews.messages), 4*o.cfg.Window)
	require.LessOrEqual(t, len(o.viewChange.messages), 4)
	require.LessOrEqual(t, len(o.viewChange.acks), 2*s.n)
	require.Empty(t, o.catchUp.targetCheckpoint)
	require.True(t, o.active && o.view == 0)
	for _, c := range o.checkpoints.votes {
		require.LessOrEqual(t, c.Len(), 1)
	}

	// Unsolicited batches are dropped.
	for n := range uint64(8) {
		m := newPrePrepare(0, n+1, request(2, n+1, 4))
		s.send(3, &Commit{0, n + 1, m.Digest}, 1)
		s.send(3, &Batch{m.Requests}, 1)
	}
	s.run()
	o.log.each(0, func(s *slot) { require.Empty(t, s.bodies, "slot %d", s.seq) })
}

// The checkpoint of a NEW-VIEW may have only one correct holder. If that replica pruned its log, and the primary sent
// the NEW-VIEW to no other replica, the correct replicas could never again agree on a starting checkpoint.
func TestNewViewAloneMakesNoCheckpointStable(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1}, 1)
	// Only replica 0 decides slot 1; its COMMIT and CHECKPOINT reach no correct replica.
	s.drop = func(p packet) bool {
		return p.from == 0 && p.to != 1 && (p.msg.Tag() == TagCommit || p.msg.Tag() == TagCheckpoint)
	}
	s.submit(request(1, 1, 4), 0)
	s.run()
	require.Equal(t, uint64(1), s.orderer(0).deliveredSlot)
	require.Zero(t, s.orderer(2).deliveredSlot)
	s.suspectPrimary(0, 2, 3)
	s.run()
	forged := &ViewChange{View: 1, Replica: 1, Checkpoints: s.orderer(0).viewChange.ownMessage.Checkpoints}
	nv := &NewView{View: 1, Stable: 1, StableDigest: forged.Checkpoints[1].Digest}
	for id := range protocols.NodeID(4) {
		m := forged
		if id != 1 {
			m = s.orderer(id).viewChange.ownMessage
		}
		nv.ViewChanges = append(nv.ViewChanges, ViewChangeRef{Replica: id, Digest: s.orderer(0).digestOf(m)})
	}
	s.send(1, forged, 0)
	s.send(1, nv, 0)
	s.run()
	require.True(t, s.orderer(0).active && s.orderer(0).view == 1)
	s.drop = nil
	s.advance(time.Minute)
	for _, id := range []protocols.NodeID{0, 2, 3} {
		require.Len(t, s.replicas[id].executed, 1, "replica %d", id)
	}
}

// The state at a NEW-VIEW's starting checkpoint can be fetched before 2f+1 replicas hold it.
func TestStateIsServedBeforeItIsStable(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 3}, 0)
	s.drop = func(p packet) bool {
		return p.to == 2 && (p.msg.Tag() == TagCommit || p.msg.Tag() == TagCheckpoint)
	}
	decideSlots(s, 2, 1, 3)
	require.Equal(t, uint64(2), s.orderer(3).deliveredSlot)
	require.Zero(t, s.orderer(3).lowWatermark)
	require.Zero(t, s.orderer(2).deliveredSlot)
	s.suspectPrimary(1, 2, 3)
	s.drop = nil
	s.run()
	require.Equal(t, uint64(2), s.orderer(2).viewChange.newView.Stable)
	s.advance(900 * time.Millisecond)
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Equal(t, uint64(2), s.orderer(id).deliveredSlot, "replica %d", id)
		require.Equal(t, uint64(2), s.orderer(id).lowWatermark, "replica %d", id)
	}
}

// decideSlots makes the Byzantine primary 0 propose slots 1 to n to all replicas, but send COMMIT only to those in to.
func decideSlots(s *scriptedCluster, n uint64, to ...protocols.NodeID) {
	for seq := uint64(1); seq <= n; seq++ {
		m := newPrePrepare(0, seq, request(1, seq, s.n))
		s.send(0, m, replicasExcept(s.n, 0)...)
		s.send(0, &Commit{0, seq, m.Digest}, to...)
		s.run()
	}
}

// NEW-VIEW is the primary's vote for every chosen slot, and Q must record those votes. A new primary whose window does
// not cover the slots therefore catches up first.
func TestNewPrimaryRecordsChosenSlotsInQ(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 2}, 0)
	s.drop = func(p packet) bool {
		return p.to == 2 && (p.msg.Tag() == TagCommit || p.msg.Tag() == TagCheckpoint)
	}
	decideSlots(s, 1, 1, 3)
	s.send(0, &Checkpoint{1, s.orderer(1).checkpoints.ownEntries[0].Digest}, 1, 3)
	s.run()
	for seq := uint64(2); seq <= 3; seq++ {
		s.send(0, newPrePrepare(0, seq, request(1, seq, 4)), 1, 2, 3)
	}
	s.drop = func(p packet) bool { return p.msg.Tag() == TagCommit || p.to == 2 && p.msg.Tag() == TagCheckpoint }
	s.run()
	require.Equal(t, []uint64{1, 0, 1}, []uint64{s.orderer(1).lowWatermark, s.orderer(2).lowWatermark, s.orderer(3).lowWatermark})
	require.True(t, s.orderer(1).log.peek(3).prepared)

	// View 2, which replica 2 leads, follows at once.
	s.suspectPrimary(1, 2, 3)
	s.suspectPrimary(1, 2, 3)
	saw := false
	s.drop = func(p packet) bool {
		if nv, ok := p.msg.(*NewView); ok && nv.View == 2 {
			saw = true
			for _, c := range nv.Chosen {
				if c.Seq > s.orderer(2).lowWatermark { // Q need not cover slots up to the stable checkpoint
					require.True(t, prePreparedSince(s.orderer(2).viewChangeMessage(3), c.Seq, Entry{c.Seq, c.Digest, 2}), "slot %d", c.Seq)
				}
			}
		}
		return false
	}
	s.run()
	s.advance(1900 * time.Millisecond)
	require.True(t, saw)
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Equal(t, uint64(3), s.orderer(id).deliveredSlot, "replica %d", id)
		require.Equal(t, uint64(2), s.orderer(id).view, "replica %d", id)
	}
}

// A null request that fills a gap in NEW-VIEW is decided like any other request. The next view must not reuse its slot,
// even if no higher slot is prepared.
func TestDecidedNullRequestSurvivesViewChange(t *testing.T) {
	s := newScript(t, 4, 1, nil, 0)
	gap := newPrePrepare(0, 2, request(1, 1, 4))
	s.send(0, gap, 1) // slot 1 stays empty
	s.run()
	// View 1 starts with the VIEW-CHANGEs of replicas 0, 1 and 2. Replica 0 claims to have prepared slot 2, so slot 1
	// gets the null request. Fetches of slot 2's batch fail, and only replica 3 receives the COMMITs for slot 1.
	s.drop = func(p packet) bool {
		switch m := p.msg.(type) {
		case *ViewChange:
			return p.from == 3 && p.to == 1
		case *Commit:
			return p.to != 3
		case *Batch:
			return m != nil
		}
		return false
	}
	s.suspectPrimary(1, 2, 3)
	forged := &ViewChange{
		View: 1, Replica: 0, Checkpoints: []CheckpointEntry{{0, s.orderer(1).stableDigest}},
		Prepared: []Entry{{2, gap.Digest, 0}}, PrePrepared: []Entry{{2, gap.Digest, 0}},
	}
	s.send(0, forged, 1, 2, 3)
	s.run()
	require.Equal(t, []Chosen{{Seq: 1}, {2, gap.Digest}}, s.orderer(3).viewChange.newView.Chosen)
	require.Equal(t, []protocols.Digest{{}}, s.replicas[3].decidedDigests, "only replica 3 has decided the null request")
	require.Empty(t, s.replicas[1].decidedDigests)

	// View 2 starts without replica 0.
	s.drop = nil
	s.suspectPrimary(1, 2, 3)
	s.run()
	s.submit(withSignature(request(2, 1, 4)), 1, 2, 3)
	s.run()
	s.advance(time.Second)
	for id := protocols.NodeID(1); id < 4; id++ {
		require.NotEmpty(t, s.replicas[id].executed, "replica %d", id)
	}
	s.requireAgreement()
}

// Forged copies of VIEW-CHANGEs are not stored if they belong to the NEW-VIEW of a far future view.
func TestViewChangeCopiesForFutureViewsAreDropped(t *testing.T) {
	s := newScript(t, 4, 1, nil, 3)
	o := s.orderer(1)
	for k := range uint64(500) {
		nv := &NewView{View: 4*k + 7}
		var copies []*ViewChangeCopy
		for i := range protocols.NodeID(4) {
			c := &ViewChangeCopy{ViewChange{View: nv.View, Replica: i, Checkpoints: []CheckpointEntry{{}}}}
			copies = append(copies, c)
			nv.ViewChanges = append(nv.ViewChanges, ViewChangeRef{i, 0, o.digestOf(&c.ViewChange)})
		}
		s.send(3, nv, 1)
		for _, c := range copies {
			s.send(3, c, 1)
		}
	}
	s.run()
	require.Empty(t, o.viewChange.fetchedCopies)
}

// A single Byzantine vote for a slot that was never proposed must not make idle replicas send STATUS.
func TestVoteForUnproposedSlotCausesNoRetransmission(t *testing.T) {
	s := newScript(t, 4, 1, nil, 3)
	last := uint64(s.orderer(0).cfg.Window)
	s.send(3, &Prepare{0, last, testDigest(1)}, 0, 1, 2)
	s.send(3, &Commit{0, last - 1, testDigest(1)}, 0, 1, 2)
	s.run()
	s.advance(time.Second)
	before := len(s.replicas[3].inbox)
	s.advance(10 * time.Second)
	require.Len(t, s.replicas[3].inbox, before, "an idle cluster still sends messages")
}

// A primary that keeps ordering an already executed request is replaced, regardless of the fairness option.
func TestReplayedRequestDoesNotCountAsProgress(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"fairness": 1000, "checkpoint": 64}, 0)
	old, waiting := request(1, 1, 4), request(2, 1, 4)
	order := func(n uint64) {
		m := newPrePrepare(0, n, old)
		s.send(0, m, 1, 2, 3)
		s.run()
	}
	order(1)
	require.Len(t, s.replicas[1].executed, 1)
	s.submit(withSignature(waiting), 1, 2, 3)
	for n := range uint64(12) {
		order(n + 2)
		s.advance(250 * time.Millisecond)
	}
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Contains(t, s.replicas[id].executed, waiting.Key(), "replica %d", id)
	}
}

// A replica that missed a NEW-VIEW and moved on to the next view still learns the decisions of the view that it
// skipped.
func TestReplicaOneViewAheadLearnsDecisions(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool {
		_, ok := p.msg.(*NewView)
		return ok && p.to == 3
	}
	s.suspectPrimary(0, 1, 2, 3)
	s.deliverRound()
	s.deliverRound()
	s.suspectPrimary(3)
	s.run()
	require.Equal(t, uint64(2), s.orderer(3).view)
	require.True(t, s.orderer(1).active && s.orderer(1).view == 1)
	for ts := range uint64(3) {
		s.submit(request(1, ts+1, 4), 0, 1, 2)
		s.run()
	}
	s.advance(2 * time.Second)
	require.Len(t, s.replicas[0].executed, 3)
	require.Len(t, s.replicas[3].executed, 3)
	require.Equal(t, uint64(2), s.orderer(3).view, "the replica stays in the view that it announced")
	s.requireAgreement()
}

// A VIEW-CHANGE is retransmitted, at growing intervals, to replicas that have not entered the view.
func TestViewChangeIsRepeatedWithBackOff(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"view_change_timeout": int64(4 * time.Second)}, 1)
	// Every message is counted twice: the script calls its drop filter for the transcript and again for delivery.
	count := 0
	s.drop = func(p packet) bool {
		if m, ok := p.msg.(*ViewChange); ok && p.from == 0 && p.to == 2 && m.View == 1 {
			count++
		}
		return false
	}
	s.suspectPrimary(0, 2, 3)
	s.advance(1900 * time.Millisecond) // the primary of view 1 is silent and times out after 2 s
	require.Equal(t, uint64(1), s.orderer(0).view)
	require.Greater(t, count/2, 1, "the VIEW-CHANGE is retransmitted")
	require.LessOrEqual(t, count/2, 5)
}

// A small FETCH triggers a large response, so the responses to each peer have a budget.
func TestFetchResponsesAreRateLimited(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"batch_bytes": 1 << 16}, 3)
	r := request(1, 1, 4)
	r.Op = make([]byte, 40_000)
	m := newPrePrepare(0, 1, r)
	s.submit(r, 0)
	s.run()
	require.Len(t, s.replicas[1].executed, 1)
	ask := func() (answers int) {
		s.replicas[3].inbox = nil
		for range 100 {
			s.send(3, &FetchBatch{m.Digest}, 1)
		}
		s.run()
		for _, p := range s.replicas[3].inbox {
			if _, ok := p.msg.(*Batch); ok {
				answers++
			}
		}
		return answers
	}
	require.Equal(t, 3, ask(), "the first copy, and two on credit")
	s.advance(time.Second)
	require.Equal(t, 1, ask(), "the last copy from the reserve")
	s.advance(time.Second)
	require.Zero(t, ask())
	s.advance(2 * time.Second)
	require.Equal(t, 1, ask(), "a replica that asks again later is served")
}

// Q keeps many small batches per slot, but only minQPerSlot large ones.
func TestQIsBoundedByBytes(t *testing.T) {
	for _, c := range []struct{ size, want int }{{10, 32}, {1000, minQPerSlot}} {
		s := &slot{seq: 1}
		for v := range uint64(100) {
			d := testDigest(byte(v + 1))
			s.keepBody(d, []protocols.Request{{Op: make([]byte, c.size)}})
			s.addToQ(d, v, 32, 2000)
		}
		require.Len(t, s.prePreparedEntries, c.want)
		require.Len(t, s.bodies, c.want)
		require.Equal(t, uint64(99), s.prePreparedEntries[len(s.prePreparedEntries)-1].View)
	}
}

// Clients send each replica requests whose MACs are valid only at that replica. That stalls two primaries, but not the
// third, which proposes only signed requests.
func TestInvalidClientMACsStallAtMostTwoViews(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"batch_max": 64})
	poison := func() {
		for id := range protocols.NodeID(4) {
			for c := range 9 { // more than the pipeline holds
				s.submit(request(10+10*int(id)+c, uint64(s.now)+1, 4, replicasExcept(4, id)...), id)
			}
		}
	}
	served := func() int { return len(s.replicas[0].executed) }
	for ts := range uint64(4) {
		poison()
		before := served()
		start := s.now
		for s.now < start.Add(20*time.Second) && served() == before {
			s.submit(request(1, ts+1, 4), s.orderer(0).Primary())
			s.advance(500 * time.Millisecond)
			poison()
			s.submit(withSignature(request(1, ts+1, 4)), 0, 1, 2, 3)
			s.advance(500 * time.Millisecond)
		}
		require.Greater(t, served(), before, "request %d is never served", ts+1)
		require.LessOrEqual(t, s.now.Sub(start), 8*time.Second, "at most two views fail")
		s.advance(30 * time.Second) // the signature requirement expires
	}
	s.requireAgreement()
}

// A primary loses its log unnoticed and assigns a slot twice. The request that loses the slot is still ordered.
func TestPrimaryRequeuesRequestThatLostItsSlot(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"fairness": 1000})
	first, second := request(1, 1, 4), request(2, 1, 4)
	s.submit(first, 0)
	s.run()
	s.crash(0)
	s.replicas[0].records = nil
	s.restart(protocols.Fresh, 0)
	s.submit(second, 0) // proposed for slot 1 again
	s.advance(900 * time.Millisecond)
	for id := range protocols.NodeID(4) {
		require.Zero(t, s.orderer(id).view)
		require.Equal(t, []protocols.RequestKey{first.Key(), second.Key()}, s.replicas[id].executed, "replica %d", id)
	}
}

// A view orders nothing up to its starting checkpoint. A replica that restarts with such a slot decided, but not yet
// stable, must not vote for it in the new view, because Q would not record that vote.
func TestNoVoteBelowTheCheckpointOfTheView(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1})
	s.drop = func(p packet) bool { _, ok := p.msg.(*Checkpoint); return ok }
	s.submit(request(1, 1, 4), 0)
	s.run()
	o, a := s.orderer(3), s.replicas[3]
	require.Equal(t, uint64(1), o.deliveredSlot)
	require.Zero(t, o.lowWatermark)
	nv := &NewView{View: 1, Stable: 1, StableDigest: o.checkpoints.ownEntries[0].Digest}
	for id := range protocols.NodeID(3) {
		nv.ViewChanges = append(nv.ViewChanges, ViewChangeRef{Replica: id, Digest: testDigest(byte(id))})
	}
	for _, m := range []protocols.WireMessage{o.viewChangeMessage(1), nv} {
		a.records = append(a.records, protocols.Record{Path: smr.OrdererPath, Message: m})
	}
	s.crash(3)
	s.queue = nil
	s.restart(protocols.Recovered, 3)
	require.Equal(t, uint64(1), s.orderer(3).voteView)
	require.Len(t, a.executed, 1)
	for _, m := range sentMessages[*Prepare](s, 3) {
		require.Zero(t, m.View, "a vote for slot %d in view %d", m.Seq, m.View)
	}
}
