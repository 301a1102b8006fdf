// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Each case saturates one kind of link, and then makes its queue serve faster than the topology allows.
func TestOverrunsNameTheLinkThatLeaks(t *testing.T) {
	onChannel := func(c topology.Channel) func(*Config) {
		return func(cfg *Config) {
			cfg.Topology.Channels = []topology.Channel{c}
			cfg.Topology.Places[0].Channel, cfg.Topology.Places[1].Channel = c.Name, c.Name
		}
	}
	slowerChannel := func(s *Sim) { s.cfg.Topology.Channels[0].Rate /= 2 }
	all := []Transport{Stream, Datagram, TCP}
	for link, c := range map[string]struct {
		transports []Transport
		setup      func(*Config)
		leak       func(*Sim)
	}{
		"the link from host0": {
			all, func(c *Config) { c.Topology.Places[0].Link.Up = 2e6 }, func(s *Sim) { s.hosts[0].tx.rate = 2.2e6 },
		},
		"the link to host1": {
			all, func(c *Config) { c.Topology.Places[1].Link.Down = 2e6 }, func(s *Sim) { s.hosts[1].rx.rate = 2.2e6 },
		},
		"channel wifi": {all[2:], onChannel(topology.Channel{Name: "wifi", Rate: 2e6, Queue: 1 << 20}), slowerChannel},
		"channel hub": {
			all[2:], onChannel(topology.Channel{Name: "hub", Rate: 2e6, Queue: 1 << 20, Plain: true}), slowerChannel,
		},
		"the uplink from a": {
			all[2:], func(c *Config) { c.Topology.Places[0].Uplink = constantUplink(2e6, 2e6) },
			func(s *Sim) { s.tcp.uplinks[0].up.rate = topology.ConstantRate(2.2e6) },
		},
		"the uplink to b": {
			all[2:], func(c *Config) { c.Topology.Places[1].Uplink = constantUplink(2e6, 2e6) },
			func(s *Sim) { s.tcp.uplinks[1].down.rate = topology.ConstantRate(2.2e6) },
		},
		"the capacity fault at 5s on node 0": {
			all, func(c *Config) {
				c.Faults = []Fault{
					{Kind: FaultCapacity, Rate: 2e6, For: 5 * time.Second},
					{Kind: FaultCapacity, Rate: 2e6, At: protocols.Time(5 * time.Second)},
				}
			},
			func(s *Sim) { s.faults.upcomingLinkFaults = nil },
		},
	} {
		for _, transport := range c.transports {
			cfg := Config{Transport: transport, Topology: flatTopology(2, ms, 0)}
			c.setup(&cfg)
			s := newTestSim(t, cfg)
			s.addBulkTransfer(0, HostSpec{}, HostSpec{Place: 1})
			s.run(2 * time.Second)
			require.Empty(t, s.Overruns(), "%s over %s", link, transport)
			c.leak(s.Sim)
			s.run(10 * time.Second)
			found := s.Overruns()
			require.Len(t, found, 1, "%s over %s", link, transport)
			require.Equal(t, link, found[0].Link)
		}
	}
}
