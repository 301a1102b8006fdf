// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

const bulkSize = 20_000

// addBulkTransfer adds node from, which keeps 16 messages open, and node from+1, which answers them. It returns their
// arrivals.
func (s *testSim) addBulkTransfer(from int, sender, receiver HostSpec) *arrivalRecorder {
	a := new(arrivalRecorder)
	s.addStubNodeOnHost(s.addHost(sender), from, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) {
			for range 16 {
				p.env.SetTimer(us, 0, 0)
			}
		},
		timeout: func(p *stubNode, _ protocols.Timer) { p.send(protocols.NodeID(from+1), 0, bulkSize) },
		receive: func(p *stubNode, e *protocols.Envelope, _ protocols.Message) { p.send(e.From, 0, bulkSize) },
	})
	s.addStubNodeOnHost(s.addHost(receiver), from+1, &stubNode{
		receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
			a.receive(p, e, m)
			p.send(e.From, 0, 0)
		},
	})
	return a
}

// bulkMbit returns the Mbit of a bulk transfer that arrived in a period, with headers.
func (a *arrivalRecorder) bulkMbit(from, to time.Duration) (sum float64) {
	for _, at := range a.times {
		if at >= protocols.Time(from) && at < protocols.Time(to) {
			sum += float64(8*wireSize(bulkSize)) / 1e6
		}
	}
	return sum
}

func TestConsecutiveCapacityFaultsKeepTheirRate(t *testing.T) {
	const total = 10 * time.Second
	for name, c := range map[string]struct {
		step, length time.Duration
		link         int64
		change       func(i int, f *Fault)
		want         float64 // Mbit/s
	}{
		"one fault":           {step: total, length: total, want: 2},
		"adjoining":           {step: 200 * ms, length: 200 * ms, want: 2},
		"shorter than a copy": {step: 20 * ms, length: 20 * ms, link: 1e9, want: 2},
		"overlapping":         {step: 200 * ms, length: 250 * ms, link: 1e9, want: 2},
		"gaps":                {step: 200 * ms, length: 180 * ms, link: 10e6, want: 0.9*2 + 0.1*10},
		"varying rate": {
			step: 200 * ms, length: 200 * ms, want: 3, change: func(i int, f *Fault) { f.Rate = 1e6 + int64(i%2)*4e6 },
		},
		"varying peers": {
			step: 200 * ms, length: 200 * ms, want: 2, change: func(i int, f *Fault) { f.Peers = ids(1)[:i%2] },
		},
		"leader": {
			step: 200 * ms, length: 200 * ms, want: 2, change: func(_ int, f *Fault) { f.Nodes[0] = Leader },
		},
	} {
		for _, transport := range []Transport{Stream, Datagram, TCP} {
			t.Run(fmt.Sprint(name, "/", transport), func(t *testing.T) {
				cfg := Config{Transport: transport, Topology: flatTopology(1, ms, c.link)}
				cfg.Leader = func() []protocols.NodeID { return ids(0) }
				for at := time.Duration(0); at < total; at += c.step {
					f := Fault{Kind: FaultCapacity, At: protocols.Time(at), For: c.length, Rate: 2e6, Nodes: ids(0), OneWay: true}
					if c.change != nil {
						c.change(len(cfg.Faults), &f)
					}
					cfg.Faults = append(cfg.Faults, f)
				}
				s := newTestSim(t, cfg)
				a := s.addBulkTransfer(0, HostSpec{}, HostSpec{})
				s.run(total)
				require.InEpsilon(t, c.want, a.bulkMbit(0, total)/total.Seconds(), 0.04)
				require.Empty(t, s.Overruns())
			})
		}
	}
}

func TestRandomCapacityFaultsCauseNoOverrun(t *testing.T) {
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		cfg := Config{Seed: seed, Transport: Transport(seed % 3), Topology: flatTopology(1, ms, 1e6<<r.IntN(5))}
		for range 1 + r.IntN(12) {
			cfg.Faults = append(cfg.Faults, Fault{
				Kind: FaultCapacity, At: protocols.Time(r.IntN(20)) * protocols.Time(100*ms),
				For: time.Duration(r.IntN(10)) * 100 * ms, Rate: 1e5 << r.IntN(7), Nodes: ids(protocols.NodeID(r.IntN(2))),
			})
		}
		s := newTestSim(t, cfg)
		s.addBulkTransfer(0, HostSpec{}, HostSpec{})
		s.run(3 * time.Second)
		require.Empty(t, s.Overruns(), "seed %d", seed)
	}
}

func TestConsecutiveFaultsKeepHoldingMessages(t *testing.T) {
	for name, c := range map[string]struct {
		fault Fault
		want  time.Duration // arrival of the message that is sent at 10 ms
	}{
		"delay": {Fault{Kind: FaultDelay, Delay: 250 * ms}, 261 * ms},
		"clog":  {Fault{Kind: FaultClog}, 501 * ms},
	} {
		for _, transport := range []Transport{Stream, TCP} {
			cfg := Config{Transport: transport}
			for at := time.Duration(0); at < 500*ms; at += 100 * ms {
				c.fault.At, c.fault.For = protocols.Time(at), 100*ms
				cfg.Faults = append(cfg.Faults, c.fault)
			}
			s := newTestSim(t, cfg)
			var a arrivalRecorder
			s.addStubNode(0, newPeriodicSender(10*ms, 1))
			s.addStubNode(1, &stubNode{receive: a.receive})
			s.run(time.Second)
			require.Equal(t, c.want, time.Duration(a.times[0]), "%s over %s", name, transport)
		}
	}
}

func TestFaultOnAnotherLinkOfTheLeaderHoldsNoMessages(t *testing.T) {
	for peer, want := range map[protocols.NodeID]time.Duration{1: 501 * ms, 2: 101 * ms} {
		s := newTestSim(t, Config{Leader: func() []protocols.NodeID { return ids(0) }, Faults: []Fault{
			{Kind: FaultClog, For: 100 * ms, Nodes: ids(Leader), Peers: ids(1)},
			{Kind: FaultClog, At: protocols.Time(100 * ms), For: 400 * ms, Nodes: ids(Leader), Peers: ids(peer)},
		}})
		var a arrivalRecorder
		s.addStubNode(0, newPeriodicSender(10*ms, 1))
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.addStubNode(2, &stubNode{})
		s.run(time.Second)
		require.Equal(t, want, time.Duration(a.times[0]), "peer %d", peer)
	}
}
