// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var portalScenario = []string{
	"workload={app: registrations, timeout: 2m}", "clients=16", "client_hosts=2", "gateways.mode=portal",
	"window.warmup=0s", "window.measure=1s",
}

// portalDaemon returns an edgebftd with an edgebft beside it.
func portalDaemon(t *testing.T) string {
	testenv.Program(t, "edgebft")
	return buildDaemon(t)
}

func requireServed(t *testing.T, r *result.Result) {
	t.Helper()
	require.Empty(t, r.Safety.Violations)
	require.Equal(t, result.Pass, r.Safety.Liveness)
	require.Positive(t, r.Counters["gateway_transactions"], "a killed portal reports none")
	require.Zero(t, r.Rejected)
	require.Zero(t, r.TimedOut)
}

func TestRunWithPortals(t *testing.T) {
	testenv.Campaign(t)
	for _, c := range []struct {
		name, set string
		long      bool
		check     func(t *testing.T, r *result.Result)
	}{
		{"failover", "protocol=quorum;gateways.count=2;gateways.patience=300ms;faults=[{kind: crash, nodes: [g0], at: 0s}]", false, nil},
		{"unbundled", "protocol=chain;gateways.mode=portal-unbundled", true, func(t *testing.T, r *result.Result) {
			require.GreaterOrEqual(t, r.Counters["gateway_requests"], r.Counters["gateway_transactions"])
		}},
		{"restart", "protocol=rbft;gateways.batch=1;faults=[{kind: crash, nodes: [g0], at: 200ms, for: 300ms}]", true, nil},
		{
			"steady start", "protocol=xpaxos;workload.app=market;workload.options.start=steady;clients=64;" +
				"workload.kind=open;workload.rate=1000/s;workload.options.horizon=2048;window.measure=4s", false,
			func(t *testing.T, r *result.Result) {
				require.Greater(t, r.Counters["gateway_transactions"], uint64(3000),
					"a shorter load would also succeed if ledger time stood still")
			},
		},
		{
			"stories", "protocol=chain;workload.app=registrations;workload.options.stories=true", true,
			func(t *testing.T, r *result.Result) {
				require.Len(t, r.StoryEvents, 2)
				require.Positive(t, min(r.StoryEvents[0].Count, r.StoryEvents[1].Count))
			},
		},
		{"partition", "protocol=xpaxos;client_hosts=16;faults=[{kind: isolate, nodes: [c0], at: 200ms, for: 500ms}]", true, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.long {
				testenv.Long(t)
			}
			dir, s := t.TempDir(), resolveScenario(t, slices.Concat(portalScenario, strings.Split(c.set, ";"))...)
			out, err := Run(t.Context(), run.Catalog(), s, RunOptions{
				Dir: dir, Daemon: portalDaemon(t),
				Logger: discardLogger(),
			})
			require.NoError(t, err)
			requireCleanedUp(t, dir)
			if requireServed(t, out.Result); c.check != nil {
				c.check(t, out.Result)
			}
		})
	}
}

// A load that did not resume from the portal's state would repeat nonces.
func TestLoadsResumeThroughAPortal(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, "never", slices.Concat(portalScenario, []string{"protocol=chain", "gateways.count=2", "gateways.patience=300ms"})...)
	c.requireUp(t, portalDaemon(t))
	var transactions uint64
	for _, batch := range []string{"gateways.batch=100", "gateways.batch=1"} {
		_, out, err := c.Load(t.Context(), run.Catalog(), LoadOptions{Set: []string{batch}, Logger: discardLogger()})
		require.NoError(t, err)
		requireServed(t, out.Result)
		transactions += out.Result.Counters["gateway_transactions"]
		_, err = c.NetworkFault(t.Context(), Partition, []string{"g0|0,1,2,3,c0,g1"}) // the second load needs g1
		require.NoError(t, err)
	}
	certificates, err := c.Certificates(t.Context(), time.Now(), Lifetimes{})
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(certificates.Nodes, func(x Certificate) bool { return x.Name == GatewayName(0) }))
	portals, err := (&testbed{Cluster: c}).newGatewayPollers()
	require.NoError(t, err)
	testenv.Eventually(t, "no load counts the transactions of another", func() bool {
		_, total := portals.pollCounters(t.Context())
		return total.Transactions >= transactions
	})
	_, _, err = c.Load(t.Context(), run.Catalog(), LoadOptions{Set: []string{"gateways.count=3"}})
	require.ErrorContains(t, err, "gateways differs")
}
