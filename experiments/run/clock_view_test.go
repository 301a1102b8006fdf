// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// Ledger time must keep advancing after one replica has restarted and another has crashed. Every tick then needs the
// clocks of all remaining replicas, including the restarted one.
func TestClocksFollowTheirReplicas(t *testing.T) {
	for _, protocol := range portalProtocols {
		t.Run(protocol, func(t *testing.T) {
			s := portalScenario(t, "protocol="+protocol, "clients=2", "client_hosts=1", "window={warmup: 0s, measure: 30s}",
				"workload={app: market, mix: {transfer: 1}, think: 1h, options: {tick: 1s}}",
				"faults=[{kind: crash, nodes: [2], at: 2s, for: 5s}, {kind: crash, nodes: [0], at: 12s}]")
			require.NoError(t, s.Resolve(Catalog()))
			x := newRun(s, Options{})
			require.NoError(t, x.build(Catalog()))
			require.NoError(t, x.Sim.Run(protocols.Time(30*time.Second)))
			for _, clock := range x.workload.Agents[1:] {
				require.Greater(t, clock.View.Load().Reading, uint64(28_000))
			}
		})
	}
}

func TestClocksKeepTheirViewsWhenMembersChange(t *testing.T) {
	for _, protocol := range []string{"pbft", "quorum"} {
		s, err := scenario.Parse("members", []byte(`{topology: site-2.4ghz, clients: 2, window: {warmup: 0s, measure: 20s},
			workload: {app: market, mix: {transfer: 1}, think: 1h, options: {tick: 1s}},
			membership: {changes: [{at: 3s, join: [4], leave: [0]}, {at: 9s, join: [5], leave: [1]}]}}`), "protocol="+protocol)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		x := newRun(s, Options{})
		require.NoError(t, x.build(Catalog()))
		require.NoError(t, x.Sim.Run(protocols.Time(20*time.Second)))
		require.Equal(t, 2, x.Changed(), protocol)
		for _, clock := range x.workload.Agents[2:4] {
			require.Greater(t, clock.View.Load().Reading, uint64(18_000), protocol)
		}
	}
}
