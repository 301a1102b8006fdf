// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/prime"
	"github.com/edgebft/edgebft/protocols/simplex"
	"github.com/edgebft/edgebft/protocols/spinning"
	"github.com/edgebft/edgebft/protocols/tendermint"
	"github.com/edgebft/edgebft/test/cluster"
)

// On 100 kbit/s links, a round takes several times the default timeout. The replicas must adapt their timeouts
// automatically.
func TestRoundTimeoutsAdaptToThinLinks(t *testing.T) {
	for _, e := range []protocols.Entry{
		tendermint.Protocol(), spinning.Protocol(), bullshark.Protocol(), prime.Protocol(),
		simplex.Simplex(), simplex.Minimmit(),
	} {
		t.Run(e.Name, func(t *testing.T) {
			duration := func(options map[string]int64) time.Duration {
				net := cluster.OneHop()
				net.Places[0].Link = topology.Link{Up: 100e3, Down: 100e3, MTU: 1500}
				w := cluster.New(t, cluster.Setup{Entry: e, Clients: 8, PerClient: 20, OpBytes: 4000, Topology: net, Options: options})
				w.Finish(t, time.Hour)
				return time.Duration(w.Samples[len(w.Samples)-1].Finished)
			}
			hour := int64(time.Hour)
			long := duration(map[string]int64{"round_timeout": hour, "resend": hour, "client_timeout": hour})
			require.Less(t, duration(nil), long*10/8)
		})
	}
}
