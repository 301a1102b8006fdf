// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// testProfile has a non-zero cost for every operation, including fractions of a nanosecond.
func testProfile() *profile.Profile {
	p := &profile.Profile{
		Name: "test", ScalePermille: 1100, Cores: 1,
		Send: profile.IO{Flush: 2_280_000, Message: 120_000, Byte: 160}, Recv: profile.IO{Flush: 1_550_000, Message: 100_000, Byte: 100},
		StepBase: 200_000, StepTimer: 100_000, Fsync: 68_000_000, PerRecord: 2_500_000,
	}
	for i := range p.Ops {
		p.Ops[i].A, p.Ops[i].B = int64(100_000*(i+1)), 460
	}
	return p
}

func runPBFTPattern(t testing.TB, cfg Config, n, clients int, d time.Duration, tune func(*pbftNode)) (*pbftSim, Stats) {
	t.Helper()
	s, err := newPBFTSim(cfg, n, clients, tune)
	require.NoError(t, err)
	require.NoError(t, s.Run(protocols.Time(d)))
	st := s.Stats()
	require.NotEmpty(t, s.samples, "nothing was answered")
	return s, st
}

// All simulation modes give the same trace.
func TestModesGiveTheSameTrace(t *testing.T) {
	for _, jit := range []time.Duration{0, 200 * time.Microsecond} {
		for _, logs := range []bool{false, true} {
			for _, prof := range []*profile.Profile{nil, testProfile()} {
				t.Run(fmt.Sprintf("jitter %v, logs %v, costs %v", jit, logs, prof != nil), func(t *testing.T) {
					if jit == 0 || !logs || prof == nil {
						testenv.Campaign(t)
					}
					base := Config{Seed: 5, Profile: prof, Topology: flatTopology(3, 250*time.Microsecond, 1e9)}
					if jit > 0 {
						base.Topology = jitteredTopology(3, 250*time.Microsecond, jit, 1e9)
					}
					tune := func(r *pbftNode) { r.logsRecords = logs }
					run := func(change func(*Config)) (string, uint64) {
						cfg := base
						change(&cfg)
						_, st := runPBFTPattern(t, cfg, 7, 5, 10*time.Millisecond, tune)
						queued := int64(0)
						for i := range st.Nodes {
							queued += st.Nodes[i].Queued
						}
						return fmt.Sprint(st.TraceHash, " queued ", queued), st.Steps
					}
					want, steps := run(func(c *Config) { c.Mode, c.Streams = Exact, StreamsOff })
					require.Greater(t, steps, uint64(500))
					for name, change := range map[string]func(*Config){
						"fast":          func(c *Config) { c.Mode = Fast },
						"exact streams": func(c *Config) { c.Mode, c.Streams = Exact, StreamsOn },
						"fast streams":  func(c *Config) { c.Mode, c.Streams = Fast, StreamsOn },
						"binary heap":   func(c *Config) { c.useBinaryHeap = true },
						"windows":       func(c *Config) { c.windows = windowsAlways },
						"wire":          func(c *Config) { c.Wire = true },
						"real":          func(c *Config) { c.RealCrypto = true },
						"wire and real": func(c *Config) { c.Wire, c.RealCrypto = true, true },
						"interactive":   func(c *Config) { c.Interactive = true },
					} {
						got, n := run(change)
						require.Equal(t, steps, n, name)
						require.Equal(t, want, got, name)
					}
					other, _ := run(func(c *Config) { c.Seed = 6 })
					require.NotEqual(t, want, other, "the seed must matter")
				})
			}
		}
	}
}

