// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestHistoryIsPrunedOnlyBelowCheckpointStableAtAllReplicas(t *testing.T) {
	r := startStubbed(t, stubSetup{}).run(4).confirm(4, 0)
	records := len(r.host.Records)
	for _, stable := range []uint64{0, 2, 4} {
		require.Equal(t, stable, r.confirm(4, stable).history.start())
	}
	require.Len(t, r.host.Records, records, "a stable checkpoint is logged once")
}

func TestPinnedStateIsServedUntilPeerPassesIt(t *testing.T) {
	for announced, served := range map[uint64]bool{2: true, 4: false} {
		r := startStubbed(t, stubSetup{adaptive: true}).enter(3).run(2)
		require.NotEmpty(t, r.deliver(0, &smr.FetchState{Slot: 2}).Sends)
		for _, peer := range (protocols.Group{2, 3}) {
			r.deliver(peer, &Checkpoint{Instance: 3, Mark: Mark{Position: 40}})
		}
		r.run(40).deliver(0, &Checkpoint{Instance: 3, Mark: Mark{Position: announced}})
		require.Equal(t, served, len(r.deliver(0, &smr.FetchState{Slot: 2}).Sends) > 0, "peer at %d", announced)
	}
}

func TestFinalityRuleCoversOnlyRetainedPositions(t *testing.T) {
	r := startStubbed(t, stubSetup{}).run(3).confirm(2, 0).confirm(2, 2)
	for position, want := range []bool{false, false, true, true} {
		_, _, ok := r.finalityRule().At(uint64(position))
		require.Equal(t, want, ok, "position %d", position)
	}
}

func TestEdgeLeaderThinsCheckpointsAndAnnouncesTheLast(t *testing.T) {
	r := startStubbed(t, stubSetup{coordinator: true, options: map[string]int64{"checkpoint": 1, "edge": 1}}).enter(2)
	announced := func() (positions []uint64) {
		for _, m := range scripted.Sent[*Checkpoint](r.host) {
			positions = append(positions, m.Mark.Position)
		}
		return positions
	}
	r.run(9)
	require.Equal(t, []uint64{1, 2, 3, 4, 6, 8}, announced())
	r.confirm(6, 0)
	require.Empty(t, announced(), "an announcement is in flight")
	r.confirm(8, 0)
	require.Equal(t, []uint64{9}, announced())
	r.confirm(9, 0)
	require.Empty(t, announced(), "a position is announced once")
}
