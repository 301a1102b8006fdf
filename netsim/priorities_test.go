// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"testing"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Each chain is totally ordered, and a partial order of width w needs at most w(w+1)/2 chains.
func TestOnlineChainPartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 40).Draw(t, "elements")
		dense := rapid.IntRange(0, 6).Draw(t, "relations of an element")
		below := make([][]bool, n) // below[i][j]: j precedes i; transitively closed
		var a chainPartition
		var chains [][]int
		for i := range n {
			below[i] = make([]bool, n)
			for range dense {
				if i == 0 {
					break
				}
				j := rapid.IntRange(0, i-1).Draw(t, "below")
				below[i][j] = true
				for k := range below[j] {
					below[i][k] = below[i][k] || below[j][k]
				}
			}
			before := make([]uint32, len(chains))
			for c, chain := range chains {
				for _, j := range chain {
					if below[i][j] {
						before[c]++
					}
				}
			}
			c := a.assignChain(before, func(c int) uint32 { return uint32(len(chains[c])) })
			if c == len(chains) {
				chains = append(chains, nil)
			}
			if m := len(chains[c]); m > 0 {
				require.True(t, below[i][chains[c][m-1]], "%d behind %d", i, chains[c][m-1])
			}
			chains[c] = append(chains[c], i)
			for k, set := range a.chainSets {
				require.LessOrEqual(t, len(set), k+1)
				for _, c := range set {
					for _, d := range set {
						x, y := chains[c][len(chains[c])-1], chains[d][len(chains[d])-1]
						require.False(t, below[x][y], "in set %d, %d is below %d", k, y, x)
					}
				}
			}
		}
		w := orderWidth(below)
		require.LessOrEqual(t, len(chains), w*(w+1)/2, "width %d", w)
	})
}

// orderWidth returns the width of a partial order. By Dilworth's theorem, this is the number of elements minus the size
// of a maximum matching between elements and their successors.
func orderWidth(below [][]bool) int {
	partner := make([]int, len(below))
	for i := range partner {
		partner[i] = -1
	}
	var augment func(i int, seen []bool) bool
	augment = func(i int, seen []bool) bool {
		for j := range below {
			if !below[i][j] || seen[j] {
				continue
			}
			seen[j] = true
			if partner[j] < 0 || augment(partner[j], seen) {
				partner[j] = i
				return true
			}
		}
		return false
	}
	w := len(below)
	for i := range below {
		if augment(i, make([]bool, len(below))) {
			w--
		}
	}
	return w
}

// triggersDepthTwoBug reports whether a run hits a bug of depth 2: node 0's message must reach node 2 between the fifth
// and sixth replies of node 2's exchange with node 1.
func triggersDepthTwoBug(t *testing.T, seed uint64, top *topology.Topology, p *Priorities) bool {
	s := newTestSim(t, Config{Seed: seed, Topology: top, Priorities: p})
	s.addStubNode(0, &stubNode{start: func(p *stubNode, _ protocols.Boot) { p.send(2, 0, 0) }})
	s.addStubNode(1, &stubNode{receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) { p.send(2, m.(*msg).Seq, 0) }})
	lastReply, found := uint64(0), false
	s.addStubNode(2, &stubNode{
		start: func(p *stubNode, _ protocols.Boot) { p.send(1, 1, 0) },
		receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) {
			if seq := m.(*msg).Seq; seq == 0 {
				found = lastReply == 5
			} else if lastReply = seq; seq < 8 {
				p.send(1, seq+1, 0)
			}
		},
	})
	if s.run(400 * ms); p != nil { // the order has width 2: the exchange and the single message
		require.LessOrEqual(t, len(s.scheduler.chains), 3)
	}
	s.run(time.Second)
	require.EqualValues(t, 8, lastReply)
	return found
}

func TestPrioritySchedulerFindsDepthTwoBug(t *testing.T) {
	count := func(top *topology.Topology, p *Priorities) (found int) {
		for seed := range uint64(400) {
			if triggersDepthTwoBug(t, seed, top, p) {
				found++
			}
		}
		return found
	}
	require.Zero(t, count(jitteredTopology(1, ms, 3*ms, 0), nil),
		"with normal delays the message arrives before the fifth reply")
	p := Priorities{Depth: 1, Messages: 17, Tick: ms, Until: protocols.Time(time.Second / 2)}
	require.Zero(t, count(flatTopology(1, ms, 0), &p), "depth 1 cannot find the bug")
	p.Depth = 2
	// A run finds the bug with probability at least 1/(chains * 17 messages). Two chains would give 1/34, but the
	// scheduler may need three for two concurrent messages, so only 1/51 is guaranteed.
	found := count(flatTopology(1, ms, 0), &p)
	t.Logf("%d of 400", found)
	require.GreaterOrEqual(t, found, 400/51)
}

