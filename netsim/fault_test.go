// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func ids(x ...protocols.NodeID) []protocols.NodeID { return x }

// newPeriodicSender sends a numbered message to each of the given nodes every period.
func newPeriodicSender(period time.Duration, to ...protocols.NodeID) *stubNode {
	n := uint64(0)
	return &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(period, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) {
			n++
			for _, id := range to {
				p.send(id, n, 0)
			}
			p.env.SetTimer(period, 0, 0)
		},
	}
}

type arrivalsAndNotices struct {
	arrivalRecorder
	notices     []protocols.Notice
	noticeTimes []protocols.Time
}

func (h *arrivalsAndNotices) receive(p *stubNode, e *protocols.Envelope, m protocols.Message) {
	if n, ok := m.(*protocols.Notice); ok {
		h.notices = append(h.notices, *n)
		h.noticeTimes = append(h.noticeTimes, p.env.Now())
		return
	}
	h.arrivalRecorder.receive(p, e, m)
}

func TestPartitionDropsAndNotifies(t *testing.T) {
	part := Fault{Kind: FaultPartition, At: protocols.Time(10 * ms), For: 20 * ms}
	for name, c := range map[string]struct {
		change            func(*Fault)
		forward, backward int // messages lost from node 0 to node 1, and in the other direction
		toThird           int
	}{
		"groups":  {func(f *Fault) { f.Groups = [][]protocols.NodeID{ids(0), ids(1, 2)} }, 20, 20, 20},
		"bridge":  {func(f *Fault) { f.Groups = [][]protocols.NodeID{ids(0), ids(1)} }, 20, 20, 0},
		"isolate": {func(f *Fault) { f.Nodes = ids(0) }, 20, 20, 20},
		"one way": {func(f *Fault) { f.Nodes, f.Peers, f.OneWay = ids(0), ids(1), true }, 20, 0, 0},
		"pair":    {func(f *Fault) { f.Nodes, f.Peers = ids(0), ids(1) }, 20, 20, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := part
			c.change(&f)
			s := newTestSim(t, Config{Faults: []Fault{f}})
			h := make([]arrivalsAndNotices, 3)
			for i, p := range []*stubNode{newPeriodicSender(ms, 1, 2), newPeriodicSender(ms, 0), {}} {
				p.receive = h[i].receive
				s.addStubNode(i, p)
			}
			st := s.run(100*ms + ms + 1)
			require.Len(t, h[1].seqs, 100-c.forward)
			require.Len(t, h[0].seqs, 100-c.backward)
			require.Len(t, h[2].seqs, 100-c.toThird)
			require.EqualValues(t, c.forward+c.backward+c.toThird,
				st.Nodes[0].Drops[DropPartition]+st.Nodes[1].Drops[DropPartition]+st.Nodes[2].Drops[DropPartition])
			require.IsIncreasing(t, h[1].seqs)
			// The sender is notified of the first loss immediately, and the receiver of all losses when the next
			// message arrives. The remaining losses are reported a second later.
			require.Equal(t, protocols.Notice{Kind: protocols.Lost, Peer: 1, Count: 1}, h[0].notices[0])
			require.Equal(t, protocols.Time(10*ms), h[0].noticeTimes[0])
			if c.backward == 0 {
				require.Equal(t, []protocols.Notice{{Kind: protocols.Lost, Peer: 0, Count: 20}}, h[1].notices)
				require.Equal(t, protocols.Time(31*ms), h[1].noticeTimes[0])
			}
			s.run(2 * time.Second)
			for i := range 2 {
				total := 0
				for _, n := range h[i].notices {
					if n.Peer == protocols.NodeID(1-i) {
						total += int(n.Count)
					}
				}
				require.Equal(t, c.forward+c.backward, total, "node %d", i)
			}
		})
	}
}

// Notices about one peer come at most once a second, and their counts include every loss.
func TestNoticesAreRateLimited(t *testing.T) {
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultPartition, Nodes: ids(0)}}})
	var h arrivalsAndNotices
	p := newPeriodicSender(100*ms, 1)
	p.receive = h.receive
	s.addStubNode(0, p)
	s.addStubNode(1, &stubNode{})
	s.run(3500 * ms)
	total := uint64(0)
	for i, n := range h.notices {
		total += n.Count
		if i > 0 {
			require.Equal(t, time.Second, h.noticeTimes[i].Sub(h.noticeTimes[i-1]))
		}
	}
	require.Len(t, h.notices, 4)
	require.EqualValues(t, 30, total, "the messages of 0.1 s to 3.0 s")
}

// The seed decides whether a loss or the delayed notice comes first when both are due at the same time.
func TestNoNoticeIsEmpty(t *testing.T) {
	for seed := range uint64(8) {
		s := newTestSim(t, Config{Seed: seed, Faults: []Fault{{Kind: FaultPartition, Nodes: ids(0)}}})
		var h arrivalsAndNotices
		p := newPeriodicSender(100*ms, 1)
		p.receive = h.receive
		s.addStubNode(0, p)
		s.addStubNode(1, &stubNode{})
		s.run(3500 * ms)
		require.Len(t, h.notices, 4, "seed %d", seed)
	}
}

