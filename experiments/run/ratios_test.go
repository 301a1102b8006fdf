// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Without faults, an RBFT node measures equal throughput for its instances. A primary that delays requests makes the
// master instance slower until that primary is replaced.
func TestRatiosOfMonitoredInstances(t *testing.T) {
	testenv.Campaign(t)
	const base = `
protocol: rbft
workload: {app: micro, kind: open, rate: 2k/s}
clients: 16
options: {period: 500ms, grace: 500ms}
window: {warmup: 0s, measure: 3s, cooldown: 0s}
checks: {linearizability: false}
`
	out := simulate(t, base, Options{})
	require.GreaterOrEqual(t, len(out.Result.Ratios), 5)
	for _, r := range out.Result.Ratios {
		require.InDelta(t, r.Backup, r.Master, 20)
		require.Zero(t, r.View)
	}
	out = simulate(t, base+"adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 1000}}]\n", Options{})
	require.InDelta(t, 0.6, float64(out.Result.Ratios[0].Master)/float64(out.Result.Ratios[0].Backup), 0.1)
	last := out.Result.Ratios[len(out.Result.Ratios)-1]
	require.InDelta(t, last.Backup, last.Master, 20)
	require.EqualValues(t, 1, last.View)
}
