// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Thousands of clients on small boards wait longer than a single client would. They must not abort the serving
// instance, and if they all leave Quorum at once, the next instance must make progress.
func TestCompositionsServeThousandsOfClients(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range []string{"compose: [chain, backup]", "protocol: azyzzyva", "protocol: aliph"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			r := simulate(t, fmt.Sprintf("{%s, f: 1, clients: 8192, costs: a53, duration: 3s}", protocol), Options{}).Result
			require.Greater(t, r.Steady.SecondHalfTPS.Float(), 10_000.0, "the first half includes the switch")
		})
	}
}

// The head of the chain crashes and is replaced. Once one client learns of the new epoch, the other clients in the same
// process must switch to that epoch too.
func TestWaitingClientsFollowAReconfiguration(t *testing.T) {
	r := simulate(t, `{protocol: chain, clients: 64, client_hosts: 1, window: {warmup: 500ms, measure: 8s},
  workload: {app: kv, kind: open, arrivals: poisson, rate: 40/s}, faults: [{kind: crash, at: 1900ms, nodes: [0]}],
  membership: {changes: [{at: 2s, join: [4], leave: [0]}]}}`, Options{}).Result
	require.Zero(t, r.TimedOut)
}