func TestClogReleasesABurstInOrder(t *testing.T) {
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultClog, At: protocols.Time(10 * ms), For: 20 * ms, Nodes: ids(0), Peers: ids(1)}}})
	var h arrivalsAndNotices
	s.addStubNode(0, newPeriodicSender(ms, 1))
	s.addStubNode(1, &stubNode{receive: h.receive})
	s.run(100*ms + ms + 1)
	require.Len(t, h.seqs, 100)
	require.IsIncreasing(t, h.seqs)
	require.Empty(t, h.notices)
	for i := 9; i < 30; i++ { // the messages sent from 10 ms on arrive after 30 ms
		require.InDelta(t, int64(31*ms), int64(h.times[i]), 100, "message %d", i+1)
	}
}

func TestDelayFaultKeepsOrder(t *testing.T) {
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultDelay, At: protocols.Time(10 * ms), For: 20 * ms, Delay: 5 * ms, Jitter: 3 * ms, Nodes: ids(0), OneWay: true}}})
	var there, back arrivalsAndNotices
	a, b := newPeriodicSender(ms, 1), newPeriodicSender(ms, 0)
	a.receive, b.receive = back.receive, there.receive
	s.addStubNode(0, a)
	s.addStubNode(1, b)
	s.run(200 * ms)
	require.IsIncreasing(t, there.seqs)
	require.Len(t, there.seqs, 199-1)
	slow := there.times[19].Sub(protocols.Time(20 * ms))
	require.GreaterOrEqual(t, slow, 6*ms)
	require.LessOrEqual(t, slow, 9*ms+us)
	require.Equal(t, 10*ms+ms, time.Duration(back.times[9]), "the reverse direction is not affected")
}

// If the sender crashes, only fully transmitted messages arrive. If the receiver crashes, messages in flight to it are
// lost, even if it has restarted by then.
func TestCrashDropsUnsentAndInboundMessages(t *testing.T) {
	// 1 MB at 1 Gb/s takes 8 ms; the crash comes after 4 ms.
	s := newTestSim(t, Config{Topology: flatTopology(1, ms, 1e9), Faults: []Fault{
		{Kind: FaultCrash, At: protocols.Time(5 * ms), For: ms / 2, Nodes: ids(0)},
		{Kind: FaultCrash, At: protocols.Time(20 * ms), For: ms / 2, Nodes: ids(1)},
	}})
	var h arrivalsAndNotices
	sent := 0
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, b protocols.Boot) {
			if b.Kind == protocols.Fresh {
				p.env.SetTimer(ms, 1, 0)
			}
			p.env.SetTimer(19*ms-time.Duration(p.env.Now())+ms/2, 2, 0)
		},
		timeout: func(p *stubNode, tm protocols.Timer) {
			if tm.Kind == 1 {
				p.send(1, 1, 100) // fully transmitted before the crash
				p.send(1, 2, 1e6) // partly transmitted
				p.send(1, 3, 100) // still queued
				return
			}
			sent++
			p.send(1, 4, 0) // in flight while node 1 crashes and restarts
		},
	})
	s.addStubNode(1, &stubNode{receive: h.receive})
	st := s.run(time.Second)
	require.Equal(t, []uint64{1}, h.seqs)
	require.Equal(t, 1, sent)
	require.EqualValues(t, 2, st.Nodes[0].Drops[DropCrash])
	require.EqualValues(t, 1, st.Nodes[1].Drops[DropDown])
}

// restartRecorder records emitted events and restarts in order.
type restartRecorder struct{ eventLog []string }

func (l *restartRecorder) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	l.eventLog = append(l.eventLog, fmt.Sprintf("%d in view %d", node, ev.View))
}

func (l *restartRecorder) Restarted(node protocols.NodeID) {
	l.eventLog = append(l.eventLog, fmt.Sprintf("%d again", node))
}
func (l *restartRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

func TestObserversAreNotifiedOfRestarts(t *testing.T) {
	var l restartRecorder
	s := newTestSim(t, Config{Topology: flatTopology(1, ms, 1e9), Observers: []protocols.Observer{&l}, Faults: []Fault{
		{Kind: FaultCrash, At: protocols.Time(5 * ms), For: ms, Nodes: ids(1)},
		{Kind: FaultCrash, At: protocols.Time(8 * ms), For: ms, Nodes: ids(1), Wipe: true},
		{Kind: FaultPause, At: protocols.Time(12 * ms), For: ms, Nodes: ids(0)},
	}})
	for id := range 2 {
		s.addStubNode(id, &stubNode{start: func(p *stubNode, b protocols.Boot) {
			p.env.Emit(protocols.Event{Kind: protocols.EventNewView, View: uint64(b.Incarnation)})
		}})
	}
	s.run(time.Second)
	require.Equal(t, []string{"0 in view 0", "1 in view 0", "1 again", "1 in view 1", "1 again", "1 in view 2"}, l.eventLog)
}

func TestPauseAndResume(t *testing.T) {
	s := newTestSim(t, Config{
		Profile: &profile.Profile{StepBase: int64(100*us) * 1000},
		Faults:  []Fault{{Kind: FaultPause, At: protocols.Time(5*ms + 50*us), For: 10 * ms, Nodes: ids(1)}},
	})
	var h, back arrivalsAndNotices
	var timeouts []protocols.Time
	s.addStubNode(0, &stubNode{start: newPeriodicSender(ms, 1).start, timeout: newPeriodicSender(ms, 1).timeout, receive: back.receive})
	s.addStubNode(1, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(7*ms, 0, 0) },
		receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
			h.receive(p, e, m)
			p.send(0, m.(*msg).Seq, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) { timeouts = append(timeouts, p.env.Now()) },
	})
	s.run(30 * ms)
	require.IsIncreasing(t, h.seqs)
	for _, at := range append(h.times, timeouts...) {
		require.False(t, at > protocols.Time(5*ms+50*us) && at < protocols.Time(15*ms+50*us),
			"handled at %d during the pause", at)
	}
	require.Len(t, timeouts, 1)
	// The step that was running when the pause began completes, but its reply leaves after the pause.
	require.Equal(t, protocols.Time(5*ms), h.times[3])
	require.GreaterOrEqual(t, back.times[3], protocols.Time(16*ms))
	require.IsIncreasing(t, back.seqs)
}

