// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/test/cluster"
)

type nodes = map[protocols.NodeID]protocols.Adversary

// A leader whose delay is within the allowed turnaround is kept. A slower leader is replaced long before any timeout.
func TestTurnaround(t *testing.T) {
	for share, views := range map[int64][]uint64{40: nil, 300: {1}} { //lint:allow determinism the entries are independent
		e := Protocol()
		options, err := protocols.ResolveOptions(e.Options, nil)
		require.NoError(t, err)
		own, err := protocols.ResolveOptions(e.Attacks[0].Options, map[string]int64{"share": share})
		require.NoError(t, err)
		attacker := e.Attacks[0].New(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}, own, protocols.Group{0})
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{Entry: e, Clients: 4, PerClient: 200, Liars: nodes{0: attacker}, Config: log.Watch})
		w.Finish(t, time.Minute)
		require.Equal(t, views, slices.Compact(log.Of(protocols.EventNewView).At(2).Views()), "%d %%", share)
		for _, blame := range log.Of(protocols.EventSuspect).At(2) {
			require.Contains(t, blame.Note, "turnaround")
		}
	}
}

// A colluding client's requests are padded but validly signed, so the replicas disseminate and answer them.
func TestHeavyRequests(t *testing.T) {
	e := Protocol()
	own, err := protocols.ResolveOptions(e.ClientAttacks[0].Options, map[string]int64{"bytes": 5000})
	require.NoError(t, err)
	var sizes []int
	attacker := e.ClientAttacks[0].New(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4)}, own, protocols.Group{protocols.FirstClient})
	tap := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if po, ok := m.(*PORequest); ok && to == 1 {
			sizes = append(sizes, len(po.Requests[0].Op))
		}
		return m
	})
	w := cluster.New(t, cluster.Setup{Entry: e, Clients: 2, PerClient: 3, Liars: nodes{protocols.FirstClient: attacker}, Taps: nodes{0: tap}})
	w.Finish(t, time.Minute)
	require.Equal(t, []int{5000, 5000, 5000}, sizes)
}

// A leader cannot leave out requests that its matrix makes eligible.
func TestLeaderCannotOmitEligibleRequests(t *testing.T) {
	attacker := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		p, ok := m.(*phases.PrePrepare)
		if !ok {
			return m
		}
		var order Order
		_, err := order.UnmarshalMsg(p.Value.Extra)
		require.NoError(t, err)
		clear(order.UpTo)
		forged := *p
		forged.Value.Extra, err = order.MarshalMsg(nil)
		require.NoError(t, err)
		return &forged
	})
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 2, PerClient: 1, Liars: nodes{0: attacker}, Config: log.Watch})
	w.Finish(t, time.Minute)
	require.EqualValues(t, 1, log.Of(protocols.EventCommitted).At(2)[0].View, "the round of the next leader")
}

// A replica that lost its disk rejoins in a new era, even in an idle cluster. It then introduces requests, and the
// cluster tolerates another crash.
func TestLostDisk(t *testing.T) {
	var log cluster.Events
	var eras []uint64
	tap := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*PORequest); ok {
			eras = append(eras, r.Name.Era)
		}
		return m
	})
	lost := netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(time.Second), For: cluster.Hop, Nodes: protocols.Group{1}, Wipe: true}
	late := cluster.Shift{Begin: 20 * time.Second, Ops: 1}
	w := cluster.New(t, cluster.Setup{
		Entry: Protocol(), Plan: []cluster.Shift{late, {Ops: 3}, late, late, late, late}, Taps: nodes{1: tap}, Config: log.With(lost, cluster.Crash(19*time.Second, 0, 2)),
	})
	w.Finish(t, time.Minute)
	require.True(t, slices.ContainsFunc(log, func(e cluster.Event) bool { return e.Note == protocols.NoteRecovered }))
	require.Len(t, slices.Compact(eras), 2)
}

// The size of authenticators must not affect which batches fit into a slot. No digest covers authenticators, so they
// can differ between replicas.
func TestPaddingDoesNotMoveTheEndOfASlot(t *testing.T) {
	options, err := protocols.ResolveOptions(Protocol().Options, nil)
	require.NoError(t, err)
	o := newOrderer(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options})
	for seq := range uint64(3) {
		o.batchFor(Name{Origin: 1, Seq: seq + 1}).Requests = []protocols.Request{{Auth: make([]byte, maxSlotBytes)}}
	}
	o.preorderedSeqs[1] = 3
	upTo, _, ok := o.selectBatches(o.preorderedSeqs)
	require.True(t, ok)
	require.Equal(t, o.preorderedSeqs, upTo)
}

// A Byzantine replica withholds its batches from the leader, even when asked. The leader fetches them from other
// replicas quickly enough not to be replaced.
func TestWithheldBatchesDoNotDeposeTheLeader(t *testing.T) {
	withhold := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		measured := env.Now() > protocols.Time(600*cluster.Hop) // the round trips are known by then
		if to == 0 && measured && (m.Tag() == TagPORequest || m.Tag() == TagPreordered) {
			return nil
		}
		return m
	})
	for byzantine := protocols.NodeID(1); byzantine < 4; byzantine++ {
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{
			Entry: Protocol(), Clients: 4, PerClient: 100, Liars: nodes{byzantine: withhold}, Config: log.Watch,
		})
		w.Finish(t, time.Minute)
		require.Empty(t, log.Of(protocols.EventSuspect), "replica %d", byzantine)
		for _, s := range w.Samples {
			require.Less(t, s.Finished.Sub(s.Sent), 40*cluster.Hop, "replica %d", byzantine)
		}
	}
}
