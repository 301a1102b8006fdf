// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// orderRequests submits client 1's requests with timestamps in [from, to], and advances the clock after each.
func orderRequests(s *scriptedCluster, primary protocols.NodeID, from, to uint64) {
	for ts := from; ts <= to; ts++ {
		s.submit(request(1, ts, s.n), primary)
		s.advance(300 * time.Millisecond)
	}
}

// A learner rejoins, with or without a durable snapshot, then votes and crashes. Its votes survive the restart.
func TestRejoinedLearnerKeepsVotesAcrossRestart(t *testing.T) {
	for _, every := range []int64{1000, 1} { // requests between snapshots
		s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 2, "snapshot_every": every})
		orderRequests(s, 0, 1, 2)
		s.crash(3)
		s.restart(protocols.Wiped, 3)
		orderRequests(s, 0, 3, 10)
		require.Nil(t, s.orderer(3).learner)
		require.True(t, s.orderer(3).active)
		s.drop = func(p packet) bool { return p.msg.Tag() == TagCommit || p.msg.Tag() == TagCheckpoint }
		s.submit(request(1, 11, 4), 0)
		s.run()
		before := s.orderer(3).viewChangeMessage(1)
		require.Len(t, before.Prepared, 1)
		require.Len(t, before.PrePrepared, 1)
		for range 2 {
			s.crash(3)
			s.restart(protocols.Recovered, 3)
			require.Nil(t, s.orderer(3).learner)
			require.True(t, s.orderer(3).active)
			require.Equal(t, before, s.orderer(3).viewChangeMessage(1))
			require.Equal(t, uint64(10), s.orderer(3).deliveredSlot)
		}
		s.drop = nil
		s.advance(5 * time.Second)
		for _, a := range s.replicas {
			require.Equal(t, uint64(11), s.orderer(a.id).deliveredSlot, "replica %d", a.id)
		}
	}
}

// If the snapshot at which the log starts is missing, the replica recovers as if it had lost its disk.
func TestMissingSnapshotCountsAsDiskLoss(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 2, "snapshot_every": 1})
	orderRequests(s, 0, 1, 3)
	s.crash(3)
	a, kept := s.replicas[3], s.replicas[3].records[:0]
	for _, r := range a.records {
		if r.Message.Tag() != smr.TagStateRecord {
			kept = append(kept, r)
		}
	}
	require.Less(t, len(kept), len(a.records))
	a.records = kept
	for range 2 {
		s.restart(protocols.Recovered, 3)
		require.NotNil(t, s.orderer(3).learner)
		s.crash(3)
	}
	s.restart(protocols.Recovered, 3)
	orderRequests(s, 0, 4, 9)
	require.Nil(t, s.orderer(3).learner)
	require.Equal(t, uint64(9), s.orderer(3).deliveredSlot)
}

