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

// Each agent gets every certified block, whatever happens to its replica, and what it gets
// leads to the certified state.
func TestReaders(t *testing.T) {
	const n, clients, perClient, block, total = 4, 4, 60, 10, 240
	for _, c := range []struct {
		name   string
		config func(*netsim.Config)
		liar   protocols.Adversary // replica 2
	}{
		{name: "no fault"},
		{name: "a dead replica", config: crash(0, 0, false, 2)},
		{name: "a restart", config: crash(50*time.Millisecond, 20*time.Millisecond, false, 2)},
		{name: "a replica that was away", config: crash(50*time.Millisecond, 150*time.Millisecond, false, 2)},
		{name: "a restart with an empty disk", config: crash(50*time.Millisecond, 20*time.Millisecond, true, 2)},
		{name: "all restart", config: crash(50*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "a replica that changes requests", liar: lie(func(m protocols.WireMessage) protocols.WireMessage {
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
				s := setup{n: n, f: 1, clients: clients, perClient: perClient, seed: seed, options: quick(), config: c.config}
				s.options["block"] = block
				s.options["snapshot_every"] = 1 + 24*int64(seed%2)
				if c.liar != nil {
					s.adversaries = map[protocols.NodeID]protocols.Adversary{2: c.liar}
				}
				s.readers = cluster.AgentsOf(n)
				w := newWorld(t, s)
				readers := w.Read(t, block)
				w.finish(t, time.Minute)
				w.Run(t, 2*time.Second)
				judge := auth.New(auth.NewModelled(7, s.seed+1).Keys(protocols.FirstClient), "", nil)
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
							app.Apply(b.Requests[j].Op, judge.VerifyApp)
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

// All replicas crash at once, with votes for a certificate on their way. Each of them tells its vote
// again when it replays its log, so that no block is missing.
func TestReadersMissNothingThatWasBeingCertified(t *testing.T) {
	for at := 30 * time.Millisecond; at < 34*time.Millisecond; at += 200 * time.Microsecond {
		s := setup{n: 4, f: 1, clients: 4, perClient: 30, options: quick(), config: crash(at, 20*time.Millisecond, false, 0, 1, 2, 3)}
		s.options["block"], s.options["snapshot_every"] = 10, 25
		s.readers = cluster.AgentsOf(4)
		w := newWorld(t, s)
		readers := w.Read(t, 10)
		w.finish(t, time.Minute)
		w.Run(t, 2*time.Second)
		for i, r := range readers {
			require.Equal(t, 12, len(r.Blocks), "crash at %v: reader %d", at, i)
		}
	}
}

// With a certificate for each request, replicas are as many blocks apart as a batch has requests, and a
// reader must get them all, also after an outage of all replicas.
func TestReadersOfShortBlocks(t *testing.T) {
	const clients, perClient, total = 48, 20, 960
	for _, c := range testenv.Sample([]struct {
		name   string
		config func(*netsim.Config)
	}{
		{name: "no fault"},
		{name: "a restart", config: crash(20*time.Millisecond, 20*time.Millisecond, false, 2)},
		{name: "all restart", config: crash(20*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
	}, 1) {
		t.Run(c.name, func(t *testing.T) {
			for _, every := range []int64{100, 16384} { // requests between snapshots
				s := setup{n: 4, f: 1, clients: clients, perClient: perClient, options: quick(), config: c.config}
				s.options["block"], s.options["certificates"], s.options["snapshot_every"] = 1, 1024, every
				s.readers = cluster.AgentsOf(4)
				w := newWorld(t, s)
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

// A replica that replays its log signs the blocks that may still lack a certificate, and not thousands.
func TestReplayedBlocksAreSignedSparingly(t *testing.T) {
	const total, span = 400, 4
	s := setup{n: 4, f: 1, clients: 4, perClient: total / 4, options: quick(), config: crash(60*time.Millisecond, 20*time.Millisecond, false, 2)}
	s.options["block"] = 1
	s.readers = cluster.AgentsOf(4)
	signed := map[uint64]int{} // how often replica 2 signed a block
	s.adversaries = map[protocols.NodeID]protocols.Adversary{2: lie(func(m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*smr.Certify); ok {
			signed[c.Applied]++
		}
		return m
	})}
	w := newWorld(t, s)
	w.finish(t, time.Minute)
	again := 0
	for _, n := range signed {
		again += n - 1
	}
	require.Greater(t, len(signed), 40)
	require.Positive(t, again)
	require.LessOrEqual(t, again, span)
}

// A reader that begins when the first blocks are long gone takes the state that a certificate covers, and misses nothing
// from there on. Neither silent nor lying replicas keep it from that.
func TestALateReaderGetsTheState(t *testing.T) {
	const perClient, clients = 98, 4 // not a multiple of what a certificate of a whole state comes after
	state := func(change func(c *smr.StateChunk)) protocols.Adversary {
		return lie(func(m protocols.WireMessage) protocols.WireMessage {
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
		liar   protocols.Adversary // replica 2
	}{
		{name: "no fault"},
		{name: "a dead replica", config: crash(0, 0, false, 2)},
		{name: "all restart", config: crash(60*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "a replica with another state", liar: state(func(c *smr.StateChunk) { c.Digest[0] ^= 1 })},
		{name: "a replica that spoils the state", liar: state(func(c *smr.StateChunk) {
			c.Data = append([]byte(nil), c.Data...)
			c.Data[len(c.Data)/2] ^= 1
		})},
		{name: "a replica that promises more", liar: state(func(c *smr.StateChunk) { c.Chunks++ })},
	}, 3) {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 6) {
				s := setup{n: 4, f: 1, clients: clients, perClient: perClient, seed: seed, options: quick(), config: c.config}
				s.options["block"] = 1
				if c.liar != nil {
					s.adversaries = map[protocols.NodeID]protocols.Adversary{2: c.liar}
				}
				s.readers = cluster.AgentsOf(1)
				w := newWorld(t, s)
				r := w.ReadLate(t, 1, w.Entry.Outstanding, 50*time.Millisecond)
				w.finish(t, time.Minute)
				w.Run(t, 20*time.Second)
				require.Equal(t, uint64(clients*perClient), r.App.Version(), "seed %d", seed)
				require.Positive(t, r.Restored, "seed %d: blocks alone cannot lead there", seed)
			}
		})
	}
}
