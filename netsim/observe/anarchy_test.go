// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"fmt"
	"math/bits"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

const ms = time.Millisecond

// The fault counts at a single instant follow the XFT definition.
func TestSystemFaults(t *testing.T) {
	type pair = [2]int
	all := func(n int) (out []pair) {
		for i := range n {
			for j := range i {
				out = append(out, pair{j, i})
			}
		}
		return out
	}
	isolate := func(n, x int) (out []pair) {
		for i := range n {
			out = append(out, pair{i, x})
		}
		return out
	}
	for _, c := range []struct {
		n, t              int
		name              string
		byzantine, down   []int
		slow              []pair
		crashed, nonCrash int
		partitioned       int
		anarchy           bool
	}{
		{3, 1, "s0 Byzantine, all links timely", []int{0}, nil, nil, 0, 1, 0, false},
		{3, 1, "s0 Byzantine, s1-s2 slow", []int{0}, nil, []pair{{1, 2}}, 0, 1, 1, true},
		{3, 1, "s0 Byzantine, s1 crashed", []int{0}, []int{1}, nil, 1, 1, 0, true},
		{3, 1, "no Byzantine replica, all links slow", nil, nil, all(3), 0, 0, 2, false},
		{3, 1, "all three crashed", nil, []int{0, 1, 2}, nil, 3, 0, 0, false},
		{5, 2, "s4 Byzantine, s3 partitioned, s0-s2 good", []int{4}, nil, isolate(5, 3), 0, 1, 1, false},
		{5, 2, "s3, s4 Byzantine, s0-s2 good", []int{3, 4}, nil, nil, 0, 2, 0, false},
		{5, 2, "s3, s4 Byzantine, s2 partitioned", []int{3, 4}, nil, isolate(5, 2), 0, 2, 1, true},

		{5, 2, "s4 Byzantine, cliques s0-s2 and s2-s4", []int{4}, nil, []pair{{0, 3}, {1, 3}, {0, 4}, {1, 4}}, 0, 1, 1, false},
		{5, 2, "blocks p1 p4, p2 p3 and p5", nil, nil, []pair{{0, 1}, {0, 2}, {3, 1}, {3, 2}, {4, 0}, {4, 1}, {4, 2}, {4, 3}}, 0, 0, 3, false},
		{5, 2, "three slow links only", nil, nil, []pair{{1, 3}, {0, 4}, {2, 4}}, 0, 0, 2, false},
		{3, 1, "s0 Byzantine and down", []int{0}, []int{0}, nil, 0, 1, 0, false},
		{3, 1, "s0 Byzantine, its links slow", []int{0}, nil, isolate(3, 0), 0, 1, 0, false},
		{4, 1, "extra replicas do not raise the threshold", []int{0}, []int{1}, nil, 1, 1, 0, true},
	} {
		t.Run(fmt.Sprintf("n=%d %s", c.n, c.name), func(t *testing.T) {
			x := newFaultState(c.n)
			for _, i := range c.byzantine {
				x.apply(&faultChange{kind: nodeTurnsByzantine, node: uint8(i)})
			}
			for _, i := range c.down {
				x.apply(&faultChange{kind: nodeCrashes, node: uint8(i)})
			}
			for _, p := range c.slow {
				if p[0] != p[1] {
					x.apply(&faultChange{kind: linkFails, node: uint8(p[0]), peer: uint8(p[1])})
				}
			}
			f := x.countFaults(0, 0)
			require.Equal(t, SystemFaults{Crashed: c.crashed, NonCrash: c.nonCrash, Partitioned: c.partitioned}, f)
			require.Equal(t, c.anarchy, f.Anarchy(c.t))
		})
	}
}

