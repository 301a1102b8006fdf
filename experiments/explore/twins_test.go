// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func TestEnumerateTwinsCoversEveryScheduleOnce(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "pbft")
	require.NoError(t, err)
	count, _, err := sp.EnumerateTwins(2)
	require.NoError(t, err)
	require.Equal(t, 4*15*15, count)
	seen := map[string]bool{}
	for i := range int64(count) {
		s := sp.Draw(i + 1).Scenario
		require.Regexp(t, `^[ab]{4}a [ab]{4}a$`, s.Schedule.Partitions)
		require.NotContains(t, s.Schedule.Partitions, "aaaaa")
		seen[fmt.Sprint(s.Adversaries[0].Nodes, s.Schedule.Partitions)] = true
	}
	require.Len(t, seen, count)
	_, _, err = sp.EnumerateTwins(7)
	require.ErrorContains(t, err, "choose 1 to 6")
}

func TestPartitionerFollowsRoundsAndTicks(t *testing.T) {
	p := newPartitioner(scenario.Schedule{Partitions: "aabba xbaob", Tick: 100, Silent: true}, func(id protocols.NodeID) bool { return id == 0 })
	for _, step := range []struct {
		name      string
		at        protocols.Time
		iteration uint64
		from, to  protocols.NodeID
		twin, ok  bool
	}{
		{"same side", 0, 1, 0, 1, false, true},
		{"other side", 1, 1, 0, 2, false, false},
		{"on both sides in round 2", 50, 2, 0, 2, false, true},
		{"the twin has its own side", 50, 2, 0, 2, true, false},
		{"on neither side", 50, 2, 3, 0, false, false},
		{"a late message of round 1", 60, 1, 2, 3, false, true},
		{"the same after round 1 has timed out", 100, 1, 2, 3, false, false},
		{"healed", 150, 2, 2, 3, false, true},
		{"silent twins", 150, 3, 0, 1, false, false},
	} {
		m := &jsonMessage[vote]{vote{For: ballot{Iteration: step.iteration}}}
		transit := netsim.Transit{At: step.at, From: step.from, To: step.to, FromTwin: step.twin, Type: simplexTable().Lookup(tagVote), Message: m}
		require.Equal(t, step.ok, p.shouldDeliver(transit), step.name)
	}
}