func TestSlowCPUAndDisk(t *testing.T) {
	p := diskProfile()
	p.StepTimer = int64(100*us) * 1000
	s := newTestSim(t, Config{Profile: p, Faults: []Fault{
		{Kind: FaultSlowCPU, At: protocols.Time(10 * ms), For: 10 * ms, Permille: 5000, Nodes: ids(0)},
		{Kind: FaultSlowDisk, At: protocols.Time(30 * ms), For: 10 * ms, Permille: 2000, Delay: us, Nodes: ids(0)},
	}})
	var a arrivalRecorder
	n := uint64(0)
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(5*ms, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) {
			n++
			p.env.Log(record(n))
			p.send(1, n, 0)
			p.env.SetTimer(10*ms, 0, 0)
		},
	})
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(50 * ms)
	var took []time.Duration
	for i, at := range a.times {
		took = append(took, at.Sub(protocols.Time(5*ms+time.Duration(i)*10*ms+ms)))
	}
	require.Equal(t, []time.Duration{201 * us, 601 * us, 201 * us, 303 * us}, took[:4])
}

// If the profile has no disk costs, a sync takes only the delay that the fault adds.
func TestSlowDiskWithoutCosts(t *testing.T) {
	for _, c := range []struct {
		fault    Fault
		min, max time.Duration // range of the sync duration
	}{
		{Fault{Delay: 3 * ms}, 3 * ms, 3 * ms},
		{Fault{Permille: 1000, Delay: 3 * ms}, 3 * ms, 3 * ms},
		{Fault{Jitter: 3 * ms}, 1, 3 * ms},
	} {
		c.fault.Kind, c.fault.Nodes = FaultSlowDisk, ids(0)
		s := newTestSim(t, Config{Faults: []Fault{c.fault}})
		var a arrivalRecorder
		s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			p.env.Log(record(1))
			p.send(1, 1, 0)
		}})
		s.addStubNode(1, &stubNode{receive: a.receive})
		s.run(time.Second)
		require.Len(t, a.times, 1)
		took := a.times[0].Sub(protocols.Time(ms))
		require.GreaterOrEqual(t, took, c.min)
		require.LessOrEqual(t, took, c.max)
	}
}

// Leader resolves to the replica that leads when the fault begins, whether the fault is timed or triggered. In a
// partition, that replica joins the group that lists Leader.
func TestLeaderIsResolvedWhenAFaultBegins(t *testing.T) {
	third := &Trigger{Event: protocols.EventExecuted, Node: protocols.Nobody, Nth: 3}
	at := protocols.Time(10 * ms)
	for name, c := range map[string]struct {
		fault Fault
		cut   [3][3]bool // which links the fault cuts while 1 leads
		down  [3]bool
	}{
		"crash": {fault: Fault{Kind: FaultCrash, At: at, Nodes: ids(Leader)}, down: [3]bool{1: true}},
		"crash with more": {
			fault: Fault{Kind: FaultCrash, At: at, Nodes: ids(1, Leader, 2)}, down: [3]bool{1: true, 2: true},
		},
		"crash after": {
			fault: Fault{Kind: FaultCrash, At: 500, On: third, Nodes: ids(Leader)}, down: [3]bool{1: true},
		},
		"groups": {
			fault: Fault{Kind: FaultPartition, At: at, Groups: [][]protocols.NodeID{ids(Leader, 0), ids(1, 2)}},
			cut:   [3][3]bool{{2: true}, {2: true}, {true, true, false}},
		},
		"groups after": {
			fault: Fault{Kind: FaultPartition, On: third, Groups: [][]protocols.NodeID{ids(Leader), ids(0, 1, 2)}},
			cut:   [3][3]bool{{1: true}, {true, false, true}, {1: true}},
		},
		"from the leader": {
			fault: Fault{Kind: FaultPartition, At: at, OneWay: true, Nodes: ids(Leader), Peers: ids(1, 2)},
			cut:   [3][3]bool{1: {2: true}},
		},
		"to the leader": {
			fault: Fault{Kind: FaultPartition, At: at, OneWay: true, Nodes: ids(0), Peers: ids(Leader)},
			cut:   [3][3]bool{{1: true}},
		},
		"leader to itself": {fault: Fault{Kind: FaultPartition, At: at, OneWay: true, Nodes: ids(1), Peers: ids(Leader)}},
	} {
		t.Run(name, func(t *testing.T) {
			var s *testSim
			s = newTestSim(t, Config{Faults: []Fault{c.fault}, Leader: func() []protocols.NodeID {
				return ids(protocols.NodeID(min(s.Now()/protocols.Time(ms), 1))) // node 0 leads until 1 ms, then node 1
			}})
			var last [3][3]uint64
			for i := range 3 {
				n := uint64(0)
				s.addStubNode(i, &stubNode{
					start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
					receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
						if x, ok := m.(*msg); ok {
							last[e.From][i] = x.Seq
						}
					},
					timeout: func(p *stubNode, _ protocols.Timer) {
						n++
						if i == 0 {
							p.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: n})
						}
						for to := range 3 {
							if to != i {
								p.send(protocols.NodeID(to), n, 0)
							}
						}
						p.env.SetTimer(ms, 0, 0)
					},
				})
			}
			s.run(30*ms + 1)
			for from := range 3 {
				for to := range 3 {
					if from != to {
						alive := !c.cut[from][to] && !c.down[from] && !c.down[to]
						require.Equal(t, alive, last[from][to] >= 28, "%d to %d: %d", from, to, last[from][to])
					}
				}
			}
		})
	}
}

