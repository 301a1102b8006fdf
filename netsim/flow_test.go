// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// transferTime sends count messages at once over TCP, and returns when the last one arrives.
func transferTime(t *testing.T, cfg Config, count, size int) (time.Duration, Stats) {
	cfg.Transport = TCP
	s := newTestSim(t, cfg)
	s.addStubNode(0, newBurstSender(count, count, ms, 1, size))
	var a arrivalRecorder
	s.addStubNode(1, &stubNode{receive: a.receive})
	st := s.run(5 * time.Minute)
	require.Len(t, a.times, count)
	return a.times[count-1].Sub(0), st
}

// 300 kB are 208 segments, which take five windows: 10, 20, 40, 80 and the rest.
func TestTCPWindowSpansMessages(t *testing.T) {
	for _, count := range []int{1, 300} {
		took, _ := transferTime(t, Config{Topology: flatTopology(1, 40*ms, 100e6)}, count, 300_000/count)
		require.InEpsilon(t, 4*80*ms+40*ms, took, 0.05, "%d messages", count)
	}
}

// The first acknowledgement returns before this link has sent TCP's initial window, so slow start adds no delay.
func TestTCPSlowStartOverlapsTransmission(t *testing.T) {
	took, _ := transferTime(t, Config{Topology: flatTopology(1, 20*ms, 1e6)}, 1, 200_000)
	require.InEpsilon(t, time.Duration(wireSize(200_000))*8*us+20*ms, took, 0.01)
}

func TestTCPRecoversWithoutTimeoutInASteadyStream(t *testing.T) {
	top := flatTopology(1, 10*ms, 10e6)
	top.Paths[0][0].LossPPM = 10_000
	d := measureOneWayDelays(t, Config{Transport: TCP, Topology: top}, 10_000, 10*ms)
	require.Greater(t, d[9950], 30*ms, "a loss costs a round trip")
	require.Less(t, d[9950], 100*ms)
}

func TestTCPBurstsKeepTheMeanLoss(t *testing.T) {
	took := map[int64]time.Duration{}
	for _, burst := range []int64{1, 5} {
		top := flatTopology(1, 10*ms, 100e6)
		top.Paths[0][0].LossPPM, top.Paths[0][0].Burst = 20_000, burst
		var st Stats
		took[burst], st = transferTime(t, Config{Topology: top}, 400, 100_000)
		sent, received := st.Nodes[0].Sent[protocols.ClassOrder].Wire, st.Nodes[1].Received[protocols.ClassOrder].Wire
		require.InEpsilon(t, 0.02, float64(sent-received)/float64(sent), 0.3, "burst %d", burst)

		d := measureOneWayDelays(t, Config{Transport: TCP, Topology: top}, 5000, 5*time.Second)
		require.Less(t, d[len(d)-1], 2*time.Second, "a burst does not span retransmission timeouts")
	}
	require.Less(t, took[5], took[1]*9/10, "a burst reduces the window once")
}

func TestTCPResumesSoonAfterALongOutage(t *testing.T) {
	took, st := transferTime(t, Config{Faults: []Fault{{Kind: FaultLoss, PPM: 1_000_000, For: time.Minute}}}, 1, 1000)
	require.InDelta(t, time.Minute, took, float64(250*ms))
	require.Less(t, int64(st.Nodes[0].Sent[protocols.ClassOrder].Wire), 15*wireSize(1000), "retransmissions back off")
}

func TestTCPMessagesOfAStepShareSegments(t *testing.T) {
	_, st := transferTime(t, Config{Profile: &profile.Profile{Send: profile.IO{Message: int64(10*us) * 1000}}}, 10, 10)
	sent := st.Nodes[0].Sent[protocols.ClassOrder]
	require.Equal(t, sent.Bytes+tlsOverhead+tcpHeaderBytes+etherOverhead, sent.Wire)
}

func TestTCPRepliesOfATurnShareSegments(t *testing.T) {
	s := newTestSim(t, Config{
		Transport: TCP, Topology: flatTopology(1, ms, 1e9), Profile: &profile.Profile{StepBase: 10e6},
	})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		for i := range uint64(10) {
			p.send(1, i, 0)
		}
	}})
	s.addStubNode(1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, _ protocols.Message) {
		p.send(0, 0, 0)
	}})
	sent := s.run(time.Second).Nodes[1].Sent[protocols.ClassOrder]
	require.EqualValues(t, 1, (sent.Wire-sent.Bytes)/(tcpHeaderBytes+etherOverhead))
}

func TestTCPRepliesToOneProcessShareABundle(t *testing.T) {
	const clients = 10
	s := newTestSim(t, Config{Transport: TCP})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		for i := range protocols.NodeID(clients) {
			p.env.Send(protocols.FirstClient+i, &msg{tag: tagReply})
		}
	}})
	require.NoError(t, s.AddClients(ClientsSpec{
		Host: s.addHost(HostSpec{}), First: protocols.FirstClient, Count: clients,
		New: func(protocols.NodeID) protocols.Client { return &randomNode{laneCount: 1} },
	}))
	sent := s.run(time.Second).Nodes[0].Sent[protocols.ClassClient]
	bodies := sent.Bytes - clients*uint64(protocols.FrameSize("", 0, protocols.SealMAC))
	const bundle = 7 + 5 + protocols.MACSize + clients*10 // control frame, sender and path, MAC, entry headers
	require.Equal(t, bundle+bodies+tlsOverhead+tcpHeaderBytes+etherOverhead, sent.Wire)
}

