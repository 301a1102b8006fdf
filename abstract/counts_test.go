// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/protocols"
)

// countMACs runs closed-loop clients in lockstep, so that all batches are full. It returns the MAC operations of each
// replica, a client's MAC operations per request, and the number of requests.
func countMACs(t *testing.T, entry protocols.Entry, f, batch, delays int, options map[string]int64, taps adversaries) (replicas []uint64, client uint64, requests int) {
	const each = 20
	clients := 5 * batch
	options["checkpoint"] = 16384
	w := newTestCluster(t, setup{F: f, Entry: entry, Clients: clients, PerClient: each, Options: options, Taps: taps})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: clients * each}, w.commitsByInstance())
	for _, s := range w.Samples {
		require.Equal(t, time.Duration(delays)*hop, s.Finished.Sub(s.Sent))
	}
	stats := w.Sim.Stats()
	macs := func(id protocols.NodeID) uint64 {
		ops := stats.Node(id).Ops
		require.Zero(t, ops[protocols.OpSign]+ops[protocols.OpVerify])
		return ops[protocols.OpMAC] + ops[protocols.OpMACVerify]
	}
	for i := range w.N {
		replicas = append(replicas, macs(protocols.NodeID(i)))
	}
	return replicas, macs(c0) / each, clients * each
}

// This test checks the MACs that each replica processes and each link carries. A pair {x, y} means x MAC operations per
// request plus y per batch.
func TestChainMACCounts(t *testing.T) {
	for f, want := range [][][2]int{
		1: {{1, 2}, {1, 3}, {1, 3}, {1, 2}},
		2: {{1, 3}, {1, 4}, {1, 5}, {0, 6}, {1, 5}, {1, 4}, {1, 3}},
		3: {{1, 4}, {1, 5}, {1, 6}, {1, 7}, {0, 8}, {0, 8}, {1, 7}, {1, 6}, {1, 5}, {1, 4}},
	} {
		if f == 0 {
			continue
		}
		links := [][]int{1: {2, 3, 2}, 2: {3, 5, 6, 6, 5, 3}, 3: {4, 7, 9, 10, 10, 10, 9, 7, 4}}[f]
		for _, batch := range []int{1, 8} {
			t.Run(fmt.Sprintf("f=%d, batch %d", f, batch), func(t *testing.T) {
				carried := make(map[protocols.NodeID]map[int]bool)
				tap := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					macs := 0
					switch m := m.(type) {
					case *chain.Chain:
						macs = len(m.MACs)
						for i := range m.Items {
							macs += len(m.Items[i].Request.Auth) + len(m.Items[i].Answer)
						}
					case *chain.Resp:
						macs = len(m.MACs)
					}
					if carried[env.Self()] == nil {
						carried[env.Self()] = make(map[int]bool)
					}
					carried[env.Self()][macs/protocols.MACSize] = true
					return m
				})
				all := adversaries{}
				for i := range 3*f + 1 {
					all[protocols.NodeID(i)] = tap
				}
				got, client, requests := countMACs(t, chainBackup(), f, batch, 3*f+2, map[string]int64{"chain_batch": int64(batch)}, all)
				for i, w := range want {
					require.EqualValues(t, w[0]*requests+w[1]*requests/batch, got[i], "replica %d", i)
				}
				require.EqualValues(t, 2*f+2, client)
				for j, r := range links {
					macs := r + batch*(max(0, f-j)+max(0, j-2*f+1))
					require.Equal(t, map[int]bool{macs: true}, carried[protocols.NodeID(j)], "link %d to %d", j, j+1)
				}
				require.Equal(t, map[int]bool{f + 1: true}, carried[protocols.NodeID(3*f)], "tail to client")
			})
		}
	}
}

// With batches of b requests, the primary performs 2 + 3f/b MAC operations per request, and the others 2 + 1/b.
func TestZLightMACCounts(t *testing.T) {
	for f := 1; f <= 3; f++ {
		for _, batch := range []int{1, 8} {
			got, client, requests := countMACs(t, azyzzyva(), f, batch, 3, map[string]int64{"zlight_batch": int64(batch)}, nil)
			require.EqualValues(t, 2*requests+3*f*requests/batch, got[0])
			for i := range got[1:] {
				require.EqualValues(t, 2*requests+requests/batch, got[i+1])
			}
			require.EqualValues(t, 6*f+2, client)
		}
	}
}

// This test checks the number of messages and one-way delays per request, with a single client.
func TestMessagesPerRequest(t *testing.T) {
	for f := 1; f <= 3; f++ {
		for _, c := range []struct {
			entry            protocols.Entry
			messages, delays int
			options          map[string]int64
		}{
			{quorumBackup(), 2 * (3*f + 1), 2, map[string]int64{}},
			{azyzzyva(), 1 + 3*f + 3*f + 1, 3, map[string]int64{"zlight_batch": 1}},
			{chainBackup(), 3*f + 2, 3*f + 2, map[string]int64{"chain_batch": 1}},
		} {
			c.options["checkpoint"] = 16384
			w := newTestCluster(t, setup{F: f, Entry: c.entry, Clients: 1, PerClient: 50, Options: c.options})
			w.finish(t, time.Minute)
			sent := uint64(0)
			for _, mt := range w.Sim.Stats().Types {
				sent += mt.Sent
			}
			require.EqualValues(t, 50*c.messages, sent, c.entry.Name)
			for _, s := range w.Samples {
				require.Equal(t, time.Duration(c.delays)*hop, s.Finished.Sub(s.Sent), c.entry.Name)
			}
		}
	}
}
