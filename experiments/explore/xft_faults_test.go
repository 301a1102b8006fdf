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

// Consistency is due outside anarchy: the same loss of it is a finding there, and an excuse
// has to be a measured one inside.
func TestAnarchyExcuses(t *testing.T) {
	c := simCatalog(testprotocol.Unordered(), testprotocol.Crossed(pbft.Protocol()))
	const (
		crash = "faults: [{kind: crash, nodes: [2]}]"
		lie   = "adversaries: [{nodes: [3], attack: silent}]"
	)
	for _, x := range []struct {
		name, protocol, what string
		verdict              Verdict
		invariant            string
		anarchy              bool
	}{
		{"a crash", "unordered", crash, Violation, "agreement", false},
		{"a traitor", "unordered", lie, Violation, "agreement", false},
		{"both", "unordered", crash + ", " + lie, Excused, ExcuseAnarchy, true},
		{"both, later", "unordered", "faults: [{kind: crash, nodes: [2], at: 2s}], " + lie, Violation, "agreement", false},
		{"a traitor among others", "pbft", lie, OK, "", false},
		{"too many for progress", "pbft", crash + ", " + lie, Excused, ExcuseAnarchyStalled, true},
		{"withstood all the same", "pbft", "faults: [{kind: crash, nodes: [2], for: 1s}], " + lie, OK, "", true},
	} {
		t.Run(x.name, func(t *testing.T) {
			s, err := scenario.Parse("test.yaml", []byte("{protocol: "+x.protocol+", f: 1, n: 4, clients: 3, workload: {app: kv, kind: closed, think: 50ms}, window: {measure: 3s}, checks: {liveness: true, liveness_bound: 10s}, "+x.what+"}"))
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

// A campaign counts what was excused, and goes on looking for what is not.
func TestCampaignsOfCrossFaultProtocols(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	c := simCatalog(testprotocol.Crossed(careless()), testprotocol.Crossed(pbft.Protocol()))
	tour := func(protocol string) Counts {
		sp, err := NewSpace(c, protocol)
		require.NoError(t, err)
		camp := Campaign{Space: sp, NewRunner: func() Runner { return NewSimulator(c) }, Seeds: 400, KeepGoing: true}
		sum, err := camp.Run(context.Background())
		require.NoError(t, err)
		return sum.Total()
	}
	bad := tour("careless")
	t.Logf("careless: %+v", bad)
	require.Greater(t, bad.Violations, 20, "outside anarchy")
	require.Greater(t, bad.Excused[ExcuseAnarchy], 5, "inside")
	good := tour("pbft")
	t.Logf("pbft: %+v", good)
	require.Equal(t, good.Ran, good.OK, "more is withstood than promised")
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

// Without Byzantine replicas, and with an option of the protocol that all schedules have, everything else
// is drawn as before, and a finding can be replayed.
func TestWhatAllSchedulesHave(t *testing.T) {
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
