// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// Each block reader receives every certified block despite replica faults, and replaying the blocks reproduces the
// certified state root.
func TestReadersReceiveEveryCertifiedBlock(t *testing.T) {
	const n, clients, perClient, block, total = 4, 4, 60, 10, 240
	for _, c := range []struct {
		name   string
		config func(*netsim.Config)
		// adversary, if set, controls replica 2.
		adversary protocols.Adversary
	}{
		{name: "no fault"},
		{name: "a crashed replica", config: withCrash(0, 0, false, 2)},
		{name: "a restart", config: withCrash(50*time.Millisecond, 20*time.Millisecond, false, 2)},
		{name: "a long outage of one replica", config: withCrash(50*time.Millisecond, 150*time.Millisecond, false, 2)},
		{name: "a restart with an empty disk", config: withCrash(50*time.Millisecond, 20*time.Millisecond, true, 2)},
		{name: "all restart", config: withCrash(50*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "a replica that changes requests", adversary: messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
			if b, ok := m.(*smr.Block); ok && len(b.Requests) > 0 {
				bad := *b
				bad.Requests = append([]protocols.Request(nil), b.Requests...)
				bad.Requests[0].Timestamp++
				bad.Requests[0] = *bad.Requests[0].Clone()
				return &bad
			}
			return m
		})},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 3) {
				s := clusterSetup{n: n, f: 1, clients: clients, opsPerClient: perClient, seed: seed, options: fastOptions(), config: c.config}
				s.options["block"] = block
				s.options["snapshot_every"] = 1 + 24*int64(seed%2)
				if c.adversary != nil {
					s.adversaries = map[protocols.NodeID]protocols.Adversary{2: c.adversary}
				}
				s.readers = cluster.AgentsOf(n)
				w := newSimCluster(t, s)
				readers := w.Read(t, block)
				w.finish(t, time.Minute)
				w.Run(t, 2*time.Second)
				verifier := auth.New(auth.NewModelled(7, s.seed+1).Keys(protocols.FirstClient), "", nil)
				for i, r := range readers {
					app := w.App()
					require.Equal(t, uint64(total), r.After(), "seed %d: reader %d", seed, i)
					require.Equal(t, total/block, len(r.Blocks), "seed %d: reader %d", seed, i)
					for k, b := range r.Blocks {
						require.Equal(t, block, len(b.Requests))
						if k > 0 {
							require.Greater(t, b.Applied, r.Blocks[k-1].Applied)
						}
						for j := range b.Requests {
							app.Apply(b.Requests[j].Op, verifier.VerifyApp)
						}
						if app.Version() == b.Applied {
							require.Equal(t, b.Root, app.Root())
						}
					}
				}
			}
		})
	}
}

// All replicas crash while certificate signatures are in transit. Each replica resends its signature when it replays
// its log, so that no block is missing.
func TestReadersMissNoBlockAfterCrashDuringCertification(t *testing.T) {
	for at := 30 * time.Millisecond; at < 34*time.Millisecond; at += 200 * time.Microsecond {
		s := clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 30, options: fastOptions(), config: withCrash(at, 20*time.Millisecond, false, 0, 1, 2, 3)}
		s.options["block"], s.options["snapshot_every"] = 10, 25
		s.readers = cluster.AgentsOf(4)
		w := newSimCluster(t, s)
		readers := w.Read(t, 10)
		w.finish(t, time.Minute)
		w.Run(t, 2*time.Second)
		for i, r := range readers {
			require.Equal(t, 12, len(r.Blocks), "crash at %v: reader %d", at, i)
		}
	}
}

