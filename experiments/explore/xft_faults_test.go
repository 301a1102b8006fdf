// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testprotocol"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// An XFT protocol guarantees nothing in anarchy, that is, with a Byzantine replica and more than f faults in total. The
// checker therefore excuses an inconsistency if anarchy began first, and otherwise reports a violation.
func TestAnarchyExcuses(t *testing.T) {
	c := simCatalog(testprotocol.Unordered(), testprotocol.Crossed(pbft.Protocol()))
	const (
		crash     = "faults: [{kind: crash, nodes: [2]}]"
		byzantine = "adversaries: [{nodes: [3], attack: silent}]"
	)
	for _, x := range []struct {
		name, protocol, keys string
		verdict              Verdict
		invariant            string
		anarchy              bool
	}{
		{"a crash", "unordered", crash, Violation, "agreement", false},
		{"a Byzantine replica", "unordered", byzantine, Violation, "agreement", false},
		{"both", "unordered", crash + ", " + byzantine, Excused, ExcuseAnarchy, true},
		{"both, later", "unordered", "faults: [{kind: crash, nodes: [2], at: 2s}], " + byzantine, Violation, "agreement", false},
		{"a tolerated Byzantine replica", "pbft", byzantine, OK, "", false},
		{"too many for progress", "pbft", crash + ", " + byzantine, Excused, ExcuseAnarchyStalled, true},
		{"tolerated despite anarchy", "pbft", "faults: [{kind: crash, nodes: [2], for: 1s}], " + byzantine, OK, "", true},
	} {
		t.Run(x.name, func(t *testing.T) {
			s, err := scenario.Parse("test.yaml", []byte("{protocol: "+x.protocol+", f: 1, n: 4, clients: 3, workload: {app: kv, kind: closed, think: 50ms}, window: {measure: 3s}, checks: {liveness: true, liveness_bound: 10s}, "+x.keys+"}"))
			require.NoError(t, err)
			sp, err := NewSpace(c, x.protocol)
			require.NoError(t, err)
			out, err := sp.Run(NewSimulator(c), s)
			require.NoError(t, err)
			t.Log(out.String())
			require.Equal(t, x.verdict, out.Verdict, out.String())
			require.Equal(t, x.invariant, out.Invariant, out.String())
			require.Equal(t, x.anarchy, out.Anarchy)
		})
	}
}

// A campaign counts excused violations, and continues to search for unexcused ones.
func TestCampaignsOfCrossFaultProtocols(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	c := simCatalog(testprotocol.Crossed(smallQuorumPBFT()), testprotocol.Crossed(pbft.Protocol()))
	runCampaign := func(protocol string) Counts {
		sp, err := NewSpace(c, protocol)
		require.NoError(t, err)
		camp := Campaign{Space: sp, NewRunner: func() Runner { return NewSimulator(c) }, Seeds: 400, KeepGoing: true}
		sum, err := camp.Run(context.Background())
		require.NoError(t, err)
		return sum.Total()
	}
	bad := runCampaign("careless")
	t.Logf("careless: %+v", bad)
	require.Greater(t, bad.Violations, 20, "outside anarchy")
	require.Greater(t, bad.Excused[ExcuseAnarchy], 5, "inside")
	good := runCampaign("pbft")
	t.Logf("pbft: %+v", good)
	require.Equal(t, good.Ran, good.OK, "PBFT tolerates more than XFT requires")
	require.InDelta(t, good.Ran/5, good.Anarchy, 30)
}

func TestDeltaIsDeclared(t *testing.T) {
	e := pbft.Protocol()
	e.FaultModel = protocols.CrossFault
	c := simCatalog(e)
	sp, err := NewSpace(c, "pbft")
	require.NoError(t, err)
	_, err = sp.Run(NewSimulator(c), sp.Draw(1).Scenario)
	require.ErrorContains(t, err, `no option "delta"; declare it`)
}

// Benign and Fix apply to every schedule, and appear in a finding's replay command.
func TestFixAndBenignApplyToAllSchedules(t *testing.T) {
	sp, err := NewSpace(testCatalog(), "xft")
	require.NoError(t, err)
	require.ErrorContains(t, sp.Fix("flsh=1B"), `did you mean "flush"?`)
	sp, err = NewSpace(testCatalog(), "xft")
	require.NoError(t, err)
	require.ErrorContains(t, sp.Fix("flush"), "write name=value")
	require.NoError(t, sp.Fix("flush=7B"))
	require.NoError(t, sp.Fix("log=true"))
	sp.Benign()
	for seed := range int64(2000) {
		x := sp.Draw(seed)
		require.Equal(t, "7B", x.Scenario.Options.Set["flush"])
		require.NoError(t, x.Scenario.Resolve(sp.catalog))
		require.Empty(t, x.Scenario.Forgetful())
		for _, a := range x.Scenario.Adversaries {
			for _, n := range a.Nodes {
				_, replica := n.Replica()
				require.False(t, replica, "seed %d", seed)
			}
		}
		f := Finding{Schedule: x, Seed: seed}
		require.Equal(t, fmt.Sprintf("edgebft check --protocol xft --first-seed %d --seeds 1 --benign --option flush=7B --option log=true", seed), f.ReplayLine())
	}
}