// Messages that share a connection, path or NIC pass through it in the same order in every mode.
func TestModesAgreeOnMessageOrder(t *testing.T) {
	lossy := jitteredTopology(1, 250*us, 200*us, 0)
	lossy.Paths[0][0].LossPPM, lossy.Paths[0][0].Burst = 300_000, 2
	mixed := flatTopology(2, 250*us, 1e8)
	mixed.Places[0].Link.Down = 0
	every := func(period time.Duration, do func(p *stubNode)) *stubNode {
		return &stubNode{
			start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(period, 0, 0) },
			timeout: func(p *stubNode, _ protocols.Timer) {
				do(p)
				p.env.SetTimer(period, 0, 0)
			},
		}
	}
	for name, c := range map[string]struct {
		Config
		add func(s *testSim)
	}{
		"classes on a lossy path": {Config{Transport: Datagram, Topology: lossy}, func(s *testSim) {
			s.addStubNode(0, every(ms, func(p *stubNode) {
				p.env.Send(1, &msg{tag: tagRequest})
				p.env.Send(1, &msg{tag: tagPrepare})
			}))
			s.addStubNode(1, &stubNode{})
		}},
		"a broadcast to clients of one process": {Config{Topology: jitteredTopology(1, 250*us, 200*us, 0)}, func(s *testSim) {
			g := replicasAndClients(0, 9)
			require.NoError(t, s.AddClients(ClientsSpec{
				Host: s.addHost(HostSpec{}), First: g[0], Count: len(g),
				New: func(protocols.NodeID) protocols.Client { return &pbftClient{} },
			}))
			s.addStubNode(0, every(ms, func(p *stubNode) { p.env.Multicast(g, &msg{tag: tagPrepare}) }))
		}},
		"a short message behind a long one at a NIC without rate": {Config{Topology: mixed}, func(s *testSim) {
			s.addStubNode(0, &stubNode{})
			s.addStubNodeOnHost(s.addHost(HostSpec{Place: 1}), 1, every(ms, func(p *stubNode) { p.send(0, 1, 9000) }))
			s.addStubNodeOnHost(s.addHost(HostSpec{Place: 1}), 2, every(ms+100*us, func(p *stubNode) { p.send(0, 2, 0) }))
		}},
		"many messages in a nanosecond": {Config{Topology: flatTopology(1, 250*us, 1e13)}, func(s *testSim) {
			s.addStubNode(0, newBurstSender(2000, 40, 1, 1, 0))
			s.addStubNode(1, &stubNode{})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			requireSameTraceInAllModes(t, c.Config, func(cfg Config) string {
				s := newTestSim(t, cfg)
				c.add(s)
				return s.run(50 * ms).TraceHash
			})
		})
	}
	t.Run("clients of one process on a connection", func(t *testing.T) {
		requireSameTraceInAllModes(t, Config{Topology: jitteredTopology(3, 250*us, 200*us, 0)}, func(cfg Config) string {
			_, st := runPBFTPattern(t, cfg, 4, 20, 20*ms, nil)
			return st.TraceHash
		})
	})
}

// requireSameTraceInAllModes calls run in every mode that the configuration allows, and compares the trace hashes.
func requireSameTraceInAllModes(t *testing.T, base Config, run func(Config) string) {
	t.Helper()
	exact := base
	exact.Mode, exact.Streams = Exact, StreamsOff
	want := run(exact)
	require.Equal(t, want, run(base), "auto")
	windows := base
	windows.windows = windowsAlways
	require.Equal(t, want, run(windows), "windows")
	faults := base
	faults.Interactive = true
	require.Equal(t, want, run(faults), "interactive")
	faults.Interactive, faults.Faults = false, []Fault{{Kind: FaultClock, Nodes: ids(0), At: protocols.Time(time.Hour)}}
	require.Equal(t, want, run(faults), "a fault after the end of the run")
	if base.Transport == Stream {
		streams := base
		streams.Streams = StreamsOn
		require.Equal(t, want, run(streams), "streams")
	}
}

// randomNode is a lane that randomly sends, posts, logs, checks signatures and sets timers.
type randomNode struct {
	env         protocols.Env
	allNodes    protocols.Group
	laneCount   int
	actionsLeft int
	timer       protocols.TimerID
}

func (c *randomNode) Start(env protocols.Env, _ protocols.Boot) {
	c.env = env
	c.timer = env.SetTimer(time.Duration(1+env.Rand().IntN(300_000)), 0, 0)
}

func (c *randomNode) Timeout(protocols.Timer) { c.performRandomActions() }

func (c *randomNode) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if x, ok := m.(*msg); ok {
		c.env.Auth().Digest(x.Data)
	}
	if c.env.Rand().IntN(3) == 0 {
		c.performRandomActions()
	}
}

// Invoke implements protocols.Client.
func (c *randomNode) Invoke(uint64, []byte) {}

