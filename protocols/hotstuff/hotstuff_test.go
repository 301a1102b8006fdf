// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/test/cluster"
)

type nodes = map[protocols.NodeID]protocols.Adversary

// sentLog records the proposals and votes that the replicas have sent.
type sentLog struct {
	proposals []*Propose
	votes     map[Ref][]protocols.NodeID
}

func (s *sentLog) taps(n int) nodes {
	s.votes = map[Ref][]protocols.NodeID{}
	all := nodes{}
	for _, id := range protocols.Replicas(n) {
		all[id] = cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Propose:
				if !slices.Contains(s.proposals, m) {
					s.proposals = append(s.proposals, m)
				}
			case *Vote:
				if !slices.Contains(s.votes[m.Block], id) {
					s.votes[m.Block] = append(s.votes[m.Block], id)
				}
			}
			return m
		})
	}
	return all
}

func attack(t *testing.T, e protocols.Entry, name string, self protocols.NodeID) protocols.Adversary {
	a := e.Attacks[slices.IndexFunc(e.Attacks, func(a protocols.Attack) bool { return a.Name == name })]
	own, err := protocols.ResolveOptions(a.Options, map[string]int64{"rate": 1000})
	require.NoError(t, err)
	options, err := protocols.ResolveOptions(e.Options, nil)
	require.NoError(t, err)
	return a.New(&protocols.Config{Self: self, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}, own, protocols.Group{self})
}

// Replica 3, the leader of view 4, is down. The votes for block 3 are sent to that replica and lost, so views 3 and 4
// both time out. Block 3 is abandoned, and its request is committed later, exactly once.
func TestDeadLeader(t *testing.T) {
	var s sentLog
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: withRoundRobin(Jolteon()), Plan: []cluster.Shift{{Ops: 1}, {Begin: 3 * cluster.Hop, Ops: 1}}, Taps: s.taps(4), Config: log.With(cluster.Crash(0, 0, 3)),
	})
	w.Finish(t, time.Minute)
	require.Len(t, s.proposals[2].Block.Requests, 1)
	after := s.proposals[3]
	require.Equal(t, []uint64{5, 2, 4}, []uint64{after.Block.View, after.Block.Justify.View, after.TC.View})
	require.Equal(t, s.proposals[2].Block.Requests, after.Block.Requests)
	require.Equal(t, []uint64{3, 4}, log.Of(protocols.EventNewView).At(0).Views()[:2], "turns count from 0")
	require.Equal(t, []uint64{1, 2, 5}, log.Of(protocols.EventCommitted).At(0).Views()[:3])
	require.Empty(t, log.Of(protocols.EventDuplicate))
}

// This test is like TestDeadLeader, but for HotStuff, where the crashed replica 3 would lead views 7 and 8. The votes
// for block 6 are sent to replica 3 and lost, so both its turn and the previous turn time out.
func TestDeadLeaderOfHotStuff(t *testing.T) {
	var s sentLog
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: withRoundRobin(HotStuff()), Clients: 6, PerClient: 1, Options: map[string]int64{"batch_max": 1}, Taps: s.taps(4), Config: log.With(cluster.Crash(0, 0, 3)),
	})
	w.Finish(t, time.Minute)
	require.Len(t, s.proposals[5].Block.Requests, 1)
	after := s.proposals[6]
	require.Equal(t, []uint64{9, 5, 8}, []uint64{after.Block.View, after.Block.Justify.View, after.TC.View})
	require.Equal(t, s.proposals[5].Block.Requests, after.Block.Requests)
	require.Equal(t, []uint64{3, 4}, log.Of(protocols.EventNewView).At(0).Views(), "turns count from 0")
	require.Equal(t, []uint64{1, 2, 3, 4, 5, 9}, log.Of(protocols.EventCommitted).At(0).Views())
	require.Empty(t, log.Of(protocols.EventDuplicate))
}

