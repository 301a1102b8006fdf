// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// Large clusters are simulated in lookahead windows, with the same results as without them.
func TestLargeClustersUseLookaheadWindows(t *testing.T) {
	for _, cores := range testenv.Sample([]int{1, 4}, 1) {
		prof := testProfile()
		prof.Cores = cores
		base := Config{Seed: 7, Profile: prof, Topology: jitteredTopology(3, 250*us, 100*us, 1e9)}
		whole := base
		whole.windows = windowsNever
		a, before := runPBFTPattern(t, base, minHostsForWindows, 3, 20*ms, nil)
		b, after := runPBFTPattern(t, whole, minHostsForWindows, 3, 20*ms, nil)
		require.True(t, a.windows.enabled)
		require.False(t, b.windows.enabled)
		require.Equal(t, after.TraceHash, before.TraceHash, "%d cores", cores)
		require.Equal(t, after.Deliveries, before.Deliveries)
		require.Equal(t, b.samples, a.samples)
	}
}

// Splitting a run into several Run calls moves the window boundaries, but does not change the trace.
func TestWindowBoundariesDoNotChangeTheTrace(t *testing.T) {
	hash := func(piece time.Duration) string {
		s, err := newPBFTSim(Config{Seed: 3, Profile: testProfile(), Topology: jitteredTopology(2, 250*us, 100*us, 1e9), windows: windowsAlways},
			7, 3, nil)
		require.NoError(t, err)
		for at := piece; at <= 12*ms; at += piece {
			require.NoError(t, s.Run(protocols.Time(at)))
			require.Equal(t, protocols.Time(at), s.Now())
		}
		require.True(t, s.windows.enabled)
		return s.TraceHash()
	}
	want := hash(12 * ms)
	require.Equal(t, want, hash(1*ms))
	require.Equal(t, want, hash(40*us))
}

// The sender is notified of a lost message even if its host has been simulated to a later time than the receiver's. The
// time of the notice does not depend on the boundaries of the lookahead windows.
func TestLossNoticesWithLookaheadWindows(t *testing.T) {
	hash := func(piece time.Duration) string {
		s := newTestSim(t, Config{
			Seed: 1, Profile: testProfile(), Topology: flatTopology(1, 250*us, 1e9), Inbox: 4, windows: windowsAlways,
		})
		var reported [2]uint64
		for i := range reported {
			s.addStubNode(i, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) {
					for k := range uint64(200) {
						p.send(protocols.NodeID(1-i), k, 0)
					}
				},
				receive: func(_ *stubNode, _ *protocols.Envelope, m protocols.Message) {
					if n, ok := m.(*protocols.Notice); ok && n.Kind == protocols.Lost {
						reported[i] += n.Count
					}
				},
			})
		}
		var st Stats
		for at := piece; at <= 2*time.Second; at += piece {
			st = s.run(at)
		}
		require.True(t, s.windows.enabled)
		for i := range reported {
			lost := st.Nodes[i].Drops[DropInbox]
			require.Positive(t, lost)
			require.Equal(t, st.Nodes[1-i].Drops[DropInbox]+lost, reported[i],
				"both ends are notified of losses in both directions")
		}
		return st.TraceHash
	}
	require.Equal(t, hash(2*time.Second), hash(100*us))
}
