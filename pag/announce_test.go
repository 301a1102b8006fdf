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

// An epoch counts when one correct member of the committee has announced it.
func TestAnnouncements(t *testing.T) {
	w := reference(t, 8)
	w.config.Committee, w.config.Faulty = protocols.Group{100, 101, 102, 103}, 1
	w.run(3)
	n := w.nodes[0]
	e := &Epoch{Number: 1, First: 6, Members: protocols.Replicas(7), Sources: w.config.Genesis.Sources}
	other := &Epoch{Number: 1, First: 6, Members: protocols.Replicas(6), Sources: w.config.Genesis.Sources}
	n.onEpoch(5, e)
	n.onEpoch(100, e)
	n.onEpoch(100, e)
	require.Len(t, n.plans, 1, "one of the committee may lie, and others do not count")
	n.onEpoch(100, other)
	n.onEpoch(101, e)
	require.Len(t, n.plans, 1, "who changes its mind has one voice")
	require.Len(t, n.announced, 2)
	n.onEpoch(102, e)
	require.Len(t, n.plans, 2)
	require.Empty(t, n.announced)
	require.True(t, n.plan(5).Has(7))
	require.False(t, n.plan(6).Has(7))
	n.onEpoch(100, e)
	n.onEpoch(101, e)
	require.Len(t, n.plans, 2, "once is enough")

	// Who learns of an epoch too late stays away until the next.
	late := w.nodes[1]
	late.Announce(&Epoch{Number: 1, First: 2, Members: protocols.Replicas(8)})
	require.True(t, late.away)
}

// A node that was evicted is still, and one that is let in takes part from then on.
func TestJoinAndLeave(t *testing.T) {
	w := reference(t, 12)
	w.updates, w.size = 5, 50
	w.config.Genesis.Members = protocols.Replicas(11)
	// One crashes, and is back when the epoch is announced that removes it.
	w.net.Faults = []netsim.Fault{{Kind: netsim.FaultCrash, At: w.config.Start.Add(2 * w.config.Round), For: 3 * w.config.Round, Nodes: []protocols.NodeID{6}}}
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
	require.Greater(t, w.delivery(15, 18, func(id protocols.NodeID) bool { return id == 6 }), 0.9)
	for u, rounds := range w.got[11] {
		require.True(t, rounds == 0 || u/w.updates+int(rounds)-1 >= 8, "before it was let in")
	}
	require.Greater(t, w.delivery(9, 12, func(id protocols.NodeID) bool { return id == 11 }), 0.9)
	require.Greater(t, w.delivery(0, 4, func(id protocols.NodeID) bool { return id == 3 }), 0.9)
	require.Zero(t, w.delivery(9, 12, func(id protocols.NodeID) bool { return id == 3 }))
	require.Greater(t, w.delivery(0, 12, func(id protocols.NodeID) bool { return id != 3 && id != 6 && id != 11 }), 0.99)
}

// The real groups, and the buffermap as published, give the same as the modelled ones.
func TestSchemes(t *testing.T) {
	long(t)
	for name, buffermap := range map[string]string{"modexp-512": "hash", "ristretto255": "mac"} {
		t.Run(name, func(t *testing.T) {
			if name == "modexp-512" {
				testenv.Campaign(t)
			}
			w := reference(t, 8)
			w.updates, w.size = 2, 20
			var err error
			w.config.Scheme, err = sethash.New(name)
			require.NoError(t, err)
			w.config.Buffermap, err = sethash.NewBuffermap(buffermap, w.config.Scheme)
			require.NoError(t, err)
			w.adversary(5, "drop")
			w.run(10)
			require.Len(t, w.verdicts(), 1)
			require.Contains(t, w.verdicts()[0], "5 unbalanced")
			require.Greater(t, w.delivery(1, 5, nil), 0.9)
		})
	}
}
