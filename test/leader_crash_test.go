// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// The first f leaders crash together. The limits follow from the default timeouts, plus 100 ms for messages.
func TestOutageAfterLeadersCrash(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		protocol string
		f        int
		limit    time.Duration
	}{
		{"pbft", 1, 1600 * ms},   // client_timeout + view_change_timeout
		{"pbft", 2, 2100 * ms},   // as for f = 1, plus a quarter of the doubled timeout
		{"rbft", 1, 1350 * ms},   // lambda + one tick
		{"rbft", 2, 2600 * ms},   // as for f = 1, plus half of new_view_timeout and one tick
		{"xpaxos", 1, 1600 * ms}, // request_timeout + 2Δ
		{"xpaxos", 2, 1600 * ms},
	} {
		t.Run(fmt.Sprintf("%s/f=%d", c.protocol, c.f), func(t *testing.T) {
			e, err := catalog.Protocols().Lookup(c.protocol)
			require.NoError(t, err)
			w := cluster.New(t, cluster.Setup{
				Entry: *e, F: c.f, Clients: 2, PerClient: 20, Config: withCrash(30*ms, 0, protocols.Replicas(c.f)...),
			})
			w.Finish(t, time.Minute)
			for _, s := range w.Samples {
				require.Less(t, s.Finished.Sub(s.Sent), c.limit)
			}
		})
	}
}