// With a new leader in each view, HotStuff commits nothing while one of four replicas is down. With turns of two views
// it makes progress.
func TestTurns(t *testing.T) {
	for turn, answered := range map[int64]bool{1: false, 2: true} {
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{Entry: withRoundRobin(HotStuff()), Clients: 1, PerClient: 3, Options: map[string]int64{"turn": turn}, Config: log.With(cluster.Crash(0, 0, 3))})
		require.Equal(t, answered, w.Answered(t, 5*time.Minute, 3), "turns of %d", turn)
	}
}

// A leader that proposes two blocks in a view gets a QC for one of them at most.
func TestTwoBlocks(t *testing.T) {
	for _, e := range []protocols.Entry{HotStuff(), Jolteon()} {
		var s sentLog
		w := cluster.New(t, cluster.Setup{Entry: e, Clients: 4, PerClient: 20, Taps: s.taps(4), Liars: nodes{0: attack(t, e, "two-faced", 0)}})
		w.Finish(t, time.Hour)
		split, certified := 0, map[uint64]Ref{}
		for _, p := range s.proposals {
			j := p.Block.Justify
			if old, ok := certified[j.View]; ok {
				require.Equal(t, old, j)
			}
			certified[j.View] = j
		}
		views := map[uint64]int{}
		for block := range s.votes { //lint:allow determinism counting only
			if views[block.View]++; views[block.View] == 2 {
				split++
			}
		}
		require.Positive(t, split, "correct replicas voted for different blocks")
	}
}

// A proposal gets no vote if its QC is older than the highest QC that its timeout certificate reports.
func TestHiddenQC(t *testing.T) {
	var s sentLog
	var forks []Ref
	taps := s.taps(4)
	byzantine := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		p, ok := m.(*Propose)
		if !ok || p.TC.View == 0 {
			return m
		}
		old := s.proposals[1]
		fork := &Propose{Block: Block{View: p.Block.View, Height: 2, Parent: old.Block.Parent, Justify: old.Block.Justify}, Votes: old.Votes, TC: p.TC}
		id := fork.Block.id(env.Auth(), protocols.Digest{})
		fork.Signature, forks = env.Auth().Sign(TagPropose, id), append(forks, Ref{p.Block.View, id})
		return fork
	})
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: withRoundRobin(Jolteon()), Plan: []cluster.Shift{{Ops: 1}, {Begin: 3 * cluster.Hop, Ops: 1}}, Taps: taps, Liars: nodes{0: byzantine},
		Config: log.With(cluster.Crash(0, 2500*time.Millisecond, 3)),
	})
	w.Finish(t, time.Minute)
	require.NotEmpty(t, forks)
	require.Empty(t, s.votes[forks[0]])
}

// A HotStuff leader may extend an older block, but not a block below the other replicas' lock. They have voted in view
// 6, are locked on block 4, and have committed block 3. They therefore vote for a child of block 4, but not of block 3.
func TestHiddenLock(t *testing.T) {
	for parent, voters := range map[uint64]int{3: 0, 4: 2} { //lint:allow determinism the entries are independent
		var s sentLog
		var fork Ref
		byzantine := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			p, ok := m.(*Propose)
			if !ok || p.Block.View != 9 {
				return m
			}
			old := s.proposals[slices.IndexFunc(s.proposals, func(p *Propose) bool { return p.Block.Justify.View == parent })]
			forged := &Propose{Block: Block{View: 9, Height: old.Block.Height, Parent: old.Block.Parent, Justify: old.Block.Justify}, Votes: old.Votes, TC: p.TC}
			fork = Ref{9, forged.Block.id(env.Auth(), protocols.Digest{})}
			forged.Signature = env.Auth().Sign(TagPropose, fork.ID)
			return forged
		})
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{
			Entry: withRoundRobin(HotStuff()), Clients: 6, PerClient: 1, Options: map[string]int64{"batch_max": 1}, Taps: s.taps(4), Liars: nodes{0: byzantine}, Config: log.With(cluster.Crash(0, 0, 3)),
		})
		w.Run(t, 2500*time.Millisecond)
		require.NotZero(t, fork)
		require.Len(t, s.votes[fork], voters, "on block %d", parent)
	}
}

