// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestRerunsConfirmTheScarceResource(t *testing.T) {
	const (
		single = "protocol: quorum, f: 0, clients: 8, options: {delta: 1s}"
		near   = "within: {rtt: {median: 200us}}, "
	)
	for name, c := range map[string]struct {
		want, scenario, topology string
		costs                    costs
	}{
		"slow core": {"cpu", single, roundNumberTopology, slowApply},
		"slow disk": {
			"disk", single, near + unlimitedLinksYAML + "places: [{name: a, link: l}]",
			costs{logRecord: 10 * millisecond},
		},
		"thin link": {"link", single, near + "links: {l: {up: 200kbit/s, down: 200kbit/s}}, places: [{name: a, link: l}]", zeroCosts},
		"slow channel": {
			"channel", single + ", client_hosts: 1, workload: {request_bytes: 500B}",
			near + unlimitedLinksYAML + "channels: {c: {rate: 1Mbit/s}}, places: [{name: a, link: l, channel: c}]", zeroCosts,
		},
		"one slot": {
			"window", "protocol: xpaxos, clients: 8, options: {batch_max: 1, pipeline: 1}",
			roundNumberTopology, zeroCosts,
		},
		"gateway":    {"window", single + ", gateways: {count: 1, batch: 1}", roundNumberTopology, zeroCosts},
		"one client": {"clients", "protocol: xpaxos, clients: 1", roundNumberTopology, roundNumberCosts},
		"low rate":   {"clients", "protocol: xpaxos, clients: 8, workload: {kind: open, rate: 20/s, arrivals: constant}", roundNumberTopology, roundNumberCosts},
		// The core is saturated, but the disk has only 10 % spare capacity, so neither alone is the bottleneck.
		"two limits": {"", "protocol: quorum, f: 0, clients: 32, options: {delta: 1s}", roundNumberTopology, costs{apply: 10 * millisecond, logRecord: 9 * millisecond}},
	} {
		t.Run(name, func(t *testing.T) {
			text := "{explain: bottleneck, window: {warmup: 500ms, measure: 2s}, " + c.scenario + ", " + writeModelFiles(t, c.topology, c.costs) + "}"
			r := simulate(t, text, Options{}).Result
			require.Equal(t, c.want, r.Bottleneck.Resource, "%+v", r.Bottleneck)
			require.LessOrEqual(t, r.Validity.BottleneckPermille, 1000)
			for _, rerun := range r.Bottleneck.Reruns {
				require.Empty(t, rerun.Error)
			}
			if c.want != "" {
				require.InDelta(t, 2, r.Bottleneck.Reruns[0].GoodputRatio.Float(), 0.15)
			}
		})
	}
}

func TestRerunsDoubleTheLoadOfEverySiteShape(t *testing.T) {
	testenv.Slow(t)
	trace := []byte("t_ms,client\n")
	for i := range 60 {
		trace = fmt.Appendf(trace, "%d,%d\n", 100*i, i%4)
	}
	path := filepath.Join(t.TempDir(), "trace.csv")
	require.NoError(t, os.WriteFile(path, trace, 0o600))
	const (
		steps  = `workload: {kind: open, arrivals: "piecewise:0s=10/s,700ms=20/s,gaps=constant"}`
		market = "workload: {app: market, kind: open, rate: 20/s, arrivals: constant, keys: 4, mix: {transfer: 1}, " +
			"options: {users: 16}}, client_hosts: 1, "
	)
	for name, keys := range map[string]string{
		"trace":             fmt.Sprintf("workload: {kind: open, trace: %q, trace_speed: 2}", path),
		"steps":             steps,
		"waves":             `workload: {kind: open, arrivals: "uniform:devices=8,over=400ms,every=500ms"}`,
		"paused client":     steps + ", client_hosts: 4, faults: [{kind: pause, nodes: [c1], at: 0s, for: 10ms}]",
		"largest HTTP body": market + "portals: 1, gateways: {batch: 1024}",
		"federation":        market + "federation: {sites: 2, hub: {protocol: xpaxos}}",
		"one cluster":       market + "federation: {sites: 2, one_cluster: portals, uplink: {loss_ppm: 0, rtt: {median: 1ms, p99: 2ms}}}",
	} {
		t.Run(name, func(t *testing.T) {
			const common = "explain: bottleneck, protocol: quorum, topology: site-wired, devices: 4, " +
				"window: {warmup: 500ms, measure: 1s, cooldown: 0s}, "
			r := simulate(t, "{"+common+keys+"}", Options{}).Result
			for _, rerun := range r.Bottleneck.Reruns {
				require.Empty(t, rerun.Error, rerun.Change)
			}
			require.Equal(t, "clients", r.Bottleneck.Resource, "%+v", r.Bottleneck)
			require.InDelta(t, 2, r.Bottleneck.Reruns[0].GoodputRatio.Float(), 0.2)
			require.Positive(t, r.LatencyBreakdownMS.Network)
			require.GreaterOrEqual(t, r.LatencyBreakdownMS.Queueing, result.Millis(0))
			require.True(t, slices.ContainsFunc(r.Traffic, func(row result.Traffic) bool { return row.MsgsPerReq > 0 }))
		})
	}
}