func (c *randomNode) performRandomActions() {
	if c.actionsLeft--; c.actionsLeft < 0 {
		return
	}
	r := c.env.Rand()
	m := &msg{
		tag: []protocols.Tag{tagRequest, tagPropose, tagPrepare, tagCommit}[r.IntN(4)], Seq: r.Uint64() >> r.IntN(64),
		Data: make([]byte, r.IntN(40)*r.IntN(40)*r.IntN(20)),
	}
	m.Hash[0] = byte(r.IntN(5))
	c.env.Emit(protocols.Event{Kind: protocols.EventCommitted, Digest: m.Hash})
	for range 1 + r.IntN(3) {
		switch r.IntN(9) {
		case 0, 1:
			c.env.Multicast(c.allNodes, m)
		case 2:
			c.env.Send(c.allNodes[r.IntN(len(c.allNodes))], m)
		case 3:
			c.env.Post(r.IntN(c.laneCount), m)
		case 4:
			c.env.CancelTimer(c.timer)
			c.timer = c.env.SetTimer(time.Duration(1+r.IntN(500_000)), 1, 2)
		case 5:
			c.env.Log(record(m.Seq))
		case 6:
			c.env.LogLazily(record(m.Seq))
		case 7:
			c.env.Check(m.Seq, make([]protocols.SigCheck, r.IntN(3)))
		case 8:
			c.env.Sub("inner").Multicast(c.allNodes, m)
		}
	}
	c.env.SetTimer(time.Duration(1+r.IntN(200_000)), 0, 0)
}

// drawWakeCosts draws random wake-up costs, or nil.
func drawWakeCosts(t *rapid.T) *profile.Wake {
	if !rapid.Bool().Draw(t, "wake") {
		return nil
	}
	cost := rapid.SampledFrom([]int64{0, 1, 7_300_000, 90_000_000})
	return &profile.Wake{
		Work: cost.Draw(t, "work"), Idle: cost.Draw(t, "idle"), Latency: cost.Draw(t, "latency"),
		After: cost.Draw(t, "after"), Slice: cost.Draw(t, "slice"),
	}
}

// replicasAndClients returns a group of n replicas followed by the given number of clients.
func replicasAndClients(n, clients int) protocols.Group {
	all := protocols.Replicas(n)
	for i := range clients {
		all = append(all, protocols.FirstClient+protocols.NodeID(i))
	}
	return all
}

// addRandomClients puts the clients on a host of their own, in one process.
func addRandomClients(s *Sim, all protocols.Group, clients int) error {
	if clients == 0 {
		return nil
	}
	h, err := s.AddHost(HostSpec{})
	if err != nil {
		return err
	}
	replicas := all[:len(all)-clients]
	return s.AddClients(ClientsSpec{Host: h, First: protocols.FirstClient, Count: clients, New: func(protocols.NodeID) protocols.Client {
		return &randomNode{allNodes: replicas, laneCount: 1, actionsLeft: 15}
	}})
}

