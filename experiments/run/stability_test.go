// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// simulateStress runs a protocol on Raspberry Pis with additional YAML keys. It does not wait for the final backlog.
func simulateStress(t *testing.T, protocol string, keys ...string) *result.Result {
	t.Helper()
	return simulate(t, "{protocol: "+protocol+", costs: pi4, client_hosts: 16, "+strings.Join(keys, ", ")+
		", checks: {linearizability: false, liveness: false, liveness_bound: 1ms}}", Options{}).Result
}

// With "timing: fixed", the nodes start with LAN timeouts, as in a deployed cluster. They must adapt to NB-IoT, and
// commit more than 80 % as many requests as with long timeouts.
func TestTimeoutsAdaptToNBIoT(t *testing.T) {
	const (
		small = "workload: {request_bytes: 128B, timeout: 1h}, window: {warmup: 2m, measure: 8m, cooldown: 0s}"
		large = "workload: {request_bytes: 17kB, timeout: 1h}, window: {warmup: 20m, measure: 1h, cooldown: 0s}"
	)
	for _, c := range []struct{ protocol, load string }{
		{"pbft", large},
		{"rbft", large},
		{"xpaxos", large},
		{"quorum", large},
		{"chain", small},
		{"aardvark", small},
		{"etcd-raft", small},
		{"r-aliph", small},
	} {
		t.Run(c.protocol, func(t *testing.T) {
			if c.protocol != "xpaxos" {
				testenv.Campaign(t)
			}
			committed := func(timing string) int64 {
				return simulateStress(t, c.protocol, "topology: nb-iot, clients: 16", c.load, "timing: "+timing).Committed
			}
			require.Greater(t, committed("fixed"), committed("long")*8/10)
		})
	}
}

// Aliph must stay in Chain during a load spike. Most of the newly active clients still address Quorum, so their first
// requests are wasted and delay Chain's requests.
func TestAliphKeepsChainInASpike(t *testing.T) {
	got := simulateStress(t, "aliph", "topology: lan-25mbit, clients: 1024, window: {warmup: 3s, measure: 10s, cooldown: 0s}",
		`workload: {kind: open, request_bytes: 4kB, timeout: 1h, arrivals: "piecewise:0s=5k/s,20ms=71/s,3s=7810/s"}`)
	require.Len(t, got.Switches, 1)
	require.Greater(t, got.Committed, int64(5000))
}

// A load spike begins while R-Aliph is trying out Aardvark. The primary's link is therefore still saturated when the
// next Chain instance starts. R-Aliph must stay in that instance nevertheless.
func TestRAliphKeepsChainAfterAnOverloadedTrial(t *testing.T) {
	testenv.Long(t)
	got := simulateStress(t, "r-aliph", "topology: lan-25mbit, clients: 1024, window: {warmup: 3s, measure: 29s, cooldown: 0s}",
		`workload: {kind: open, request_bytes: 4kB, timeout: 1h, arrivals: "piecewise:0s=5k/s,20ms=71/s,10s=7810/s,20s=71/s"}`)
	require.Len(t, got.Switches, 4, "to Chain, the trial, Quorum and Chain")
	require.Greater(t, got.Committed, int64(6000))
}

// A slow phase raises the measured round trips. That must not delay the recovery from a later crash.
func TestSlowPhaseDoesNotDelayTheNextViewChange(t *testing.T) {
	for _, protocol := range []string{"pbft", "aardvark", "rbft", "xpaxos", "etcd-raft"} {
		t.Run(protocol, func(t *testing.T) {
			for _, victim := range testenv.Sample([]string{"0", "1", "2"}, 1) {
				got := simulateStress(t, protocol, "clients: 16, workload: {think: 1s, timeout: 1h}, window: {warmup: 79s, measure: 8s, cooldown: 0s}",
					"faults: [{kind: slow-link, at: 1s, for: 20s, from: [0, 1, 2], to: [0, 1, 2], delay: 1s}, {kind: crash, at: 80s, nodes: ["+victim+"]}]")
				require.Greater(t, got.Committed, int64(80), "of 128, with replica %s down", victim)
			}
		})
	}
}

// RBFT must keep ordering during a burst of requests. If the nodes propagated the whole burst at once, the first votes
// would queue behind it.
func TestRBFTOrdersWhileABurstIsPropagated(t *testing.T) {
	testenv.Campaign(t)
	got := simulateStress(t, "rbft", "f: 2, topology: t1-site, clients: 4096, workload: {request_bytes: 300B, timeout: 1h}",
		"window: {warmup: 0s, measure: 2s, cooldown: 0s}")
	require.Greater(t, got.Committed, int64(2000))
	require.Zero(t, got.ViewChanges)
}

// The root of Kauri's tree crashes while it alone has the outstanding requests. The clients must retransmit while the
// replicas are still waiting for the root. The crash precedes the first commit, because idle replicas would not be
// waiting for the root and would need a second timeout.
func TestKauriServesAllClientsOneTimeoutAfterACrash(t *testing.T) {
	for seed := 1; seed <= 4; seed++ {
		got := simulateStress(t, "kauri", "clients: 16, workload: {think: 50ms, timeout: 1h}, faults: [{kind: crash, at: 35ms, nodes: [0]}]",
			"window: {warmup: 1235ms, measure: 1s, cooldown: 0s}", fmt.Sprint("seed: ", seed))
		require.Greater(t, got.Committed, int64(100), "seed %d", seed)
	}
}

// The primary needs minutes to send its queued requests, although probes return within seconds. Once the timeouts have
// adapted, ZLight must not abort.
func TestZLightDoesNotAbortWhileLargeRequestsAreSent(t *testing.T) {
	got := simulateStress(t, "zlight", "topology: nb-iot, clients: 16, timing: fixed, workload: {request_bytes: 17kB, timeout: 1h}",
		"window: {warmup: 40m, measure: 2h, cooldown: 0s}")
	require.Greater(t, got.Committed, int64(295), "the link carries 327")
	for _, s := range got.Switches {
		require.Less(t, time.Duration(s.AtS), 40*time.Minute, "only while the timeouts adapt")
	}
}

// The tail floods its own link, so its replies get gradually slower. The clients' timeouts must not adapt to that.
func TestChainLeavesATailThatSlowsDownGradually(t *testing.T) {
	got := simulate(t, `{protocol: chain, topology: lan-25mbit, costs: none, clients: 4, client_hosts: 2, seed: 10000,
  workload: {request_bytes: 12kB, timeout: 1h}, window: {warmup: 0s, measure: 6s, cooldown: 0s},
  adversaries: [{nodes: [3], attack: flood}], checks: {linearizability: false, liveness: false, liveness_bound: 1ms}}`, Options{}).Result
	require.NotEmpty(t, got.Switches)
}

// To sustain the rate, each client must keep six requests outstanding, even though the request latency is close to the
// client's timeout.
func TestRBFTPipelinesOnALongPath(t *testing.T) {
	got := simulate(t, `{protocol: rbft, topology: lan-10ms, clients: 4, duration: 3s, workload: {kind: open, rate: 400/s},
  options: {client_timeout: 200ms, client_timeout_max: 200ms}}`, Options{}).Result
	require.Less(t, time.Duration(got.LatencyMS.P50), 70*time.Millisecond)
}
