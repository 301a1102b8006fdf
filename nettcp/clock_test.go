// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// TestClockJumps moves one replica's wall clock forward and back by an hour or more under load. After each jump, that
// replica must accept connections from a restarted peer.
func TestClockJumps(t *testing.T) {
	testenv.Slow(t)
	// Use a long timeout, so that a busy test machine does not cause a view change.
	c := newCluster(t, 4, map[string]int64{"view_change_timeout": int64(20 * time.Second)}, 8)
	c.storageDir = t.TempDir()
	log := c.captureLog()
	var off atomic.Int64
	x := &progressTracker{heights: make(map[protocols.NodeID]uint64), views: make(map[protocols.NodeID]uint64)}
	for i := range 4 {
		require.NoError(t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
	}
	odd := func(cfg *Config) {
		x.observe(cfg)
		cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(off.Load())) }
	}
	for i := range 4 {
		if i == 2 {
			c.start(i, odd)
		} else {
			c.start(i, x.observe)
		}
	}
	d := c.startClients(0, 1<<30, 64)
	awaitProgress := func(what string) {
		before := x.allHeights()
		testenv.Eventually(t, what, func() bool {
			for i, at := range x.allHeights() {
				if at <= before[i] {
					return false
				}
			}
			return true
		})
	}
	awaitProgress("the load is under way")
	h := c.hosts[2]
	env := h.replica.lanes[0].wrappedEnv
	for i, jump := range []time.Duration{time.Hour, -2 * time.Hour} {
		off.Add(int64(jump))
		require.InDelta(t, time.Duration(off.Load()), env.Clock().Sub(protocols.Time(time.Now().UnixNano())), float64(time.Minute), "nodes must read the configured clock")
		testenv.Eventually(t, "the jump is detected", func() bool { return h.Stats().ClockJumps == uint64(i+1) })
		awaitProgress("all replicas make progress")
		c.stop(c.hosts[3])
		c.start(3, x.observe)
		awaitProgress("all replicas make progress after the restart")
		testenv.Eventually(t, "the restarted replica is connected", func() bool { return c.hosts[3].Connected() == 3 })
	}
	c.stop(d.host)
	require.Zero(t, h.Stats().Refused, "the certificates stay valid despite the jumps")
	require.Equal(t, 2, strings.Count(log.String(), "the wall clock jumped"))
	for i, h := range c.hosts {
		s := h.Stats()
		if i != 2 {
			require.Zero(t, s.ClockJumps)
		}
		require.Zero(t, x.view(protocols.NodeID(i)), "no primary was suspected")
	}
}