// The search agrees with exhaustive enumeration, and remains feasible for 64 replicas.
func TestMaxCliqueSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 10).Draw(t, "n")
		joined := make([]uint64, n)
		for i := range n {
			for j := range i {
				if rapid.Bool().Draw(t, "joined") {
					joined[i] |= 1 << j
					joined[j] |= 1 << i
				}
			}
		}
		among := rapid.Uint64Range(0, 1<<n-1).Draw(t, "among")
		want := 0
		for set := range uint64(1 << n) {
			whole := set&^among == 0
			for i := range n {
				whole = whole && (set>>i&1 == 0 || set&^joined[i]&^(1<<i) == 0)
			}
			if whole {
				want = max(want, bits.OnesCount64(set))
			}
		}
		require.Equal(t, want, maxCliqueSize(joined, among))
	})
	triples := make([]uint64, 64) // a complete multipartite graph of triples, with 3^21 maximum cliques
	for i := range triples {
		for j := range triples {
			if i/3 != j/3 {
				triples[i] |= 1 << j
			}
		}
	}
	require.Equal(t, 22, maxCliqueSize(triples, ^uint64(0)))
}

func TestAnarchyConfig(t *testing.T) {
	for want, cfg := range map[string]AnarchyConfig{
		"supports 1 to 64":       {N: 65, T: 1, Delta: ms},
		"must be 0 to 2":         {N: 3, T: 3, Delta: ms},
		"Delta must be positive": {N: 3, T: 1},
	} {
		_, err := NewAnarchy(cfg)
		require.ErrorContains(t, err, want)
	}
}

// anarchyFixture feeds system events to an Anarchy with three replicas and a Delta of 10.
type anarchyFixture struct {
	*Anarchy
	t              *testing.T
	messageCounter uint64
	changes        []string
}

func newAnarchyFixture(t *testing.T, cfg AnarchyConfig) *anarchyFixture {
	s := &anarchyFixture{t: t}
	cfg.N, cfg.T, cfg.Delta = 3, 1, 10
	cfg.Changed = func(at protocols.Time, f SystemFaults) {
		s.changes = append(s.changes, fmt.Sprintf("%d: %d %d %d", at, f.Crashed, f.NonCrash, f.Partitioned))
	}
	var err error
	s.Anarchy, err = NewAnarchy(cfg)
	require.NoError(t, err)
	return s
}

func (s *anarchyFixture) emit(at protocols.Time, ev protocols.SystemEvent) {
	ev.At, ev.Now = at, at
	s.System(&ev)
}

func (s *anarchyFixture) send(at protocols.Time, from, to protocols.NodeID) uint64 {
	s.messageCounter++
	s.emit(at, protocols.SystemEvent{Kind: protocols.SystemSend, Node: from, Peer: to, Message: s.messageCounter})
	return s.messageCounter
}

func (s *anarchyFixture) receive(at protocols.Time, from, to protocols.NodeID, number uint64) {
	s.emit(at, protocols.SystemEvent{Kind: protocols.SystemReceive, Node: from, Peer: to, Message: number})
}

func (s *anarchyFixture) crash(at protocols.Time, node protocols.NodeID) {
	s.emit(at, protocols.SystemEvent{Kind: protocols.SystemCrash, Node: node, Peer: protocols.Nobody})
}

func (s *anarchyFixture) restart(at protocols.Time, node protocols.NodeID, boot protocols.BootKind) {
	s.emit(at, protocols.SystemEvent{Kind: protocols.SystemRestart, Node: node, Peer: protocols.Nobody, Boot: boot})
}

