// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
)

// simulateSite returns the result of a site with 100 transactions/s, and the totals of replica 1.
func simulateSite(t *testing.T, set ...string) (*result.Result, netsim.NodeStats) {
	s := portalScenario(t, append([]string{
		"topology=site-5ghz", "clients=200", "client_hosts=4", "gateways.count=2", "window={warmup: 2s, measure: 10s}",
		"workload={app: market, kind: open, rate: 100/s}",
	}, set...)...)
	require.NoError(t, s.Resolve(Catalog()))
	var replica netsim.NodeStats
	out, err := Sim(t.Context(), Catalog(), s, Options{Inspect: func(sim *netsim.Sim) { replica = sim.Stats().Nodes[1] }})
	require.NoError(t, err)
	require.Empty(t, out.Result.Safety.Violations)
	require.Zero(t, out.Result.Failed+out.Result.TimedOut)
	return out.Result, replica
}

func TestBundleIntervalSavesSyncsAndSnapshots(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range append([]string{"pbft"}, portalProtocols...) {
		t.Run(protocol, func(t *testing.T) {
			const on = "options.bundle_interval=350ms"
			plain, plainReplica := simulateSite(t, "protocol="+protocol)
			paced, pacedReplica := simulateSite(t, "protocol="+protocol, on)
			require.Less(t, 5*pacedReplica.Fsyncs, plainReplica.Fsyncs)
			require.Less(t, time.Duration(paced.LatencyMS.P50-plain.LatencyMS.P50), 250*time.Millisecond)
			require.Empty(t, paced.Switches, "the standby portal must not take over")
			require.Zero(t, paced.ViewChanges)
			require.Equal(t, "1s", paced.Derived["workload.options.tick"])

			// The log reaches 600 requests, but not four times as many.
			_, rare := simulateSite(t, "protocol="+protocol, on, "options.checkpoint=4", "options.snapshot_every=600")
			_, never := simulateSite(t, "protocol="+protocol, on, "options.checkpoint=4")
			_, often := simulateSite(t, "protocol="+protocol, on, "options.checkpoint=4", "options.snapshot_every=150")
			require.Equal(t, never.LogBytes, rare.LogBytes)
			require.Greater(t, often.LogBytes, never.LogBytes)
		})
	}
}

func TestBundleIntervalKeepsThePeakGoodput(t *testing.T) {
	testenv.Slow(t)
	set := []string{
		"protocol=chain", "topology=site-5ghz", "clients=1024", "gateways.batch=1", "window={warmup: 2s, measure: 4s}",
	}
	plain, paced := simulatePortals(t, set...), simulatePortals(t, append(set, "options.bundle_interval=1s")...)
	require.Greater(t, float64(paced.Committed), 0.95*float64(plain.Committed))
}

func TestDevicesTimeoutsIncludeTheBundleInterval(t *testing.T) {
	patience := func(set ...string) time.Duration {
		s := portalScenario(t, append(set, "topology=nb-iot")...)
		require.NoError(t, s.Resolve(Catalog()))
		return s.Gateways.Patience.Std()
	}
	require.Greater(t, patience("options.bundle_interval=1s"), patience())
}