// With one request per block, replicas can be a whole batch of blocks apart. Readers must still receive every block,
// even after all replicas restart.
func TestReadersReceiveAllSingleRequestBlocks(t *testing.T) {
	const clients, perClient, total = 48, 20, 960
	for _, c := range testenv.Sample([]struct {
		name   string
		config func(*netsim.Config)
	}{
		{name: "no fault"},
		{name: "a restart", config: withCrash(20*time.Millisecond, 20*time.Millisecond, false, 2)},
		{name: "all restart", config: withCrash(20*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
	}, 1) {
		t.Run(c.name, func(t *testing.T) {
			for _, every := range []int64{100, 16384} { // requests between snapshots
				s := clusterSetup{n: 4, f: 1, clients: clients, opsPerClient: perClient, options: fastOptions(), config: c.config}
				s.options["block"], s.options["certificates"], s.options["snapshot_every"] = 1, 1024, every
				s.readers = cluster.AgentsOf(4)
				w := newSimCluster(t, s)
				readers := w.Read(t, 1)
				w.finish(t, time.Minute)
				w.Run(t, 10*time.Second)
				for i, r := range readers {
					require.Equal(t, total, len(r.Blocks), "reader %d", i)
				}
			}
		})
	}
}

// A replica that replays its log signs only the last few blocks, which may still lack a certificate.
func TestLogReplaySignsOnlyRecentBlocks(t *testing.T) {
	const total, span = 400, 4
	s := clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: total / 4, options: fastOptions(), config: withCrash(60*time.Millisecond, 20*time.Millisecond, false, 2)}
	s.options["block"] = 1
	s.readers = cluster.AgentsOf(4)
	signed := map[uint64]int{} // how often replica 2 signed a block
	s.adversaries = map[protocols.NodeID]protocols.Adversary{2: messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*smr.Certify); ok {
			signed[c.Applied]++
		}
		return m
	})}
	w := newSimCluster(t, s)
	w.finish(t, time.Minute)
	again := 0
	for _, n := range signed {
		again += n - 1
	}
	require.Greater(t, len(signed), 40)
	require.Positive(t, again)
	require.LessOrEqual(t, again, span)
}

// A reader that starts after the first blocks were pruned fetches a certified state and then every later block, despite
// silent or Byzantine replicas.
func TestALateReaderGetsTheState(t *testing.T) {
	// Only some certificates cover the full state. With this number of requests, the last certificate is not one of
	// them.
	const perClient, clients = 98, 4
	state := func(change func(c *smr.StateChunk)) protocols.Adversary {
		return messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*smr.StateChunk); ok {
				bad := *c
				change(&bad)
				return &bad
			}
			return m
		})
	}
	for _, c := range testenv.Sample([]struct {
		name   string
		config func(*netsim.Config)
		// adversary, if set, controls replica 2.
		adversary protocols.Adversary
	}{
		{name: "no fault"},
		{name: "a crashed replica", config: withCrash(0, 0, false, 2)},
		{name: "all restart", config: withCrash(60*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "a replica with another state", adversary: state(func(c *smr.StateChunk) { c.Digest[0] ^= 1 })},
		{name: "a replica that corrupts the state", adversary: state(func(c *smr.StateChunk) {
			c.Data = append([]byte(nil), c.Data...)
			c.Data[len(c.Data)/2] ^= 1
		})},
		{name: "a replica that overstates the chunk count", adversary: state(func(c *smr.StateChunk) { c.Chunks++ })},
	}, 3) {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 6) {
				s := clusterSetup{n: 4, f: 1, clients: clients, opsPerClient: perClient, seed: seed, options: fastOptions(), config: c.config}
				s.options["block"] = 1
				if c.adversary != nil {
					s.adversaries = map[protocols.NodeID]protocols.Adversary{2: c.adversary}
				}
				s.readers = cluster.AgentsOf(1)
				w := newSimCluster(t, s)
				r := w.ReadLate(t, 1, w.Entry.Outstanding, 50*time.Millisecond)
				w.finish(t, time.Minute)
				w.Run(t, 20*time.Second)
				require.Equal(t, uint64(clients*perClient), r.App.Version(), "seed %d", seed)
				require.Positive(t, r.Restored, "seed %d: the reader must restore a state", seed)
			}
		})
	}
}
