// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPBFT runs unmodified PBFT on real sockets.
func TestPBFT(t *testing.T) {
	c := newCluster(t, 4, nil, 16, 3)
	c.startAll()
	a, b := c.startClients(0, 50, 128), c.startClients(1, 20, 0)
	a.wait(t)
	b.wait(t)
	for _, h := range c.hosts {
		s := h.Stats()
		require.Zero(t, s.BadSeal)
		require.Zero(t, s.BadFrame)
		require.Zero(t, s.Refused)
		require.Zero(t, s.Dropped)
	}
	require.LessOrEqual(t, a.host.Stats().Connects, uint64(4*4))
}
