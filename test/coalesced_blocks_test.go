// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

type coalescingApp struct{ protocols.Application }

func (coalescingApp) CoalescesBlocks() bool { return true }

// Several blocks are coalesced into one. Readers must still receive blocks without gaps, and executing the blocks must
// give the certified state roots.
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
					App:     func() protocols.Application { return coalescingApp{micro.New(micro.Config{ReplyBytes: 8})} },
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

// rootRecorder records the versions whose roots were computed.
type rootRecorder struct {
	coalescer
	versions map[uint64]bool
}

type coalescer interface {
	protocols.Application
	CoalescesBlocks() bool
}

func (a rootRecorder) Root() protocols.Digest {
	a.versions[a.Version()] = true
	return a.coalescer.Root()
}

// Rollback discards the roots of speculative blocks.
func (a rootRecorder) Rollback(v uint64) error {
	maps.DeleteFunc(a.versions, func(version uint64, _ bool) bool { return version > v && version <= a.Version() })
	return a.coalescer.Rollback(v)
}

func TestStoreRootsAreComputedOnlyForBatchesAndCheckpoints(t *testing.T) {
	app := kvstore.App("last", func(tx *kvstore.Tx, op []byte) []byte { tx.Put("last", op); return nil }, nil, nil)
	for name, pipeline := range map[string]string{
		"chain": "pbft_pipeline", "quorum": "pbft_pipeline", "rbft": "pipeline", "xpaxos": "pipeline",
	} {
		for block := range int64(2) {
			t.Run(fmt.Sprint(name, "/block=", block), func(t *testing.T) {
				entry, err := catalog.Protocols().Lookup(name)
				require.NoError(t, err)
				roots, events := make(map[uint64]bool), new(cluster.Events)
				w := cluster.New(t, cluster.Setup{
					Entry: *entry, Clients: 24, PerClient: 20,
					Options: map[string]int64{"block": block, pipeline: 1},
					App: func() protocols.Application {
						return rootRecorder{app.NewApplication(nil, nil, protocols.Options{}).(coalescer), roots}
					},
					Config: func(c *netsim.Config) {
						// Quorum batches requests only in its Backup protocol, so crash a replica to force the switch.
						if events.Watch(c); name == "quorum" {
							c.Faults = []netsim.Fault{cluster.Crash(1, 0, 3)}
						}
					},
				})
				require.True(t, w.Answered(t, time.Minute, w.Want()))
				w.Run(t, time.Second)
				require.Less(t, len(roots), w.Want()/4)
				require.Equal(t, block > 0, roots[uint64(w.Want())], "the last request ends a block")
				delete(roots, 0)
				for _, e := range *events {
					if e.Note == smr.Certified || e.Kind == protocols.EventFinal && e.Root {
						delete(roots, e.Index)
					}
				}
				require.Empty(t, roots)
			})
		}
	}
}