// A link is untimely from the sending of an overdue message until the sending of the next timely message.
func TestAnarchyMeasuresLinkTimeliness(t *testing.T) {
	for _, c := range []struct {
		name   string
		events func(s *anarchyFixture)
		// want lists each change as its time, followed by the numbers of crashed, non-crash-faulty and partitioned
		// replicas.
		want []string
	}{
		{"in time", func(s *anarchyFixture) { s.receive(110, 0, 1, s.send(100, 0, 1)) }, nil},
		{"too late", func(s *anarchyFixture) {
			a := s.send(100, 0, 1)
			s.receive(111, 0, 1, a)
			s.receive(140, 0, 1, s.send(135, 0, 1))
		}, []string{"100: 0 0 1", "135: 0 0 0"}},
		{"never delivered", func(s *anarchyFixture) { s.send(100, 0, 1) }, []string{"100: 0 0 1"}},
		{"not yet too late", func(s *anarchyFixture) { s.send(995, 0, 1) }, nil},
		{"the first of several", func(s *anarchyFixture) {
			for at := protocols.Time(100); at < 150; at += 10 {
				s.send(at, 0, 1)
			}
			s.receive(155, 0, 1, s.send(150, 0, 1))
		}, []string{"100: 0 0 1", "150: 0 0 0"}},
		{"overtaken", func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.receive(104, 0, 1, s.send(103, 0, 1))
		}, []string{"100: 0 0 1", "103: 0 0 0"}},
		{"directions are independent", func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.receive(135, 1, 0, s.send(130, 1, 0))
			s.receive(145, 0, 1, s.send(140, 0, 1))
		}, []string{"100: 0 0 1", "140: 0 0 0"}},
		{"the injected fault ends", func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.emit(130, protocols.SystemEvent{Kind: protocols.SystemHeal, Node: 0, Peer: 1})
		}, []string{"100: 0 0 1", "130: 0 0 0"}},
		{"a duplicate", func(s *anarchyFixture) {
			a := s.send(100, 0, 1)
			s.receive(101, 0, 1, a)
			s.receive(150, 0, 1, a)
		}, nil},
		{"lost with its receiver", func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.crash(105, 1)
			s.send(110, 0, 1)
			s.restart(130, 1, protocols.Recovered)
		}, []string{"105: 1 0 0", "130: 0 0 0"}},
		{"lost with its sender", func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.crash(105, 0)
		}, []string{"105: 1 0 0"}},
		{"restart with a wiped disk", func(s *anarchyFixture) {
			s.crash(100, 1)
			s.restart(130, 1, protocols.Wiped)
			s.crash(200, 1)
			s.restart(230, 1, protocols.Recovered)
		}, []string{"100: 1 0 0", "130: 0 1 0"}},
		{"restart with an undetected disk loss", func(s *anarchyFixture) {
			s.crash(100, 1)
			s.restart(130, 1, protocols.Fresh)
		}, []string{"100: 1 0 0", "130: 0 1 0"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newAnarchyFixture(t, AnarchyConfig{})
			c.events(s)
			s.Finish(1000)
			require.Equal(t, c.want, s.changes)
			_, void := s.Void()
			require.False(t, void)
			require.Empty(t, s.Intervals())
		})
	}
	s := newAnarchyFixture(t, AnarchyConfig{Volatile: true})
	s.crash(100, 1)
	s.restart(130, 1, protocols.Recovered)
	s.Finish(1000)
	require.Equal(t, []string{"100: 1 0 0", "130: 0 1 0"}, s.changes, "there is no log")
}

// Only messages in flight are stored, however long the run is.
func TestAnarchyMemoryIsBounded(t *testing.T) {
	s := newAnarchyFixture(t, AnarchyConfig{})
	before := s.send(0, 0, 1)
	for at := protocols.Time(1); at < 10_000; at++ {
		next := s.send(at, 0, 1)
		if at%100 != 0 { // every hundredth message is lost
			s.receive(at, 0, 1, before)
		}
		before = next
	}
	require.Less(t, cap(s.link(0, 1).inFlight), 100)
	require.Less(t, cap(s.pendingChanges), 100)
	require.Len(t, s.changes, 2*99)
}