// Random programs on random hosts and networks give the same trace in every allowed mode.
func TestModesAgreeOnRandomPrograms(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(2, 9).Draw(t, "n")
		lanes := rapid.SampledFrom([]int{1, 1, 2, 3}).Draw(t, "lanes")
		cores := rapid.SampledFrom([]int{1, 1, 2, 4}).Draw(t, "cores")
		perHost := rapid.SampledFrom([]int{1, 1, 2}).Draw(t, "nodes per host")
		places := rapid.IntRange(1, 3).Draw(t, "places")
		rate := rapid.SampledFrom([]int64{0, 1e7, 1e9, 25e9, 4e12}).Draw(t, "rate")
		down := rapid.SampledFrom([]int64{rate, 0, 1e9}).Draw(t, "down at the first place")
		jitter := rapid.SampledFrom([]time.Duration{0, 1, 10 * us, 3 * ms}).Draw(t, "jitter")
		costs := rapid.SampledFrom([]int{0, 1, 2}).Draw(t, "costs")
		wake := drawWakeCosts(t)
		seed := rapid.Uint64().Draw(t, "seed")
		clients := rapid.IntRange(0, 3).Draw(t, "clients")
		all := replicasAndClients(n, clients)
		run := func(change func(*Config)) (string, Stats, error) {
			cfg := Config{Seed: seed, Table: testTable(), Topology: flatTopology(places, 100*us, rate)}
			if jitter > 0 {
				cfg.Topology = jitteredTopology(places, 100*us, jitter, rate)
			}
			cfg.Topology.Places[0].Link.Down = down
			switch costs {
			case 1:
				cfg.Profile = testProfile()
				cfg.Profile.Wake = wake
			case 2:
				cfg.Profile = diskProfile()
			}
			change(&cfg)
			s, err := New(cfg)
			if err != nil {
				return "", Stats{}, err
			}
			var h HostID
			for i := range n {
				if i%perHost == 0 {
					if h, err = s.AddHost(HostSpec{Place: i % places, Cores: cores}); err != nil {
						return "", Stats{}, err
					}
				}
				if _, err := s.AddNode(NodeSpec{ID: protocols.NodeID(i), Host: h, New: func() []protocols.Node {
					var out []protocols.Node
					for range lanes {
						out = append(out, &randomNode{allNodes: all, laneCount: lanes, actionsLeft: 15})
					}
					return out
				}}); err != nil {
					return "", Stats{}, err
				}
			}
			if err := addRandomClients(s, all, clients); err != nil {
				return "", Stats{}, err
			}
			if err := s.Run(protocols.Time(20 * ms)); err != nil {
				return "", Stats{}, err
			}
			if err := s.Run(protocols.Time(time.Hour)); err != nil {
				return "", Stats{}, err
			}
			requireNoLeaks(t, s)
			st := s.Stats()
			return st.TraceHash, st, nil
		}
		want, first, err := run(func(c *Config) { c.Mode, c.Streams = Exact, StreamsOff })
		require.NoError(t, err)
		for name, change := range map[string]func(*Config){
			"auto":          func(c *Config) {},
			"exact streams": func(c *Config) { c.Mode, c.Streams = Exact, StreamsOn },
			"auto streams":  func(c *Config) { c.Streams = StreamsOn },
			"binary heap":   func(c *Config) { c.useBinaryHeap = true },
			"windows":       func(c *Config) { c.windows = windowsAlways },
			"wire":          func(c *Config) { c.Wire = true },
			"interactive":   func(c *Config) { c.Interactive = true },
		} {
			got, st, err := run(change)
			require.NoError(t, err, name)
			require.Equal(t, first.Steps, st.Steps, name)
			require.Equal(t, want, got, name)
		}
	})
}

// requireNoLeaks checks that a quiescent run holds no events, messages or timers.
func requireNoLeaks(t require.TestingT, s *Sim) {
	require.Zero(t, s.queue.len(), "events")
	require.Zero(t, s.slabs.payloads.liveCount, "payloads")
	require.Zero(t, s.slabs.localMessages.liveCount, "local messages")
	require.Zero(t, s.slabs.sendJobs.liveCount, "jobs")
	require.Zero(t, s.slabs.streams.liveCount, "streams")
	require.Zero(t, s.slabs.checks.liveCount, "checks")
	require.Zero(t, s.slabs.verdicts.liveCount, "verdicts")
	for _, l := range s.lanes {
		require.Zero(t, l.inbox.count, "inbox")
		require.Zero(t, l.heldOutputs.localCount, "pending")
		require.Empty(t, l.wakeTimes)
		require.Zero(t, len(l.heldOutputs.outputs)-l.heldOutputs.head, "held outputs")
		require.Zero(t, l.timers.len())
	}
}