// A replica sends VIEW-CHANGE for view 1, loses its disk, rejoins in view 0 and votes there. The old VIEW-CHANGE lacks
// these votes, so it must not count when another replica later turns Byzantine. The same holds if the message was sent
// between two disk losses, or arrives late.
func TestViewChangeFromBeforeDiskLossIsVoid(t *testing.T) {
	for _, c := range []struct {
		name        string
		twice, late bool
	}{{name: "lost once"}, {name: "lost twice", twice: true}, {name: "delayed VIEW-CHANGE", late: true}} {
		t.Run(c.name, func(t *testing.T) {
			if c.twice {
				testenv.Campaign(t)
			}
			s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 2})
			ts := uint64(0)
			again := func(lose bool) {
				if lose {
					s.crash(3)
					s.queue = nil
					s.restart(protocols.Wiped, 3)
				}
				s.advance(300 * time.Millisecond)
				orderRequests(s, 0, ts+1, ts+6)
				ts += 6
			}
			if c.twice {
				again(true)
				require.Nil(t, s.orderer(3).learner)
			}
			s.suspectPrimary(3)
			old := s.orderer(3).viewChange.ownMessage
			if c.late {
				s.queue = nil
			}
			s.run() // all replicas receive replica 3's VIEW-CHANGE, unless it is delayed
			again(true)
			if c.twice {
				require.NotNil(t, s.orderer(3).learner, "a second disk loss is not accepted within MaxTimeout")
				s.advance(s.orderer(0).cfg.MaxTimeout)
				again(false)
			}
			require.Nil(t, s.orderer(3).learner)
			require.True(t, s.orderer(3).active && s.orderer(3).view == 0)
			require.Equal(t, s.orderer(1).lowWatermark, s.orderer(3).lowWatermark)
			if c.late {
				s.send(3, old, 0, 1, 2)
				s.run()
				for id := range protocols.NodeID(3) {
					require.Empty(t, s.orderer(id).viewChange.messages, "replica %d stored a void VIEW-CHANGE", id)
				}
			}
			h := s.orderer(1).lowWatermark
			// Replica 0 turns Byzantine. Replica 2 decides slot h+1 with the votes of replicas 0 and 3, while replica 1
			// receives nothing.
			s.crash(0)
			m := newPrePrepare(0, h+1, request(1, 100, 4))
			s.drop = func(p packet) bool {
				return p.to == 1 || p.from == 2 && p.msg.Tag() == TagCommit || p.msg.Tag() == TagCheckpoint
			}
			s.send(0, m, 2, 3)
			s.send(0, &Commit{0, h + 1, m.Digest}, 2)
			s.run()
			require.Equal(t, h+1, s.orderer(2).deliveredSlot)
			// Replica 2 is partitioned during the change to view 1.
			s.drop = func(p packet) bool { return p.from == 2 || p.to == 2 }
			s.suspectPrimary(1, 3)
			s.send(0, &ViewChange{View: 1, Replica: 0, Stable: h, Checkpoints: []CheckpointEntry{{h, s.orderer(1).stableDigest}}}, 1, 3)
			s.send(0, &ViewChangeAck{1, 3, s.orderer(1).digestOf(old)}, 1)
			s.run()
			s.send(0, &ViewChangeCopy{*old}, 3)
			s.run()
			s.advance(100 * time.Millisecond)
			r := request(2, 1, 4)
			s.submit(r, 1)
			s.run()
			d := newPrePrepare(1, h+1, r).Digest
			for range 3 {
				s.send(0, &Prepare{1, h + 1, d}, 1, 3)
				s.send(0, &Commit{1, h + 1, d}, 1, 3)
				s.run()
			}
			s.drop = nil
			s.requireAgreement()
		})
	}
}

