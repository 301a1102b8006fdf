// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
)

func TestDefaultCampaignDrawsDevicesAndEpochs(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "chain")
	require.NoError(t, err)
	var deadHeads, twoFaults, deep int
	for seed := range int64(1600) {
		s := sp.Draw(seed).Scenario
		if s.F == 2 && s.Membership != nil && len(s.Membership.Changes) >= 2 {
			deep++
		}
		if s.Workload.Kind != workloads.Open || s.Checks.Timely {
			continue
		}
		require.NoError(t, s.Resolve(sp.catalog))
		require.GreaterOrEqual(t, s.Clients, 100)
		require.Equal(t, time.Duration(s.F+2)*8*time.Second, Bound(sp.entry, s))
		require.Greater(t, s.Window.Total(), CalmAt(s)+Bound(sp.entry, s), "the load outlasts the bound")
		twoFaults += s.F - 1
		for _, f := range s.Faults {
			if f.For == 0 && f.Nodes[0] == replicaNode(0) {
				deadHeads++
			}
		}
	}
	require.GreaterOrEqual(t, deadHeads, 5)
	require.GreaterOrEqual(t, twoFaults, 3)
	require.GreaterOrEqual(t, deep, 20)
}

// All requests are answered long before the run ends, but those that meet the view change take over 750 ms.
func TestLateAnswerInAnOpenLoopIsAFinding(t *testing.T) {
	c := simCatalog()
	sp, err := NewSpace(c, "pbft")
	require.NoError(t, err)
	for bound, want := range map[string]Verdict{"0s": OK, "700ms": NoProgress} {
		s, err := scenario.Parse("test.yaml", []byte(`{protocol: pbft, clients: 20, workload: {kind: open, rate: 5/s},
duration: 8s, faults: [{kind: crash, at: 1s, nodes: [0]}], checks: {liveness_bound: `+bound+`}}`))
		require.NoError(t, err)
		out, err := sp.Run(NewSimulator(c), s)
		require.NoError(t, err)
		require.Equal(t, want, out.Verdict, out.String())
		require.Positive(t, out.Answered)
		require.Equal(t, out.Requests, out.Answered)
	}
}
