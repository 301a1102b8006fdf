// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// These tests check the rules of the PBFT papers by sending scripted messages to one or a few replicas.

// replicasExcept returns the ids of n replicas, without the listed ones.
func replicasExcept(n int, but ...protocols.NodeID) []protocols.NodeID {
	var out []protocols.NodeID
	for _, id := range protocols.Replicas(n) {
		if !slices.Contains(but, id) {
			out = append(out, id)
		}
	}
	return out
}

// A slot is prepared with the proposal and 2f PREPAREs, and committed with 2f+1 COMMITs, including the replica's own.
// Quorums are larger if n > 3f+1. Only a sender's first vote counts, and the primary's proposal replaces its PREPARE.
func TestPrepareAndCommitThresholds(t *testing.T) {
	for _, c := range []struct{ n, f, prepares, commits int }{{4, 1, 2, 3}, {5, 1, 3, 4}, {7, 2, 4, 5}, {10, 3, 6, 7}} {
		t.Run(fmt.Sprintf("n=%d", c.n), func(t *testing.T) {
			s := newScript(t, c.n, c.f, nil, replicasExcept(c.n, 1)...)
			m := newPrePrepare(0, 1, request(1, 1, c.n))
			s.send(0, m, 1)
			s.deliverRound()
			require.Len(t, sentMessages[*Prepare](s, 1), c.n-1)
			vote := func(from int, d protocols.Digest) {
				s.queue = nil
				s.send(protocols.NodeID(from), &Prepare{0, 1, d}, 1)
				s.send(protocols.NodeID(from), &Prepare{0, 1, m.Digest}, 1) // a second vote is ignored
				s.deliverRound()
			}
			vote(0, m.Digest) // the primary's PREPARE is ignored
			from := 2
			for ; from-2+1 < c.prepares-1; from++ {
				vote(from, m.Digest)
			}
			vote(c.n-1, testDigest(9)) // another digest
			require.Empty(t, sentMessages[*Commit](s, 1), "%d PREPAREs are too few", c.prepares-1)
			vote(from, m.Digest)
			require.Len(t, sentMessages[*Commit](s, 1), c.n-1)

			commit := func(from int, d protocols.Digest) {
				s.send(protocols.NodeID(from), &Commit{0, 1, d}, 1)
				s.send(protocols.NodeID(from), &Commit{0, 1, m.Digest}, 1)
				s.deliverRound()
			}
			commit(c.n-1, testDigest(9))
			from = 2
			for ; from-2+1 < c.commits-1; from++ {
				commit(from, m.Digest)
			}
			require.Empty(t, s.replicas[1].decidedDigests, "%d COMMITs are too few", c.commits-1)
			commit(0, m.Digest)
			require.Equal(t, []protocols.Digest{m.Digest}, s.replicas[1].decidedDigests)
			require.Len(t, s.replicas[1].executed, 1)
		})
	}
}

// A backup accepts one digest per view and slot, and only for h < n <= h+L.
func TestBackupRejectsInvalidProposals(t *testing.T) {
	const window = 4
	s := newScript(t, 4, 1, map[string]int64{"checkpoint": 2, "batch_max": 2}, 0, 2, 3)
	prepares := func(m *PrePrepare, from protocols.NodeID) bool {
		s.queue = nil
		s.send(from, m, 1)
		s.deliverRound()
		got := sentMessages[*Prepare](s, 1)
		s.queue = nil
		return len(got) > 0
	}
	r := func(ts uint64) *protocols.Request { return request(1, ts, 4) }
	require.False(t, prepares(newPrePrepare(0, 0, r(1)), 0), "n = h")
	require.False(t, prepares(newPrePrepare(0, window+1, r(1)), 0), "n > H")
	require.False(t, prepares(newPrePrepare(1, 1, r(1)), 0), "another view")
	require.False(t, prepares(newPrePrepare(0, 1, r(1)), 2), "not the primary")
	require.True(t, prepares(&PrePrepare{Seq: 3}, 0), "a null request")
	require.False(t, prepares(newPrePrepare(0, 1, r(1), r(2), r(3)), 0), "too many requests")
	wrong := newPrePrepare(0, 1, r(1))
	wrong.Digest = testDigest(1)
	require.False(t, prepares(wrong, 0), "wrong digest")
	require.False(t, prepares(newPrePrepare(0, 2, request(2, 1, 4, 1)), 0), "invalid client MAC")
	require.True(t, prepares(newPrePrepare(0, 1, r(1)), 0))
	require.False(t, prepares(newPrePrepare(0, 1, r(2)), 0), "a second digest for the slot")
	require.False(t, prepares(newPrePrepare(0, 2, r(2)), 0), "a second digest for the slot of a proposal held back")
	require.True(t, prepares(newPrePrepare(0, window, r(3)), 0), "n = H")

	// A stable checkpoint moves both watermarks.
	s = newScript(t, 4, 1, map[string]int64{"checkpoint": 2}, 0, 2, 3)
	for n := uint64(1); n <= 2; n++ {
		m := newPrePrepare(0, n, r(n))
		s.send(0, m, 1)
		for _, from := range []protocols.NodeID{0, 2, 3} {
			s.send(from, &Commit{0, n, m.Digest}, 1)
		}
		s.deliverRound()
	}
	require.Equal(t, uint64(2), s.orderer(1).deliveredSlot)
	d := s.orderer(1).checkpoints.ownEntries[0].Digest
	s.send(2, &Checkpoint{2, d}, 1)
	s.send(2, &Checkpoint{2, d}, 1)
	s.send(0, &Checkpoint{2, testDigest(1)}, 1)
	s.deliverRound()
	require.Zero(t, s.orderer(1).lowWatermark, "a duplicate or mismatching CHECKPOINT does not complete the quorum")
	require.False(t, prepares(newPrePrepare(0, 6, r(6)), 0))
	s.send(3, &Checkpoint{2, d}, 1)
	s.deliverRound()
	require.Equal(t, uint64(2), s.orderer(1).lowWatermark)
	require.False(t, prepares(newPrePrepare(0, 2, r(6)), 0), "n = h")
	require.False(t, prepares(newPrePrepare(0, 7, r(6)), 0), "n > H")
	require.True(t, prepares(newPrePrepare(0, 6, r(6)), 0), "n = H")
}

