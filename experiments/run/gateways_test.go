// SPDX-License-Identifier: Apache-2.0

package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Devices get replies despite any fault of one gateway, and the ledger executes each transaction once.
func TestGateways(t *testing.T) {
	testenv.Slow(t)
	const base = `{protocol: pbft, topology: lan, clients: 12, workload: {app: kv}, duration: 1500ms, gateways: {count: 3, delay: 5ms, patience: 200ms`
	const anchored = `{protocol: pbft, topology: lan, clients: 12, duration: 1500ms, gateways: {count: 3, mode: anchored, delay: 5ms, patience: 200ms`
	for _, x := range []struct {
		name, text           string
		silent, falseReplies bool
	}{
		{"kv", base + `}}`, false, false},
		{"market", `{protocol: xpaxos, topology: lan, clients: 12, workload: {app: market, options: {tick: 20ms}}, duration: 500ms, gateways: {place: replicas}}`, false, false},
		{"anchored", anchored + `}}`, false, false},
		{"hierarchy", `{protocol: pbft, topology: t8-hierarchical, clients: 32, duration: 2s, gateways: {count: 2, mode: anchored, delay: 500ms}}`, false, false},
		{"crash for good", base + `, place: replicas}, faults: [{kind: crash, at: 500ms, nodes: [1]}]}`, true, false},
		{"crash", anchored + `}, faults: [{kind: crash, at: 500ms, for: 1s, nodes: [g1]}]}`, true, false},
		{"silent", base + `}, checks: {linearizability: false}, adversaries: [{nodes: [g1], attack: silent}]}`, true, false},
		{"silent machine", base + `, place: replicas}, checks: {linearizability: false}, adversaries: [{nodes: [1], attack: silent}]}`, true, false},
		{"wrong results", base + `, check: 50%}, checks: {linearizability: false}, adversaries: [{nodes: [g1], attack: wrong-replies}]}`, false, true},
		{"wrong proofs", anchored + `, check: 50%}, checks: {linearizability: false}, adversaries: [{nodes: [g1], attack: wrong-replies}]}`, false, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			r := simulate(t, x.text, Options{}).Result
			state, why := r.Judge()
			require.Equal(t, result.OK, state, why)
			require.Equal(t, result.Pass, r.Safety.Liveness)
			require.Positive(t, r.Committed)
			require.Greater(t, r.Counters["gateway_transactions"], r.Counters["gateway_requests"])
			require.Equal(t, x.silent, r.Counters["gateway_silent"] > 0)
			require.Equal(t, x.falseReplies, r.Counters["gateway_lies"] > 0)
		})
	}
}

// Workloads that gateways cannot carry are rejected with the offending key. Valid scenarios keep their defaults in a
// JSON round trip.
func TestGatewayScenarioValidation(t *testing.T) {
	for _, tc := range []struct{ text, want string }{
		{"gateways: {mode: anchored}, workload: {app: kv}", "gateways: anchored readings are not executed"},
		{"gateways: {}, workload: {reply_bytes: 20kB}", "gateways: the results of 100 transactions"},
		{"gateways: {}, workload: {request_bytes: 1048000B}", ""},
		{"gateways: {delay: 0s, check: 0%}", ""},
		{"gateways: {delay: 60s}", "gateways: device timeout 2s is too short for the gateway batch delay 1m0s"},
		{"gateways: {}, workload: {outstanding: 2}, protocol: rbft", "one outstanding operation"},
	} {
		if !strings.Contains(tc.text, "protocol") {
			tc.text += ", protocol: pbft"
		}
		s, err := scenario.Parse("test.yaml", []byte("{"+tc.text+"}"))
		require.NoError(t, err)
		if err = s.Resolve(Catalog()); tc.want != "" {
			require.ErrorContains(t, err, tc.want)
			continue
		}
		require.NoError(t, err)
		text, err := s.MarshalJSON()
		require.NoError(t, err)
		again, err := scenario.Parse("test.json", text)
		require.NoError(t, err)
		require.NoError(t, again.Resolve(Catalog()))
		require.Equal(t, s.ID(), again.ID())
	}
}
