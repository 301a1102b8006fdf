// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var benchmarkOutcomes = []struct{ app, outcome string }{
	{"registrations", "devices_registered"}, {"auctions", "auctions_settled"}, {"savs", "verdicts"}, {"channels", "channels_settled"},
}

// requireUsefulWork runs a scenario whose load must be valid, busy, accepted and productive.
func requireUsefulWork(t *testing.T, scenario, outcome string) *result.Outcome {
	t.Helper()
	out := simulate(t, scenario, Options{})
	r := out.Result
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, reason)
	require.False(t, r.Validity.GeneratorLimited)
	require.LessOrEqual(t, r.Rejected*20, r.Committed, "rejected: %v", r.Counters)
	require.Len(t, r.Outcomes, 1)
	require.Equal(t, outcome, r.Outcomes[0].Name)
	require.Positive(t, r.Outcomes[0].Count)
	return out
}

func TestBenchmarkWorkloadsNeedNoOptions(t *testing.T) {
	// The size of the load keeps the test cheap: one client on a LAN sends a thousand requests a second.
	for topology, size := range map[string]string{
		"lan":           "clients: 1, duration: 200ms",
		"t1-site":       "duration: 2s",
		"t2-metro":      "duration: 1s",
		"t3-edge-cloud": "duration: 1s",
		"ec2":           "duration: 3s",
	} {
		for i, protocol := range []string{"pbft", "rbft", "xpaxos", "chain", "quorum"} {
			for j, w := range benchmarkOutcomes {
				if !testenv.All() && (topology != "t1-site" || j != i%len(benchmarkOutcomes)) {
					continue // the quick tests run one workload per protocol
				}
				t.Run(topology+"/"+protocol+"/"+w.app, func(t *testing.T) {
					t.Parallel()
					requireUsefulWork(t, fmt.Sprintf("{protocol: %s, topology: %s, %s, workload: {app: %s}}", protocol, topology, size, w.app), w.outcome)
				})
			}
		}
	}
}

func TestBenchmarkWorkloadsUnderOtherLoads(t *testing.T) {
	for name, format := range map[string]string{
		"open loop":    "{protocol: pbft, topology: t1-site, duration: 20s, workload: {app: %s, kind: open, rate: 100/s}}",
		"many clients": "{protocol: xpaxos, topology: t1-site, duration: 2s, clients: 128, workload: {app: %s}}",
		"gateway":      "{protocol: quorum, topology: t1-site, duration: 3s, gateways: {count: 1}, workload: {app: %s}}",
	} {
		for _, w := range testenv.Sample(benchmarkOutcomes, 1) {
			t.Run(name+"/"+w.app, func(t *testing.T) {
				t.Parallel()
				requireUsefulWork(t, fmt.Sprintf(format, w.app), w.outcome)
			})
		}
	}
}

func TestBenchmarkWorkloadsDoNotRunDry(t *testing.T) {
	for name, load := range map[string]string{"closed": "clients: 2, workload: {", "open": "workload: {kind: open, rate: 10/s, "} {
		for _, w := range testenv.Sample(benchmarkOutcomes, 1) {
			t.Run(name+"/"+w.app, func(t *testing.T) {
				t.Parallel()
				requireUsefulWork(t, fmt.Sprintf("{protocol: xpaxos, topology: t1-site, window: {warmup: 20s, measure: 10s}, %sapp: %s}}", load, w.app), w.outcome)
			})
		}
	}
}

// After the voting epochs in its genesis are used up, the workload savs switches to sampling services.
func TestSAVSOutlastsItsEpochs(t *testing.T) {
	r := requireUsefulWork(t, "{protocol: xpaxos, topology: t1-site, window: {warmup: 8s, measure: 4s}, workload: {app: savs, options: {epochs: 1}}}", "verdicts").Result
	require.Contains(t, strings.Join(r.Labels, "; "), "services were sampled")
	for _, class := range r.Classes {
		if class.Name == "SampleReport" {
			require.Equal(t, r.Outcomes[0].Count, class.Committed-class.Rejected)
		}
	}
}

func TestMostlyRejectedWindowIsInvalid(t *testing.T) {
	// The replicas' clocks are far ahead, so every auction has ended before it opens.
	r := simulate(t, `{protocol: pbft, topology: t1-site, duration: 1s, workload: {app: auctions},
		faults: [{kind: clock, at: 0s, nodes: [0, 1, 2, 3], offset: 1m}]}`, Options{}).Result
	state, reason := r.Judge()
	require.Equal(t, result.Invalid, state)
	require.Contains(t, reason, "refused by rule")
}

func TestIdleClientsAreMarked(t *testing.T) {
	r := simulate(t, "{protocol: pbft, topology: t1-site, duration: 2s, workload: {app: auctions, keys: 4}}", Options{}).Result
	require.True(t, r.Validity.GeneratorLimited)
}
