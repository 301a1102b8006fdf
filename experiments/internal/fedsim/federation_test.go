// SPDX-License-Identifier: Apache-2.0

package fedsim_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const smallFederation = `
protocol: chain
devices: 8
client_hosts: 1
workload: {kind: open, rate: 4/s, keys: 4, mix: {transfer: 1}, options: {tick: 1s, users: 16}}
federation: {sites: 2, remote: 50%}
window: {warmup: 1s, measure: 5s}
`

func resolve(text string, overrides ...string) (*scenario.Scenario, error) {
	s, err := scenario.Parse("test", []byte(text), overrides...)
	if err != nil {
		return nil, err
	}
	return s, s.Resolve(run.Catalog())
}

func simulate(t *testing.T, text string, overrides ...string) *result.Result {
	t.Helper()
	s, err := resolve(text, overrides...)
	require.NoError(t, err)
	out, err := run.Sim(t.Context(), run.Catalog(), s, run.Options{})
	require.NoError(t, err)
	return out.Result
}

// runUntilSettled runs a variant of the small federation in which all checks must pass and all payments end.
func runUntilSettled(t *testing.T, overrides ...string) (*result.Result, *result.Payments) {
	t.Helper()
	r := simulate(t, smallFederation, overrides...)
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, reason)
	p := r.Federation.Payments
	require.Positive(t, p.Credited)
	require.Equal(t, p.Sent, p.Credited+p.Returned)
	return r, p
}

func TestResultDoesNotDependOnThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	with := func(threads int, seed string) *result.Result {
		runtime.GOMAXPROCS(threads)
		r, _ := runUntilSettled(t, seed, "federation.sites=4", "portals=2", "federation.outages=[{sites: [2], at: 2s, for: 2s}]")
		r.Sim.WallS, r.Sim.EventsPerS = 0, 0
		return r
	}
	one := with(1, "seed=1")
	require.Equal(t, one, with(8, "seed=1"))
	require.NotEqual(t, one.Sim.TraceHash, with(8, "seed=2").Sim.TraceHash)
}

func TestEachProtocolRunsHubAndSiteThroughReconfiguration(t *testing.T) {
	names := []string{"quorum", "chain", "rbft", "xpaxos"}
	ledger := func(protocol string) string {
		change := "{at: 2s, join: [4], leave: [0]}"
		if protocol == "xpaxos" {
			change = "{at: 2s, join: [3]}, {at: 2s, leave: [0]}"
		}
		return fmt.Sprintf("protocol: %s, membership: {changes: [%s]}", protocol, change)
	}
	for i, hub := range names {
		t.Run(hub, func(t *testing.T) {
			keys := []string{
				"federation.hub={" + ledger(hub) + "}", "federation.groups=[{sites: [1], " + ledger(names[(i+1)%4]) + "}]",
			}
			_, modelled := runUntilSettled(t, keys...)
			if testenv.All() {
				_, p := runUntilSettled(t, append(keys, "crypto=real", "wire=true")...)
				require.Equal(t, modelled.Credited, p.Credited)
			}
		})
	}
}

func TestSingleSitePaysHub(t *testing.T) { runUntilSettled(t, "federation.sites=1") }

func TestFullStreamsRejectAndReturnPayments(t *testing.T) {
	r, p := runUntilSettled(t, "federation.window=2", "duration=10s", "federation.remote=30%",
		"federation.outages=[{sites: [2], at: 0s}]")
	require.Positive(t, r.Rejected)
	require.Positive(t, p.Returned)
}

func TestStandbyRelayTakesOver(t *testing.T) {
	const crash = "faults=[{kind: crash, nodes: [g0], at: 3s}]"
	for _, key := range []string{crash, "federation.hub." + crash} {
		_, p := runUntilSettled(t, "portals=2", key)
		require.Greater(t, time.Duration(p.SettlementMS.Max), 5*time.Second)
	}
}