func TestClockErrorShapes(t *testing.T) {
	f := func(at int64, spec ClockSpec) int64 {
		s := &Sim{cfg: Config{Epoch: 1000}}
		var c clock
		require.NoError(t, c.set(s, 0, spec))
		return c.read(at) - at - 1000
	}
	require.Zero(t, f(5, ClockSpec{}))
	require.EqualValues(t, -7+500, f(1e9, ClockSpec{Offset: -7, Drift: 500}))
	require.EqualValues(t, -500, f(1e9, ClockSpec{Drift: -500}))
	require.EqualValues(t, 30, f(3500, ClockSpec{Shape: ClockStep, Amplitude: 10, Period: 1000}))
	for i := range int64(1000) {
		want := 1e6 * math.Sin(2*math.Pi*float64(i)/1000)
		require.InDelta(t, want, float64(f(i, ClockSpec{Shape: ClockPeriodic, Amplitude: 1e6, Period: 1000})), 500)
		noisy := f(i*17, ClockSpec{Shape: ClockNoisy, Amplitude: 1e6, Period: 1000})
		require.LessOrEqual(t, abs(noisy), uint64(1.125e6))
	}
	var c clock
	require.ErrorContains(t, c.set(&Sim{}, 0, ClockSpec{Shape: ClockStep}), "period")
	require.ErrorContains(t, c.set(&Sim{}, 0, ClockSpec{Drift: 1e9}), "drift")

	// In a run, a clock fault applies only for its duration and does not affect Env.Now.
	s := newTestSim(t, Config{
		Epoch:  protocols.Time(time.Hour),
		Faults: []Fault{{Kind: FaultClock, At: protocols.Time(10 * ms), For: 10 * ms, Nodes: ids(0), Clock: ClockSpec{Offset: int64(time.Second), Drift: 1e6}}},
	})
	var read []time.Duration
	p := newPeriodicSender(10 * ms)
	tick := p.timeout
	p.timeout = func(p *stubNode, tm protocols.Timer) {
		read = append(read, p.env.Clock().Sub(p.env.Now().Add(time.Hour)))
		tick(p, tm)
	}
	s.addStubNodeOnHost(s.addHost(HostSpec{Clock: ClockSpec{Offset: 5}}), 0, &stubNode{
		start:   func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(5*ms, 0, 0) },
		timeout: p.timeout,
	})
	s.run(40 * ms)
	require.Equal(t, []time.Duration{5, time.Second + 5*us, 5, 5}, read)
}

// A fault can wait for an event: here, the node crashes after its third execution.
func TestTriggeredFault(t *testing.T) {
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultCrash, On: &Trigger{Event: protocols.EventExecuted, Node: protocols.Nobody, Nth: 3}, At: protocols.Time(500 * us), Nodes: ids(0)}}})
	n := 0
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) {
			n++
			p.env.Emit(protocols.Event{Kind: protocols.EventExecuted, Index: uint64(n)})
			p.env.SetTimer(ms, 0, 0)
		},
	})
	s.run(time.Second)
	require.Equal(t, 3, n)
}

// A corrupt message never reaches a handler. The receiver gets a notice that names the sender.
func TestCorruptionFailsAdmission(t *testing.T) {
	for _, wire := range []bool{false, true} {
		for _, real := range []bool{false, true} {
			s := newTestSim(t, Config{
				Wire: wire, RealCrypto: real, Faults: []Fault{{Kind: FaultCorrupt, PPM: 300_000}},
			})
			var h arrivalsAndNotices
			s.addStubNode(0, newPeriodicSender(ms, 1))
			s.addStubNode(1, &stubNode{receive: h.receive})
			st := s.run(1000 * ms)
			bad := st.Nodes[1].Drops[DropBadSeal]
			require.InDelta(t, 300, bad, 60)
			require.EqualValues(t, 998, int(bad)+len(h.seqs))
			require.Equal(t, protocols.Notice{Kind: protocols.BadSeal, Peer: 0, Count: 1}, h.notices[0])
		}
	}
}

