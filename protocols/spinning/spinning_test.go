// SPDX-License-Identifier: Apache-2.0

package spinning

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/test/cluster"
)

// The primary changes with every batch. A crashed primary costs one S_timeout and is skipped from then on, even by a
// replica that has restarted.
func TestBlacklist(t *testing.T) {
	var primaries []protocols.NodeID
	taps := map[protocols.NodeID]protocols.Adversary{}
	for _, id := range protocols.Replicas(4) {
		taps[id] = cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*phases.PrePrepare); ok && p.Slot > uint64(len(primaries)) {
				primaries = append(primaries, id)
			}
			return m
		})
	}
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Plan: []cluster.Shift{{Ops: 5}, {Begin: 3 * time.Second, Ops: 3}}, Taps: taps, Options: map[string]int64{"checkpoint": 2, "snapshot_every": 1},
		Config: log.With(cluster.Crash(0, 0, 1), cluster.Crash(2*time.Second, cluster.Hop, 2)),
	})
	w.Finish(t, time.Minute)
	require.Equal(t, []protocols.NodeID{0, 2, 3, 0, 2, 3, 0, 2}, primaries[:8])
	require.Len(t, log.Of(protocols.EventSuspect).At(0), 1)
}

// The blacklist holds the last f skipped primaries.
func TestBlacklistIsBounded(t *testing.T) {
	options, err := protocols.ResolveOptions(Protocol().Options, nil)
	require.NoError(t, err)
	o := newOrderer(&protocols.Config{N: 7, F: 2, Replicas: protocols.Replicas(7), Options: options})
	o.Apply(&phases.Value{Round: 3})
	require.Equal(t, protocols.Group{1, 2}, o.blacklist)
	o.Apply(&phases.Value{Round: 1})
	require.Equal(t, protocols.Group{2, 4}, o.blacklist)
	require.Equal(t, protocols.Group{6, 0, 1, 3, 5}, o.primaryOrder)
	restored := newOrderer(o.Config.Config)
	restored.Load(o.Save())
	require.Equal(t, []any{o.view, o.primaryOrder}, []any{restored.view, restored.primaryOrder})
}

// A primary that delays its proposals by just under S_timeout is never blacklisted, so it keeps delaying every fourth
// batch.
func TestSlowPrimary(t *testing.T) {
	e, set := Protocol(), map[string]int64{"round_timeout": int64(100 * cluster.Hop)}
	options, err := protocols.ResolveOptions(e.Options, set)
	require.NoError(t, err)
	own, err := protocols.ResolveOptions(e.Attacks[0].Options, nil)
	require.NoError(t, err)
	attacker := e.Attacks[0].New(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}, own, protocols.Group{0})
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 12, Options: set, Liars: map[protocols.NodeID]protocols.Adversary{0: attacker}, Config: log.Watch})
	w.Finish(t, time.Minute)
	require.Empty(t, log.Of(protocols.EventSuspect))
	require.Equal(t, (12*5+3*90)*cluster.Hop, time.Duration(w.Samples[11].Finished).Round(cluster.Hop))
}