// Random faults on random programs cause no panic or leak, and every mode gives the same trace.
func TestRandomFaults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(2, 6).Draw(t, "n")
		lanes := rapid.IntRange(1, 2).Draw(t, "lanes")
		cores := rapid.SampledFrom([]int{1, 2}).Draw(t, "cores")
		perHost := rapid.SampledFrom([]int{1, 2}).Draw(t, "nodes per host")
		rate := rapid.SampledFrom([]int64{0, 1e8, 25e9, 4e12}).Draw(t, "rate")
		down := rapid.SampledFrom([]int64{rate, 0, 1e9}).Draw(t, "down at the first place")
		jitter := rapid.SampledFrom([]time.Duration{0, 1, 50 * us}).Draw(t, "jitter")
		costs := rapid.IntRange(0, 2).Draw(t, "costs")
		wake := drawWakeCosts(t)
		seed := rapid.Uint64().Draw(t, "seed")
		transport := rapid.SampledFrom([]Transport{Stream, Datagram, TCP}).Draw(t, "transport")
		clients := rapid.IntRange(0, 3).Draw(t, "clients")
		all := replicasAndClients(n, clients)
		var faults []Fault
		for range rapid.IntRange(1, 6).Draw(t, "faults") {
			f := Fault{
				Kind: FaultKind(rapid.IntRange(1, int(faultKindLimit)-1).Draw(t, "kind")),
				At:   protocols.Time(rapid.Int64Range(0, int64(3*ms)).Draw(t, "at")),
				For:  time.Duration(rapid.Int64Range(1, int64(2*ms)).Draw(t, "for")),
			}
			f.Nodes = []protocols.NodeID{rapid.SampledFrom(all).Draw(t, "node")}
			if rapid.Bool().Draw(t, "on event") {
				f.On = &Trigger{
					Event: protocols.EventCommitted, Node: protocols.Nobody,
					Nth: uint64(rapid.IntRange(1, 20).Draw(t, "nth")),
				}
			}
			f.PPM, f.Permille = 300_000, 3000
			f.Wipe = f.Kind <= FaultRecover && rapid.Bool().Draw(t, "wipe")
			f.Torn = f.Kind == FaultCrash && !f.Wipe && rapid.Bool().Draw(t, "torn")
			f.Rate, f.Room = 1_000_000, rapid.Int64Range(0, 100).Draw(t, "room")
			switch f.Kind {
			case FaultRecover, FaultResume, FaultDiskCorrupt:
				f.For = 0
			case FaultDelay, FaultDuplicate, FaultReorder, FaultSlowDisk:
				f.Delay, f.Jitter = 100*us, 300*us
			case FaultClock:
				f.Clock = ClockSpec{Shape: ClockNoisy, Amplitude: int64(ms), Period: int64(ms)}
			}
			if f.check(transport) == nil && (f.Kind != FaultSlowCPU || costs == 1) {
				faults = append(faults, f)
			}
		}
		run := func(change func(*Config)) string {
			cfg := Config{
				Seed: seed, Table: testTable(), Transport: transport, Topology: flatTopology(2, 100*us, rate),
				Faults: faults, Interactive: true,
			}
			if jitter > 0 {
				cfg.Topology = jitteredTopology(2, 100*us, jitter, rate)
			}
			if transport != Stream {
				cfg.Topology.Paths[0][1].LossPPM, cfg.Topology.Paths[0][1].Burst = 100_000, 3
			}
			if transport == Datagram {
				cfg.Datagram = Impairments{DuplicatePPM: 100_000, ReorderPPM: 100_000, Window: 200 * us}
			}
			cfg.Topology.Places[0].Link.Down = down
			switch costs {
			case 1:
				cfg.Profile = testProfile()
				cfg.Profile.Wake = wake
			case 2:
				cfg.Profile = diskProfile()
			}
			change(&cfg)
			s, err := New(cfg)
			require.NoError(t, err)
			var h HostID
			for i := range n {
				if i%perHost == 0 {
					h, err = s.AddHost(HostSpec{Place: i % 2, Cores: cores})
					require.NoError(t, err)
				}
				_, err = s.AddNode(NodeSpec{ID: protocols.NodeID(i), Host: h, New: func() []protocols.Node {
					var out []protocols.Node
					for range lanes {
						out = append(out, &randomNode{allNodes: all, laneCount: lanes, actionsLeft: 15})
					}
					return out
				}})
				require.NoError(t, err)
			}
			require.NoError(t, addRandomClients(s, all, clients))
			require.NoError(t, s.Run(protocols.Time(time.Hour)))
			for _, p := range s.procs { // resume paused processes, whose pending timers would count as leaks
				if p.pause.active {
					s.resume(p)
				}
			}
			require.NoError(t, s.Run(protocols.Time(2*time.Hour)))
			requireNoLeaks(t, s)
			return s.TraceHash()
		}
		want := run(func(*Config) {})
		require.Equal(t, want, run(func(*Config) {}), "again")
		require.Equal(t, want, run(func(c *Config) { c.Wire = true }), "wire")
		require.Equal(t, want, run(func(c *Config) { c.useBinaryHeap = true }), "binary heap")
		require.Equal(t, want, run(func(c *Config) { c.windows = windowsAlways }), "windows")
		require.Equal(t, want, run(func(c *Config) { c.Interactive = false }), "early processing between faults")
		require.Equal(t, want, run(func(c *Config) { c.Interactive, c.Mode = false, Exact }), "exact")
		exact, ahead := &systemRecorder{t: t}, &systemRecorder{t: t}
		require.Equal(t, want, run(func(c *Config) { c.Mode, c.Observers = Exact, []protocols.Observer{exact} }), "observed")
		require.Equal(t, want, run(func(c *Config) { c.Interactive, c.Observers = false, []protocols.Observer{ahead} }), "observed ahead of time")
		require.Equal(t, exact.sortedEvents(), ahead.sortedEvents())
	})
}