// An adversary's bad seals reach exactly the copies it chose.
func TestBadSealsReachOnlySelectedRecipients(t *testing.T) {
	for _, real := range []bool{false, true} {
		for _, wire := range []bool{false, true} {
			for _, tag := range []protocols.Tag{tagPrepare, tagCommit} { // MAC, signature
				s := newTestSim(t, Config{Wire: wire, RealCrypto: real, Profile: testProfile()})
				h := make([]arrivalsAndNotices, 4)
				s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
					p.env.(protocols.Tamper).MulticastBad(protocols.Replicas(4), &msg{tag: tag, Seq: 5}, func(to protocols.NodeID) bool { return to == 2 })
				}})
				for i := 1; i < 4; i++ {
					s.addStubNode(i, &stubNode{receive: h[i].receive})
				}
				st := s.run(time.Second)
				for i := 1; i < 4; i++ {
					if i == 2 {
						require.Empty(t, h[i].seqs)
						require.Equal(t, []protocols.Notice{{Kind: protocols.BadSeal, Peer: 0, Count: 1}}, h[i].notices)
						continue
					}
					require.Equal(t, []uint64{5}, h[i].seqs)
					require.Empty(t, h[i].notices)
				}
				verify := protocols.OpMACVerify
				if tag == tagCommit {
					verify = protocols.OpVerify
				}
				require.EqualValues(t, 1, st.Nodes[2].Ops[verify])
			}
		}
	}
}

func TestInvalidFaultsAreRejected(t *testing.T) {
	lossy := flatTopology(1, ms, 0)
	lossy.Paths[0][0].LossPPM = 10
	for _, c := range []struct {
		want string
		cfg  Config
	}{
		{"loses nothing: choose", Config{Topology: lossy}},
		{"choose \"tcp\"", Config{Faults: []Fault{{Kind: FaultLoss, PPM: 5}}}},
		{"needs transport \"datagram\"", Config{Faults: []Fault{{Kind: FaultReorder, PPM: 5, Jitter: 1}}}},
		{"needs transport \"datagram\"", Config{Datagram: Impairments{DuplicatePPM: 1, Window: 1}}},
		{"at least 1 ns when", Config{Transport: Datagram, Datagram: Impairments{DuplicatePPM: 1}}},
		{"names no node", Config{Faults: []Fault{{Kind: FaultCrash}}}},
		{"node 9 does not exist", Config{Faults: []Fault{{Kind: FaultCrash, Nodes: ids(9)}}}},
		{"node 9 does not exist", Config{Faults: []Fault{{Kind: FaultPartition, Nodes: ids(0), Peers: ids(9)}}}},
		{
			"is in two groups",
			Config{Faults: []Fault{{Kind: FaultPartition, Groups: [][]protocols.NodeID{ids(0), ids(0)}}}},
		},
		{"at least two", Config{Faults: []Fault{{Kind: FaultPartition, Groups: [][]protocols.NodeID{ids(0)}}}}},
		{"needs For", Config{Faults: []Fault{{Kind: FaultClog}}}},
		{"allowed are 1 to 1000000", Config{Faults: []Fault{{Kind: FaultCorrupt, PPM: 2e6}}}},
		{"none may be negative", Config{Faults: []Fault{{Kind: FaultCrash, At: -1, Nodes: ids(0)}}}},
		{"fault kind 99", Config{Faults: []Fault{{Kind: 99}}}},
		{"trigger", Config{Faults: []Fault{{Kind: FaultCrash, Nodes: ids(0), On: &Trigger{}}}}},
		{"cannot be combined with faults", Config{Mode: Fast, Faults: []Fault{{Kind: FaultCrash, Nodes: ids(0)}}}},
		{"cannot be forced on", Config{Streams: StreamsOn, Interactive: true}},
		{"streams of broadcasts need", Config{Streams: StreamsOn, Transport: TCP}},
		{
			"has no CPU costs that could grow",
			Config{Faults: []Fault{{Kind: FaultSlowCPU, Permille: 2000, Nodes: ids(0)}}},
		},
		{"set Config.Leader", Config{Faults: []Fault{{Kind: FaultCrash, Nodes: ids(Leader)}}}},
		{"wipe takes effect when", Config{Faults: []Fault{{Kind: FaultCrash, Wipe: true, Nodes: ids(0)}}}},
	} {
		err := func() error {
			c.cfg.Table = testTable()
			if c.cfg.Topology == nil {
				c.cfg.Topology = flatTopology(1, ms, 0)
			}
			s, err := New(c.cfg)
			if err != nil {
				return err
			}
			st := &testSim{s, t}
			st.addStubNode(0, &stubNode{})
			return s.Run(10)
		}()
		require.ErrorContains(t, err, c.want)
	}
	_, err := ParseFaultKind("crahs")
	require.ErrorContains(t, err, "crash")
	k, err := ParseFaultKind("slow-cpu")
	require.NoError(t, err)
	require.Equal(t, FaultSlowCPU, k)

	_, err = New(Config{
		Table:    testTable(),
		Topology: editTopology(flatTopology(1, ms, 0), func(t *topology.Topology) { t.Paths[0][0].Floor = 0 }),
	})
	require.ErrorContains(t, err, "minimum delay")
	s := newTestSim(t, Config{})
	s.addStubNode(0, &stubNode{})
	s.run(10)
	require.ErrorContains(t, s.Crash(0), "Interactive")
	require.ErrorContains(t, s.Run(5), "already")
}

