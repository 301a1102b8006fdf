// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// monitoredInstance wraps an Instance and reports that the replicas monitor its performance, as they do in R-Aliph.
type monitoredInstance struct{ abstract.Instance }

func (monitoredInstance) Monitored() bool { return true }

func withMonitoredChain(r *scriptedReplica) {
	kind := chain.Kind(0)
	inner := kind.NewInstance
	kind.NewInstance = func(x *abstract.Replica) abstract.Instance { return monitoredInstance{inner(x)} }
	r.entry = abstract.Compose("monitored", "", "", kind, backup.Over(pbft.Protocol(), backup.DefaultQuota))
	r.host, r.config = hostFor(r.t, &r.entry, 1)
}

// A client panics in every step, beginning one step after a stable checkpoint. Its timeout is 500 ms.
func TestMonitoredChainDefersPanicsWhileItDrainsABacklog(t *testing.T) {
	const step = 300 * time.Millisecond
	serveNewClients := func(r *scriptedReplica) {
		r.host.Sends = nil
		for range 2 {
			r.Execute(&requestOf(c0+protocols.NodeID(r.Length()), 1, 1).Request)
		}
	}
	for name, c := range map[string]struct {
		work  func(*scriptedReplica)
		steps int // number of steps until the instance stops
	}{
		"nothing is executed":  {func(*scriptedReplica) {}, 1},
		"checkpoints stall":    {serveNewClients, 4},
		"request is overtaken": {func(r *scriptedReplica) { r.stabilize() }, 5},
		"service in order":     {func(r *scriptedReplica) { serveNewClients(r); r.confirmCheckpoint() }, 8},
	} {
		t.Run(name, func(t *testing.T) {
			r := startReplica(t, withMonitoredChain).stabilize()
			for i := 1; i <= c.steps; i++ {
				r.host.Advance(r, step)
				c.work(r)
				r.deliver(c0+1, &abstract.Panic{Instance: 1, Timestamp: 1, Again: i > 1})
				require.Equal(t, i == c.steps, r.Stopped(), "step %d", i)
			}
		})
	}
}
