// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/internal/tcp"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// After a fault ends, latency returns to normal, and the messages that it delayed are released. Node 0 sends a request
// every millisecond; node 1 computes, logs and replies.
func TestExpiredFaultHasNoEffect(t *testing.T) {
	const begin, end = 10 * ms, 510 * ms
	busy := &profile.Profile{StepBase: int64(20*us) * 1000, Fsync: int64(20*us) * 1000}
	for name, c := range map[string]struct {
		fault     Fault
		transport Transport
		size      int           // request size in bytes
		slack     time.Duration // extra time allowed to drain the backlog
	}{
		"capacity": {fault: Fault{Kind: FaultCapacity, Rate: 20_000}, size: 500},
		"capacity of one sender": {
			fault: Fault{Kind: FaultCapacity, Rate: 20_000, Nodes: ids(0), OneWay: true}, size: 500,
		},
		"delay":            {fault: Fault{Kind: FaultDelay, Delay: 20 * time.Second}},
		"jitter":           {fault: Fault{Kind: FaultDelay, Jitter: 20 * time.Second}},
		"clog":             {fault: Fault{Kind: FaultClog}},
		"slow CPU":         {fault: Fault{Kind: FaultSlowCPU, Permille: 1_000_000, Nodes: ids(1)}},
		"slow disk":        {fault: Fault{Kind: FaultSlowDisk, Delay: 20 * time.Second, Nodes: ids(1)}},
		"much slower disk": {fault: Fault{Kind: FaultSlowDisk, Permille: 1_000_000_000, Nodes: ids(1)}},
		"pause":            {fault: Fault{Kind: FaultPause, Nodes: ids(1)}},
		"partition":        {fault: Fault{Kind: FaultPartition, Nodes: ids(1)}},
		"TCP loss": {
			fault: Fault{Kind: FaultLoss, PPM: 300_000}, transport: TCP, size: 5000, slack: 2 * (tcp.MinRTO + 2*ms),
		},
		"corruption": {fault: Fault{Kind: FaultCorrupt, PPM: 500_000}},
		"a crash":    {fault: Fault{Kind: FaultCrash, Nodes: ids(1)}},
		"reordered and delayed": {
			fault: Fault{Kind: FaultReorder, PPM: 500_000, Jitter: 20 * ms}, transport: Datagram, slack: 20 * ms,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.fault.At, c.fault.For = protocols.Time(begin), end-begin
			s := newTestSim(t, Config{Transport: c.transport, Faults: []Fault{c.fault}})
			n := uint64(0)
			answered := make(map[uint64]protocols.Time)
			s.addStubNode(0, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
				timeout: func(p *stubNode, _ protocols.Timer) {
					n++
					p.send(1, n, c.size)
					p.env.SetTimer(ms, 0, 0)
				},
				receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
					if x, ok := m.(*msg); ok {
						answered[x.Seq] = p.env.Now()
					}
				},
			})
			s.addStubNodeOnHost(s.addHost(HostSpec{Profile: busy}), 1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
				if x, ok := m.(*msg); ok {
					p.env.Log(record(x.Seq))
					p.send(0, x.Seq, 0)
				}
			}})
			s.run(end + time.Second)
			usual := answered[5].Sub(protocols.Time(5 * ms))
			// By this time the backlog, 500 messages of 20 µs each, has drained.
			settled := end + 15*ms + c.slack
			for seq := uint64(1); seq < uint64((end+time.Second-10*ms)/ms); seq++ {
				sent := protocols.Time(seq) * protocols.Time(ms)
				at, ok := answered[seq]
				if sent >= protocols.Time(settled) {
					require.True(t, ok, "message %d has no answer", seq)
					require.LessOrEqual(t, at.Sub(sent), usual+us, "message %d", seq)
				} else if ok {
					require.LessOrEqual(t, at, protocols.Time(settled)+protocols.Time(usual), "message %d", seq)
				}
			}
		})
	}
}

