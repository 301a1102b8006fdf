// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

// The checker and the replicas implement the decision procedure independently. For arbitrary VIEW-CHANGEs, the checker
// accepts the replicas' NEW-VIEW and rejects altered ones.
func TestCheckerAgreesWithDecisionProcedure(t *testing.T) {
	const window, interval = 8, 4
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(1, 2).Draw(t, "f")
		n := 3*f + 1 + rapid.IntRange(0, 2).Draw(t, "extra")
		e := &evidenceChecker{quorum: minIntersectingQuorum(n, f), weakQuorum: f + 1, window: window}
		require.Equal(t, protocols.Quorum(n, f), e.quorum)
		var set []*ViewChange
		for r := range rapid.IntRange(e.quorum-1, n).Draw(t, "size") {
			v := testViewChange(r, uint64(interval*rapid.IntRange(0, 1).Draw(t, "stable")), nil, nil)
			if v.Stable == 0 && rapid.Bool().Draw(t, "checkpoint") {
				v.Checkpoints = append(v.Checkpoints, CheckpointEntry{interval, testDigest(interval)})
			}
			for seq := v.Stable + 1; seq <= v.Stable+3; seq++ {
				entry := func() Entry {
					return Entry{seq, testDigest(byte(rapid.IntRange(0, 2).Draw(t, "digest"))), uint64(rapid.IntRange(1, 3).Draw(t, "view"))}
				}
				if rapid.Bool().Draw(t, "prepared") {
					v.Prepared = append(v.Prepared, entry())
				}
				q := []Entry{entry()}
				if len(v.Prepared) > 0 && v.Prepared[len(v.Prepared)-1].Seq == seq {
					q = append(q, v.Prepared[len(v.Prepared)-1])
				}
				slices.SortFunc(q, func(a, b Entry) int { return slices.Compare(a.Digest[:], b.Digest[:]) })
				v.PrePrepared = append(v.PrePrepared, q...)
			}
			set = append(set, v)
		}
		d, ok := decide(set, e.quorum, e.weakQuorum, window)
		nv := &NewView{Stable: d.stableSlot, StableDigest: d.stableDigest, Chosen: d.chosenSlots}
		require.Equal(t, ok, e.justifiedBy(nv, set))
		if !ok {
			return
		}
		other := *nv
		other.Chosen = slices.Clone(nv.Chosen)
		switch k := len(other.Chosen); rapid.IntRange(0, 3).Draw(t, "lie") {
		case 0:
			other.Chosen = append(other.Chosen, Chosen{nv.Stable + uint64(k) + 1, testDigest(9)})
		case 1:
			other.Chosen = append(other.Chosen, Chosen{Seq: nv.Stable + uint64(k) + 1})
		case 2:
			other.Stable += interval
		case 3:
			if k == 0 {
				return
			}
			other.Chosen[rapid.IntRange(0, k-1).Draw(t, "slot")].Digest = testDigest(9)
		}
		require.False(t, e.justifiedBy(&other, set))
	})
}

// The checker stores a NEW-VIEW once, however often it is retransmitted.
func TestCheckerStoresRetransmittedNewViewOnce(t *testing.T) {
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	c := Configure(&protocols.Config{Self: 0, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options})
	c.Primary = func(view uint64) protocols.NodeID { return protocols.NodeID(view % 4) }
	e := Judge(c, "", func(protocols.NodeID) bool { return true }).(*evidenceChecker)
	for _, nv := range []*NewView{{View: 1}, {View: 1, Stable: 4}} {
		for range 3 {
			e.Sent(0, 1, "", nil, nv)
		}
	}
	require.Len(t, e.historyByView[1].newViews, 2)
}