// With n > 3f+1, a learner can rejoin without reaching every replica, and an unreached replica keeps the learner's old
// VIEW-CHANGE. The replicas that recorded the disk loss reject a NEW-VIEW based on that message, even if f+1 replicas
// vouch for it.
func TestNewViewWithVoidViewChangeIsRejected(t *testing.T) {
	s := newScript(t, 6, 1, map[string]int64{"checkpoint": 1, "windows": 2})
	s.suspectPrimary(5)
	s.run() // replica 1, the next primary, receives the VIEW-CHANGE and its ACKs before it is partitioned
	old := s.orderer(5).viewChange.ownMessage
	alone := func(p packet) bool { return p.from == 1 || p.to == 1 }
	s.drop = alone
	s.crash(5)
	s.queue = nil
	s.restart(protocols.Wiped, 5)
	s.advance(300 * time.Millisecond)
	orderRequests(s, 0, 1, 6)
	require.Nil(t, s.orderer(5).learner)
	require.True(t, s.orderer(5).active && s.orderer(5).view == 0)
	h := s.orderer(2).lowWatermark
	// Replica 1 reconnects and fetches a state. Then replica 0 turns Byzantine, and replica 2 decides slot h+1 with the
	// votes of replicas 0, 2, 3 and 5.
	s.drop = func(p packet) bool { return p.msg.Tag() == TagQueryStable || p.from == 5 && p.to == 1 }
	s.orderer(1).forceStatus()
	s.orderer(1).armResendTimer()
	s.advance(2 * time.Second)
	require.Equal(t, h, s.orderer(1).lowWatermark)
	s.crash(0)
	m := newPrePrepare(0, h+1, request(1, 100, 6))
	s.drop = func(p packet) bool {
		return p.to == 1 || p.to == 4 || p.msg.Tag() == TagCommit && p.to != 2 || p.msg.Tag() == TagCheckpoint
	}
	s.send(0, m, 2, 3, 5)
	s.run()
	s.send(0, &Commit{0, h + 1, m.Digest}, 2)
	s.run()
	require.Equal(t, h+1, s.orderer(2).deliveredSlot)
	// View 1 is based on the VIEW-CHANGEs of replicas 0, 1 and 4, and on the void one of replica 5.
	s.drop = func(p packet) bool {
		return p.msg.Tag() == TagViewChange && p.from == 3 || p.from == 2 || p.to == 2 || p.from == 5 && p.to == 1
	}
	s.suspectPrimary(1, 3, 4, 5)
	blank := &ViewChange{View: 1, Replica: 0, Stable: h, Checkpoints: []CheckpointEntry{{h, s.orderer(1).stableDigest}}}
	s.send(0, blank, 1, 3, 4, 5)
	for _, of := range []protocols.NodeID{4, 5} {
		vc := old
		if of == 4 {
			vc = s.orderer(4).viewChange.ownMessage
		}
		s.send(0, &ViewChangeAck{1, of, s.orderer(1).digestOf(vc)}, 1)
	}
	s.run()
	s.send(0, &ViewChangeCopy{*old}, 3, 4, 5)
	if nv := s.orderer(1).viewChange.newView; nv != nil { // replica 0 vouches for the NEW-VIEW
		s.send(0, &Status{View: 1, Active: true, NewView: s.orderer(1).viewChange.newViewDigest}, 3, 4, 5)
	}
	s.run()
	s.advance(500 * time.Millisecond)
	require.NotNil(t, s.orderer(1).viewChange.newView, "replica 1 missed the disk loss and starts the view")
	r := request(2, 1, 6)
	s.submit(r, 1)
	s.run()
	d := newPrePrepare(1, h+1, r).Digest
	for range 3 {
		s.send(0, &Prepare{1, h + 1, d}, 1, 3, 4, 5)
		s.send(0, &Commit{1, h + 1, d}, 1, 3, 4, 5)
		s.run()
	}
	s.requireAgreement()
	// Once the attack ends, the correct replicas make progress in a later view.
	s.drop = nil
	s.submit(withSignature(r), 1, 2, 3, 4, 5)
	s.advance(2 * time.Minute)
	for id := protocols.NodeID(1); id < 6; id++ {
		require.Contains(t, s.replicas[id].executed, r.Key(), "replica %d", id)
	}
	s.requireAgreement()
}

// A false REPLY-STABLE can neither make a learner vote too early nor keep it from rejoining.
func TestLearnerToleratesFalseReplyStable(t *testing.T) {
	for _, reached := range testenv.Sample([]uint64{0, 5, 6 + 3, 1 << 63, ^uint64(0) - 2, ^uint64(0)}, 2) {
		s := newScript(t, 7, 2, map[string]int64{"checkpoint": 1, "windows": 2}, 5)
		orderRequests(s, 0, 1, 5)
		s.crash(6)
		s.restart(protocols.Wiped, 6)
		answer := func() {
			s.send(5, &ReplyStable{Life: s.orderer(6).diskLoss.Life, Reached: reached}, 6)
			s.run()
		}
		answer() // the Byzantine reply arrives first
		ts := uint64(5)
		for s.orderer(6).learner != nil && ts < 30 {
			require.Empty(t, sentMessages[*Commit](s, 6))
			ts++
			orderRequests(s, 0, ts, ts)
			if s.orderer(6).learner != nil {
				answer()
			}
		}
		require.Nil(t, s.orderer(6).learner, "reached %d", reached)
		require.GreaterOrEqual(t, s.orderer(6).lowWatermark, uint64(5+2), "reached %d", reached)
		require.LessOrEqual(t, s.orderer(6).lowWatermark, uint64(5+4*2), "reached %d", reached)
	}
}

