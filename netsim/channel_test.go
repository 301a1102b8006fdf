// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

func loadTopology(t *testing.T, name string) *topology.Topology {
	top, err := topology.Load(name)
	require.NoError(t, err)
	return top
}

// Without neighbouring networks or a bus limit, the expected goodputs come from the ns-3 simulator. The other cases are
// derived from those goodputs or from the bus rate.
func TestChannelBulkGoodput(t *testing.T) {
	for name, c := range map[string]struct {
		topology        string
		pairs           int
		wired, duplex   bool
		neighbours, bus int64
		mbps            float64
	}{
		"one hop":              {topology: "site-2.4ghz", pairs: 1, wired: true, mbps: 58},
		"half duplex":          {topology: "site-2.4ghz", pairs: 1, wired: true, duplex: true, mbps: 58},
		"two hops":             {topology: "site-2.4ghz", pairs: 1, mbps: 28},
		"shared":               {topology: "site-2.4ghz", pairs: 3, mbps: 28},
		"neighbours":           {topology: "site-2.4ghz", pairs: 1, neighbours: 500_000, mbps: 14},
		"5 GHz":                {topology: "site-5ghz", pairs: 1, wired: true, mbps: 284},
		"bus":                  {topology: "site-5ghz", pairs: 1, wired: true, bus: 100e6, mbps: 95},
		"bus, both directions": {topology: "site-5ghz", pairs: 1, wired: true, duplex: true, bus: 100e6, mbps: 95},
	} {
		t.Run(name, func(t *testing.T) {
			top := loadTopology(t, c.topology)
			top.Channels[0].NeighboursPPM = c.neighbours
			s := newTestSim(t, Config{
				Transport: TCP, Topology: top, Profile: &profile.Profile{StepBase: 1000, WiFiBus: c.bus},
			})
			var a arrivalRecorder
			bulk := &msg{tag: tagPrepare, Data: make([]byte, 100_000)}
			for i := range 2 * c.pairs {
				p, spec := &stubNode{receive: a.receive}, HostSpec{}
				if i%2 == 0 || c.duplex {
					p.start = func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(1, 0, 0) }
					p.timeout = func(p *stubNode, _ protocols.Timer) {
						p.env.Send(protocols.NodeID(i^1), bulk)
						p.env.SetTimer(time.Duration(c.pairs)*2*ms, 0, 0)
					}
				}
				if i%2 == 1 && c.wired {
					spec.Link = new(topology.Link)
				}
				s.addStubNodeOnHost(s.addHost(spec), i, p)
			}
			window := time.Duration(c.pairs) * 10 * time.Second
			s.run(window)
			before := len(a.times)
			air := s.run(2 * window).Channels[0]
			require.InEpsilon(t, c.mbps, float64(len(a.times)-before)*0.8/window.Seconds(), 0.15)
			require.LessOrEqual(t, air.Airtime+air.Neighbours, int64(2*window))
			require.Less(t, s.tcp.packets.handleCount, uint32(8000), "queues are bounded under overload")
		})
	}
}

func TestRadioDelayAppliesOncePerStationAndTakesNoAirtime(t *testing.T) {
	for name, c := range map[string]struct {
		wired  [2]bool
		radios time.Duration
	}{
		"two stations":   {radios: 2},
		"wired sender":   {[2]bool{true, false}, 1},
		"wired receiver": {[2]bool{false, true}, 1},
		"both wired":     {[2]bool{true, true}, 0},
	} {
		send := func(delay time.Duration) (arrival time.Duration, airtime int64) {
			s := newTestSim(t, Config{
				Transport: TCP, Topology: loadTopology(t, "site-2.4ghz"),
				Profile: &profile.Profile{StepBase: 1000, WiFiDelay: 1000 * int64(delay)},
			})
			var a arrivalRecorder
			sender := &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.env.Send(1, &msg{tag: tagPrepare}) }}
			for i, node := range []*stubNode{sender, {receive: a.receive}} {
				var spec HostSpec
				if c.wired[i] {
					spec.Link = new(topology.Link)
				}
				s.addStubNodeOnHost(s.addHost(spec), i, node)
			}
			airtime = s.run(time.Second).Channels[0].Airtime
			return time.Duration(a.times[0]), airtime
		}
		ideal, idealAirtime := send(0)
		delayed, airtime := send(3 * ms)
		require.Equal(t, c.radios*3*ms, delayed-ideal, name)
		require.InDelta(t, idealAirtime, airtime, float64(20*us), name) // transmissions start on slot boundaries
	}
}

// Node 0 sends little, but other stations keep the channel busy.
func TestQueueDelayIncludesTheWaitForTheChannel(t *testing.T) {
	for others, queued := range map[int]bool{0: false, 20: true} {
		s := newTestSim(t, Config{Transport: TCP, Topology: loadTopology(t, "site-2.4ghz")})
		var longest time.Duration
		s.addStubNode(0, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) {
				longest = max(longest, protocols.QueueDelay(p.env, 1))
				p.send(1, 0, 10)
				p.env.SetTimer(5*ms, 0, 0)
			},
		})
		s.addStubNode(1, new(stubNode))
		for i := range others {
			s.addStubNode(2+i, newBurstSender(10, 10, ms, 1, 200_000))
		}
		s.run(10 * time.Second)
		require.Equal(t, queued, longest > 0, "%d other stations", others)
	}
}

func TestChannelRejectsInvalidConfigurations(t *testing.T) {
	for want, change := range map[string]func(*Config){
		`needs transport "tcp", not "datagram"`: func(c *Config) { c.Transport = Datagram },
		`unknown channel "wfii"`:                func(c *Config) { c.Topology.Places[0].Channel = "wfii" },
		"Rate is 0":                             func(c *Config) { c.Topology.Channels[0].Rate = 0 },
	} {
		cfg := Config{Table: testTable(), Transport: TCP, Topology: loadTopology(t, "site-5ghz")}
		change(&cfg)
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
	}
	s := newTestSim(t, Config{Transport: TCP, Topology: loadTopology(t, "site-5ghz")})
	for range topology.MaxStations {
		s.addHost(HostSpec{})
	}
	_, err := s.AddHost(HostSpec{})
	require.ErrorContains(t, err, "maximum of 2007 stations")
}