func TestTCPFollowsTheNICSchedule(t *testing.T) {
	for sched, want := range map[Sched]float64{FIFO: 0.5, Fair: 1} {
		s := newTestSim(t, Config{Transport: TCP, Sched: sched, Topology: flatTopology(1, ms, 10e6)})
		s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.send(1, 0, 500_000); p.send(2, 0, 500_000) }})
		var a arrivalRecorder
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.addStubNode(2, &stubNode{receive: a.receive})
		s.run(time.Minute)
		require.InDelta(t, want, float64(a.times[0])/float64(a.times[1]), 0.02)
	}
}

// Under any mix of queue overflow, loss and crashes, each message arrives once and in order or is counted as dropped,
// and no state leaks.
func TestTCPAccountsForEveryMessage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		top := jitteredTopology(2, ms, 5*ms, rapid.SampledFrom([]int64{0, 5e6}).Draw(rt, "rate"))
		top.Channels = []topology.Channel{{Name: "air", Rate: 20e6, Queue: 1 << 16}}
		queue := rapid.SampledFrom([]int64{0, 20_000}).Draw(rt, "queue")
		for i := range top.Places {
			top.Places[i].Channel = rapid.SampledFrom([]string{"", "air"}).Draw(rt, "channel")
			top.Places[i].Link.Queue = queue
			top.Paths[i][1-i].LossPPM, top.Paths[i][1-i].Burst = rapid.Int64Range(0, 100_000).Draw(rt, "loss"), 3
		}
		cfg := Config{Seed: rapid.Uint64().Draw(rt, "seed"), Transport: TCP, Topology: top}
		cfg.Profile = &profile.Profile{
			StepBase: int64(20*us) * 1000, WiFiBus: rapid.SampledFrom([]int64{0, 3e6}).Draw(rt, "bus"),
		}
		for _, kind := range rapid.SliceOfN(rapid.SampledFrom([]FaultKind{FaultCrash, FaultPartition, FaultClog, FaultPause}), 0, 3).Draw(rt, "faults") {
			at := protocols.Time(rapid.Int64Range(1, 100).Draw(rt, "at")) * protocols.Time(ms)
			cfg.Faults = append(cfg.Faults, Fault{
				Kind: kind, At: at, For: 20 * ms, Nodes: ids(protocols.NodeID(rapid.IntRange(0, 3).Draw(rt, "node"))),
			})
		}
		s := newTestSim(t, cfg)
		var got [4]arrivalRecorder
		for i := range got {
			p := newBurstSender(60, 2, rapid.SampledFrom([]time.Duration{10 * us, 3 * ms}).Draw(rt, "period"),
				protocols.NodeID(i^1), rapid.IntRange(0, 20_000).Draw(rt, "size"))
			p.receive = got[i].receive
			s.addStubNodeOnHost(s.addHost(HostSpec{Place: i % 2}), i, p)
		}
		var sent, delivered, dropped uint64
		for i, n := range s.run(time.Hour).Nodes {
			require.IsIncreasing(rt, got[i].seqs)
			require.Zero(rt, s.hosts[i].port.queuedBytes)
			sent, delivered = sent+n.Sent[protocols.ClassOrder].Messages, delivered+uint64(len(got[i].seqs))
			for _, d := range n.Drops {
				dropped += d
			}
		}
		require.Equal(rt, sent, delivered+dropped)
		require.True(rt, dropped == 0 || queue > 0 || len(cfg.Faults) > 0)
		require.Zero(rt, s.slabs.payloads.liveCount+s.tcp.packets.liveCount+s.queue.len())
	})
}

func TestTCPStalledConnectionDoesNotAffectOthers(t *testing.T) {
	s := newTestSim(t, Config{Transport: TCP, Faults: []Fault{{Kind: FaultLoss, PPM: 1_000_000, Nodes: ids(2)}}})
	s.addStubNodeOnHost(s.addHost(HostSpec{Link: &topology.Link{Queue: 100_000}}), 0, newBurstSender(300, 3, ms, 1, 100),
		newBurstSender(100, 1, ms, 2, 50_000))
	var a arrivalRecorder
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.addStubNode(2, new(stubNode))
	require.Greater(t, s.run(time.Second).Nodes[0].Drops[DropSendQueue], uint64(90))
	require.Len(t, a.seqs, 300)
}

func TestTCPClogOverlapsLossRecovery(t *testing.T) {
	took, _ := transferTime(t, Config{Faults: []Fault{
		{Kind: FaultLoss, PPM: 1_000_000, For: 10 * time.Second}, {Kind: FaultClog, For: 10 * time.Second},
	}}, 1, 1000)
	require.InDelta(t, 10*time.Second, took, float64(250*ms))
}
