// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// Ordering one request takes 3 ms, so with 50 clients each request is queued for several heartbeat periods. The backups
// must not forward requests because of that wait.
func TestRequestsInALongQueueAreNotForwarded(t *testing.T) {
	sent := make(map[protocols.Tag]int)
	w := newWorld(t, cluster.Setup{Clients: 50, PerClient: 3, Options: options{"batch_max": 1, "pipeline": 1}, Taps: messageCountingHooks(sent)})
	w.World.Finish(t, time.Second)
	require.Greater(t, w.maxLatency(), 120*ms)
	require.Zero(t, sent[TagForward])
	require.Empty(t, w.suspicions)
}

// A burst of requests causes no view change, even if verifying their signatures takes each replica longer than the
// heartbeat timeout.
func TestBurstCausesNoViewChange(t *testing.T) {
	pi4, err := profile.Load("pi4")
	require.NoError(t, err)
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 512, PerClient: 1, Config: func(c *netsim.Config) {
		c.Profile = pi4
		log.Watch(c)
	}})
	w.Finish(t, time.Second)
	require.Empty(t, log.Of(protocols.EventViewChange))
}
