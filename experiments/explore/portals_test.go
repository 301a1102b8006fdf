// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func TestPortalSchedulesDrawAdversariesAndLargeBundles(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "quorum", portalsStrategy)
	require.NoError(t, err)
	drawn := make(map[string]bool)
	for seed := range int64(500) {
		s := sp.Draw(seed).Scenario
		drawn["burst"] = drawn["burst"] || s.Clients > 64
		for _, a := range s.Adversaries {
			drawn[a.Attack] = drawn[a.Attack] || a.Nodes[0] == portalNode(0)
			drawn["large"] = drawn["large"] || a.Options.Set["large"] != ""
		}
	}
	for _, name := range append([]string{"burst", "large", portalsim.Hostile}, clientAttacks...) {
		require.True(t, drawn[name], name)
	}
}

func TestRequestsOfAHostilePortalAreReplayedOnTheModel(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "rbft")
	require.NoError(t, err)
	s, err := scenario.Parse("test.yaml", []byte(`{protocol: rbft, clients: 8, gateways: {mode: portal, batch: 1},
workload: {app: market, keys: 4, mix: {transfer: 1}, think: 1s}, duration: 6s, checks: {liveness_bound: 30s},
adversaries: [{nodes: [g0], attack: hostile-portal, options: {large: 8}}]}`))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(sp.catalog))
	x := &simulation{s: s, progress: newProgressTracker(s)}
	require.NoError(t, x.build(NewSimulator(sp.catalog)))
	out, err := x.run()
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
	require.Positive(t, x.targetIndex, "convergence is checked")
	require.Equal(t, x.progress.maxExecutedIndex(), x.market.checker.Version())
	require.Greater(t, x.market.checker.Position(), uint64(bundle.MaxTransactions))

	s.Adversaries[0].Nodes[0] = replicaNode(0)
	require.ErrorContains(t, checkSupportedKeys(s), "name a portal")
}

// In this schedule, the forged bundles wait behind a censoring leader for longer than the liveness bound.
func TestLivenessBoundCountsFromTheEndOfAHostileBacklog(t *testing.T) {
	const file = "testdata/found/quorum-backlog-of-a-hostile-portal.json"
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	sp, err := NewSpace(simCatalog(), "quorum")
	require.NoError(t, err)
	// run pauses the devices, without the checker's knowledge. It also returns the time from which the bound counted.
	run := func(pauseAt protocols.Time, pause time.Duration) (Outcome, protocols.Time) {
		s, err := scenario.Parse(file, data, "checks.liveness_bound=30s")
		require.NoError(t, err)
		require.NoError(t, s.Resolve(sp.catalog))
		r := NewSimulator(sp.catalog)
		r.Configure(func(k *netsim.Config) {
			if pause > 0 {
				k.Faults = append(k.Faults, netsim.Fault{
					Kind: netsim.FaultPause, At: pauseAt, For: pause, Nodes: []protocols.NodeID{protocols.FirstClient},
				})
			}
		})
		x := &simulation{s: s, progress: newProgressTracker(s)}
		require.NoError(t, x.build(r))
		out, err := x.run()
		require.NoError(t, err)
		return out, x.liveness.Start()
	}
	out, backlogEnd := run(0, 0)
	require.Equal(t, OK, out.Verdict, out.String())
	require.Greater(t, time.Duration(backlogEnd), 20*time.Second, "the backlog outlasts the attack of 5 s")

	out, start := run(backlogEnd, maxTimelyWait+time.Second)
	require.Equal(t, backlogEnd, start)
	require.Equal(t, NoProgress, out.Verdict, out.String())
	require.Equal(t, "liveness", out.Invariant)
	require.Contains(t, out.Detail, "30s after a hostile portal last delayed them")
}

// A concentrator must not send its full batches one at a time. Each request waits up to 13 s in this schedule, so four
// batches in sequence would exceed the liveness bound of 30 s.
func TestConcentratorDoesNotAddUpTheWaitsOfFullBatches(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "chain", portalsStrategy)
	require.NoError(t, err)
	s := sp.Draw(11004).Scenario
	require.Equal(t, 4*s.Gateways.Batch, s.Clients)
	require.Equal(t, "censor-clients", s.Adversaries[0].Attack)
	out, err := sp.Run(NewSimulator(sp.catalog), s)
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
}

// A Backup's primary that orders only retransmitted requests must not inflate the timeout of the next Quorum instance,
// which the same replica then blocks. In this schedule, three such timeouts would exceed the liveness bound of 30 s.
func TestIgnoredRequestsInABackupDoNotDelayTheNextAbort(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "quorum", portalsStrategy)
	require.NoError(t, err)
	s := sp.Draw(390176759).Scenario
	require.Equal(t, "censor-clients", s.Adversaries[0].Attack)
	require.Equal(t, []scenario.Node{replicaNode(0)}, s.Adversaries[0].Nodes)
	out, err := sp.Run(NewSimulator(sp.catalog), s)
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
}

// RBFT must serve requests that its first two master primaries both censor. The second primary does not look idle,
// because it keeps ordering the clock ticks of another portal.
func TestSecondMasterCannotIgnoreInheritedRequests(t *testing.T) {
	sp, err := NewSpace(simCatalog(), "rbft", portalsStrategy)
	require.NoError(t, err)
	s := sp.Draw(13724).Scenario
	require.Equal(t, "censor-clients", s.Adversaries[0].Attack)
	require.Equal(t, []scenario.Node{replicaNode(0), replicaNode(1)}, s.Adversaries[0].Nodes)
	out, err := sp.Run(NewSimulator(sp.catalog), s)
	require.NoError(t, err)
	require.Equal(t, OK, out.Verdict, out.String())
}