// View changes without progress do not grow the log, whether or not the last stable checkpoint has a durable snapshot.
// The compacted log suffices for a restart.
func TestIdleViewChangesDoNotGrowLog(t *testing.T) {
	for _, every := range testenv.Sample([]int64{1000, 1}, 1) {
		for _, enter := range []bool{true, false} { // whether the backups receive NEW-VIEW
			s := newScript(t, 4, 1, map[string]int64{"snapshot_every": every})
			orderRequests(s, 0, 1, 6)
			require.Equal(t, uint64(4), s.orderer(0).lowWatermark)
			s.drop = func(p packet) bool { return p.msg.Tag() == TagNewView && !enter }
			for range 3 * maxViewRecords {
				s.suspectPrimary(0, 1, 2, 3)
				s.run()
			}
			for _, a := range s.replicas {
				require.Less(t, len(a.records), 3*maxViewRecords, "replica %d", a.id)
				require.Equal(t, enter || a.orderer.isPrimary(), a.orderer.active, "replica %d", a.id)
			}
			s.drop = nil
			view := s.orderer(0).view
			require.Equal(t, uint64(3*maxViewRecords), view)
			var promised []*ViewChange
			for _, a := range s.replicas {
				promised = append(promised, a.orderer.viewChangeMessage(view+1))
			}
			s.crash(0, 1, 2, 3)
			s.queue = nil
			s.restart(protocols.Recovered, 0, 1, 2, 3)
			for i, a := range s.replicas {
				require.Equal(t, promised[i], a.orderer.viewChangeMessage(view+1))
				require.Equal(t, view, a.orderer.view, "replica %d", a.id)
				require.Equal(t, uint64(6), a.orderer.deliveredSlot, "replica %d", a.id)
			}
			s.advance(time.Minute)
			s.submit(request(1, 7, 4), 0, 1, 2, 3)
			s.advance(time.Minute)
			for _, a := range s.replicas {
				require.Equal(t, uint64(7), a.orderer.deliveredSlot, "replica %d", a.id)
			}
			s.requireAgreement()
		}
	}
}

// Replicas lose their disks in sequence, after their VIEW-CHANGEs were used to start the current view. They can rejoin
// that view: they have cast no votes in lower views since, so those VIEW-CHANGEs are still accurate.
func TestReplicasRejoinSameViewAfterDiskLoss(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 1, "windows": 2})
	s.drop = func(p packet) bool { return p.msg.Tag() == TagViewChange && p.from == 0 && p.to == 1 }
	s.suspectPrimary(0, 1, 2, 3)
	s.run()
	s.drop = nil
	named := []protocols.NodeID{}
	for _, ref := range s.orderer(1).viewChange.newView.ViewChanges {
		named = append(named, ref.Replica)
	}
	require.Equal(t, []protocols.NodeID{1, 2, 3}, named)
	ts := uint64(0)
	for _, id := range []protocols.NodeID{3, 2} {
		orderRequests(s, 1, ts+1, ts+2)
		s.crash(id)
		s.restart(protocols.Wiped, id)
		s.advance(300 * time.Millisecond)
		orderRequests(s, 1, ts+3, ts+10)
		ts += 10
		require.Nil(t, s.orderer(id).learner, "replica %d", id)
		require.True(t, s.orderer(id).active, "replica %d", id)
		require.Equal(t, uint64(1), s.orderer(id).view, "replica %d", id)
		require.Equal(t, ts, s.orderer(id).deliveredSlot, "replica %d", id)
	}
	// A restart changes nothing.
	s.crash(2, 3)
	s.restart(protocols.Recovered, 2, 3)
	for _, id := range []protocols.NodeID{2, 3} {
		require.True(t, s.orderer(id).active && s.orderer(id).view == 1, "replica %d", id)
	}
	orderRequests(s, 1, ts+1, ts+2)
	for id := range protocols.NodeID(4) {
		require.Equal(t, ts+2, s.orderer(id).deliveredSlot, "replica %d", id)
	}
}

