// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// measureOneWayDelays sends one small message per period, and returns their sorted one-way delays.
func measureOneWayDelays(t *testing.T, cfg Config, count int, period time.Duration) (delays []time.Duration) {
	cfg.NoRing = true
	s := newTestSim(t, cfg)
	s.addStubNode(0, newBurstSender(count, 1, period, 1, 0))
	s.addStubNode(1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
		delays = append(delays, p.env.Now().Sub(1)-time.Duration(m.(*msg).Seq-1)*period)
	}})
	s.run(time.Duration(count)*period + time.Hour)
	require.Len(t, delays, count)
	slices.Sort(delays)
	return delays
}

func TestDelayKeepsItsQuantilesAtEveryRate(t *testing.T) {
	names := []string{"wifi-good"}
	if testenv.All() {
		names = append(names, "lan", "wifi-busy", "4g", "lte-m")
	}
	for _, name := range names {
		top, err := topology.Load(name)
		require.NoError(t, err)
		path := &top.Paths[0][0]
		path.LossPPM, top.Places[0].Link = 0, topology.Link{}
		median, p99 := time.Duration(path.Quantile(500_000)), time.Duration(path.Quantile(990_000))
		for _, transport := range []Transport{Stream, TCP} {
			for _, c := range []struct {
				period time.Duration
				count  int
			}{{20 * p99, 50_000}, {p99 / 4, 200_000}, {p99 / 40, 1_500_000}} {
				t.Run(fmt.Sprint(name, " ", transport, " ", c.period), func(t *testing.T) {
					d := measureOneWayDelays(t, Config{Transport: transport, Topology: top}, c.count, c.period)
					t.Logf("median %v of %v, p99 %v of %v", d[len(d)/2], median, d[len(d)*99/100], p99)
					require.InEpsilon(t, median, d[len(d)/2], 0.1)
					require.InEpsilon(t, p99, d[len(d)*99/100], 0.2)
				})
			}
		}
	}
}

func TestInjectedJitterKeepsItsMedianAtAHighRate(t *testing.T) {
	d := measureOneWayDelays(t, Config{Faults: []Fault{{Kind: FaultDelay, Jitter: 100 * ms}}}, 100_000, 2*ms)
	require.InEpsilon(t, 51*ms, d[len(d)/2], 0.15)
}

func TestOnlyIndependentJitterReordersCloseDatagrams(t *testing.T) {
	for independent, want := range map[bool]float64{false: 0, true: 0.5} {
		top := jitteredTopology(1, ms, 10*ms, 0)
		top.IndependentJitter = independent
		s := newTestSim(t, Config{Transport: Datagram, Topology: top})
		s.addStubNode(0, newBurstSender(1000, 1, 1, 1, 0))
		var a arrivalRecorder
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.run(time.Second)
		inversions := 0
		for i := 1; i < 1000; i++ {
			if a.seqs[i] < a.seqs[i-1] {
				inversions++
			}
		}
		require.InDelta(t, want, float64(inversions)/1000, 0.05)
	}
}
