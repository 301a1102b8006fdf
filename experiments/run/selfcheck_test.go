// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
)

func TestSelfCheckDetectsRecorderWithWrongWindow(t *testing.T) {
	for workload, want := range map[string]string{
		"{kind: closed}": "Little's law",
		"{kind: open, rate: 100/s, arrivals: constant}": "were offered",
	} {
		s, err := scenario.Parse("test", []byte("{protocol: chain, topology: metro, clients: 4, duration: 1s}"),
			"workload="+workload)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		x := newRun(s, Options{})
		require.NoError(t, x.build(Catalog()))
		x.recorder, err = result.NewRecorder(result.RecorderConfig{
			Start: s.Window.Start(), End: s.Window.End() * 3 / 4, Timeout: s.Workload.Timeout.Std(),
		})
		require.NoError(t, err)
		out, err := x.runToEnd(t.Context())
		require.NoError(t, err)
		require.Equal(t, exit.Invalid, out.Result.ExitCode())
		require.Contains(t, loadcheck.Failure(out.Result), want)
	}
}

func TestSelfChecksPassOrdinaryRuns(t *testing.T) {
	runs := testenv.Size(12, 80)
	if testenv.IsLong() {
		runs = 800
	}
	for seed := range runs {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		pick := func(options ...string) string { return options[random.IntN(len(options))] }
		app, path, _ := strings.Cut(pick("micro;", "kv;", "auctions;", "micro;gateways: {count: 2},",
			"registrations;gateways: {mode: portal},"), ";")
		load := pick("kind: closed", "kind: closed", "think: 50ms", "think: 5s, pauses: exponential",
			"phases: [{at: 0s, clients: 1}, {at: 1s, clients: 6}]", "kind: open, rate: 1/s", "kind: open, rate: 100/s",
			"kind: open, rate: 1k/s, arrivals: constant", "kind: open, arrivals: 'piecewise:0s=10/s,1s=300/s'",
			"kind: open, rate: 100/s, arrivals: 'mmpp:quiet=1s,burst=100ms'")
		faults := []string{
			"", "{kind: crash, nodes: [0], at: 500ms}", "{kind: crash, nodes: [0, 1], at: 1s}",
			"{kind: pause, nodes: [c0], at: 500ms, for: 1s}",
		}
		if app == "micro" {
			faults = append(faults, "{kind: crash, nodes: [c0], at: 500ms, for: 700ms}", "{kind: crash, nodes: [c0], at: 0s}")
		}
		text := fmt.Sprintf(`{protocol: %s, seed: %d, topology: t1-site, clients: 6, client_hosts: 6, %s faults: [%s],
  workload: {app: %s, timeout: %s, %s}, window: {warmup: %s, measure: 2s, cooldown: %s}, checks: {liveness_bound: %s}}`,
			portalProtocols[seed%len(portalProtocols)], seed, path, pick(faults...), app, pick("40ms", "10s"), load,
			pick("0s", "700ms"), pick("0s", "100ms"), pick("300ms", "3s"))
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			require.Empty(t, loadcheck.Failure(simulate(t, text, Options{}).Result), text)
		})
	}
}

func TestSelfCheckDetectsUplinkAboveItsRate(t *testing.T) {
	s, err := scenario.Parse("test", []byte("{protocol: chain, topology: wan, uplink: {up: 1Mbit/s, down: 1Mbit/s}}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	x := newRun(s, Options{})
	require.NoError(t, x.build(Catalog()))
	// Lower the rate after the simulation is built. The simulated queues keep the earlier rate, so they exceed the new
	// one.
	x.Topology.Places[0].Uplink.Up = topology.ConstantRate(1000)
	out, err := x.runToEnd(t.Context())
	require.NoError(t, err)
	require.Equal(t, exit.Invalid, out.Result.ExitCode())
	require.Contains(t, loadcheck.Failure(out.Result), "the uplink from")
}
