// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// One replica corrupts its messages, which real and modelled aggregate signatures detect at different points.
func TestRealAndModelledAggregateSignaturesGiveSameTrace(t *testing.T) {
	testenv.Slow(t)
	const text = "{protocol: kauri, n: 4, clients: 1, options: {votes: bls, gather: 2ms}, window: {warmup: 0s, measure: 40ms, cooldown: 0s}, adversaries: [{nodes: [3], attack: mutate}], crypto: %s}"
	modelled, real := simulate(t, fmt.Sprintf(text, "modelled"), Options{}).Result, simulate(t, fmt.Sprintf(text, "real"), Options{}).Result
	require.Positive(t, real.Committed)
	require.Empty(t, real.Safety.Violations)
	require.Equal(t, modelled.Sim.TraceHash, real.Sim.TraceHash)
}

// Tests one cluster size of the target blockchain:formula, which edgebft reproduce runs with 64 to 400 replicas. The
// formula counts only the traffic of blocks.
func TestThroughputMatchesLeaderUplinkLimit(t *testing.T) {
	testenv.Campaign(t)
	const (
		n, block    = 21, 400
		uplink      = 25e6 / 8 // bytes a second
		name, reply = 32, 42
		qc          = 150.0
		perCopy     = name + qc/block
		star, tree  = "turn: 4294967296", "fanout: 8, pipeline: 3, gather: 1m"
	)
	for _, c := range []struct {
		protocol, topology, options, window string
		want                                float64
	}{
		{"hotstuff", "lan-25mbit-bare", star + ", replier: spread", "2400ms", uplink / ((n - 1) * perCopy)},
		{"kauri", "lan-25mbit-bare", tree + ", replier: spread", "1s", uplink / (8 * perCopy)},
		{"kauri", "lan-25mbit", tree, "1s", uplink * 1448 / 1538 / (8*perCopy + reply)}, // with the headers of packets, and replies
	} {
		r := simulate(t, fmt.Sprintf(`{protocol: %s, n: %d, topology: %s, costs: none, clients: 4800, checks: {linearizability: false},
			workload: {app: micro, kind: closed, request_bytes: 18B, reply_bytes: 0B}, window: {warmup: 600ms, measure: %s, cooldown: 0s},
			options: {votes: bls, requests: unchecked, batch_max: %d, resend: 1m, round_timeout: 1m, client_timeout: 1m, log: false, block: 0, %s}}`,
			c.protocol, n, c.topology, c.window, block, c.options), Options{}).Result
		require.InEpsilon(t, c.want, r.ThroughputTPS.Float(), 0.05, "%s on %s", c.protocol, c.topology)
	}
}
