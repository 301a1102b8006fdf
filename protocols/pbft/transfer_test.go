// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/micro"
)

// newLaggingScript returns a cluster whose replica 3 has missed the first count requests.
func newLaggingScript(t testing.TB, count int, options map[string]int64, byzantine ...protocols.NodeID) *scriptedCluster {
	set := map[string]int64{"checkpoint": 2, "snapshot_every": 1000}
	for k, v := range options {
		set[k] = v
	}
	s := newScript(t, 4, 1, set, byzantine...)
	s.drop = func(p packet) bool { return p.from == 3 || p.to == 3 }
	for i := range count {
		s.submit(request(1, uint64(i+1), 4), 0)
		s.run()
	}
	require.Len(t, s.replicas[1].executed, count)
	s.drop = nil
	return s
}

// The peers' saved snapshots may be older than any checkpoint that the lagging replica can verify. The peers then take
// a newer snapshot.
func TestTransferWhenTheSavedStateIsOld(t *testing.T) {
	s := newLaggingScript(t, 10, map[string]int64{"snapshot_every": 6})
	s.drop = func(p packet) bool { return p.msg.Tag() == smr.TagFetchState && p.to != 0 } // only replica 0 answers
	s.orderer(3).forceStatus()
	s.orderer(3).armResendTimer()
	s.advance(20 * time.Second)
	require.Equal(t, uint64(10), s.orderer(3).deliveredSlot)
	require.Equal(t, s.orderer(0).stableDigest, s.orderer(3).stableDigest)
}

// A state transfer soon abandons a Byzantine source that keeps switching states, sends too slowly, sends garbage or
// overstates the size, even under a digest that f+1 replicas vouch for.
func TestTransferAbandonsByzantineSource(t *testing.T) {
	full := make([]byte, 64<<10)
	for name, forge := range map[string]func(n uint64, d protocols.Digest) *smr.StateChunk{
		"ever later states": func(n uint64, _ protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10 + n, Digest: testDigest(1), Chunks: 2, Data: full}
		},
		"a trickle": func(n uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunk: uint32(n / 16), Chunks: 128, Data: full}
		},
		"bytes instead of chunks": func(n uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunk: uint32(n), Chunks: 32768, Data: []byte{1}}
		},
		"bytes instead of few chunks": func(n uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunk: uint32(n % 100), Chunks: 101, Data: []byte{1}}
		},
		"rubbish": func(n uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunk: uint32(n), Chunks: 64, Data: full}
		},
		"overstated chunk count": func(n uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunk: uint32(n), Chunks: 32768, Data: full}
		},
		"impossible chunk count": func(_ uint64, d protocols.Digest) *smr.StateChunk {
			return &smr.StateChunk{Slot: 10, Digest: d, Chunks: 1 << 31, Data: full}
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "rubbish" {
				testenv.Campaign(t)
			}
			asked := false
			for incarnation := range uint32(4) { // the incarnation seeds the choice of the first source
				s := newLaggingScript(t, 10, nil)
				s.replicas[3].incarnation = incarnation
				s.crash(1)
				s.restart(protocols.Recovered, 3)
				s.queue = nil
				d := s.orderer(0).stableDigest
				s.send(1, &Checkpoint{10, d}, 3)
				s.drop = func(p packet) bool { asked = asked || p.to == 1 && p.msg.Tag() == smr.TagFetchState; return false }
				s.run()
				for n := range uint64(120) {
					for i := range uint64(8) { // 32 chunks per transfer timeout
						s.queue = append(s.queue, packet{1, 3, "", forge(8*n+i, d)})
					}
					s.advance(50 * time.Millisecond)
				}
				require.Equal(t, uint64(10), s.orderer(3).deliveredSlot, "incarnation %d", incarnation)
			}
			require.True(t, asked, "the Byzantine replica was never chosen as the source")
		})
	}
}

// newLaggingScriptWithLargeState returns a cluster with large snapshots whose replica 3 has missed 4 requests.
func newLaggingScriptWithLargeState(t *testing.T) *scriptedCluster {
	return newLaggingScriptWithApp(t, func() protocols.Application { return largeStateApp{micro.New(micro.Config{ReplyBytes: 8})} })
}

func newLaggingScriptWithApp(t *testing.T, app func() protocols.Application) *scriptedCluster {
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "snapshot_every": 1000})
	s.newApp = app
	for _, a := range s.replicas {
		a.start(protocols.Fresh)
	}
	s.drop = func(p packet) bool { return p.from == 3 || p.to == 3 }
	for ts := range uint64(4) {
		s.submit(request(1, ts+1, 4), 0)
		s.run()
	}
	return s
}

// acceptsBatchesFlag is set in FetchState.Chunk if the sender accepts recent batches instead of a snapshot.
const acceptsBatchesFlag = 1 << 31