// A leader sends replica 2 one block and, after that replica has restarted, another block of the same view. The replica
// votes for the second block only if its first vote never became durable, and so was never sent.
func TestKillBetweenLogAndVote(t *testing.T) {
	for _, e := range []protocols.Entry{HotStuff(), Jolteon()} {
		voted := map[string]bool{}
		for at := 2*cluster.Hop + 100*time.Microsecond; at < 4*cluster.Hop; at += 200 * time.Microsecond {
			var orderer protocols.Env
			var empty Ref
			byzantine := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if _, ok := m.(*Propose); ok && to == 2 && orderer == nil {
					orderer = env
					return m
				}
				if to == 2 && orderer != nil && env.Now() > protocols.Time(at+cluster.Hop) {
					second := &Propose{Block: Block{View: 1, Height: 1}}
					signed := second.Block.id(orderer.Auth(), protocols.Digest{})
					empty = Ref{1, (&rules{reputationEnabled: true}).nodeOfProposal(orderer.Auth(), second, signed).id}
					second.Signature = orderer.Auth().Sign(TagPropose, signed)
					orderer.Send(to, second)
				}
				return nil
			})
			var arrived []Ref // recorded at the receiver; a tap at the sender would also see unsent votes
			collector := zoo.Rule{Receive: func(e *protocols.Envelope, m protocols.Message, next func(protocols.Message)) {
				if v, ok := m.(*Vote); ok && e.From == 2 && !slices.Contains(arrived, v.Block) {
					arrived = append(arrived, v.Block)
				}
				next(m)
			}}
			w := cluster.New(t, cluster.Setup{
				Entry: e, Clients: 1, PerClient: 1, Liars: nodes{0: byzantine},
				Replica: func(c *protocols.Config) []protocols.Node { return zoo.Replica(collector, e.NewReplica(c)...) },
				Config: func(c *netsim.Config) {
					c.Faults, c.Profile = []netsim.Fault{cluster.Crash(at, cluster.Hop, 2)}, &profile.Profile{Fsync: 400_000_000}
				},
			})
			w.Run(t, 900*time.Millisecond) // less than the round timeout
			require.NotZero(t, empty)
			require.Len(t, arrived, 1, "%s, killed at %s", e.Name, at)
			voted[map[bool]string{false: "first", true: "second"}[arrived[0] == empty]] = true
		}
		require.Equal(t, map[string]bool{"first": true, "second": true}, voted)
	}
}

// All replicas are killed just after a client gets its reply. Each executes that request again at the same position,
// although the client does not retransmit it.
func TestKillAllAfterReply(t *testing.T) {
	for _, e := range []protocols.Entry{HotStuff(), Jolteon(), Kauri()} {
		world := func(log *cluster.Events, faults ...netsim.Fault) *cluster.World {
			return cluster.New(t, cluster.Setup{Entry: e, Plan: []cluster.Shift{{Ops: 1}, {Begin: time.Second, Ops: 1}}, Config: func(c *netsim.Config) {
				log.With(faults...)(c)
				c.Profile = &profile.Profile{Fsync: 400_000_000}
			}})
		}
		faultFree := world(new(cluster.Events))
		faultFree.Finish(t, time.Minute)
		killed := faultFree.Samples[0].Finished + 1

		var log cluster.Events
		w := world(&log, cluster.Crash(time.Duration(killed), cluster.Hop, protocols.Replicas(4)...))
		w.Run(t, time.Minute)
		w.Finish(t, 0)
		require.Less(t, w.Samples[0].Finished, killed)
		for _, id := range protocols.Replicas(4) {
			var clients []protocols.NodeID
			for _, x := range log.Of(protocols.EventExecuted).At(id) {
				if x.At > killed {
					clients = append(clients, x.Client)
				}
			}
			require.Equal(t, []protocols.NodeID{protocols.FirstClient, protocols.FirstClient + 1}, clients, "%s at %d", e.Name, id)
		}
	}
}

