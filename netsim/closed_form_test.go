// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"sort"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// A lane under Poisson arrivals of equal work is an M/D/1 queue: the mean wait is
// rho*s/(2(1-rho)).
func TestLaneWaitMatchesMD1Queue(t *testing.T) {
	const service = 100 * time.Microsecond
	for _, c := range testenv.Sample([]struct {
		rho      float64
		arrivals int
	}{{0.5, 500_000}, {0.8, 500_000}, {0.9, 1_000_000}}, 1) {
		t.Run(fmt.Sprint(c.rho), func(t *testing.T) {
			s := newTestSim(t, Config{Seed: 3, NoRing: true})
			free, busy := s.addHost(HostSpec{}), s.addHost(HostSpec{Profile: &profile.Profile{StepBase: int64(service) * 1000}})
			rng := rand.New(rand.NewPCG(1, 2))
			gap := func() time.Duration {
				return time.Duration(rng.ExpFloat64() * float64(service) / c.rho)
			}
			n, last := 0, protocols.Time(0)
			s.addStubNodeOnHost(free, 0, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(gap(), 0, 0) },
				timeout: func(p *stubNode, _ protocols.Timer) {
					last = p.env.Now()
					p.send(1, uint64(last), 0)
					if n++; n < c.arrivals {
						p.env.SetTimer(gap(), 0, 0)
					}
				},
			})
			wait, got := time.Duration(0), 0
			s.addStubNodeOnHost(busy, 1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
				wait += p.env.Now().Sub(protocols.Time(m.(*msg).Seq).Add(time.Millisecond))
				got++
			}})
			s.run(time.Hour)
			require.Equal(t, c.arrivals, got)
			want := c.rho * float64(service) / (2 * (1 - c.rho))
			require.InEpsilon(t, want, float64(wait)/float64(got), 0.02)
			st := s.Stats()
			require.EqualValues(t, wait, st.Node(1).Queued)
			require.InEpsilon(t, c.rho*c.rho/(2*(1-c.rho)), float64(st.Node(1).Queued)/float64(last), 0.03,
				"items in the queue, by Little's law")
		})
	}
}

// A FIFO NIC finishes the k-th copy of a broadcast at k times its serialisation,
// and a message of many packets is not stored and forwarded.
func TestBroadcastIsSentToOneRecipientAtATime(t *testing.T) {
	const rate, delay, copies = int64(1e9), 2 * time.Millisecond, 9
	for _, size := range []int{100, 1 << 20} {
		for _, fwd := range []Forward{Cut, Store} {
			s := newTestSim(t, Config{Topology: flatTopology(1, delay, rate), Forward: fwd})
			s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
				p.env.Multicast(protocols.Replicas(copies+1), &msg{tag: tagPrepare, Data: make([]byte, size)})
			}})
			var a arrivalRecorder
			for i := 1; i <= copies; i++ {
				s.addStubNode(i, &stubNode{receive: a.receive})
			}
			s.run(time.Second)
			sort.Slice(a.times, func(i, j int) bool { return a.times[i] < a.times[j] })
			require.Len(t, a.times, copies)
			wire := wireSize(size)
			tail := min(wire, 1538)
			if fwd == Store {
				tail = wire
			}
			for k, at := range a.times {
				want := float64(k+1)*float64(wire)*8e9/float64(rate) + float64(delay) + float64(tail)*8e9/float64(rate)
				require.InDelta(t, want, float64(at), 2, "size %d, copy %d", size, k)
			}
		}
	}
}

// Under fair sharing all copies of a large broadcast finish at nearly the same
// time; the link is busy as long as under FIFO.
func TestFairBroadcast(t *testing.T) {
	const rate, delay, copies, size = int64(1e9), 2 * time.Millisecond, 9, 1 << 20
	for _, size := range []int{100, size} {
		s := newTestSim(t, Config{Topology: flatTopology(1, delay, rate), Sched: Fair})
		s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.Multicast(protocols.Replicas(copies+1), &msg{tag: tagPrepare, Data: make([]byte, size)})
			p.send(1, 1, 0) // queued after the whole broadcast
		}})
		var a arrivalRecorder
		for i := 1; i <= copies; i++ {
			s.addStubNode(i, &stubNode{receive: a.receive})
		}
		s.run(time.Second)
		require.Len(t, a.times, copies+1)
		whole := float64(copies) * float64(wireSize(size)) * 8e9 / float64(rate)
		if size > 1500 {
			for _, at := range a.times[:copies] {
				require.InDelta(t, whole+float64(delay), float64(at), float64((copies+1)*13_000),
					"within a round of packets")
			}
		}
		require.InDelta(t, whole+float64(delay)+2*float64(wireSize(0))*8, float64(a.times[copies]), 13_000)
	}
	_, err := New(Config{Table: testTable(), Topology: flatTopology(1, delay, rate), Sched: Fair, Forward: Store})
	require.ErrorContains(t, err, "FIFO")
}