// Anarchy.Intervals reports only faults that overlap. Anarchy.Void also counts faults that follow each other within the
// grace period.
func TestAnarchyIntervalsAndLossOfGuarantees(t *testing.T) {
	first := func(id protocols.NodeID) bool { return id == 0 }
	for _, c := range []struct {
		name      string
		adversary func(protocols.NodeID) bool
		events    func(s *anarchyFixture)
		want      []AnarchyInterval
		void      protocols.Time
	}{
		{"one Byzantine replica", first, func(s *anarchyFixture) { s.receive(105, 1, 2, s.send(100, 1, 2)) }, nil, -1},
		{"a slow link of the Byzantine replica", first, func(s *anarchyFixture) { s.send(100, 0, 1) }, nil, -1},
		{"a Byzantine replica and a crash", first, func(s *anarchyFixture) {
			s.crash(100, 1)
			s.restart(130, 1, protocols.Recovered)
		}, []AnarchyInterval{{100, 130, SystemFaults{Crashed: 1, NonCrash: 1}}}, 100},
		{"a Byzantine replica and two slow periods", first, func(s *anarchyFixture) {
			s.send(100, 1, 2)
			s.receive(121, 1, 2, s.send(120, 1, 2))
			s.send(200, 2, 1)
		}, []AnarchyInterval{{100, 120, SystemFaults{NonCrash: 1, Partitioned: 1}}, {200, 1000, SystemFaults{NonCrash: 1, Partitioned: 1}}}, 100},
		{"close intervals are merged", first, func(s *anarchyFixture) {
			s.send(100, 1, 2)
			s.receive(121, 1, 2, s.send(120, 1, 2))
			s.crash(125, 1)
			s.crash(140, 2)
			s.restart(150, 1, protocols.Recovered)
			s.restart(170, 2, protocols.Recovered)
		}, []AnarchyInterval{{100, 170, SystemFaults{NonCrash: 1, Crashed: 2}}}, 100},
		{"all replicas Byzantine", func(protocols.NodeID) bool { return true }, func(*anarchyFixture) {}, []AnarchyInterval{{0, 1000, SystemFaults{NonCrash: 3}}}, 0},
		{"a log is lost soon after a crash", nil, func(s *anarchyFixture) {
			s.crash(100, 1)
			s.restart(130, 1, protocols.Recovered)
			s.crash(140, 2)
			s.restart(209, 2, protocols.Wiped)
		}, nil, 209},
		{"a log is lost long after a crash", nil, func(s *anarchyFixture) {
			s.crash(100, 1)
			s.restart(130, 1, protocols.Recovered)
			s.crash(140, 2)
			s.restart(210, 2, protocols.Wiped)
		}, nil, -1},
		{"a log is lost soon after a partition", nil, func(s *anarchyFixture) {
			s.send(100, 0, 1)
			s.receive(121, 0, 1, s.send(120, 0, 1))
			s.crash(140, 2)
			s.restart(199, 2, protocols.Wiped)
		}, nil, 199},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newAnarchyFixture(t, AnarchyConfig{Adversary: c.adversary})
			c.events(s)
			s.Finish(1000)
			s.Finish(1000)
			require.Equal(t, c.want, s.Intervals())
			at, void := s.Void()
			require.Equal(t, c.void, at)
			require.Equal(t, c.void >= 0, void)
		})
	}
}

// heartbeatNode is a replica that broadcasts a heartbeat every millisecond.
type heartbeatNode struct {
	env      protocols.Env
	replicas protocols.Group
}

func (b *heartbeatNode) Start(env protocols.Env, _ protocols.Boot) {
	b.env = env
	env.SetTimer(ms, 0, 0)
}

func (b *heartbeatNode) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

func (b *heartbeatNode) Timeout(protocols.Timer) {
	b.env.Log(&protocols.Reply{})
	b.env.Multicast(b.replicas, &protocols.Reply{})
	b.env.SetTimer(ms, 0, 0)
}