// Mode Auto processes some messages ahead of time. It must give the same trace as Exact even if a fault, a loss notice
// or a simultaneous departure intervenes.
func TestEarlyProcessingMatchesExactUnderFaults(t *testing.T) {
	modes := func(t *testing.T, run func(Mode) string) {
		require.Equal(t, run(Exact), run(Auto))
	}
	for name, f := range map[string]Fault{
		"a copy is lost in the queue": {
			Kind: FaultPartition, Nodes: ids(2), At: protocols.Time(6050 * us), For: 100 * ms,
		},
		"a copy reaches a new incarnation": {
			Kind: FaultCrash, Nodes: ids(2), At: protocols.Time(4800 * us), For: 10 * us,
		},
		"a crash": {Kind: FaultCrash, Nodes: ids(0), At: protocols.Time(8 * ms), For: ms},
		"a pause": {Kind: FaultPause, Nodes: ids(0), At: protocols.Time(8 * ms), For: ms},
	} {
		t.Run(name, func(t *testing.T) {
			modes(t, func(m Mode) string {
				s := newTestSim(t, Config{Mode: m, Topology: flatTopology(1, 5*ms, 1e7), Faults: []Fault{f}})
				// Node 0 is receiving a long message while its own messages are in flight to node 2.
				s.addStubNode(0, &stubNode{
					start: func(p *stubNode, _ protocols.Boot) { p.env.SetTimer(ms, 0, 0) },
					timeout: func(p *stubNode, _ protocols.Timer) {
						for i := range 9 {
							p.send(2, uint64(i), 1000)
						}
					},
				})
				s.addStubNode(1, &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.send(0, 1, 10_000) }})
				s.addStubNode(2, &stubNode{})
				return s.run(time.Second).TraceHash
			})
		})
	}
	t.Run("a loss notice coincides with a post", func(t *testing.T) {
		for seed := range uint64(30) {
			modes(t, func(m Mode) string {
				s := newTestSim(t, Config{
					Seed: seed, Mode: m, Profile: testProfile(), Faults: []Fault{{Kind: FaultCrash, Nodes: ids(0)}},
				})
				s.addStubNode(0, &stubNode{})
				s.addStubNode(1, &stubNode{start: func(p *stubNode, _ protocols.Boot) {
					p.send(0, 1, 0)
					p.env.Post(0, &msg{tag: tagRequest})
				}})
				return s.run(ms).TraceHash
			})
		}
	})
	t.Run("simultaneous departures", func(t *testing.T) {
		modes(t, func(m Mode) string {
			_, st := runPBFTPattern(t, Config{Mode: m, Topology: jitteredTopology(3, 250*us, 200*us, 0), Faults: []Fault{{Kind: FaultClock, Nodes: ids(0), At: protocols.Time(5 * ms)}}}, 4, 6, 10*ms, func(*pbftNode) {})
			return st.TraceHash
		})
	})
}

// eventCountStopper ends a run at the nth event.
type eventCountStopper struct {
	eventLimit int
	eventCount int
}