func TestPrioritiesKeepOrderAndLoseNothing(t *testing.T) {
	for name, x := range map[string]struct {
		count int
		until time.Duration
	}{
		"ends at Until": {200, 100 * ms}, "ends at maxHeldMessages": {3000, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			count := x.count
			run := func(seed uint64, heap bool) (Stats, []uint64, []protocols.Time) {
				until := protocols.Time(x.until)
				top := jitteredTopology(1, ms, 3*ms, 0)
				top.IndependentJitter = true
				s := newTestSim(t, Config{
					Seed: seed, Topology: top, useBinaryHeap: heap,
					Priorities: &Priorities{Depth: 3, Messages: 100, Tick: ms, Until: until},
				})
				var a arrivalRecorder
				s.addStubNode(0, newBurstSender(count, 3, 3*ms/2, 2, 10))
				s.addStubNode(1, newBurstSender(count, 3, 3*ms/2, 2, 10))
				s.addStubNode(2, &stubNode{receive: func(p *stubNode, e *protocols.Envelope, m protocols.Message) {
					if a.receive(p, e, m); e.From == 0 {
						a.seqs[len(a.seqs)-1] |= 1 << 32
					}
				}})
				s.run(20 * ms)
				require.LessOrEqual(t, len(s.scheduler.chains), 3, "two connections")
				return s.run(10 * time.Second), a.seqs, a.times
			}
			st, seq, at := run(1, false)
			var from [2][]uint64
			for _, x := range seq {
				from[x>>32] = append(from[x>>32], x&(1<<32-1))
			}
			for _, list := range from {
				require.Len(t, list, (count+2)/3*3)
				require.IsIncreasing(t, list)
			}
			for i := range 50 {
				require.EqualValues(t, i+1, time.Duration(at[i])/ms, "one per tick")
			}
			require.Less(t, at[len(at)-1], protocols.Time(2*time.Second))
			again, _, _ := run(1, true)
			require.Equal(t, st.TraceHash, again.TraceHash)
			other, order, _ := run(2, false)
			require.NotEqual(t, st.TraceHash, other.TraceHash)
			require.NotEqual(t, seq, order)
		})
	}
}

// The messages of a token ring are causally ordered, so vector clocks place them in a single chain.
func TestCausallyOrderedMessagesFormOneChain(t *testing.T) {
	s := newTestSim(t, Config{
		Topology:   flatTopology(1, ms, 0),
		Priorities: &Priorities{Depth: 1, Messages: 60, Tick: ms, Until: protocols.Time(time.Second)},
	})
	for i := range 6 {
		next := protocols.NodeID((i + 1) % 6)
		s.addStubNode(i, &stubNode{
			start: func(p *stubNode, _ protocols.Boot) {
				if i == 0 {
					p.send(next, 1, 0)
				}
			},
			receive: func(p *stubNode, _ *protocols.Envelope, m protocols.Message) { p.send(next, m.(*msg).Seq+1, 0) },
		})
	}
	s.run(60 * ms)
	require.Len(t, s.scheduler.chains, 1)
	require.EqualValues(t, 60, s.scheduler.chains[0].count)
}

// Messages to a new incarnation do not wait for messages that were in flight to the old one.
func TestPrioritiesSurviveCrashes(t *testing.T) {
	overtaken := 0
	for seed := range uint64(20) {
		s := newTestSim(t, Config{
			Seed: seed, Topology: flatTopology(1, ms, 0), Priorities: &Priorities{
				Depth: 1, Messages: 10, Tick: 10 * ms, Until: protocols.Time(time.Second),
			},
			Faults: []Fault{{Kind: FaultCrash, At: protocols.Time(25 * ms), For: ms, Nodes: []protocols.NodeID{1}}},
		})
		s.addStubNode(0, newBurstSender(12, 6, 30*ms, 1, 10))
		var a arrivalRecorder
		s.addStubNode(1, &stubNode{receive: a.receive})
		st := s.run(2 * time.Second)
		require.Equal(t, []uint64{1, 2, 7, 8, 9, 10, 11, 12}, a.seqs[:8])
		require.EqualValues(t, 4, st.Nodes[1].Drops[DropDown])
		if a.times[2] < protocols.Time(70*ms) { // message 7 overtook a lost message; those four would take until 60 ms
			overtaken++
		}
	}
	require.Positive(t, overtaken)
}

func TestInvalidPrioritiesAreRejected(t *testing.T) {
	good := Priorities{Depth: 2, Messages: 10, Tick: time.Microsecond, Until: 1}
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	for want, change := range map[string]func(*Config){
		"depth 9; allowed are 1 to 8":                      func(c *Config) { c.Priorities.Depth = 9 },
		"1 messages; allowed are the depth, 2, to 1000000": func(c *Config) { c.Priorities.Messages = 1 },
		"tick of 1ns; it must be at least 1us":             func(c *Config) { c.Priorities.Tick = 1 },
		"until 0 ns":                                       func(c *Config) { c.Priorities.Until = 0 },
		`choose "stream" or "datagram"`:                    func(c *Config) { c.Transport = TCP },
		"leave Datagram.ReorderPPM out":                    func(c *Config) { c.Transport, c.Datagram = Datagram, Impairments{ReorderPPM: 1, Window: 1} },
		"mode Fast or forced streams; choose Auto":         func(c *Config) { c.Mode = Fast },
		"leave the profile out":                            func(c *Config) { c.Profile = pi },
		"give it a Link without rates":                     func(c *Config) { c.Topology = flatTopology(1, ms, 1e9) },
		"clog: priorities decide when messages arrive": func(c *Config) {
			c.Faults = []Fault{{Kind: FaultClog, For: ms}}
		},
	} {
		p := good
		c := Config{Table: testTable(), Topology: flatTopology(1, ms, 0), Priorities: &p}
		change(&c)
		s, err := New(c)
		if err == nil {
			st := &testSim{s, t}
			st.addStubNode(0, &stubNode{})
			err = s.Run(oneMillisecond)
		}
		require.ErrorContains(t, err, want)
	}
}

const oneMillisecond = protocols.Time(ms)
