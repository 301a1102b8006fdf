// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// A node accepts an epoch only once at least one correct committee member has announced it.
func TestEpochNeedsQuorumOfAnnouncements(t *testing.T) {
	w := paperSimulation(t, 8)
	w.config.Committee, w.config.Faulty = protocols.Group{100, 101, 102, 103}, 1
	w.run(3)
	n := w.nodes[0]
	e := &Epoch{Number: 1, First: 6, Members: protocols.Replicas(7), Sources: w.config.Genesis.Sources}
	other := &Epoch{Number: 1, First: 6, Members: protocols.Replicas(6), Sources: w.config.Genesis.Sources}
	n.onEpoch(5, e)
	n.onEpoch(100, e)
	n.onEpoch(100, e)
	require.Len(t, n.plans, 1, "one committee member is not a quorum, and non-members do not count")
	n.onEpoch(100, other)
	n.onEpoch(101, e)
	require.Len(t, n.plans, 1, "only a member's latest announcement counts")
	require.Len(t, n.announcements, 2)
	n.onEpoch(102, e)
	require.Len(t, n.plans, 2)
	require.Empty(t, n.announcements)
	require.True(t, n.plan(5).Has(7))
	require.False(t, n.plan(6).Has(7))
	n.onEpoch(100, e)
	n.onEpoch(101, e)
	require.Len(t, n.plans, 2, "an epoch is installed only once")

	// A node that receives an epoch after its start becomes inactive.
	late := w.nodes[1]
	late.Announce(&Epoch{Number: 1, First: 2, Members: protocols.Replicas(8)})
	require.True(t, late.inactive)
}

// An evicted node stops receiving updates, and an admitted node receives them from its first epoch on.
func TestJoinAndLeave(t *testing.T) {
	w := paperSimulation(t, 12)
	w.updatesPerRound, w.updateSize = 5, 50
	w.config.Genesis.Members = protocols.Replicas(11)
	// Node 6 crashes, and restarts before the epoch that removes it is announced.
	w.net.Faults = []netsim.Fault{{
		Kind: netsim.FaultCrash, At: w.config.Start.Add(2 * w.config.Round), For: 3 * w.config.Round,
		Nodes: []protocols.NodeID{6},
	}}
	w.run(6)
	require.Equal(t, []string{"6 unresponsive in 2"}, w.verdicts())
	w.events = nil
	e := w.config.Genesis.Next(8, []protocols.NodeID{3, 6}, []protocols.NodeID{11})
	for _, n := range w.nodes {
		n.Announce(e)
	}
	w.run(12)
	again := e.Next(14, nil, []protocols.NodeID{6})
	for _, n := range w.nodes {
		n.Announce(again)
	}
	w.run(25)
	require.Empty(t, w.events)
	require.Greater(t, w.deliveryRatio(15, 18, func(id protocols.NodeID) bool { return id == 6 }), 0.9)
	for u, rounds := range w.deliveryDelay[11] {
		require.True(t, rounds == 0 || u/w.updatesPerRound+int(rounds)-1 >= 8, "delivered before admission")
	}
	require.Greater(t, w.deliveryRatio(9, 12, func(id protocols.NodeID) bool { return id == 11 }), 0.9)
	require.Greater(t, w.deliveryRatio(0, 4, func(id protocols.NodeID) bool { return id == 3 }), 0.9)
	require.Zero(t, w.deliveryRatio(9, 12, func(id protocols.NodeID) bool { return id == 3 }))
	require.Greater(t, w.deliveryRatio(0, 12, func(id protocols.NodeID) bool {
		return id != 3 && id != 6 && id != 11
	}), 0.99)
}

// The real hash schemes and the published buffermap lead to the same verdict as the modelled ones.
func TestRealHashSchemesDetectDroppedUpdate(t *testing.T) {
	skipIfShort(t)
	for name, buffermap := range map[string]string{"modexp-512": "hash", "ristretto255": "mac"} {
		t.Run(name, func(t *testing.T) {
			if name == "modexp-512" {
				testenv.Campaign(t)
			}
			w := paperSimulation(t, 8)
			w.updatesPerRound, w.updateSize = 2, 20
			var err error
			w.config.Scheme, err = sethash.New(name)
			require.NoError(t, err)
			w.config.Buffermap, err = sethash.NewBuffermap(buffermap, w.config.Scheme)
			require.NoError(t, err)
			w.setAttack(5, "drop")
			w.run(10)
			require.Len(t, w.verdicts(), 1)
			require.Contains(t, w.verdicts()[0], "5 unbalanced")
			require.Greater(t, w.deliveryRatio(1, 5, nil), 0.9)
		})
	}
}

func TestColludingAnnouncersStayWithinTheBound(t *testing.T) {
	w := paperSimulation(t, 8)
	w.config.Committee, w.config.Faulty = protocols.Group{100, 101, 102, 103, 104, 105, 106}, 2
	w.run(1)
	n := w.nodes[0]
	for number := range uint64(20) {
		e := &Epoch{Number: number + 1, First: 6, Members: protocols.Replicas(7)}
		n.onEpoch(100, e)
		n.onEpoch(101, e)
	}
	require.Len(t, n.announcements, 1)
	require.Len(t, n.plans, 1)
}