// With Config.Interactive, the caller can inject faults between calls to Run.
func TestFaultsCanBeInjectedDuringARun(t *testing.T) {
	s := newTestSim(t, Config{Interactive: true})
	var h arrivalsAndNotices
	s.addStubNode(0, newPeriodicSender(ms, 1))
	s.addStubNode(1, &stubNode{receive: h.receive})
	s.run(10*ms + 1)
	require.NoError(t, s.Partition(5*ms, ids(0), ids(1)))
	s.run(20*ms + 1)
	require.NoError(t, s.Crash(1))
	s.run(30*ms + 1)
	require.NoError(t, s.Recover(true, 1))
	s.run(40*ms + 1)
	require.Error(t, s.Crash(7))
	// The partition drops 11 to 15. Message 20 is in flight when node 1 crashes, and 21 to 30 are sent while it is
	// down.
	require.Equal(t, []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 16, 17, 18, 19, 31, 32, 33, 34, 35, 36, 37, 38, 39}, h.seqs)
}

// Splitting a run into several Run calls does not change its result.
func TestSplittingARunKeepsTheTrace(t *testing.T) {
	for _, mode := range []Mode{Exact, Fast} {
		cfg := Config{Seed: 4, Mode: mode, Profile: testProfile(), Topology: jitteredTopology(2, 100*us, 50*us, 1e9)}
		_, whole := runPBFTPattern(t, cfg, 4, 8, 20*ms, nil)
		s, err := newPBFTSim(cfg, 4, 8, nil)
		require.NoError(t, err)
		for i := range 200 {
			require.NoError(t, s.Run(protocols.Time(time.Duration(i+1)*100*us)))
		}
		require.Equal(t, whole.TraceHash, s.TraceHash())
	}
}

// Messages that arrive during a pause are admitted after the pause, in order.
func TestPauseDefersAdmission(t *testing.T) {
	prof := &profile.Profile{}
	prof.Ops[protocols.OpMACVerify].A = int64(10*us) * 1000
	s := newTestSim(t, Config{Faults: []Fault{{Kind: FaultPause, At: protocols.Time(5*ms + ms/2), For: 10 * ms, Nodes: ids(1)}}})
	s.addStubNode(0, newPeriodicSender(ms, 1))
	var h arrivalsAndNotices
	s.addStubNodeOnHost(s.addHost(HostSpec{Cores: 4, Profile: prof}), 1, &stubNode{receive: h.receive})
	st := s.run(15 * ms)
	require.EqualValues(t, 4*10*us, st.Nodes[1].AdmissionCPU, "only the messages that arrived from 2 to 5 ms")
	st = s.run(30 * ms)
	require.Len(t, h.seqs, 28)
	require.IsIncreasing(t, h.seqs)
	require.EqualValues(t, 28*10*us, st.Nodes[1].AdmissionCPU)
	require.Equal(t, protocols.Time(15*ms+ms/2+20*us), h.times[4], "when a core is free")
	require.LessOrEqual(t, h.times[13], protocols.Time(15*ms+ms/2+40*us), "four cores caught up")
}

// A paused process gets the result of Env.Check only after the pause.
func TestPauseDefersSignatureChecks(t *testing.T) {
	prof := &profile.Profile{StepBase: int64(ms) * 1000}
	prof.StepTimer = int64(ms) * 1000
	s := newTestSim(t, Config{Profile: prof, Faults: []Fault{
		{Kind: FaultPause, At: protocols.Time(ms + ms/2), For: 10 * ms, Nodes: ids(0, 1)},
		{Kind: FaultCrash, At: protocols.Time(5 * ms), For: ms, Nodes: ids(1)},
	}})
	var at []protocols.Time
	for i := range 2 {
		s.addStubNodeOnHost(s.addHost(HostSpec{Cores: 2}), i, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) { // the step lasts until 2 ms
				p.env.Check(1, []protocols.SigCheck{{}})
			},
			receive: func(p *stubNode, _ *protocols.Envelope, _ protocols.Message) { at = append(at, p.env.Now()) },
		})
	}
	st := s.run(10 * ms)
	require.Zero(t, st.Nodes[0].Ops[protocols.OpAppVerify])
	s.run(20 * ms)
	require.Equal(t, []protocols.Time{protocols.Time(8 * ms), protocols.Time(11*ms + ms/2)}, at,
		"the crashed node repeats its check")
	require.Zero(t, s.slabs.checks.liveCount)
}

// A crash during a pause loses the held messages. The next incarnation receives the later ones.
func TestCrashOfAPausedProcess(t *testing.T) {
	prof := &profile.Profile{}
	prof.Ops[protocols.OpMACVerify].A = int64(10*us) * 1000
	s := newTestSim(t, Config{Faults: []Fault{
		{Kind: FaultPause, At: protocols.Time(5*ms + ms/2), For: 10 * ms, Nodes: ids(1)},
		{Kind: FaultCrash, At: protocols.Time(8*ms + ms/2), For: ms, Nodes: ids(1)},
	}})
	s.addStubNode(0, newPeriodicSender(ms, 1))
	var h arrivalsAndNotices
	s.addStubNodeOnHost(s.addHost(HostSpec{Cores: 4, Profile: prof}), 1, &stubNode{receive: h.receive})
	st := s.run(20 * ms)
	require.Equal(t, []uint64{1, 2, 3, 4}, h.seqs[:4])
	require.EqualValues(t, 10, h.seqs[4])
	require.EqualValues(t, 5, st.Nodes[1].Drops[DropDown], "three held by the pause, two lost in the outage")
	require.Equal(t, 1, s.slabs.payloads.liveCount, "one message is still in flight")
}

