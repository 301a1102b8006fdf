// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// requireFirstInstanceServes requires that the first instance of a composition served at least 95 % of the requests.
func requireFirstInstanceServes(t *testing.T, r *result.Result) {
	t.Helper()
	require.Empty(t, r.Safety.Violations)
	require.NotNil(t, r.Instances[0].Share)
	require.GreaterOrEqual(t, r.Instances[0].Share.Float(), 0.95, "switches: %+v", r.Switches)
}

func TestQuorumServesTheMarketplaceBehindOneGateway(t *testing.T) {
	for _, c := range []struct {
		app        string
		f, devices int
	}{{"registrations", 1, 4}, {"auctions", 2, 32}, {"savs", 1, 32}, {"channels", 5, 128}} {
		t.Run(c.app, func(t *testing.T) {
			if c.f > 1 {
				testenv.Campaign(t)
			}
			const text = "{protocol: quorum, topology: t1-site, f: %d, clients: %d, workload: {app: %s}, gateways: {count: 1}, duration: 4s}"
			r := simulate(t, fmt.Sprintf(text, c.f, c.devices, c.app), Options{}).Result
			requireFirstInstanceServes(t, r)
			require.Zero(t, r.InstanceChanges)
		})
	}
}

// Sending a large batch to all replicas takes longer than two message delays. Quorum must wait that long instead of
// aborting.
func TestQuorumWaitsLongerForLargeRequests(t *testing.T) {
	r := simulate(t, `{protocol: quorum, topology: t1-site, f: 2, clients: 2, workload: {request_bytes: 500kB}, gateways: {count: 1, delay: 1s, patience: 10s},
		duration: 5s}`, Options{}).Result
	requireFirstInstanceServes(t, r)
	require.Zero(t, r.InstanceChanges)
}

func TestChainKeepsUpWithPBFTOnSignedTransactions(t *testing.T) {
	testenv.Campaign(t)
	const text = `{protocol: %s, topology: lan, costs: pi4, clients: 4096, workload: {app: channels}, checks: {linearizability: false},
		window: {warmup: 500ms, measure: 500ms, cooldown: 0s}}`
	pbft := simulate(t, fmt.Sprintf(text, "pbft"), Options{}).Result
	chain := simulate(t, fmt.Sprintf(text, "chain"), Options{}).Result
	requireFirstInstanceServes(t, chain)
	require.GreaterOrEqual(t, 10*chain.Committed, 9*pbft.Committed)
}