// Each kind of simulated fault is assigned to the right XFT fault class. Messages take 1 ms, Delta is 3 ms, and the
// faults last from 10 to 20 ms.
func TestAnarchyInTheSimulator(t *testing.T) {
	const at, length = protocols.Time(10 * ms), 10 * ms
	one := []protocols.NodeID{1}
	slow := &profile.Profile{Name: "slow", StepBase: 10_000_000, ScalePermille: 1000, Cores: 1}
	for _, c := range []struct {
		name  string
		cfg   netsim.Config
		fault netsim.Fault
		// want gives the numbers of crashed, non-crash-faulty and partitioned replicas in the middle of each 4 ms
		// period.
		want string
	}{
		{"nothing", netsim.Config{}, netsim.Fault{Kind: netsim.FaultClock, Nodes: one}, "000 000 000 000 000 000 000"},
		{"crash", netsim.Config{}, netsim.Fault{Kind: netsim.FaultCrash, Nodes: one}, "000 000 100 100 100 000 000"},
		{"lost disk", netsim.Config{}, netsim.Fault{Kind: netsim.FaultCrash, Nodes: one, Wipe: true}, "000 000 100 100 100 010 010"},
		{"full disk", netsim.Config{}, netsim.Fault{Kind: netsim.FaultDiskFull, Nodes: one}, "000 000 100 100 100 000 000"},
		{"partition", netsim.Config{}, netsim.Fault{Kind: netsim.FaultPartition, Nodes: one}, "000 000 001 001 001 000 000"},
		{"partition in one direction", netsim.Config{}, netsim.Fault{Kind: netsim.FaultPartition, Nodes: one, OneWay: true}, "000 000 001 001 001 000 000"},
		{"partition of all", netsim.Config{}, netsim.Fault{Kind: netsim.FaultPartition, Groups: [][]protocols.NodeID{{0}, {1}, {2}}}, "000 000 002 002 002 000 000"},
		{"slow links", netsim.Config{}, netsim.Fault{Kind: netsim.FaultDelay, Nodes: one, Delay: 4 * ms}, "000 000 001 001 001 000 000"},
		{"links slower than usual", netsim.Config{}, netsim.Fault{Kind: netsim.FaultDelay, Nodes: one, Delay: ms}, "000 000 000 000 000 000 000"},
		{"loss", netsim.Config{Transport: netsim.Datagram}, netsim.Fault{Kind: netsim.FaultLoss, Nodes: one, PPM: 1_000_000}, "000 000 001 001 001 000 000"},
		{"corrupted messages", netsim.Config{}, netsim.Fault{Kind: netsim.FaultCorrupt, Nodes: one, PPM: 1_000_000}, "000 000 001 001 001 000 000"},
		{"clog", netsim.Config{}, netsim.Fault{Kind: netsim.FaultClog, Nodes: one}, "000 000 001 001 001 000 000"},
		{"pause", netsim.Config{}, netsim.Fault{Kind: netsim.FaultPause, Nodes: one}, "000 000 001 001 000 000 000"},
		{"slow processor", netsim.Config{Profile: slow}, netsim.Fault{Kind: netsim.FaultSlowCPU, Nodes: one, Permille: 200_000}, "000 000 001 001 001 000 000"},
		{"slow disk", netsim.Config{}, netsim.Fault{Kind: netsim.FaultSlowDisk, Nodes: one, Delay: 4 * ms}, "000 000 001 001 000 000 000"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var faults [28]SystemFaults // the fault counts at each millisecond
			a, err := NewAnarchy(AnarchyConfig{N: 3, T: 1, Delta: 3 * ms, Changed: func(at protocols.Time, f SystemFaults) {
				for i := range faults {
					if protocols.Time(i)*protocols.Time(ms) >= at {
						faults[i] = f
					}
				}
			}})
			require.NoError(t, err)
			cfg := c.cfg
			cfg.Table = protocols.NewMessageTable([]protocols.MessageType{protocols.ReplyType()})
			cfg.Topology = &topology.Topology{
				Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: int64(ms)}}},
			}
			cfg.Observers = []protocols.Observer{a}
			c.fault.At, c.fault.For = at, length
			cfg.Faults = []netsim.Fault{c.fault}
			sim, err := netsim.New(cfg)
			require.NoError(t, err)
			for id := range protocols.NodeID(3) {
				host, err := sim.AddHost(netsim.HostSpec{})
				require.NoError(t, err)
				_, err = sim.AddNode(netsim.NodeSpec{
					ID: id, Host: host,
					New: func() []protocols.Node { return []protocols.Node{&heartbeatNode{replicas: protocols.Replicas(3)}} },
				})
				require.NoError(t, err)
			}
			require.NoError(t, sim.Run(protocols.Time(40*ms)))
			require.Empty(t, sim.Finish())
			got := ""
			for i := 2; i < len(faults); i += 4 {
				got += fmt.Sprintf(" %d%d%d", faults[i].Crashed, faults[i].NonCrash, faults[i].Partitioned)
			}
			require.Equal(t, c.want, got[1:])
		})
	}
}