// After either end restarts, new messages do not wait for messages that a fault delayed on the old connection.
func TestRestartResetsConnections(t *testing.T) {
	for _, transport := range []Transport{Stream, TCP} {
		for _, down := range []protocols.NodeID{0, 1} {
			s := newTestSim(t, Config{Transport: transport, Faults: []Fault{
				{
					Kind: FaultDelay, At: protocols.Time(time.Second), For: time.Second, Delay: 30 * time.Second,
					Nodes: ids(0), OneWay: true,
				},
				{Kind: FaultCrash, At: protocols.Time(3 * time.Second), For: time.Second, Nodes: ids(down)},
			}})
			var h arrivalsAndNotices
			s.addStubNode(0, newPeriodicSender(500*ms, 1))
			s.addStubNode(1, &stubNode{receive: h.receive})
			s.run(10 * time.Second)
			first := 0
			for first < len(h.times) && h.times[first] < protocols.Time(4*time.Second) {
				first++
			}
			require.Greater(t, len(h.times), first, "no message arrived after the restart of %d", down)
			require.LessOrEqual(t, h.times[first], protocols.Time(4501*ms))
		}
	}
	// Slow start also restarts: the second 100 kB take two round trips again.
	s := newTestSim(t, Config{
		Transport: TCP, Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(20 * ms), For: ms, Nodes: ids(1)}},
	})
	s.addStubNode(0, newBurstSender(2, 1, 50*ms, 1, 100_000))
	var a arrivalRecorder
	s.addStubNode(1, &stubNode{receive: a.receive})
	s.run(time.Second)
	require.Equal(t, []protocols.Time{protocols.Time(5*ms + 1), protocols.Time(55*ms + 1)}, a.times)

	var c connTable // the hash table
	*c.busyUntil(3, 4, 1, 0), *c.busyUntil(4, 3, 1, 0), *c.busyUntil(5, 6, 1, 0) = 100, 100, 100
	c.resetProcess(3)
	require.Negative(t, *c.busyUntil(3, 4, 1, 0))
	require.Negative(t, *c.busyUntil(4, 3, 1, 0))
	require.EqualValues(t, 100, *c.busyUntil(5, 6, 1, 0))
}

// Times that would overflow saturate at endOfTime instead of causing a panic.
func TestTimesSaturate(t *testing.T) {
	const ever = time.Duration(math.MaxInt64)
	top := flatTopology(1, ms, 250)
	top.Places[0].Link.Queue = 1 << 40
	s := newTestSim(t, Config{Topology: top, Profile: diskProfile(), Faults: []Fault{
		{Kind: FaultCrash, At: protocols.Time(ms), For: ever, Nodes: ids(2)},
		{Kind: FaultDelay, At: protocols.Time(ms), For: ever, Delay: ever, Jitter: ever, Nodes: ids(0)},
		{Kind: FaultDelay, At: protocols.Time(ms), For: ever, Delay: ever, Nodes: ids(0)},
		{Kind: FaultSlowDisk, For: ever, Delay: ever, Jitter: ever, Permille: 1e9, Nodes: ids(0)},
		{Kind: FaultSlowDisk, For: ever, Delay: ever, Jitter: ever, Nodes: ids(0)},
		{Kind: FaultClog, At: protocols.Time(ever), For: ever},
		{
			Kind: FaultClock, At: protocols.Time(time.Second), For: ever, Nodes: ids(1),
			Clock: ClockSpec{Offset: 7, Drift: 1000},
		},
	}})
	s.addStubNode(0, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) {
			p.env.Log(record(1))
			p.env.SetTimer(time.Minute, 0, 0)
			p.env.SetTimer(ever, 0, 0)
		},
		timeout: func(p *stubNode, _ protocols.Timer) { p.send(1, 1, 1<<20) },
	})
	var read time.Duration
	s.addStubNode(1, &stubNode{
		start:   func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(time.Hour, 0, 0) },
		timeout: func(p *stubNode, _ protocols.Timer) { read = p.env.Clock().Sub(p.env.Now()) },
	})
	s.addStubNode(2, &stubNode{})
	s.run(1000 * time.Hour)
	require.Equal(t, 7+3599*us, read)
	require.ErrorContains(t, s.Run(protocols.Time(ever)), "36 years")

	q, r := serialisationTime(1<<50, 1)
	require.EqualValues(t, endOfTime, q)
	require.Zero(t, r)
	for _, q := range []*topology.Quantiles{{}, {Values: []int64{5}}, {Values: []int64{-1, 5}}, {Values: []int64{5, 4, 6}}, {Values: []int64{5, math.MaxInt64}}} {
		_, err := New(Config{
			Table:    testTable(),
			Topology: editTopology(flatTopology(1, ms, 0), func(t *topology.Topology) { t.Paths[0][0].Jitter = q }),
		})
		require.ErrorContains(t, err, "jitter table", "%v", q.Values)
	}
}

