// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// Large clusters are simulated in windows, which changes nothing but the time that it takes.
func TestLargeClustersHaveWindows(t *testing.T) {
	for _, cores := range testenv.Sample([]int{1, 4}, 1) {
		prof := testProfile()
		prof.Cores = cores
		base := Config{Seed: 7, Profile: prof, Topology: jittered(3, 250*us, 100*us, 1e9)}
		whole := base
		whole.windows = windowsNever
		a, before := runShape(t, base, windowsFrom, 3, 20*ms, nil)
		b, after := runShape(t, whole, windowsFrom, 3, 20*ms, nil)
		require.True(t, a.agendas.on)
		require.False(t, b.agendas.on)
		require.Equal(t, after.TraceHash, before.TraceHash, "%d cores", cores)
		require.Equal(t, after.Deliveries, before.Deliveries)
		require.Equal(t, b.samples, a.samples)
	}
}

// A run that goes on in pieces is the same run, wherever windows end.
func TestWindowsGoOn(t *testing.T) {
	hash := func(piece time.Duration) string {
		s, err := newShapeSim(Config{Seed: 3, Profile: testProfile(), Topology: jittered(2, 250*us, 100*us, 1e9), windows: windowsAlways}, 7, 3, nil)
		require.NoError(t, err)
		for at := piece; at <= 12*ms; at += piece {
			require.NoError(t, s.Run(protocols.Time(at)))
			require.Equal(t, protocols.Time(at), s.Now())
		}
		require.True(t, s.agendas.on)
		return s.TraceHash()
	}
	want := hash(12 * ms)
	require.Equal(t, want, hash(1*ms))
	require.Equal(t, want, hash(40*us))
}

// Who hears of a lost message does so although its host may be ahead of the receiver's, and at a time that does not depend on
// where windows end.
func TestLossesInWindows(t *testing.T) {
	hash := func(piece time.Duration) string {
		s := newStage(t, Config{Seed: 1, Profile: testProfile(), Topology: flat(1, 250*us, 1e9), Inbox: 4, windows: windowsAlways})
		var told [2]uint64
		for i := range told {
			s.add(i, &puppet{
				start: func(p *puppet, _ protocols.Boot) {
					for k := range uint64(200) {
						p.ask(protocols.NodeID(1-i), k, 0)
					}
				},
				receive: func(_ *puppet, _ *protocols.Envelope, m protocols.Message) {
					if n, ok := m.(*protocols.Notice); ok && n.Kind == protocols.Lost {
						told[i] += n.Count
					}
				},
			})
		}
		var st Stats
		for at := piece; at <= 2*time.Second; at += piece {
			st = s.run(at)
		}
		require.True(t, s.agendas.on)
		for i := range told {
			lost := st.Nodes[i].Drops[DropInbox]
			require.Positive(t, lost)
			require.Equal(t, st.Nodes[1-i].Drops[DropInbox]+lost, told[i], "both ends are told of both directions")
		}
		return st.TraceHash
	}
	require.Equal(t, hash(2*time.Second), hash(100*us))
}