func (o *eventCountStopper) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {
	o.eventCount++
}
func (o *eventCountStopper) Finish(protocols.Time) []protocols.Violation { return nil }
func (o *eventCountStopper) Stopped() string {
	if o.eventCount >= o.eventLimit {
		return "enough"
	}
	return ""
}

// A run that an observer stops has the same trace in all modes. Steps that were executed early but start after the stop
// are excluded.
func TestModesAgreeOnStoppedRuns(t *testing.T) {
	for _, n := range []int{1, 50, 111} {
		for what, cfg := range map[string]Config{
			"costs and jitter": {Profile: testProfile(), Topology: jitteredTopology(3, 250*us, 100*us, 1e8)},
			"free":             {Topology: flatTopology(3, 250*us, 1e8)}, // many events are simultaneous
		} {
			run := func(change func(*Config)) (string, protocols.Time) {
				cfg := cfg
				cfg.Observers = []protocols.Observer{&eventCountStopper{eventLimit: n}}
				change(&cfg)
				s, err := newPBFTSim(cfg, 7, 9, nil)
				require.NoError(t, err)
				require.NoError(t, s.Run(protocols.Time(time.Second)))
				st := s.Stats()
				require.Equal(t, "enough", st.Stopped)
				require.NoError(t, s.Run(protocols.Time(2*time.Second)))
				require.Equal(t, st.TraceHash, s.TraceHash(), "a stopped run must not advance")
				for id := range protocols.NodeID(7) {
					for _, c := range s.Checkpoints(id) {
						require.LessOrEqual(t, c.At, st.Now)
					}
				}
				return st.TraceHash, st.Now
			}
			want, at := run(func(c *Config) { c.Mode, c.Streams = Exact, StreamsOff })
			for name, change := range map[string]func(*Config){
				"fast":         func(c *Config) { c.Mode = Fast },
				"fast streams": func(c *Config) { c.Mode, c.Streams = Fast, StreamsOn },
				"binary heap":  func(c *Config) { c.useBinaryHeap = true },
				"windows":      func(c *Config) { c.windows = windowsAlways },
			} {
				got, end := run(change)
				require.Equal(t, want, got, "%s, %s, event %d", what, name, n)
				require.Equal(t, at, end)
			}
		}
	}
	// After a Stop between two calls to Run, no further step runs.
	s := newTestSim(t, Config{})
	s.addStubNode(0, newPeriodicSender(ms))
	steps := s.run(10 * ms).Steps
	s.Stop("by hand")
	require.Equal(t, steps, s.run(20*ms).Steps)
}

// Mode Fast falls back to Exact at its limit of early steps. With a reduced Config.Inbox, Auto uses Exact from the
// start.
func TestModesAgreeAtTheInboxLimit(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		inbox, step := rapid.IntRange(1, 40).Draw(r, "inbox"), time.Duration(rapid.IntRange(1, 300).Draw(r, "step"))*us
		burst, jitter := rapid.IntRange(1, 60).Draw(r, "burst"), time.Duration(rapid.IntRange(0, 2).Draw(r, "jitter"))*ms
		rate := rapid.SampledFrom([]int64{0, 1e7, 1e9}).Draw(r, "rate")
		run := func(mode Mode) (string, uint64) {
			s := newTestSim(t, Config{
				Inbox: inbox, Mode: mode, Transport: Datagram, Topology: jitteredTopology(1, ms, jitter+1, rate),
			})
			free := HostSpec{Profile: &profile.Profile{}}
			s.addStubNodeOnHost(s.addHost(free), 0, newBurstSender(300, burst, 7*ms, 2, 100))
			s.addStubNodeOnHost(s.addHost(free), 1, newBurstSender(300, burst, 5*ms, 2, 10))
			s.addStubNodeOnHost(s.addHost(HostSpec{Profile: stepProfile(step)}), 2, &stubNode{})
			st := s.run(time.Second)
			return st.TraceHash, st.Nodes[2].Drops[DropInbox]
		}
		exact, dropped := run(Exact)
		auto, lost := run(Auto)
		require.Equal(r, dropped, lost)
		require.Equal(r, exact, auto)
		if fast, lost := run(Fast); dropped == 0 {
			require.Zero(r, lost)
			require.Equal(r, exact, fast)
		}
	})
}
