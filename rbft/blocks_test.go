// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/test/cluster"
)

// Readers receive certified blocks that contain request bodies, not identifiers.
func TestReadersReceiveCertifiedBlocks(t *testing.T) {
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Clients: 4, PerClient: 30, Options: map[string]int64{"block": 10}, Readers: cluster.AgentsOf(4),
	})
	readers := w.Read(t, 10)
	require.True(t, w.Answered(t, time.Minute, 120))
	w.Run(t, time.Second)
	for _, r := range readers {
		app := w.App()
		require.Equal(t, 12, len(r.Blocks))
		for _, b := range r.Blocks {
			for i := range b.Requests {
				app.Apply(b.Requests[i].Op, nil)
			}
			require.Equal(t, b.Root, app.Root())
		}
	}
}

// A reader that needs pruned blocks receives a snapshot instead.
func TestALateReaderGetsTheState(t *testing.T) {
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Clients: 4, PerClient: 50, Options: map[string]int64{"block": 1}, Readers: cluster.AgentsOf(1),
	})
	r := w.ReadLate(t, 1, w.Entry.Outstanding, time.Second)
	require.True(t, w.Answered(t, time.Minute, 200))
	w.Run(t, 20*time.Second)
	require.Equal(t, uint64(200), r.App.Version())
	require.Positive(t, r.Restored)
}
