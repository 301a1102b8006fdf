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

// changing is flat, but its paths take 5 ms from 10 ms on, and 100 µs from 20 ms on.
func changing(jitter time.Duration) *topology.Topology {
	t := flat(2, 250*us, 1e9)
	for _, c := range []struct{ at, delay time.Duration }{{10 * ms, 5 * ms}, {20 * ms, 100 * us}} {
		for from := range t.Places {
			for to := range t.Places {
				p := topology.Path{Floor: int64(c.delay)}
				if jitter > 0 {
					p.Jitter = uniform(jitter)
				}
				t.Changes = append(t.Changes, topology.Change{At: int64(c.at), From: from, To: to, Path: p})
			}
		}
	}
	return t
}

// Packets take the path that there is when they depart. On a connection none overtakes those before it, also when
// the path has become shorter.
func TestPathsChangeWhileARunLasts(t *testing.T) {
	for _, transport := range []Transport{Stream, TCP} {
		s := newStage(t, Config{Transport: transport, Topology: changing(0)})
		var sent, came []protocols.Time
		s.add(0, &puppet{
			start: func(p *puppet, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *puppet, _ protocols.Timer) {
				sent = append(sent, p.env.Now())
				p.env.Send(1, &msg{tag: tagPrepare, Seq: uint64(len(sent))})
				p.env.SetTimer(2*ms, 0, 0) // so that TCP's initial window suffices
			},
		})
		s.addOn(s.host(HostSpec{Place: 1}), 1, &puppet{receive: func(p *puppet, _ *protocols.Envelope, m protocols.Message) {
			came = append(came, p.env.Now())
			require.Equal(t, uint64(len(came)), m.(*msg).Seq, "in order")
		}})
		s.run(40 * ms)
		require.Greater(t, len(came), 15)
		for i, at := range came {
			want := 250 * us
			switch {
			case sent[i] >= protocols.Time(20*ms):
				want = max(100*us, came[i-1].Sub(sent[i]))
			case sent[i] >= protocols.Time(10*ms):
				want = 5 * ms
			}
			require.InDelta(t, float64(want), float64(at.Sub(sent[i])), float64(10*us), "%v: sent at %v", transport, sent[i])
		}
	}
}

func TestModesGiveOneTraceWherePathsChange(t *testing.T) {
	for _, jitter := range []time.Duration{0, 200 * us} {
		for _, transport := range []Transport{Stream, TCP, Datagram} {
			t.Run(fmt.Sprint(jitter, transport), func(t *testing.T) {
				requireOneTrace(t, Config{Transport: transport, Topology: changing(jitter)}, func(cfg Config) string {
					_, st := runShape(t, cfg, 4, 20, 40*ms, nil)
					return st.TraceHash
				})
			})
		}
	}
	topo := changing(0)
	topo.Changes[1].To = 2
	_, err := New(Config{Table: testTable(), Topology: topo})
	require.ErrorContains(t, err, "change 1, at 10000000 ns from place 0 to 2")
}
