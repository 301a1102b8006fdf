// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// simulateEdgeGateways runs a scenario whose small batches fill a gateway's window, and requires that all checks pass.
func simulateEdgeGateways(t *testing.T, protocol, gateways, rest string) *result.Result {
	r := simulate(t, fmt.Sprintf(`{protocol: %s, topology: t1-site, clients: 24, options: {edge: true},
		gateways: {batch: 2, delay: 0s, %s}, %s}`, protocol, gateways, rest), Options{}).Result
	state, why := r.Judge()
	require.Equal(t, result.OK, state, why)
	require.Equal(t, result.Pass, r.Safety.Liveness)
	require.Positive(t, r.Committed)
	return r
}

func TestEdgeGatewayKeepsQuorumRunning(t *testing.T) {
	for _, tc := range []struct {
		name, rest string
		aborts     bool
	}{
		{"marketplace", `duration: 500ms, workload: {app: savs}`, false},
		{"replica crash", `duration: 5s, faults: [{kind: crash, at: 300ms, for: 1s, nodes: [2]}]`, true},
		{"lost disk", `duration: 25s, faults: [{kind: crash, at: 300ms, for: 1s, nodes: [2], disk: wipe}]`, true},
		{"reordering gateway", `duration: 4s, workload: {app: kv},
			adversaries: [{nodes: [g0], attack: reorder-requests, options: {until: 500ms}}]`, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := simulateEdgeGateways(t, "quorum", "count: 1", tc.rest)
			if !tc.aborts {
				require.Empty(t, r.Switches)
				return
			}
			require.Len(t, r.Switches, 2)
			require.Equal(t, "quorum", r.Switches[1].To)
		})
	}
}

// Devices cross-check half of their replies, so a result or proof from the wrong batch would count as a false reply.
func TestEdgeGatewaysFailOver(t *testing.T) {
	const crash = `duration: 1500ms, faults: [{kind: crash, at: 300ms, for: 700ms, nodes: [g1]}]`
	for _, tc := range []struct{ protocol, mode, app string }{
		{"pbft", "anchored", "micro"},
		{"chain", "transparent", "kv"},
		{"rbft", "transparent", "kv"},
		{"xpaxos", "transparent", "savs"},
	} {
		t.Run(tc.protocol, func(t *testing.T) {
			r := simulateEdgeGateways(t, tc.protocol, "count: 3, patience: 400ms, check: 50%, mode: "+tc.mode,
				crash+", workload: {app: "+tc.app+"}")
			require.Positive(t, r.Counters["gateway_silent"])
			require.Zero(t, r.Counters["gateway_lies"])
		})
	}
}

// Packing saves bytes on the network, but the ledger executes the same transactions.
func TestPackingSavesBytesButNotExecution(t *testing.T) {
	testenv.Slow(t)
	run := func(edge bool) *result.Result {
		return simulate(t, fmt.Sprintf(`{protocol: quorum, topology: site-wired, clients: 24, duration: 1s,
			workload: {app: savs}, gateways: {count: 1}, options: {edge: %t}}`, edge), Options{}).Result
	}
	plain, packed := run(false).Cost, run(true).Cost
	require.Less(t, packed.BytesPerReq.Float(), 0.9*plain.BytesPerReq.Float())
	require.InEpsilon(t, plain.CPUMSPerReq.Float(), packed.CPUMSPerReq.Float(), 0.04)
}