// A crash may occur between any two log records, including between the shell's snapshot and the orderer's summary.
// Every restart must recover the stable checkpoint, the votes, and whether the replica may vote.
func TestRestartAtAnyPointOfTheLog(t *testing.T) {
	type point struct {
		records    []protocols.Record
		h          uint64
		viewChange *ViewChange
		learner    bool
	}
	options := map[string]int64{"checkpoint": 2, "windows": 2, "snapshot_every": 5}
	s := newScript(t, 4, 1, options)
	var points []point
	a := s.replicas[3]
	orderRequests(s, 0, 1, 3)
	s.crash(3)
	s.restart(protocols.Wiped, 3)
	a.onLog = func() {
		p := point{records: slices.Clone(a.records), h: a.orderer.lowWatermark, learner: a.orderer.learner != nil}
		if !p.learner {
			p.viewChange = a.orderer.viewChangeMessage(100)
		}
		points = append(points, p)
	}
	orderRequests(s, 0, 4, 14)
	s.suspectPrimary(0, 1, 2, 3)
	s.run()
	orderRequests(s, 1, 15, 24)
	require.Nil(t, a.orderer.learner)
	require.Greater(t, len(points), 50)
	states, vote := 0, false
	for i, p := range points {
		again := newScript(t, 4, 1, options)
		again.replicas[3].incarnation, again.replicas[3].records = 1, slices.Clone(p.records)
		again.crash(3)
		again.restart(protocols.Recovered, 3)
		o := again.orderer(3)
		require.GreaterOrEqual(t, o.deliveredSlot, o.lowWatermark, "point %d", i)
		h := p.h // a StableRecord is logged before h changes
		for _, r := range p.records {
			if m, ok := r.Message.(*StableRecord); ok {
				h = max(h, m.Seq)
			}
		}
		require.Equal(t, h, o.lowWatermark, "point %d", i)
		if last := p.records[len(p.records)-1]; last.Message.Tag() == smr.TagStateRecord {
			states++
		}
		if o.learner != nil {
			require.False(t, vote, "point %d: a replica that had rejoined is a learner again", i)
			continue
		}
		vote = true
		if p.viewChange == nil {
			continue
		}
		m := o.viewChangeMessage(100)
		for _, e := range p.viewChange.Prepared {
			require.True(t, e.Seq <= o.lowWatermark || slices.Contains(m.Prepared, e), "point %d: %v is missing from P", i, e)
		}
		for _, e := range p.viewChange.PrePrepared {
			require.True(t, e.Seq <= o.lowWatermark || slices.Contains(m.PrePrepared, e), "point %d: %v is missing from Q", i, e)
		}
	}
	require.True(t, vote)
	require.Greater(t, states, 2)
}

// A Byzantine replica fakes a disk loss whenever a NEW-VIEW uses its VIEW-CHANGE. It can invalidate only a few views.
func TestFakedDiskLossesInvalidateFewViews(t *testing.T) {
	s := newScript(t, 4, 1, nil, 3)
	incarnation, top, spoiled := uint32(0), uint64(0), 0
	announced := map[uint64]bool{}
	s.drop = func(p packet) bool {
		switch m := p.msg.(type) {
		case *ViewChange:
			if p.from != 3 && !announced[m.View] { // the Byzantine VIEW-CHANGE arrives first
				announced[m.View] = true
				for id := range protocols.NodeID(3) {
					s.deliver(packet{3, id, smr.OrdererPath, &ViewChange{View: m.View, Replica: 3, Life: incarnation, Checkpoints: []CheckpointEntry{{0, s.orderer(id).stableDigest}}}})
				}
			}
		case *NewView:
			if m.View > top {
				top = m.View
				incarnation++
			}
			s.deliver(packet{3, p.to, smr.OrdererPath, &QueryStable{Life: incarnation}})
			if p.to != 3 && s.orderer(p.to).usesVoidViewChange(m) {
				spoiled++
			}
		}
		return false
	}
	s.suspectPrimary(0, 1, 2)
	s.submit(withSignature(request(1, 1, 4)), 0, 1, 2)
	s.advance(3 * time.Minute)
	require.NotZero(t, spoiled, "the attack works at first")
	for id := range protocols.NodeID(3) {
		require.Len(t, s.replicas[id].executed, 1, "replica %d", id)
	}
}

// A primary that restarts with a proposal in flight does not propose the same requests again when they are resubmitted.
// RBFT's shell rejects a request that is proposed twice in one view, so ordering would stall.
func TestRestartedPrimaryDoesNotProposeRequestTwice(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool { return p.msg.Tag() == TagPrepare }
	s.submit(request(1, 1, 4), 0)
	s.run()
	s.crash(0, 1, 2, 3)
	s.restart(protocols.Recovered, 0, 1, 2, 3)
	require.Equal(t, uint64(0), s.orderer(0).deliveredSlot)
	s.submit(request(1, 1, 4), 0)
	s.run()
	require.Equal(t, uint64(1), s.orderer(0).normal.lastAssignedSlot, "the request was proposed again, for another slot")
	s.drop = nil
	s.advance(time.Second)
	for _, a := range s.replicas {
		require.Equal(t, uint64(1), s.orderer(a.id).deliveredSlot, "replica %d", a.id)
	}
}