func TestStuckPaymentsFailLiveness(t *testing.T) {
	r := simulate(t, smallFederation, "checks.liveness_bound=5s", "federation.hub.faults=[{kind: crash, nodes: [g0], at: 3s}]")
	require.Equal(t, result.Fail, r.Safety.Liveness)
	require.Contains(t, fmt.Sprint(r.Safety.Violations), "remote payments have not ended")
	require.Contains(t, fmt.Sprint(r.Safety.Violations), "hub: ")
	require.Positive(t, r.Federation.Payments.Pending)
	require.Zero(t, r.TimedOut)
}

func TestPaymentsThatSiteNeverExecutesArePending(t *testing.T) {
	p := simulate(t, smallFederation, "checks.liveness_bound=5s", "faults=[{kind: crash, nodes: [1, 2], at: 0s}]").Federation.Payments
	require.Positive(t, p.Pending)
	require.Zero(t, p.Unobserved)
}

func TestRecoveryIgnoresEarlierPeak(t *testing.T) {
	_, p := runUntilSettled(t, "duration=50s", "federation.hub.faults=[{kind: pause, nodes: [g0], at: 2s, for: 15s}]",
		"federation.outages=[{at: 35s, for: 5s}]")
	require.Greater(t, time.Duration(*p.RecoveryS), 4*time.Second) // the relays wait for their timeout
}

func checkOutage(t *testing.T, length time.Duration, load ...string) {
	load = append(load, "topology=site-wired", "federation.remote=10%")
	connected, _ := runUntilSettled(t, append(load, fmt.Sprint("duration=", min(length, time.Hour)))...)
	cut, p := runUntilSettled(t, append(load, fmt.Sprint("duration=", length), "federation.outages=[{sites: [1], at: 1s}]")...)
	require.Zero(t, cut.LatencyMS.Censored+cut.Rejected)
	require.InEpsilon(t, connected.LatencyMS.P50.Float(), cut.LatencyMS.P50.Float(), 0.05)
	require.Greater(t, time.Duration(p.SettlementMS.Max), length*3/4)
	t.Logf("median latency %s ms, connected %s ms; %d payments ended within %s s",
		cut.LatencyMS.P50, connected.LatencyMS.P50, p.Sent, p.RecoveryS)
}

func TestSiteTradesThroughOutage(t *testing.T) {
	testenv.Slow(t)
	checkOutage(t, 3*time.Minute, "workload.rate=1/s", "workload.options.tick=10s")
}

func TestSiteTradesThroughDayOfOutage(t *testing.T) {
	testenv.Long(t)
	checkOutage(t, 24*time.Hour, "workload.rate=6/min", "workload.options.tick=1m")
}

func TestOneClusterDoesNotServePartitionedSite(t *testing.T) {
	for _, entry := range []string{"portals", "direct"} {
		r := simulate(t, smallFederation, "protocol=pbft", "workload.timeout=2s", "duration=10s",
			"federation={sites: 4, outages: [{sites: [3], at: 0s, for: 14s}], one_cluster: "+entry+"}")
		require.InDelta(t, 0.25, float64(r.TimedOut)/float64(r.LatencyMS.Count), 0.1)
		require.Empty(t, r.Safety.Violations)
	}
}

func TestOneClusterNamesTheTopologyThatItUses(t *testing.T) {
	r := simulate(t, smallFederation, "topology=site-5ghz", "duration=1s", "federation.one_cluster=portals")
	require.Equal(t, "federation-sites", r.Topology)
	require.Empty(t, r.Channels)
}

func TestPaymentsArriveOnlyIfCreditedInTime(t *testing.T) {
	metric := func(name string, r *result.Result) float64 {
		m, err := stats.FindMetric(name)
		require.NoError(t, err)
		value, ok := m.Of(r)
		require.True(t, ok, name)
		return value
	}
	for key, want := range map[string]float64{
		"federation.outages=[]":                   1,
		"federation.outages=[{at: 0s, for: 12s}]": 0,
		"federation.one_cluster=portals":          1,
	} {
		r := simulate(t, smallFederation, "workload.timeout=5s", key)
		require.Equal(t, 1.0, metric("served_share", r), key)
		require.Equal(t, want, metric("payments_arrived", r), key)
	}
}
