// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// The caller can deliver held messages in an order that no delay would produce, and can discard them.
func TestManualDeliveryReordersAndDiscards(t *testing.T) {
	s := newTestSim(t, Config{Manual: true})
	got := new(arrivalRecorder)
	s.addStubNode(0, &stubNode{receive: got.receive})
	s.addStubNode(1, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		for seq := range uint64(3) {
			p.send(0, seq, 0)
		}
	}})
	s.run(time.Second)
	require.Empty(t, got.seqs, "nothing arrives by itself")
	held := s.Held()
	require.Len(t, held, 3)
	require.Equal(t, protocols.NodeID(1), held[2].From)
	require.Equal(t, protocols.NodeID(0), held[2].To)
	require.NoError(t, s.Release(held[2].ID))
	s.run(2 * time.Second)
	require.NoError(t, s.Discard(held[0].ID))
	require.NoError(t, s.Release(held[1].ID))
	s.run(3 * time.Second)
	require.Equal(t, []uint64{2, 1}, got.seqs)
	require.Equal(t, []protocols.Time{protocols.Time(time.Second), protocols.Time(2 * time.Second)}, got.times)
	require.Empty(t, s.Held())
	require.ErrorContains(t, s.Release(held[0].ID), "no message with id 1 is held")
}

func TestManualRejectsConflictingSettings(t *testing.T) {
	for _, tc := range []struct {
		cfg  Config
		want string
	}{
		{Config{Priorities: &Priorities{Depth: 1, Messages: 1, Tick: time.Second, Until: 1}}, "both decide"},
		{Config{Transport: Datagram}, `not "datagram"`},
		{Config{Mode: Fast}, "mode Fast"},
		{Config{Streams: StreamsOn}, "forced streams"},
	} {
		tc.cfg.Manual, tc.cfg.Table, tc.cfg.Topology = true, testTable(), flatTopology(1, time.Millisecond, 0)
		_, err := New(tc.cfg)
		require.ErrorContains(t, err, tc.want)
	}
}
