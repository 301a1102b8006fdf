// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

type coalescing struct{ protocols.Application }

func (coalescing) CoalescesBlocks() bool { return true }

// The reader checks that the blocks have no gap and lead to the certified roots.
func TestCoalescedBlocksReachReaders(t *testing.T) {
	const clients = 24
	restart := []netsim.Fault{{Kind: netsim.FaultCrash, At: protocols.Time(time.Second), For: time.Second, Nodes: protocols.Replicas(4)}}
	for _, entry := range []protocols.Entry{pbft.Protocol(), rbft.Protocol()} {
		for _, c := range []struct {
			name               string
			perClient, opBytes int
			certificates       int64
			begin              time.Duration
			faults             []netsim.Fault
			restores           bool
		}{
			{"live", 20, 16, 1024, 1, nil, false},
			{"few certificates", 2, 16, 8, 1, nil, false},
			{"large requests", 2, 100 << 10, 1024, 1, nil, false},
			{"after a restart", 20, 16, 1024, 5 * time.Second, restart, false},
			{"after pruning", 20, 16, 64, 5 * time.Second, nil, true},
		} {
			t.Run(fmt.Sprint(entry.Name, "/", c.name), func(t *testing.T) {
				w := cluster.New(t, cluster.Setup{
					Entry: entry, Clients: clients, PerClient: c.perClient, OpBytes: c.opBytes, Readers: cluster.AgentsOf(1),
					Options: map[string]int64{"block": 1, "certificates": c.certificates, "pipeline": 1, "checkpoint": 8, "snapshot_every": 100},
					App:     func() protocols.Application { return coalescing{micro.New(micro.Config{ReplyBytes: 8})} },
					Config:  func(cfg *netsim.Config) { cfg.Faults = c.faults },
				})
				r, blocks, total := w.ReadLate(t, 1, w.Entry.Outstanding, c.begin), 0, clients*c.perClient
				deliver := r.Deliver
				r.Deliver = func(c *smr.Certificate, requests []protocols.Request, tree *smr.BlockTree) {
					blocks++
					deliver(c, requests, tree)
				}
				require.True(t, w.Answered(t, time.Minute, total))
				w.Run(t, 30*time.Second)
				require.EqualValues(t, total, r.App.Version())
				require.Equal(t, c.restores, r.Restored > 0)
				require.Less(t, blocks, total*3/4)
			})
		}
	}
}
