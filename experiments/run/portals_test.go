// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func portalScenario(t *testing.T, set ...string) *scenario.Scenario {
	s, err := scenario.Parse("portals", []byte(`{protocol: quorum, topology: site-2.4ghz, clients: 256, client_hosts: 16,
		workload: {app: registrations}, gateways: {mode: portal}, window: {warmup: 1s, measure: 3s}}`), set...)
	require.NoError(t, err)
	return s
}

func simulatePortals(t *testing.T, set ...string) *result.Result {
	s := portalScenario(t, set...)
	require.NoError(t, s.Resolve(Catalog()))
	out, err := Sim(t.Context(), Catalog(), s, Options{})
	require.NoError(t, err)
	r := out.Result
	require.Empty(t, r.Safety.Violations)
	require.Positive(t, r.Committed)
	require.Zero(t, r.Failed)
	require.Zero(t, r.TimedOut)
	return r
}

func TestBundlesRaiseThePortalsGoodput(t *testing.T) {
	for _, protocol := range testenv.Sample([]string{"chain", "quorum", "rbft", "xpaxos"}, 1) {
		set := []string{"protocol=" + protocol, "workload={app: savs, options: {start: steady}}", "clients=1024"}
		bundled, single := simulatePortals(t, set...), simulatePortals(t, append(set, "gateways.mode=portal-unbundled")...)
		require.Greater(t, float64(bundled.Committed), 1.8*float64(single.Committed), protocol)
	}
}

func TestQuorumNeverAbortsBehindOneActivePortal(t *testing.T) {
	for name, set := range map[string][]string{
		"on a replica's board": {"gateways.place=replicas", "gateways.batch=1"},
		"with standbys":        {"gateways.count=3", "workload.think=2s", "window.measure=8s"},
		"with followers": {
			"gateways.count=2", "workload.think=8s", "window.measure=8s", "gossip={content: blocks, nodes: 1, leaves: 1}",
		},
	} {
		t.Run(name, func(t *testing.T) { require.Empty(t, simulatePortals(t, set...).Switches) })
	}
}

// The devices stay with the second portal, so the first must leave the clock to it.
func TestQuorumReturnsAfterAReplicaAndItsPortalRestart(t *testing.T) {
	r := simulatePortals(t, "gateways.count=2", "gateways.place=replicas", "workload.think=4s", "window.measure=30s",
		"faults=[{kind: crash, nodes: [0], at: 2s, for: 6s}]")
	require.Len(t, r.Switches, 2)
	require.Equal(t, "quorum", r.Switches[1].To)
}

// The portal restarts without its ledger, whose first blocks are pruned. A repeated transaction that did not get its
// first result would count as failed.
func TestDevicesGetTheirResultsFromARestartedPortal(t *testing.T) {
	simulatePortals(t, "protocol=chain", "options.certificates=8", "options.checkpoint=16", "workload.keys=100",
		"workload.think=2s", "window.measure=12s", "faults=[{kind: crash, nodes: [g0], at: 6s, for: 500ms}]")
}

func TestPortalDefaultsSurviveAFile(t *testing.T) {
	for set, count := range map[string]int{"seed=1": 1, "gateways.count=4": 4} {
		s := portalScenario(t, set)
		for range 2 { // unresolved, and then resolved
			text, err := s.MarshalJSON()
			require.NoError(t, err)
			s, err = scenario.Parse("copy", text)
			require.NoError(t, err)
			require.NoError(t, s.Resolve(Catalog()))
			require.Equal(t, count, s.Gateways.Count)
			require.Zero(t, s.Gateways.Delay)
			require.Equal(t, 1, s.Options.Resolved.Int(scenario.BlockOption))
		}
	}
}

func TestUnsupportedPortalsAreRefused(t *testing.T) {
	for set, cause := range map[string]string{
		"workload.app=kv":     "only the marketplace",
		"gateways.count=65":   "at most 64",
		"gateways.batch=1025": "at most 1024",
		"gateways.check=1%":   "cross-check",
		"options.block=1024":  "each batch needs one",
	} {
		require.ErrorContains(t, portalScenario(t, set).Resolve(Catalog()), cause)
	}
}