// A state that exceeds the initial chunk limit is still transferred, even from a single source, and even from older
// releases that serve only snapshots.
func TestTransferOfALargeState(t *testing.T) {
	for _, holders := range []int{1, 2, 3} {
		s := newLaggingScriptWithLargeState(t)
		s.drop = func(p packet) bool {
			m, ok := p.msg.(*smr.FetchState)
			return ok && (int(p.to) >= holders || m.Chunk >= acceptsBatchesFlag)
		}
		s.orderer(3).forceStatus()
		s.orderer(3).armResendTimer()
		s.advance(20 * time.Second)
		require.Equal(t, uint64(4), s.orderer(3).deliveredSlot)
		require.Equal(t, s.orderer(0).stableDigest, s.orderer(3).stableDigest)
	}
}

// A replica that missed only the latest batches fetches those instead of a large state. The result survives a restart,
// and corrupted batches are discarded.
func TestCatchUpFetchesRecentBatchesInsteadOfState(t *testing.T) {
	for _, byzantine := range []int{0, 2} {
		s := newLaggingScriptWithLargeState(t)
		bytes, corrupted := 0, make(map[protocols.NodeID]bool)
		s.drop = func(p packet) bool {
			m, ok := p.msg.(*smr.StateChunk)
			if !ok {
				return false
			}
			bytes += len(m.Data)
			if !corrupted[p.from] && len(corrupted) < byzantine { // each Byzantine source corrupts one chunk
				corrupted[p.from] = true
				m.Data[len(m.Data)-6] ^= 1 // in the last operation
			}
			return false
		}
		s.orderer(3).forceStatus()
		s.orderer(3).armResendTimer()
		s.advance(20 * time.Second)
		require.Equal(t, byzantine, len(corrupted))
		require.Equal(t, uint64(4), s.orderer(3).deliveredSlot)
		require.Equal(t, s.orderer(0).stableDigest, s.orderer(3).stableDigest)
		if byzantine == 0 {
			require.Less(t, bytes, 10_000)
		}
		s.drop = func(p packet) bool { return p.to == 3 }
		s.crash(3)
		s.restart(protocols.Recovered, 3)
		require.Equal(t, uint64(4), s.orderer(3).deliveredSlot)
		s.drop = nil
		s.submit(request(1, 5, 4), 0)
		s.advance(time.Second)
		require.Equal(t, uint64(5), s.orderer(3).deliveredSlot)
		s.requireAgreement()
	}
}

// irreversibleApp is an application whose requests have external effects as soon as they are executed.
type irreversibleApp struct{ protocols.Application }

func (irreversibleApp) ActsAtOnce() {}

// An application that cannot roll back must not execute unverified batches, so its replica requests only snapshots.
func TestIrreversibleApplicationFetchesOnlySnapshots(t *testing.T) {
	s := newLaggingScriptWithApp(t, func() protocols.Application { return irreversibleApp{micro.New(micro.Config{ReplyBytes: 8})} })
	asked := 0
	s.drop = func(p packet) bool {
		if m, ok := p.msg.(*smr.FetchState); ok {
			asked++
			require.Less(t, m.Chunk, uint32(acceptsBatchesFlag))
		}
		return false
	}
	s.orderer(3).forceStatus()
	s.orderer(3).armResendTimer()
	s.advance(20 * time.Second)
	require.NotZero(t, asked)
	require.Equal(t, uint64(4), s.orderer(3).deliveredSlot)
	s.requireAgreement()
}

// largeStateApp is an application whose snapshots are padded by 20 MiB.
type largeStateApp struct{ protocols.Application }

func (l largeStateApp) Snapshot(w io.Writer) error {
	if _, err := w.Write(make([]byte, 20<<20)); err != nil {
		return err
	}
	return l.Application.Snapshot(w)
}

func (l largeStateApp) Restore(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, 20<<20); err != nil {
		return err
	}
	return l.Application.Restore(r)
}

// New checkpoints during a state transfer neither restart it nor invalidate the chunks already sent.
func TestTransferUnderLoad(t *testing.T) {
	s := newLaggingScript(t, 10, nil)
	slow := []packet{}
	s.drop = func(p packet) bool {
		if p.msg.Tag() == smr.TagStateChunk {
			slow = append(slow, p)
			return true
		}
		return false
	}
	s.orderer(3).forceStatus()
	s.orderer(3).armResendTimer()
	s.advance(150 * time.Millisecond)
	require.NotEmpty(t, slow, "the state is on its way")
	first := slow[0]
	for i := range uint64(20) {
		s.submit(request(1, 11+i, 4), 0)
		s.run()
	}
	s.drop = nil
	s.queue = []packet{first}
	s.deliverRound()
	require.GreaterOrEqual(t, s.orderer(3).deliveredSlot, first.msg.(*smr.StateChunk).Slot)
}

