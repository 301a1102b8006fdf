// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// chainTraffic runs a fault-free Chain with encoded messages, and returns its traffic by message name.
func chainTraffic(t *testing.T, clients, each int, options map[string]int64) (sent, bytes map[string]uint64) {
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Clients: clients, PerClient: each, Options: options,
		Config: func(c *netsim.Config) { c.Wire = true },
	})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: clients * each}, w.commitsByInstance())
	sent, bytes = map[string]uint64{}, map[string]uint64{}
	for _, x := range w.Sim.Stats().Types {
		sent[x.Name] += x.Sent
		bytes[x.Name] += x.Bytes
	}
	return sent, bytes
}

func TestEdgeChainSendsFewerBytes(t *testing.T) {
	_, plain := chainTraffic(t, 64, 2, nil)
	_, packed := chainTraffic(t, 64, 2, map[string]int64{"edge": 1})
	require.Zero(t, plain["packed CHAIN"]+plain["SHORT-RESP"]+packed["CHAIN"]+packed["CHAIN-RESP"])
	require.Less(t, packed["packed CHAIN"], plain["CHAIN"]*2/3)
	require.Less(t, packed["SHORT-RESP"], plain["CHAIN-RESP"]*2/3)
}

func TestEdgeChainAnnouncesFewerCheckpointsOnlyUnderLoad(t *testing.T) {
	const requests, all = 1024, 1024 / 4 * 12
	options := map[string]int64{"edge": 1, "checkpoint": 4, "history_max": 256}
	light, _ := chainTraffic(t, 1, requests, options)
	require.EqualValues(t, all, light["CHECKPOINT"])
	loaded, _ := chainTraffic(t, 256, requests/256, options)
	require.Less(t, loaded["CHECKPOINT"], uint64(all/3))
}

func TestEdgeChainStabilizesTheLastCheckpointOfABurst(t *testing.T) {
	for _, clients := range []int{200, 204} {
		w := newTestCluster(t, setup{
			Entry: chainBackup(), Clients: clients, PerClient: 1, Options: map[string]int64{"edge": 1, "checkpoint": 4},
		})
		require.NoError(t, w.Sim.Run(protocols.Time(time.Second)))
		require.EqualValues(t, clients, w.replica(3).Stable())
	}
}

func TestChainDropsOversizedAnswers(t *testing.T) {
	head := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*chain.Chain); ok {
			c.Items[0].Answer = make([]byte, 128<<10) // the most that decodes
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Clients: 1, PerClient: 1, Liars: adversaries{0: head},
		Config: func(c *netsim.Config) { c.Wire = true },
	})
	w.finish(t, time.Minute)
	require.Zero(t, w.Sim.Stats().Nodes[3].Received[protocols.ClassOrder].Bytes/(128<<10))
}

func TestEdgeChainAbortsIfTheHeadAnnouncesCheckpointsSelectively(t *testing.T) {
	head := hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if _, ok := m.(*abstract.Checkpoint); ok && to != 1 {
			return nil
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Clients: 4, PerClient: 10, Liars: adversaries{0: head},
		Options: map[string]int64{"edge": 1, "checkpoint": 4, "history_max": 16},
	})
	w.finish(t, time.Minute)
	require.Equal(t, 16, w.commitsByInstance()[1], "no checkpoint becomes stable, so the history fills")
}

func TestEdgeChainRejectsForgedBatchesAndStaleReplies(t *testing.T) {
	entry := chainBackup()
	for name, x := range map[string]struct {
		node    protocols.NodeID
		options map[string]int64
		commits int // in the first instance
	}{
		"forged-chain": {2, map[string]int64{"rate": 1000}, 0},
		"stale-reply":  {3, nil, 10},
	} {
		attack := entry.Attacks[slices.IndexFunc(entry.Attacks, func(a protocols.Attack) bool { return a.Name == name })]
		options, err := protocols.ResolveOptions(attack.Options, x.options)
		require.NoError(t, err)
		config := &protocols.Config{Self: x.node, N: 4, F: 1, Replicas: nodes{0, 1, 2, 3}}
		w := newTestCluster(t, setup{
			Entry: entry, Clients: 2, PerClient: 5, Options: map[string]int64{"edge": 1},
			Liars: adversaries{x.node: attack.New(config, options, nodes{x.node})},
		})
		w.finish(t, time.Minute)
		require.Equal(t, x.commits, w.commitsByInstance()[1], name)
	}
}

func TestChainConfirmsEachBlockOnce(t *testing.T) {
	var plan []clientPlan
	for i := range 5 { // one batch is at each hop
		plan = append(plan, clientPlan{Begin: time.Duration(i) * hop, Ops: 21})
	}
	w := newTestCluster(t, setup{Entry: chainBackup(), Plan: plan, Options: map[string]int64{"block": 10}})
	w.finish(t, time.Minute)
	types := w.Sim.Stats().Types
	confirms := types[slices.IndexFunc(types, func(x netsim.TypeStats) bool { return x.Name == "CONFIRM" })]
	require.EqualValues(t, 10*12, confirms.Sent)
}
