// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

func TestMomentsAreRelativeToEventsAndWithinTheFaultModel(t *testing.T) {
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
		sp, err := NewSpace(simCatalog(), protocol, "moments")
		require.NoError(t, err)
		moments := make(map[string]bool)
		for seed := range int64(300) {
			s, err := sp.resolve(sp.Draw(seed).Scenario)
			require.NoError(t, err)
			require.Empty(t, sp.excuseForStall(s), "%s, seed %d", protocol, seed)
			var lastWiped scenario.Node
			for _, f := range s.Faults {
				require.NotNil(t, f.On)
				require.Positive(t, f.For, "every fault ends")
				moments[f.On.Event+" "+f.On.Note] = true
				if f.Disk != "wipe" {
					continue
				}
				if lastWiped != "" {
					require.Equal(t, scenario.Trigger{Event: "protocol", Note: protocols.NoteRecovered, Node: lastWiped, Count: 1}, *f.On)
				}
				lastWiped = f.Nodes[0]
				require.False(t, slices.Contains(s.Byzantine(), lastWiped))
			}
		}
		for _, moment := range []string{"accepted ", "view-change ", "new-view ", "protocol " + protocols.NoteRecovered} {
			require.True(t, moments[moment], "%s: %s", protocol, moment)
		}
		require.Equal(t, len(sp.entry.Instances) > 0, moments["protocol stops: panic"], protocol)
	}
}
