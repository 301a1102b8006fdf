// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// An intact record whose state cannot be restored was written by another program or for another genesis. The replica
// reports that, leaves its log unchanged and sends nothing.
func TestUnrestorableSnapshotStopsReplica(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "snapshot_every": 2})
	for ts := uint64(1); ts <= 5; ts++ {
		s.submit(request(1, ts, 4), 0)
		s.run()
	}
	a := s.replicas[3]
	i := slices.IndexFunc(a.records, func(r protocols.Record) bool { _, ok := r.Message.(*smr.StateRecord); return ok })
	other := *a.records[i].Message.(*smr.StateRecord)
	require.Equal(t, uint64(4), other.Slot)
	other.Snapshot = slices.Clone(other.Snapshot)
	other.Snapshot[len(other.Snapshot)-1] ^= 1
	a.records[i].Message = &other
	before := slices.Clone(a.records)
	s.crash(3)
	messages := 0
	s.drop = func(p packet) bool {
		if p.from == 3 {
			messages++
		}
		return false
	}
	s.restart(protocols.Recovered, 3)
	require.Contains(t, a.startupError, "the state at slot 4 cannot be restored")
	require.Equal(t, before, a.records)
	require.Zero(t, messages)
}

// A primary that orders one old request again and again does not make the log grow.
func TestDuplicatesDoNotFillTheLog(t *testing.T) {
	for name, batch := range map[string][]*protocols.Request{
		"duplicates": {request(1, 1, 4), request(1, 1, 4)},
		"one":        {request(1, 1, 4)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "snapshot_every": 16, "batch_max": 2}, 0)
			most := 0
			for n := uint64(1); n <= 200; n++ {
				m := newPrePrepare(0, n, batch...)
				s.send(0, m, 1, 2, 3)
				s.send(0, &Prepare{0, n, m.Digest}, 1, 2, 3)
				s.send(0, &Commit{0, n, m.Digest}, 1, 2, 3)
				s.run()
				most = max(most, len(s.replicas[1].records))
			}
			require.Equal(t, uint64(200), s.orderer(1).deliveredSlot)
			require.Len(t, s.replicas[1].executed, 1)
			require.Less(t, most, 150)
		})
	}
}

// Log replay does not resend the previous incarnation's replies and signatures, even if it waits for signature checks.
func TestLogReplaySendsNoReplies(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"block": 2, "checkpoint": 8})
	s = withSignedOps(s)
	for ts := uint64(1); ts <= 6; ts++ {
		s.submit(request(1, ts, 4), 0)
		s.run()
		s.completeChecks(0, 1, 2, 3)
		s.run()
	}
	s.crash(2)
	s.restart(protocols.Recovered, 2)
	s.completeChecks(2)
	require.Len(t, s.replicas[2].executed, 6)
	require.Empty(t, sentMessages[*protocols.Reply](s, 2))
	require.Empty(t, sentMessages[*smr.Certify](s, 2))
	s.run()
	s.submit(request(1, 7, 4), 0)
	s.run()
	s.completeChecks(0, 1, 2, 3)
	require.Len(t, sentMessages[*protocols.Reply](s, 2), 1, "a new request gets a reply")
}

// A flood of FETCH-STATE causes at most one snapshot per half transfer period, and no disk writes.
func TestFetchStateIsRateLimited(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "snapshot_every": 1000}, 3)
	next := uint64(0)
	ask := func(count int) {
		for range count {
			next++
			s.submit(request(1, next, 4), 0)
			s.run()
		}
	}
	ask(4)
	flood := func(m smr.FetchState) int {
		s.replicas[3].inbox = nil
		for range 100 {
			s.queue = append(s.queue, packet{3, 1, "", &m})
		}
		s.run()
		got := 0
		for _, p := range s.replicas[3].inbox {
			if _, ok := p.msg.(*smr.StateChunk); ok && p.from == 1 {
				got++
			}
		}
		return got
	}
	require.Equal(t, 3, flood(smr.FetchState{Slot: 1}), "the first copy and two retransmissions")
	require.Zero(t, flood(smr.FetchState{Slot: 1}))
	require.Zero(t, flood(smr.FetchState{Slot: 1, Chunk: 1 << 31}), "there is no such chunk")
	s.advance(time.Second)
	require.Equal(t, 3, flood(smr.FetchState{Slot: 1}), "later it is answered again")
	s.advance(time.Second)
	ask(2)
	require.Equal(t, 3, flood(smr.FetchState{Slot: 5}), "a snapshot of the next checkpoint is taken")
	ask(2)
	require.Zero(t, flood(smr.FetchState{Slot: 7}), "another snapshot is not taken immediately")
	s.advance(2 * time.Second)
	require.Equal(t, 3, flood(smr.FetchState{Slot: 7}))

	// The state of a checkpoint that is not yet stable is served, but not written to disk.
	s.advance(2 * time.Second)
	s.drop = func(p packet) bool { _, ok := p.msg.(*Checkpoint); return ok }
	ask(2)
	require.Equal(t, uint64(8), s.orderer(1).lowWatermark)
	require.Equal(t, 3, flood(smr.FetchState{Slot: 10}))
	s.drop = nil
	s.orderer(1).forceStatus()
	s.orderer(1).armResendTimer()
	s.advance(time.Second)
	require.Equal(t, uint64(10), s.orderer(1).lowWatermark)
	for _, r := range s.replicas[1].records {
		require.IsNotType(t, &smr.StateRecord{}, r.Message)
	}
}

// A message addressed to an unknown instance path is ignored.
func TestMessageForUnknownPathIsIgnored(t *testing.T) {
	s := newScript(t, 4, 1, nil, 0)
	m := newPrePrepare(0, 1, request(1, 1, 4))
	for _, path := range []string{"x", "o/y", ""} {
		s.queue = append(s.queue, packet{0, 1, path, m})
		s.deliverRound()
		require.Empty(t, sentMessages[*Prepare](s, 1), "path %q", path)
	}
	s.queue = append(s.queue, packet{protocols.FirstClient + 1, 1, "x", request(1, 1, 4)})
	s.deliverRound()
	require.Zero(t, s.orderer(1).normal.pending.Len())
	s.send(0, m, 1)
	s.deliverRound()
	require.Len(t, sentMessages[*Prepare](s, 1), 3)
}

// Authenticators count towards the batch size, because with many replicas they dominate it.
func TestAuthenticatorsCountInABatch(t *testing.T) {
	weight := int64(requestBytes(request(1, 1, 4)))
	require.Equal(t, int64(2+4*protocols.MACSize), weight)
	s := newScript(t, 4, 1, map[string]int64{"batch_max": 16, "batch_bytes": 3 * weight, "pipeline": 1})
	for client := range 7 {
		s.submit(request(client, 1, 4), 0)
	}
	s.run()
	require.Len(t, s.replicas[1].executed, 7)
	require.Len(t, s.replicas[1].decidedDigests, 3, "batches of 1, 3 and 3 requests")

	s = newScript(t, 4, 1, map[string]int64{"batch_max": 16, "batch_bytes": 3 * weight}, 0)
	var batch []*protocols.Request
	for client := range 4 {
		batch = append(batch, request(client, 1, 4))
	}
	s.send(0, newPrePrepare(0, 1, batch...), 1)
	s.deliverRound()
	require.Empty(t, sentMessages[*Prepare](s, 1), "a proposal that is too large")
	s.send(0, newPrePrepare(0, 1, batch[:3]...), 1)
	s.deliverRound()
	require.NotEmpty(t, sentMessages[*Prepare](s, 1))
}