// Across a view change, a batch decided at one replica keeps its slot and digest, gaps get null requests, and every
// request is executed once.
func TestViewChangePreservesDecidedSlots(t *testing.T) {
	s := newScript(t, 4, 1, nil, 0)
	one, three := newPrePrepare(0, 1, request(1, 1, 4)), newPrePrepare(0, 3, request(2, 1, 4))
	s.send(0, one, 1, 2, 3)
	s.send(0, three, 1, 2, 3)
	s.drop = func(p packet) bool { return p.msg.Tag() == TagCommit && p.to != 1 }
	s.send(0, &Commit{0, 1, one.Digest}, 1)
	s.run()
	require.Len(t, s.replicas[1].decidedDigests, 1, "decided only at replica 1")
	require.Empty(t, s.replicas[2].decidedDigests)
	s.drop = nil
	s.suspectPrimary(1, 2, 3)
	s.run()
	s.advance(time.Second)
	for id := protocols.NodeID(1); id < 4; id++ {
		a := s.replicas[id]
		require.Equal(t, []protocols.Digest{one.Digest, {}, three.Digest}, a.decidedDigests, "replica %d", id)
		require.Equal(t, []protocols.RequestKey{one.Requests[0].Key(), three.Requests[0].Key()}, a.executed, "replica %d", id)
		require.Equal(t, uint64(1), s.orderer(id).view)
	}
}

// A NEW-VIEW that does not follow from its VIEW-CHANGEs is refused.
func TestUnjustifiedNewViewIsRejected(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(m *NewView)
		good  bool
		moves bool // the replicas move to view 2 immediately
	}{
		{"valid", func(*NewView) {}, true, false},
		{"omits the prepared batch", func(m *NewView) { m.Chosen = nil }, false, true},
		{"replaces the prepared batch by null", func(m *NewView) { m.Chosen = []Chosen{{Seq: 1}} }, false, true},
		{"another digest", func(m *NewView) { m.Chosen = []Chosen{{1, testDigest(7)}} }, false, true},
		{"a slot too many", func(m *NewView) { m.Chosen = append(m.Chosen, Chosen{2, testDigest(7)}) }, false, true},
		{"another checkpoint", func(m *NewView) { m.Stable, m.StableDigest = 4, testDigest(7) }, false, true},
		{"another checkpoint digest", func(m *NewView) { m.StableDigest = testDigest(7) }, false, true},
		{"two VIEW-CHANGEs", func(m *NewView) { m.ViewChanges = m.ViewChanges[:2] }, false, false},
		{"one VIEW-CHANGE twice", func(m *NewView) { m.ViewChanges[2] = m.ViewChanges[0] }, false, false},
		{"a VIEW-CHANGE of an unknown replica", func(m *NewView) { m.ViewChanges[2].Replica = 9 }, false, false},
		{"a VIEW-CHANGE that was not sent", func(m *NewView) { m.ViewChanges[2].Digest = testDigest(7) }, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t, 4, 1, nil, 1)
			s.drop = func(p packet) bool { return p.msg.Tag() == TagCommit }
			s.submit(request(1, 1, 4), 0)
			s.run()
			s.drop = nil
			s.suspectPrimary(0, 2, 3)
			s.run()
			m := &NewView{View: 1, StableDigest: s.orderer(0).stableDigest, Chosen: []Chosen{{1, s.orderer(0).log.peek(1).digest}}}
			for _, id := range []protocols.NodeID{0, 2, 3} {
				m.ViewChanges = append(m.ViewChanges, ViewChangeRef{Replica: id, Digest: s.orderer(id).digestOf(s.orderer(id).viewChange.ownMessage)})
			}
			c.spoil(m)
			s.send(1, m, 0, 2, 3)
			s.deliverRound()
			voted := len(sentMessages[*Prepare](s, 0)) + len(sentMessages[*Prepare](s, 2)) + len(sentMessages[*Prepare](s, 3))
			for _, id := range []protocols.NodeID{0, 2, 3} {
				require.Equal(t, c.good, s.orderer(id).active, "replica %d", id)
				want := uint64(1)
				if c.moves {
					want = 2
				}
				require.Equal(t, want, s.orderer(id).view, "replica %d", id)
			}
			if c.good {
				require.Equal(t, 9, voted)
			} else {
				require.Zero(t, voted)
			}
			// In every case, the request is eventually executed.
			s.advance(10 * time.Second)
			for _, id := range []protocols.NodeID{0, 2, 3} {
				require.Len(t, s.replicas[id].executed, 1)
			}
			s.requireAgreement()
		})
	}
}