// Pauses that overlap hold a process until the last is over; a resume ends all.
func TestOverlappingPauses(t *testing.T) {
	pause := func(at, d time.Duration) Fault {
		return Fault{Kind: FaultPause, At: protocols.Time(at + us), For: d, Nodes: ids(1)}
	}
	for name, c := range map[string]struct {
		faults []Fault
		want   []uint64 // times at which the process resumes, in ms
	}{
		"overlap": {[]Fault{pause(5*ms, 5*ms), pause(7*ms, 10*ms)}, []uint64{17}},
		"within":  {[]Fault{pause(5*ms, 12*ms), pause(7*ms, 2*ms)}, []uint64{17}},
		"resume": {
			[]Fault{pause(5*ms, 12*ms), pause(6*ms, 0), {Kind: FaultResume, At: protocols.Time(9*ms + us), Nodes: ids(1)}, pause(13*ms, 9*ms)},
			[]uint64{9, 22},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestSim(t, Config{Faults: c.faults})
			s.addStubNode(0, newPeriodicSender(ms, 1))
			var h arrivalsAndNotices
			s.addStubNode(1, &stubNode{receive: h.receive})
			s.run(30 * ms)
			var resumed []uint64 // in whole milliseconds
			for i := 1; i < len(h.times); i++ {
				if h.times[i].Sub(h.times[i-1]) > ms+ms/2 {
					resumed = append(resumed, uint64(h.times[i]/protocols.Time(ms)))
				}
			}
			require.Equal(t, c.want, resumed)
			require.Len(t, h.seqs, 28)
		})
	}
}

// A step that waits for a core is executed early. A fault that its event triggers must still be timed from that event,
// not from the next event in the queue.
func TestTriggeredFaultIsTimedFromItsEvent(t *testing.T) {
	prof := &profile.Profile{StepTimer: int64(ms) * 1000}
	for _, after := range []time.Duration{0, 100 * us} {
		s := newTestSim(t, Config{Profile: prof, Faults: []Fault{
			{
				Kind: FaultCrash, On: &Trigger{Event: protocols.EventExecuted, Node: protocols.Nobody, Nth: 1},
				At: protocols.Time(after), For: ms / 4, Nodes: ids(2),
			},
		}})
		h := s.addHost(HostSpec{Cores: 1})
		for i := range 2 {
			s.addStubNodeOnHost(h, i, &stubNode{ // both timers expire at 1 ms; the second step waits for the core until 2 ms
				start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
				timeout: func(p *stubNode, _ protocols.Timer) {
					if p.env.Now() == protocols.Time(2*ms) {
						p.env.Emit(protocols.Event{Kind: protocols.EventExecuted})
					}
				},
			})
		}
		var boots []protocols.Time
		s.addStubNode(2, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
			boots = append(boots, p.env.Now())
			p.env.SetTimer(10*ms, 0, 0) // the next event in the queue
		}})
		s.run(time.Second)
		require.Equal(t, []protocols.Time{0, protocols.Time(2*ms + after + ms/4)}, boots[:2])
	}
}

// A crash during the transmission of a datagram aborts the datagram and its duplicate. If the network had already lost
// the datagram, the crash must not leak an entry in abortedArrivals.
func TestCrashInTheMiddleOfADatagram(t *testing.T) {
	for name, c := range map[string]struct {
		fault Fault
		want  []uint64
	}{
		"duplicated": {Fault{Kind: FaultDuplicate, PPM: 1_000_000, Jitter: ms}, []uint64{1, 1}},
		"lost":       {Fault{Kind: FaultLoss, At: protocols.Time(3 * ms), PPM: 1_000_000}, []uint64{1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestSim(t, Config{Transport: Datagram, Topology: flatTopology(1, 20*ms, 1e9), Faults: []Fault{
				c.fault, {Kind: FaultCrash, At: protocols.Time(6 * ms), Nodes: ids(0)},
			}})
			s.addStubNode(0, &stubNode{
				start: func(p *stubNode, _ protocols.Boot) {
					p.env.SetTimer(us, 1, 0)
					p.env.SetTimer(4*ms, 2, 0)
				},
				timeout: func(p *stubNode, tm protocols.Timer) { p.send(1, uint64(tm.Kind), 500_000) }, // takes 4 ms
			})
			var h arrivalsAndNotices
			s.addStubNode(1, &stubNode{receive: h.receive})
			s.run(time.Second)
			require.Equal(t, c.want, h.seqs)
			require.Empty(t, s.inFlight.abortedArrivals)
			require.Zero(t, s.slabs.payloads.liveCount)
		})
	}
}

// Bad seals also reach exactly the selected recipients with Sched Fair.
func TestBadSealsWithFairScheduling(t *testing.T) {
	s := newTestSim(t, Config{Sched: Fair, Topology: flatTopology(1, ms, 1e9)})
	h := make([]arrivalsAndNotices, 4)
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
		p.env.(protocols.Tamper).MulticastBad(protocols.Replicas(4), &msg{tag: tagPrepare, Seq: 5, Data: make([]byte, 20_000)}, func(to protocols.NodeID) bool { return to == 2 })
	}})
	for i := 1; i < 4; i++ {
		s.addStubNode(i, &stubNode{receive: h[i].receive})
	}
	s.run(time.Second)
	require.Equal(t, []uint64{5}, h[1].seqs)
	require.Empty(t, h[2].seqs)
	require.Equal(t, []uint64{5}, h[3].seqs)
}
