// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Two segments of 1,448 bytes and their acknowledgement take 3,052 bytes, plus three times the framing.
func TestPlainChannelCarriesHeadersAndAcknowledgementsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		pairs   int
		framing int64
		double  bool
		mbps    float64
	}{
		"one pair":      {pairs: 1, mbps: 10 * 2896.0 / 3166},
		"three pairs":   {pairs: 3, mbps: 10 * 2896.0 / 3166},
		"large framing": {pairs: 1, framing: 200, mbps: 10 * 2896.0 / 3652},
		"double speed":  {pairs: 1, double: true, mbps: 20 * 2896.0 / 3166},
	} {
		top := loadTopology(t, "site-2.4ghz")
		top.Channels[0] = topology.Channel{
			Name: "wifi", Plain: true, Rate: 10e6, Queue: 100_000, Framing: c.framing, DoubleSpeed: c.double,
		}
		s := newTestSim(t, Config{Transport: TCP, Topology: top})
		var a arrivalRecorder
		for i := range c.pairs {
			s.addStubNode(2*i, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
				bulk := &msg{tag: tagPrepare, Data: make([]byte, 25_000)}
				for range 600 {
					p.env.Send(protocols.NodeID(2*i+1), bulk)
				}
			}})
			s.addStubNode(2*i+1, &stubNode{receive: a.receive})
		}
		const window = 5 * time.Second
		used := s.run(window).Channels[0]
		require.InEpsilon(t, c.mbps, float64(len(a.times))*0.2/window.Seconds(), 0.025, name)
		require.InEpsilon(t, int64(window), used.Airtime, 0.01, name)
		require.Positive(t, used.Dropped, name)
	}
}

func TestTokenBucketPassesABurstAndRefills(t *testing.T) {
	n := newNIC(8e9, 10, 250) // one byte per ns
	for _, c := range [][2]int64{{0, 0}, {0, 0}, {0, 50}, {0, 150}, {1000, 1000}, {1000, 1000}, {1000, 1050}} {
		require.Equal(t, c[1], n.servePacket(c[0], 90))
	}
}
