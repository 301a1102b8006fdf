// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// A host marks a replica as ready once it has reported an instance. An idle cluster may stay between two instances
// indefinitely, so a replica that restarts then must report the stopped instance.
func TestRestartBetweenInstancesReportsInstance(t *testing.T) {
	w := newTestCluster(t, setup{Entry: shortBackupProtocol(), Clients: 1, PerClient: 2, Config: crash(0, 0, 3)})
	require.True(t, w.Answered(t, time.Minute, w.Want()))
	require.NoError(t, w.Sim.Run(w.Sim.Now().Add(time.Second)))
	require.Equal(t, []uint64{1}, w.backupLengths(0), "the Backup has stopped: %v", w.instanceEvents(0))

	require.NoError(t, w.Sim.Crash(0))
	before := len(w.events.list)
	require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultRecover, At: w.Sim.Now(), Nodes: nodes{0}}))
	require.NoError(t, w.Sim.Run(w.Sim.Now().Add(time.Second)))
	require.True(t, slices.ContainsFunc(w.events.list[before:], func(e recordedEvent) bool {
		return e.node == 0 && e.Numbers == protocols.InstanceBegun{Instance: 2}
	}))
}