// newScriptWithUnstableFetchedState returns a cluster of 7 in which replica 1 has fetched a state that is not stable.
// Checkpoints up to stableSlot are stable at replicas 0, 2, 3 and 4. Only replica 0 has decided the slots up to
// lastSlot, with the votes of the Byzantine replicas 5 and 6. These two vouch for replica 0's checkpoint to replica 1
// only, and then fall silent.
func newScriptWithUnstableFetchedState(t *testing.T, stableSlot, lastSlot uint64) *scriptedCluster {
	s := newScript(t, 7, 2, map[string]int64{"checkpoint": 4, "pipeline": 16, "view_change_timeout": int64(5 * time.Second)}, 5, 6)
	var batches []protocols.Digest
	s.drop = func(p packet) bool {
		if m, ok := p.msg.(*Commit); ok && p.to != 0 && m.Seq > stableSlot && p.from < 5 { // four COMMITs are not a quorum
			return p.to == 1
		}
		return p.to == 1 && p.msg.Tag() != TagCheckpoint || p.to == 1 && p.from != 0 && p.from < 5
	}
	vote := func(seq uint64) {
		d := s.orderer(2).log.peek(seq).digest
		batches = append(batches, d)
		for _, byzantine := range []protocols.NodeID{5, 6} {
			s.send(byzantine, &Prepare{0, seq, d}, 0, 2, 3, 4)
			s.send(byzantine, &Commit{0, seq, d}, 0)
			if seq <= stableSlot {
				s.send(byzantine, &Commit{0, seq, d}, 2, 3, 4)
			}
		}
		s.run()
	}
	for seq := uint64(1); seq <= lastSlot; seq++ {
		s.submit(request(1, seq, 7), 0)
		s.run()
		vote(seq)
		if seq <= stableSlot && seq%4 == 0 {
			for _, byzantine := range []protocols.NodeID{5, 6} {
				s.send(byzantine, &Checkpoint{seq, s.orderer(0).checkpoints.ownEntries[0].Digest}, 0, 2, 3, 4)
			}
			s.run()
		}
	}
	require.Equal(t, lastSlot, s.orderer(0).deliveredSlot)
	require.Equal(t, []uint64{stableSlot, stableSlot, 0}, []uint64{s.orderer(0).lowWatermark, s.orderer(2).lowWatermark, s.orderer(1).lowWatermark})
	require.Equal(t, stableSlot, s.orderer(2).deliveredSlot)
	top := s.orderer(0).checkpoints.ownEntries[len(s.orderer(0).checkpoints.ownEntries)-1]
	require.Equal(t, lastSlot, top.Seq)
	for _, from := range []protocols.NodeID{0, 5, 6} {
		s.send(from, &Checkpoint{top.Seq, top.Digest}, 1)
	}
	s.drop = func(p packet) bool { // replica 1 receives only checkpoints and replica 0's state
		return p.to == 1 && p.msg.Tag() != TagCheckpoint && p.msg.Tag() != smr.TagStateChunk || p.to == 1 && p.from != 0 && p.from < 5 || p.from == 1 && p.to != 0
	}
	for range 40 {
		if s.orderer(1).deliveredSlot < lastSlot {
			s.advance(100 * time.Millisecond)
		}
	}
	require.Equal(t, lastSlot, s.orderer(1).deliveredSlot)
	require.Zero(t, s.orderer(0).view)
	return s
}

// A state that f+1 replicas vouch for may have only one correct holder. A replica that fetches it keeps its log until
// the checkpoint is stable; otherwise a view change might find no common starting checkpoint.
func TestFetchedStateIsNotStable(t *testing.T) {
	for _, c := range testenv.Sample([]struct{ proven, last uint64 }{{0, 4}, {0, 8}, {4, 8}, {4, 12}, {8, 16}}, 1) {
		for _, restart := range []bool{false, true} {
			s := newScriptWithUnstableFetchedState(t, c.proven, c.last)
			require.Zero(t, s.orderer(1).lowWatermark)
			if restart {
				s.crash(1)
				s.restart(protocols.Recovered, 1)
				require.Zero(t, s.orderer(1).lowWatermark)
				require.Equal(t, c.last, s.orderer(1).deliveredSlot)
			}
			s.drop = nil
			s.submit(withSignature(request(2, 1, 7)), replicasExcept(7, 5, 6)...)
			s.advance(time.Minute)
			for id := range protocols.NodeID(5) {
				require.GreaterOrEqual(t, s.orderer(id).deliveredSlot, c.last+1, "proven %d, last %d, replica %d", c.proven, c.last, id)
				require.Equal(t, c.last, s.orderer(id).lowWatermark, "replica %d", id)
			}
			s.requireAgreement()
		}
	}
}

// A transfer succeeds even if the sources' round trip exceeds its timeout, because the timeout doubles whenever all
// sources have failed.
func TestTransferTimeoutBacksOff(t *testing.T) {
	s := newLaggingScript(t, 10, nil)
	asked := 0
	s.drop = func(p packet) bool {
		if p.msg.Tag() == smr.TagFetchState && p.from == 3 {
			// Every request is counted twice: this filter is called for the transcript and again for delivery.
			asked++
		}
		return p.msg.Tag() == smr.TagStateChunk
	}
	s.orderer(3).forceStatus()
	s.orderer(3).armResendTimer()
	s.advance(10 * time.Second)
	require.Greater(t, asked/2, 6)
	require.Less(t, asked/2, 25, "without backoff, there would be one request every 200 ms")
	s.drop = nil
	s.advance(20 * time.Second)
	require.Equal(t, uint64(10), s.orderer(3).deliveredSlot)
}
