// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/test/cluster"
)

func rotatingLeaderProtocols() []protocols.Entry { return []protocols.Entry{HotStuff(), Jolteon()} }

// A crash causes at most two timeouts in total, because leader reputation then skips the crashed replica. This holds
// for any replica and any time of the crash.
func TestReputationSkipsADeadReplica(t *testing.T) {
	for _, e := range testenv.Sample(rotatingLeaderProtocols(), 1) {
		healthy := runAndCountReplies(t, cluster.New(t, cluster.Setup{Entry: e, Clients: 2, PerClient: 1 << 20}), 100*ms)
		for id := range protocols.NodeID(4) {
			for at := time.Duration(0); at < 30*ms; at += 9 * ms {
				var log cluster.Events
				w := cluster.New(t, cluster.Setup{Entry: e, Clients: 2, PerClient: 1 << 20, Options: shortTimeouts(e), Config: log.With(cluster.Crash(at, 0, id))})
				w.Run(t, 150*ms)
				require.GreaterOrEqual(t, runAndCountReplies(t, w, 100*ms), healthy*9/10, "%s without %d from %v", e.Name, id, at)
				require.LessOrEqual(t, len(log.Of(protocols.EventNewView).At((id+1)%4)), 2, "%s without %d from %v", e.Name, id, at)
			}
		}
	}
}

// A replica returns with its log, by state transfer, or with an empty disk. It leads again, and agrees with the others
// on the schedule: no turn fails after its return.
func TestReturningReplicaLeadsAgain(t *testing.T) {
	for _, e := range rotatingLeaderProtocols() {
		for _, c := range []struct {
			name       string
			checkpoint int64
			wipe       bool
		}{{"log", 128, false}, {"state transfer", 4, false}, {"lost disk", 4, true}} {
			t.Run(e.Name+"/"+c.name, func(t *testing.T) {
				var s sentLog
				var log cluster.Events
				crash, options := cluster.Crash(50*ms, 250*ms, 2), shortTimeouts(e)
				crash.Wipe, options["checkpoint"], options["snapshot_every"] = c.wipe, c.checkpoint, 1
				w := cluster.New(t, cluster.Setup{Entry: e, Clients: 2, PerClient: 1 << 20, Options: options, Taps: s.taps(4), Config: func(c *netsim.Config) {
					log.With(crash)(c)
					c.Wire = true
				}})
				w.Run(t, 280*ms)
				failed := len(log.Of(protocols.EventNewView).At(0))
				w.Run(t, 200*ms)
				before := len(s.proposals)
				w.Run(t, 200*ms)
				require.True(t, slices.ContainsFunc(s.proposals[before:], func(p *Propose) bool { return p.Leader == 2 }))
				require.Len(t, log.Of(protocols.EventNewView).At(0), failed)
				require.Empty(t, w.Sim.Finish())
			})
		}
	}
}

func TestStandingSurvivesTheNote(t *testing.T) {
	for _, s := range []*electionState{nil, {}, {streak: 3, gapCount: 1, nextLeader: 300, recentAuthors: protocols.Group{7, 0, 299}}} {
		require.Equal(t, s, decodeElectionState(s.appendTo(nil)))
	}
}

// Byzantine leaders can choose which signatures go into their QCs. Whatever they choose, f+1 consecutive turns have f+1
// different leaders.
func TestByzantineAuthorsCannotKeepTheLead(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for f := 1; f <= 5; f++ {
		r := &rules{kind: twoChain, n: 3*f + 1, f: f, viewsPerTurn: 1, reputationEnabled: true}
		parent := &node{Block: &Block{View: 9}, election: &electionState{streak: r.commitStreakLength()}}
		var leaders protocols.Group
		for range 300 {
			n := &node{Block: &Block{View: parent.View + 1}, credit: Credit{Author: parent.election.nextLeader}}
			for _, id := range random.Perm(r.n)[:2*f+1] {
				(*slots.Set)(&n.credit.Signers).Add(protocols.NodeID(id))
			}
			n.election, parent = r.elect(parent, n), n
			leaders = append(leaders, n.credit.Author)
			require.NotContains(t, leaders[max(len(leaders)-f, 0):], n.election.nextLeader)
			require.True(t, slots.Set(n.credit.Signers).Has(n.election.nextLeader))
		}
	}
}

// Reputation could repeatedly elect replicas that vote but never propose. Once the chain has skipped views twice,
// leaders therefore rotate round-robin until the next commit.
func TestRoundRobinTakesOverWithoutCommits(t *testing.T) {
	r := &rules{kind: threeChain, n: 4, f: 1, viewsPerTurn: 1, reputationEnabled: true}
	parent := &node{Block: &Block{View: 9}, election: &electionState{streak: r.commitStreakLength()}}
	var elected []uint64
	for _, view := range []uint64{10, 12, 13, 15, 16, 17, 19, 20, 21, 22, 23} {
		n := &node{Block: &Block{View: view}, credit: Credit{Signers: []byte{0x07}}}
		n.election, parent = r.elect(parent, n), n
		if n.election.usesReputation() {
			elected = append(elected, view)
		} else {
			require.Equal(t, r.leaderOfView(view+1), n.election.nextLeader)
		}
	}
	require.Equal(t, []uint64{10, 13, 22, 23}, elected)
}

// No correct replica accepts a block whose QC falsely lists a crashed replica as a signer, or that is proposed out of
// turn.
func TestForgedProposalIsRejected(t *testing.T) {
	for name, forge := range map[string]func(protocols.Env, protocols.WireMessage, *sentLog) *Propose{ //lint:allow determinism independent cases
		"signers without signatures": func(_ protocols.Env, m protocols.WireMessage, _ *sentLog) *Propose {
			p, ok := m.(*Propose)
			if !ok || p.Block.View < 2 {
				return nil
			}
			forged := *p
			forged.Votes = kit.Certificate{Signers: []byte{0x0f}}
			return &forged
		},
		"out of turn": func(env protocols.Env, m protocols.WireMessage, s *sentLog) *Propose {
			last := s.proposals[len(s.proposals)-1]
			if m.Tag() != TagVote || last.Leader == 1 || last.Block.View < 4 {
				return nil
			}
			forged := *last
			forged.Leader, forged.Block.Requests = 1, nil
			forged.Signature = env.Auth().Sign(TagPropose, forged.Block.id(env.Auth(), protocols.Digest{}))
			return &forged
		},
	} {
		var s sentLog
		var forged []*Propose
		byzantine := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			p := forge(env, m, &s)
			if p == nil {
				return m
			}
			forged = append(forged, p)
			// Send the genuine QC first. The receivers might then skip verifying the QC in the forged proposal.
			if original, ok := m.(*Propose); ok {
				env.Multicast(protocols.Group{0, 2, 3}, &Sync{QC: QC{original.Block.Justify, original.Votes}})
			}
			env.Multicast(protocols.Group{0, 2, 3}, p)
			return nil
		})
		w := cluster.New(t, cluster.Setup{
			Entry: Jolteon(), Clients: 2, PerClient: 10, Options: shortTimeouts(Jolteon()), Taps: s.taps(4), Liars: nodes{1: byzantine},
			Replica: func(c *protocols.Config) []protocols.Node {
				o := newOrderer(c, twoChain.rules(c))
				return zoo.Replica(zoo.Rule{After: func() {
					for _, x := range o.proposals {
						require.False(t, c.Self != 1 && slices.Contains(forged, x.m), "%s: replica %d accepts the proposal", name, c.Self)
					}
				}}, o.Replica(o))
			},
		})
		w.Finish(t, time.Minute)
		require.NotEmpty(t, forged, name)
	}
}
