// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// buggyReplicas returns a constructor of replicas with an injected bug, whose state the test can inspect.
func buggyReplicas(rule func(x *Replica) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		x := NewReplica(c)
		return []protocols.Node{wrappedReplica{zoo.Replica(rule(x), x)[0], x}}
	}
}

// wrappedReplica is a decorated node together with the replica inside it.
type wrappedReplica struct {
	protocols.Node
	replica *Replica
}

// replicaOf returns the replica inside a node.
func replicaOf(n protocols.Node) *Replica {
	if k, ok := n.(wrappedReplica); ok {
		return k.replica
	}
	return n.(*Replica)
}

// The Merkle leaf under the follower's signature binds both the client's ID and the request's digest. s0 can pass off
// the reply to another client only if both checks are disabled.
func TestClientRejectsTheReplyToAnotherClient(t *testing.T) {
	for _, wrong := range []bool{false, true} {
		for _, anonymous := range []bool{false, true} {
			asked := make(map[protocols.Digest]protocols.NodeID)
			e := Protocol()
			e.NewClient = func(c *protocols.Config) protocols.Client {
				x := newClient(c)
				if wrong {
					return zoo.Client(skipRequestDigestCheck(x), x)
				}
				return x
			}
			e.Messages = func() *protocols.MessageTable {
				table := Messages()
				reply := table.Lookup(TagReply)
				parts := reply.Parts
				reply.Parts = func(dst []protocols.Part, h protocols.Hasher, env *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
					to := *env
					if who, ok := asked[m.(*Reply).Request]; ok && anonymous {
						to.To = who
					}
					return parts(dst, h, &to, m)
				}
				return table
			}
			first := make(map[uint64]*Reply)
			w := newTestCluster(t, setup{Entry: e, Clients: 2, PerClient: 10, Liars: adversaries{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*Reply); ok {
					if asked[r.Request] = to; first[r.Timestamp] == nil {
						first[r.Timestamp] = r
					}
					return first[r.Timestamp]
				}
				return m
			})}})
			if wrong && anonymous {
				w.Answered(t, time.Minute, w.Want())
				require.NotEmpty(t, w.violatedInvariants())
			} else {
				w.finish(t, time.Minute)
				require.NotZero(t, w.sentCount("SIGNED-REPLY"))
			}
		}
	}
}

// Each schedule stays outside anarchy and depends on the rule that the bug breaks. Without the bug the run succeeds.
// With the bug an invariant is violated or the clients stall.
func TestInjectedBugsAreCaught(t *testing.T) {
	for _, c := range []struct {
		name string
		bug  func(x *Replica) zoo.Rule
		run  func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster
		// turnsByzantine is set if a replica becomes Byzantine during the run, which the oracle cannot model.
		turnsByzantine bool
		violated       string // the violated invariant, or "" if the clients stall
	}{
		// s0 omits an acknowledged request from its VIEW-CHANGE. Only s1 can report the request, and its links are slow
		// but within Δ. Each request takes 29 message delays, and s0 acts right after the third, before lazy
		// replication has brought that request to s2.
		{name: "VC-FINAL without the wait for 2 delta", bug: skipTwoDeltaWait, violated: Preserved, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return newTestCluster(t,
				setup{
					Clients: 1, PerClient: 20, Replica: replica, Liars: adversaries{0: scriptedAdversary{actions: []action{corruptAt(3*29*hop+2*hop, dropSlotsAbove(0))}}},
				},
				delayLinks(25*hop, nodes{1}, nodes{0}), delayLinks(50*hop, nodes{1}, nodes{2}))
		}},
		// s0 answers no client, and makes the others skip the only group without it.
		{name: "a SUSPECT for a future view skips views", bug: jumpToFutureSuspect, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return newTestCluster(t, setup{
				Clients: 1, PerClient: 20, Replica: replica, Liars: adversaries{0: newAttack(t, "alarm", 0, nil)},
			})
		}},
		{name: "no rollback", bug: skipRollback, turnsByzantine: true, violated: Preserved, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return publishedExample(t, replica)
		}},
		// s0 leads view 1, too, and proposes an empty batch in the place of one that was committed.
		{name: "NEW-VIEW without comparison", bug: skipNewViewCheck, violated: CommitOrder, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return newTestCluster(t, setup{Clients: 1, PerClient: 20, Replica: replica, Liars: adversaries{0: scriptedAdversary{
				hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if v, ok := m.(*NewView); ok {
						altered := *v
						altered.Chosen = slices.Clone(v.Chosen)
						altered.Chosen[0].Digest = protocols.Digest{}
						return signAgain(env, &altered)
					}
					return m
				},
				actions: []action{{20 * hop, forceViewChange}},
			}}})
		}},
		// s1 commits the proposals of s0 but withholds its votes, and sends its commit log only to s0. s2 must take
		// that log from the VC-FINAL of s0; otherwise the two select different logs in every view change.
		{name: "selection ignores other replicas' VC-FINALs", bug: skipUnionOfFinals, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return newTestCluster(t, setup{
				Clients: 1, PerClient: 20, Replica: replica, Options: map[string]int64{"checkpoint": 128},
				Liars: adversaries{1: newAttack(t, "confide", 1, nil)},
			})
		}},
		// s2 ends view after view, though it is not active in all of them.
		{name: "a SUSPECT of a replica that is not active", bug: acceptPassiveSuspect, run: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
			return newTestCluster(t, setup{
				Clients: 1, PerClient: 500, Replica: replica, Liars: adversaries{2: newAttack(t, "alarm", 2, nil)},
			})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := c.run(t, buggyReplicas(func(*Replica) zoo.Rule { return zoo.Rule{} }))
			if c.turnsByzantine {
				w.World.Finish(t, time.Minute)
			} else {
				w.finish(t, time.Minute)
			}
			w = c.run(t, buggyReplicas(c.bug))
			if w.Answered(t, 15*time.Second, w.Want()); c.violated != "" {
				require.Contains(t, w.violatedInvariants(), c.violated)
			} else {
				require.Less(t, len(w.Samples), w.Want())
			}
		})
	}
}

// newAttack builds the named XPaxos attack for one of three replicas.
func newAttack(t testing.TB, name string, self protocols.NodeID, set map[string]int64) protocols.Adversary {
	t.Helper()
	all := attacks()
	a := all[slices.IndexFunc(all, func(a protocols.Attack) bool { return a.Name == name })]
	o, err := protocols.ResolveOptions(a.Options, set)
	require.NoError(t, err)
	options, err := protocols.ResolveOptions(Options(), map[string]int64{"delta": int64(delta)})
	require.NoError(t, err)
	return a.New(&protocols.Config{Cluster: cluster.ID, Self: self, N: 3, F: 1, Replicas: protocols.Replicas(3), Options: options, NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }}, o, nil)
}

// The cluster makes progress under each XPaxos attack, whichever replica runs it.
func TestClusterToleratesEachAttack(t *testing.T) {
	for _, a := range attacks() {
		for _, attacker := range protocols.Replicas(3) {
			w := newTestCluster(t, setup{
				Clients: 2, PerClient: 100, Options: map[string]int64{"detect": int64(attacker) % 2},
				Liars: adversaries{attacker: newAttack(t, a.Name, attacker, nil)},
			})
			w.finish(t, 5*time.Minute)
		}
	}
}