// A replica with a slow disk is killed at many points around its votes. The simulator checks that it never votes twice
// in a view. An answered operation survives even if all replicas are killed.
func TestKills(t *testing.T) {
	for _, e := range testenv.Sample([]protocols.Entry{HotStuff(), Jolteon(), Kauri()}, 1) {
		for at := cluster.Hop; at < 24*cluster.Hop; at += 700 * time.Microsecond {
			for _, victims := range []protocols.Group{{1}, protocols.Replicas(4)} {
				var log cluster.Events
				w := cluster.New(t, cluster.Setup{Entry: e, Clients: 2, PerClient: 3, Config: func(c *netsim.Config) {
					log.With(cluster.Crash(at, cluster.Hop/10, victims...))(c)
					c.Profile = &profile.Profile{Fsync: 400_000_000}
				}})
				w.Finish(t, time.Hour)
			}
		}
	}
}

// Every replica has one parent, and the trees of a cycle have disjoint inner nodes.
func TestLayouts(t *testing.T) {
	for n, fanout := range map[int]int{4: 2, 100: 10, 200: 14, 256: 16, 400: 20} { //lint:allow determinism the entries are independent
		options, err := protocols.ResolveOptions(Kauri().Options, nil)
		require.NoError(t, err)
		all := protocols.Replicas(n)
		r := kauriTree.rules(&protocols.Config{N: n, F: (n - 1) / 3, Options: options})
		require.Equal(t, fanout, r.fanout)
		used, trees := map[protocols.NodeID]bool{}, n/(fanout+1)
		for turn := range uint64(trees) {
			root := r.layoutOf(turn, r.leaderOfTurn(turn), all)
			reached := 1
			for _, id := range append(root.children, root.root) {
				require.False(t, used[id])
				used[id] = true
			}
			for _, id := range root.children {
				inner := r.layoutOf(turn, id, all)
				reached += 1 + len(inner.children)
				require.InDelta(t, (n-1-fanout)/fanout, len(inner.children), 1)
				for _, leaf := range inner.children[:min(len(inner.children), 1)] {
					require.Equal(t, id, r.layoutOf(turn, leaf, all).parent)
				}
			}
			require.Equal(t, n, reached)
		}
		require.Empty(t, r.layoutOf(uint64(trees), 0, all).innerNodes, "a star")
	}
}

// With 16 replicas there are three trees. A crashed root makes its tree fail. If inner nodes crash in all trees but
// one, the cluster reaches the intact tree.
func TestReconfiguration(t *testing.T) {
	for _, c := range []struct {
		name  string
		dead  protocols.Group
		turns []uint64
	}{
		{"the root", protocols.Group{0}, []uint64{1}},
		{"two roots", protocols.Group{0, 5}, []uint64{1, 2}},
		{"an inner node, whose leaves are not needed", protocols.Group{1}, nil},
		{"two inner nodes in two trees", protocols.Group{1, 2, 6, 7}, []uint64{1, 2}},
		{"all roots", protocols.Group{0, 5, 10}, []uint64{1, 2, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log cluster.Events
			w := cluster.New(t, cluster.Setup{
				Entry: Kauri(), F: 5, Clients: 2, PerClient: 3, Options: map[string]int64{"resend": int64(10 * time.Second)}, Config: log.With(cluster.Crash(0, 0, c.dead...)),
			})
			w.Finish(t, time.Hour)
			require.Equal(t, c.turns, log.Of(protocols.EventNewView).At(15).Views())
		})
	}
}

// With three trees and a crashed replica in each of the first two groups, the cluster makes progress in the third tree
// at the latest.
func TestDeadInnerNodesInAllGroupsButOne(t *testing.T) {
	for one := range protocols.NodeID(5) {
		for other := protocols.NodeID(5); other < 10; other++ {
			var log cluster.Events
			w := cluster.New(t, cluster.Setup{
				Entry: Kauri(), F: 5, Clients: 1, PerClient: 2, Options: map[string]int64{"resend": int64(10 * time.Second)}, Config: log.With(cluster.Crash(0, 0, one, other)),
			})
			w.Finish(t, time.Hour)
			require.Subset(t, []uint64{1, 2}, log.Of(protocols.EventNewView).At(15).Views(), "without %d and %d", one, other)
		}
	}
}

