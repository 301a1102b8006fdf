// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// A PBFT request takes exactly five message delays.
func TestDelays(t *testing.T) {
	w := New(t, Setup{Entry: pbft.Protocol(), Clients: 1, PerClient: 20})
	w.Finish(t, time.Second)
	for _, s := range w.Samples {
		require.Equal(t, 5*Hop, s.Finished.Sub(s.Sent))
	}
	stats := w.Sim.Stats()
	require.EqualValues(t, 4*20, stats.Type("REPLY").Sent)
}

// A tap can drop messages, a Byzantine client's operations are not counted, and a client starts at its planned time.
func TestTapsByzantineClientsAndStartTimes(t *testing.T) {
	silent := Hook(func(protocols.Env, protocols.NodeID, protocols.WireMessage) protocols.WireMessage { return nil })
	w := New(t, Setup{
		Entry: pbft.Protocol(), Plan: []Shift{{Ops: 3}, {Begin: 100 * Hop, Ops: 2}, {Ops: 5}},
		Taps:  map[protocols.NodeID]protocols.Adversary{3: silent},
		Liars: map[protocols.NodeID]protocols.Adversary{protocols.FirstClient + 2: silent},
	})
	require.Equal(t, 5, w.Want())
	w.Finish(t, time.Minute)
	require.Equal(t, protocols.Time(100*Hop), w.Samples[3].Sent)
	stats := w.Sim.Stats()
	require.Zero(t, stats.Node(3).Sent[protocols.ClassOrder])
}