// The timeout doubles with each new primary that stays silent. The replicas wait only a quarter of the timeout for such
// a primary.
func TestSilentNewPrimariesDoubleTimeout(t *testing.T) {
	s := newScript(t, 10, 3, nil, 0, 1, 2)
	s.submit(withSignature(request(1, 1, 10)), replicasExcept(10, 0, 1, 2)...)
	s.advance(20 * time.Second)
	for id := protocols.NodeID(3); id < 10; id++ {
		a := s.replicas[id]
		require.Len(t, a.viewChangeTimes, 3, "replica %d", id)
		require.Equal(t, protocols.Time(time.Second), a.viewChangeTimes[0])
		require.Equal(t, 2*time.Second/4, a.viewChangeTimes[1].Sub(a.viewChangeTimes[0]))
		require.Equal(t, 4*time.Second/4, a.viewChangeTimes[2].Sub(a.viewChangeTimes[1]))
		require.Len(t, a.executed, 1)
		require.Zero(t, s.orderer(id).progress.timeouts.Failures(), "progress ends the doubling")
	}
}

// A client whose MACs are valid only at the primary causes one view change per primary. That primary then requires its
// signature, and does not propose its earlier requests again.
func TestClientWithSelectiveMACs(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	ts := uint64(0)
	round := func(attack bool) {
		primary := s.orderer(0).Primary()
		ts++
		if attack {
			s.submit(request(1, ts, 4, replicasExcept(4, primary)...), primary)
		}
		s.submit(request(2, ts, 4), primary)
		s.run()
		s.advance(1200 * time.Millisecond)
		s.submit(withSignature(request(2, ts, 4)), 0, 1, 2, 3)
		s.run()
		s.advance(300 * time.Millisecond)
		for _, a := range s.replicas {
			require.Contains(t, a.executed, protocols.RequestKey{Client: protocols.FirstClient + 2, Timestamp: ts}, "replica %d, round %d", a.id, ts)
		}
	}
	for n := range uint64(6) { // 9 s in total; the signature requirement lasts 10 s
		round(true)
		require.Equal(t, min(n+1, 4), s.orderer(0).view, "round %d", n)
	}
	for range 4 { // the views change for other reasons
		s.suspectPrimary(0, 1, 2, 3)
		s.run()
		round(false)
	}
	require.Equal(t, uint64(8), s.orderer(0).view)
	s.requireAgreement()
}

// Every replica executes a request only once, even if a faulty primary orders it twice.
func TestRequestOrderedTwice(t *testing.T) {
	s := newScript(t, 4, 1, map[string]int64{"batch_max": 3}, 0)
	r, q := request(1, 1, 4), request(2, 1, 4)
	s.send(0, newPrePrepare(0, 1, r, r), 1, 2, 3)
	s.send(0, newPrePrepare(0, 2, q, r), 1, 2, 3)
	s.run()
	for n := uint64(1); n <= 2; n++ {
		s.send(0, &Commit{0, n, s.orderer(1).log.peek(n).digest}, 1, 2, 3)
	}
	s.run()
	for id := protocols.NodeID(1); id < 4; id++ {
		require.Equal(t, []protocols.RequestKey{r.Key(), q.Key()}, s.replicas[id].executed)
	}
}

// If the primary sends different proposals for one slot, at most one is decided and no request is lost.
func TestEquivocation(t *testing.T) {
	// If bit i of split is set, replica i+1 gets the conflicting proposal.
	for split := range 8 {
		for _, helps := range []bool{false, true} { // whether the primary also sends COMMIT for both proposals
			s := newScript(t, 4, 1, nil, 0)
			a, b := newPrePrepare(0, 1, request(1, 1, 4)), newPrePrepare(0, 1, request(2, 1, 4))
			for i := range protocols.NodeID(3) {
				m := a
				if split>>i&1 == 1 {
					m = b
				}
				s.send(0, m, i+1)
				s.submit(withSignature(request(1, 1, 4)), i+1)
				s.submit(withSignature(request(2, 1, 4)), i+1)
				if helps {
					s.send(0, &Commit{0, 1, m.Digest}, i+1)
				}
			}
			s.run()
			s.advance(5 * time.Second)
			s.requireAgreement()
			for id := protocols.NodeID(1); id < 4; id++ {
				require.Len(t, s.replicas[id].executed, 2, "split %03b, replica %d", split, id)
			}
		}
	}
}