// The leaves of a crashed inner node find another parent, and vote again.
func TestAdoption(t *testing.T) {
	var s sentLog
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: Kauri(), F: 5, Clients: 2, PerClient: 300, Taps: s.taps(16), Options: map[string]int64{"checkpoint": 16, "resend": int64(50 * time.Millisecond), "gather": int64(5 * cluster.Hop)},
		Config: log.With(cluster.Crash(0, 0, 1)),
	})
	w.Finish(t, time.Hour)
	require.Empty(t, log.Of(protocols.EventNewView))
	require.Subset(t, s.votes[s.proposals[len(s.proposals)-1].Block.Justify], []protocols.NodeID{5, 9, 13})
}

// A Byzantine replica reports the largest possible view to a replica that lost its disk. The computation of the first
// safe view must not overflow, or the recovering replica would vote immediately.
func TestHorizonDoesNotWrap(t *testing.T) {
	for _, e := range []protocols.Entry{HotStuff(), Jolteon(), Kauri()} {
		byzantine := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if s, ok := m.(*slots.Status); ok {
				far := *s
				far.Position = math.MaxUint64
				return &far
			}
			return m
		})
		var log cluster.Events
		lost := netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(100 * cluster.Hop), For: cluster.Hop, Nodes: protocols.Group{3}, Wipe: true}
		w := cluster.New(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 5, Liars: nodes{2: byzantine}, Config: log.With(lost)})
		w.Run(t, 10*time.Second)
		require.False(t, slices.ContainsFunc(log, func(e cluster.Event) bool { return e.Note == protocols.NoteRecovered }), e.Name)
	}
}

// A replica accepts a proposal only from the leader or the inner nodes of its tree. Other senders could corrupt the
// unsigned fields.
func TestRelayedProposal(t *testing.T) {
	var s sentLog
	taps := s.taps(4)
	var first *Propose
	taps[0] = cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Propose); ok && p.Block.View == 1 && to == 2 {
			first = p
			return nil
		}
		return m
	})
	relay := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if v, ok := m.(*Vote); ok && v.Block.View == 1 {
			env.Send(2, first)
		}
		return m
	})
	w := cluster.New(t, cluster.Setup{Entry: Jolteon(), Clients: 1, PerClient: 1, Taps: taps, Liars: nodes{3: relay}})
	w.Finish(t, time.Minute)
	require.NotContains(t, s.votes[s.proposals[0].Block.Justify], protocols.NodeID(2))
}

// If only one replica is configured to reply to a client, the reply comes from the leader or from the replica assigned
// to that client. If the replying replica has crashed, the client gets its reply after a retransmission.
func TestRepliers(t *testing.T) {
	const unchecked, spread = 2, 1
	for _, c := range []struct {
		replier int64
		faults  []netsim.Fault
		want    [4]int
	}{
		{0, nil, [4]int{8, 0, 0, 0}},
		{spread, nil, [4]int{2, 2, 2, 2}},
		{spread, []netsim.Fault{cluster.Crash(0, 0, 3)}, [4]int{4, 4, 4, 0}},
	} {
		var replies [4]int
		tap := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == protocols.TagReply {
				replies[env.Self()]++
			}
			return m
		})
		w := cluster.New(t, cluster.Setup{
			Entry: HotStuff(), Clients: 8, PerClient: 1, Options: map[string]int64{"turn": stableTurnViews, "requests": unchecked, "replier": c.replier},
			Taps: nodes{0: tap, 1: tap, 2: tap, 3: tap}, Config: new(cluster.Events).With(c.faults...),
		})
		w.Finish(t, time.Minute)
		require.Equal(t, c.want, replies)
	}
}