// Overlapping faults end independently. Messages that wait for a clog or a slower link do not delay other messages on a
// shared rate-limited link.
func TestOverlappingLinkFaults(t *testing.T) {
	t.Run("two delays", func(t *testing.T) {
		s := newTestSim(t, Config{Faults: []Fault{
			{Kind: FaultDelay, At: protocols.Time(ms), For: 20 * ms, Delay: time.Minute, Nodes: ids(0)},
			{Kind: FaultDelay, At: protocols.Time(ms), For: time.Minute, Delay: 3 * ms, Nodes: ids(0)},
		}})
		s.addStubNode(0, newPeriodicSender(10*ms, 1))
		var h arrivalsAndNotices
		s.addStubNode(1, &stubNode{receive: h.receive})
		s.run(100 * ms)
		require.Len(t, h.times, 9)
		require.Equal(t, protocols.Time(25*ms), h.times[0], "held until 21 ms, plus 3 ms of fault and 1 ms of path delay")
		require.Equal(t, protocols.Time(34*ms), h.times[2])
	})
	t.Run("a narrow link behind a wider one", func(t *testing.T) {
		narrow := Fault{Kind: FaultCapacity, Rate: 10_000, Nodes: ids(0), Peers: ids(1), OneWay: true}
		wide := Fault{Kind: FaultCapacity, Rate: 1_000_000, Nodes: ids(0), OneWay: true}
		for _, faults := range [][]Fault{{wide, narrow}, {narrow, wide}} {
			s := newTestSim(t, Config{Faults: faults})
			s.addStubNode(0, newPeriodicSender(10*ms, 1, 2))
			var h [2]arrivalsAndNotices
			s.addStubNode(1, &stubNode{receive: h[0].receive})
			s.addStubNode(2, &stubNode{receive: h[1].receive})
			s.run(time.Second)
			require.Greater(t, h[0].times[0], protocols.Time(100*ms))
			require.Less(t, h[1].times[0], protocols.Time(15*ms), "the narrow link must not delay other destinations")
		}
	})
	t.Run("a clog behind a narrow link", func(t *testing.T) {
		s := newTestSim(t, Config{Faults: []Fault{
			{Kind: FaultCapacity, Rate: 1_000_000, Nodes: ids(0), OneWay: true},
			{Kind: FaultClog, For: 50 * ms, Nodes: ids(0), Peers: ids(1)},
		}})
		s.addStubNode(0, newPeriodicSender(10*ms, 1, 2))
		var h [2]arrivalsAndNotices
		s.addStubNode(1, &stubNode{receive: h[0].receive})
		s.addStubNode(2, &stubNode{receive: h[1].receive})
		s.run(100 * ms)
		require.NotEmpty(t, h[0].times)
		require.NotEmpty(t, h[1].times)
		require.GreaterOrEqual(t, h[0].times[0], protocols.Time(51*ms))
		require.Less(t, h[1].times[0], protocols.Time(15*ms))
	})
}

// When a slow-CPU fault ends during a step, the remaining work and sends run at full speed.
func TestSlowCPUEndsWithinAStep(t *testing.T) {
	prof := &profile.Profile{StepTimer: int64(10*ms) * 1000, Send: profile.IO{Message: int64(ms) * 1000}}
	for _, c := range []struct {
		end  time.Duration
		want []time.Duration // when the copies are handed over
	}{
		// While the fault lasts, the step starts at 1 ms and takes 100 ms, plus 10 ms per copy.
		{time.Hour, []time.Duration{111 * ms, 121 * ms}},
		{51 * ms, []time.Duration{57 * ms, 58 * ms}},           // half of the work is slow; the rest takes 5 ms
		{115 * ms, []time.Duration{111 * ms, 115*ms + 600*us}}, // the last copy: 4 ms slow, 600 µs fast
	} {
		s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultSlowCPU, For: c.end, Permille: 10_000, Nodes: ids(0)}}})
		s.addStubNodeOnHost(s.addHost(HostSpec{Profile: prof}), 0, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) {
				p.send(1, 1, 0)
				p.send(1, 2, 0)
			},
		})
		var a arrivalRecorder
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.run(time.Second)
		var got []time.Duration
		for _, at := range a.times {
			got = append(got, time.Duration(at)-ms)
		}
		require.Equal(t, c.want, got, "%v", c.end)
	}
}

// If a slow-CPU fault ends during a broadcast, no copy leaves later than it would under a permanent fault.
func TestSlowCPUEndsWithinABroadcast(t *testing.T) {
	prof := &profile.Profile{Send: profile.IO{Message: int64(ms) * 1000}}
	handed := func(end time.Duration) (at [3]protocols.Time) {
		s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultSlowCPU, For: end, Permille: 10_000, Nodes: ids(0)}}})
		s.addStubNodeOnHost(s.addHost(HostSpec{Profile: prof}), 0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.Multicast(protocols.Replicas(4), &msg{tag: tagPrepare})
		}})
		for i := range at {
			s.addStubNode(i+1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, _ protocols.Message) { at[i] = p.env.Now().Add(-ms) }})
		}
		s.run(time.Second)
		slices.Sort(at[:])
		return at
	}
	slow, ends := handed(time.Hour), handed(25*ms)
	require.Equal(t, protocols.Time(30*ms), slow[2])
	require.Equal(t, protocols.Time(25*ms+500*us), ends[2], "half of the last copy is left when the host is fast again")
	for i := range ends {
		require.LessOrEqual(t, ends[i], slow[i])
		require.Greater(t, ends[i], protocols.Time(i+1)*protocols.Time(ms), "the others leave while the host is slow")
	}
}

// Segments that are in transit when their sender crashes stay behind the messages that a clog already holds.
func TestCloggedMessagesOfACrashedSenderKeepTheirOrder(t *testing.T) {
	s := newTestSim(t, Config{Transport: TCP, Topology: flatTopology(1, 15*ms, 0), Faults: []Fault{
		{Kind: FaultClog, For: 500 * ms}, {Kind: FaultCrash, At: protocols.Time(52 * ms), Nodes: ids(0)},
	}})
	var a arrivalRecorder
	s.addStubNode(0, newPeriodicSender(10*ms, 1))
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(time.Second)
	require.Equal(t, []uint64{1, 2, 3, 4, 5}, a.seqs)
}
