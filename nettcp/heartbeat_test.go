// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func TestPeerIsSilentOnlyIfItOwesHeartbeats(t *testing.T) {
	for version, want := range map[uint16]bool{1: false, minHeartbeatVersion: true} {
		p := new(peer)
		p.links[protocols.ClassOrder] = &link{conn: &conn{version: version}}
		require.False(t, p.isSilent(protocols.Time(heartbeatTimeout)))
		require.Equal(t, want, p.isSilent(protocols.Time(heartbeatTimeout+1)))
	}
}

// Replica 3 does not set Config.Height, so it sends no heartbeats. It is connected but silent, like a frozen process.
func TestIdleReplicasNoticeAFrozenPeer(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("waits for the heartbeat timeout; run without -short")
	}
	t.Parallel()
	c := newCluster(t, 4, nil, 1)
	var h *Host
	for i := range 3 {
		h = c.start(i, func(cfg *Config) { cfg.Height = func() uint64 { return 0 } })
	}
	c.start(3)
	testenv.Eventually(t, "all are connected", func() bool { return h.Connected() == 3 })
	testenv.Eventually(t, "only replica 3 is silent", func() bool {
		return h.replicaPeer(3).isSilent(h.elapsed().Add(-heartbeatInterval/10)) && h.Responsive() == 2
	})
	require.Equal(t, 3, h.Connected())
}
