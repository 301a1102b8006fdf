// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

// changingTopology returns a topology whose delay is 250 µs at first, 5 ms from 10 ms on, and 100 µs from 20 ms on.
func changingTopology(jitter time.Duration) *topology.Topology {
	t := flatTopology(2, 250*us, 1e9)
	for _, c := range []struct{ at, delay time.Duration }{{10 * ms, 5 * ms}, {20 * ms, 100 * us}} {
		for from := range t.Places {
			for to := range t.Places {
				p := topology.Path{Floor: int64(c.delay)}
				if jitter > 0 {
					p.Jitter = uniformJitter(jitter)
				}
				t.Changes = append(t.Changes, topology.Change{At: int64(c.at), From: from, To: to, Path: p})
			}
		}
	}
	return t
}

// A packet gets the delay that its path has when it departs. Connections stay in order even if the delay decreases.
func TestPathChangesApplyAtDeparture(t *testing.T) {
	for _, transport := range []Transport{Stream, TCP} {
		s := newTestSim(t, Config{Transport: transport, Topology: changingTopology(0)})
		var sent, arrived []protocols.Time
		s.addStubNode(0, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) {
				sent = append(sent, p.env.Now())
				p.env.Send(1, &msg{tag: tagPrepare, Seq: uint64(len(sent))})
				p.env.SetTimer(2*ms, 0, 0) // so that TCP's initial window suffices
			},
		})
		s.addStubNodeOnHost(s.addHost(HostSpec{Place: 1}), 1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
			arrived = append(arrived, p.env.Now())
			require.Equal(t, uint64(len(arrived)), m.(*msg).Seq, "in order")
		}})
		s.run(40 * ms)
		require.Greater(t, len(arrived), 15)
		for i, at := range arrived {
			want := 250 * us
			switch {
			case sent[i] >= protocols.Time(20*ms):
				want = max(100*us, arrived[i-1].Sub(sent[i]))
			case sent[i] >= protocols.Time(10*ms):
				want = 5 * ms
			}
			require.InDelta(t, float64(want), float64(at.Sub(sent[i])), float64(10*us), "%v: sent at %v", transport,
				sent[i])
		}
	}
}

func TestModesAgreeWhenPathsChange(t *testing.T) {
	for _, jitter := range []time.Duration{0, 200 * us} {
		for _, transport := range []Transport{Stream, TCP, Datagram} {
			t.Run(fmt.Sprint(jitter, transport), func(t *testing.T) {
				requireSameTraceInAllModes(t, Config{Transport: transport, Topology: changingTopology(jitter)}, func(cfg Config) string {
					_, st := runPBFTPattern(t, cfg, 4, 20, 40*ms, nil)
					return st.TraceHash
				})
			})
		}
	}
	topo := changingTopology(0)
	topo.Changes[1].To = 2
	_, err := New(Config{Table: testTable(), Topology: topo})
	require.ErrorContains(t, err, "change 1, at 10000000 ns from place 0 to 2")
}