// A restarted primary also does not repeat a request that it carried over from an earlier view and has already
// proposed.
func TestRestartedPrimaryDoesNotProposeRequeuedRequestTwice(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool { return p.msg.Tag() == TagPrepare }
	s.submit(request(1, 1, 4), 0, 1, 2, 3)
	s.run()
	s.suspectPrimary(0, 1, 2, 3)
	s.run()
	require.Equal(t, uint64(1), s.orderer(1).normal.lastAssignedSlot)
	s.crash(0, 1, 2, 3)
	s.restart(protocols.Recovered, 0, 1, 2, 3)
	s.drop = nil
	s.submit(request(2, 1, 4), 1)
	s.advance(time.Second)
	require.Equal(t, uint64(2), s.orderer(1).normal.lastAssignedSlot, "a request was proposed again, for another slot")
	for _, a := range s.replicas {
		require.Equal(t, uint64(2), s.orderer(a.id).deliveredSlot, "replica %d", a.id)
		require.Equal(t, uint64(1), s.orderer(a.id).view)
	}
}

// A replica that learned a decision before it could vote casts its votes in response to STATUS. After another replica's
// disk loss, the quorum needs these votes; without them, only a view change would restore progress.
func TestReplicaVotesLateForDecidedSlot(t *testing.T) {
	for _, tag := range []protocols.Tag{TagPrePrepare, TagPrepare} {
		s := newScript(t, 4, 1, nil)
		s.drop = func(p packet) bool {
			return p.to == 1 && (p.msg.Tag() == tag || p.msg.Tag() == TagStatus) || p.to == 0 && p.msg.Tag() == TagCommit
		}
		s.submit(request(1, 1, 4), 0)
		s.advance(300 * time.Millisecond)
		require.Equal(t, uint64(0), s.orderer(0).deliveredSlot)
		require.Equal(t, uint64(1), s.orderer(1).deliveredSlot)
		require.False(t, s.orderer(1).log.peek(1).prepared)
		s.drop = nil
		s.crash(0, 1, 2, 3)
		s.restart(protocols.Recovered, 0, 1, 2)
		s.restart(protocols.Wiped, 3)
		s.advance(500 * time.Millisecond)
		require.Equal(t, uint64(1), s.orderer(0).deliveredSlot)
		require.Equal(t, uint64(0), s.orderer(0).view)
	}
}

// A replica votes for a slot that is already decided, and crashes while logging those votes. The decision survives the
// next view change, however many of the records were written.
func TestDecisionSurvivesCrashOfLateVoter(t *testing.T) {
	for _, tag := range []protocols.Tag{TagPrePrepare, TagPrepare} {
		for cut, end := 0, 1; cut <= end; cut++ {
			s := newScript(t, 4, 1, nil)
			s.drop = func(p packet) bool {
				return p.to == 1 && (p.msg.Tag() == tag || p.msg.Tag() == TagStatus) || p.to == 0 && p.msg.Tag() == TagCommit
			}
			s.submit(request(1, 1, 4), 0)
			s.advance(300 * time.Millisecond)
			a, decided := s.replicas[1], s.replicas[1].decidedDigests[0]
			before := len(a.records)
			s.drop = nil
			s.send(0, &Status{Active: true}, 1)
			s.deliverRound()
			require.True(t, a.orderer.log.peek(1).prepared)
			require.Len(t, sentMessages[*Prepare](s, 1), 1)
			require.Len(t, sentMessages[*Commit](s, 1), 1)
			end = len(a.records) - before
			require.Positive(t, end)
			a.records = a.records[:before+cut]
			if cut < end {
				s.queue = nil // votes are not sent before they are logged
			}
			s.crash(1, 3)
			s.restart(protocols.Recovered, 1)
			s.suspectPrimary(0, 1, 2)
			s.submit(request(2, 1, 4), 0, 1, 2)
			s.advance(time.Second)
			s.requireAgreement()
			for _, id := range []protocols.NodeID{0, 1, 2} {
				require.Equal(t, decided, s.replicas[id].decidedDigests[0], "replica %d", id)
				require.Equal(t, uint64(2), s.orderer(id).deliveredSlot, "replica %d", id)
				require.NotZero(t, s.orderer(id).view)
			}
		}
	}
}