// With Sched Fair, enabling fault injection does not change the trace, with or without CPU costs. A crash during a
// broadcast loses all its copies.
func TestFairBroadcastWithFaults(t *testing.T) {
	const rate, delay, copies, size = int64(1e9), 2 * time.Millisecond, 5, 100_000 // a broadcast takes 4.2 ms
	play := func(cfg Config) (string, []arrivalRecorder) {
		cfg.Topology, cfg.Sched = flatTopology(1, delay, rate), Fair
		s := newTestSim(t, cfg)
		n := uint64(0)
		s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) }, timeout: func(p *stubNode, _ protocols.Timer) {
			for range 2 {
				n++
				p.env.Multicast(protocols.Replicas(copies+1), &msg{tag: tagPrepare, Seq: n, Data: make([]byte, size)})
			}
			p.send(1, 100+n, 0)
			if n < 6 {
				p.env.SetTimer(10*ms, 0, 0)
			}
		}})
		received := make([]arrivalRecorder, copies)
		for i := range copies {
			s.addStubNode(i+1, &stubNode{receive: received[i].receive})
		}
		s.run(time.Second)
		requireNoLeaks(t, s.Sim)
		return s.TraceHash(), received
	}
	for _, prof := range []*profile.Profile{nil, testProfile()} {
		want, _ := play(Config{Profile: prof})
		got, _ := play(Config{Profile: prof, Interactive: true})
		require.Equal(t, want, got)
		for at, sent := range map[time.Duration][]uint64{
			14 * ms: {1, 2, 102},    // a crash during the third broadcast
			17 * ms: {1, 2, 102, 3}, // a crash during the fourth broadcast
		} {
			_, received := play(Config{
				Profile: prof, Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(at), Nodes: ids(0)}},
			})
			for i := range received {
				var want []uint64
				for _, x := range sent {
					if x < 100 || i == 0 {
						want = append(want, x)
					}
				}
				require.Equal(t, want, received[i].seqs, "node %d, crash at %v", i+1, at)
			}
		}
	}
}

// The remainder of the serialisation time is carried: a million votes at 25
// Gb/s take exactly as long as their bits.
func TestNICAccumulatesFractionalNanoseconds(t *testing.T) {
	for _, rate := range []uint64{1e9, 10e9, 25e9, 100e9, 3} {
		n := nic{rate: rate}
		q, r := serialisationTime(142, rate)
		const k = 1_000_003
		for range k {
			n.serve(0, q, r)
		}
		want := arith.MulDivSigned(142*k, 8e9, rate)
		require.EqualValues(t, want, n.busyUntil, "rate %d", rate)
	}
	q, r := serialisationTime(1<<40, 1e9) // the intermediate product exceeds 64 bits
	require.EqualValues(t, int64(8<<40), q)
	require.Zero(t, r)
}

// With a free CPU and an idle network every phase costs one one-way delay.
func TestLatencyIsOneDelayPerPhase(t *testing.T) {
	for _, n := range []int{4, 7, 31} {
		s, st := runPBFTPattern(t, Config{Topology: flatTopology(1, time.Millisecond, 0)}, n, 1, 52*time.Millisecond,
			nil)
		require.Len(t, s.samples, 10)
		for _, x := range s.samples {
			require.Equal(t, 5*time.Millisecond, x.Finished.Sub(x.Sent), "request, propose, prepare, commit, answer")
		}
		require.EqualValues(t, 11*(n-1), st.Type("PROPOSE").Sent)
		require.EqualValues(t, 10*(n-1)*(n-1), st.Type("PREPARE").Sent)
	}
}

// A leader is limited by its CPU if the network costs nothing, and by its link if the CPU costs nothing. Its throughput
// is min(1/CPU per request, rate/bytes per request).
func TestSaturatedLeader(t *testing.T) {
	const size, per = 1000, 20 * time.Microsecond
	for _, rate := range []int64{50e6, 10e9} {
		topology := flatTopology(1, time.Millisecond, 0)
		s := newTestSim(t, Config{Topology: topology})
		src := s.addHost(HostSpec{Link: &topology.Places[0].Link})
		leader := s.addHost(HostSpec{Profile: &profile.Profile{StepBase: int64(per) * 1000}, Link: symmetricLink(rate)})
		s.addStubNodeOnHost(src, 0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			for i := range 5000 {
				p.send(1, uint64(i), size)
			}
		}})
		s.addStubNodeOnHost(leader, 1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
			p.send(2, m.(*msg).Seq, size)
		}})
		var a arrivalRecorder
		s.addStubNodeOnHost(src, 2, &stubNode{receive: a.receive})
		s.run(10 * time.Second)
		require.Len(t, a.times, 5000)
		got := float64(a.times[4999]-a.times[999]) / 4000
		want := math.Max(float64(per), float64(wireSize(size))*8e9/float64(rate))
		require.InEpsilon(t, want, got, 0.002)
		require.IsIncreasing(t, a.seqs)
	}
}

func symmetricLink(rate int64) *topology.Link { return &topology.Link{Up: rate, Down: rate} }
