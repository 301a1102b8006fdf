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

// broken makes replicas with a rule broken.
func broken(rule func(x *Replica) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		x := NewReplica(c)
		return []protocols.Node{known{zoo.Replica(rule(x), x)[0], x}}
	}
}

// known is a replica with something around it.
type known struct {
	protocols.Node
	x *Replica
}

// of returns the replica that a node is.
func of(n protocols.Node) *Replica {
	if k, ok := n.(known); ok {
		return k.x
	}
	return n.(*Replica)
}

// A client checks whether a reply of the primary, which has the follower's signature, is to its own
// request: its name is in the tree under the signature, and the digest of the request, too. Where
// the name is not checked, s0 can answer with the reply to another client, unless the digest is.
func TestReplyToAnother(t *testing.T) {
	for _, wrong := range []bool{false, true} {
		for _, anonymous := range []bool{false, true} {
			asked := make(map[protocols.Digest]protocols.NodeID)
			e := Protocol()
			e.NewClient = func(c *protocols.Config) protocols.Client {
				x := newClient(c)
				if wrong {
					return zoo.Client(careless(x), x)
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
			w := play(t, setup{Entry: e, Clients: 2, PerClient: 10, Liars: actors{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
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
				require.NotEmpty(t, w.broken())
			} else {
				w.finish(t, time.Minute)
				require.NotZero(t, w.sent("SIGNED-REPLY"))
			}
		}
	}
}

// Deliberate bugs must be found. In each schedule the rule that the bug breaks is what saves the
// cluster, which is not in anarchy: without the bug all ends well, and with it an invariant is
// violated, or clients wait in vain.
func TestMutationsAreCaught(t *testing.T) {
	for _, c := range []struct {
		name   string
		breaks func(x *Replica) zoo.Rule
		play   func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world
		// begins says that a replica begins to lie in the run, which the oracle does not know.
		begins bool
		found  string // "" is that clients wait in vain
	}{
		// s0 hides what the client was answered for. s1, who knows it, too, is slow, but in time. It
		// takes 29 hops to answer, and s2 hears of it later.
		{name: "VC-FINAL without the wait for 2 delta", breaks: hasty, found: Preserved, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return play(t, setup{Clients: 1, PerClient: 20, Replica: replica, Liars: actors{0: liar{acts: []act{lapse(3*29*hop+2*hop, lose(0))}}}}, slow(25*hop, nodes{1}, nodes{0}), slow(50*hop, nodes{1}, nodes{2}))
		}},
		// s0 answers nobody, and keeps the others from the only group without it.
		{name: "a SUSPECT of a view to come leads there", breaks: led, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return play(t, setup{Clients: 1, PerClient: 20, Replica: replica, Liars: actors{0: attack(t, "alarm", 0, nil)}})
		}},
		{name: "nothing is taken back", breaks: stubborn, begins: true, found: Preserved, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return publishedExample(t, replica)
		}},
		// s0 leads view 1, too, and proposes an empty batch in the place of one that was committed.
		{name: "NEW-VIEW without comparison", breaks: trusting, found: CommitOrder, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return play(t, setup{Clients: 1, PerClient: 20, Replica: replica, Liars: actors{0: liar{
				hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if v, ok := m.(*NewView); ok {
						lie := *v
						lie.Chosen = slices.Clone(v.Chosen)
						lie.Chosen[0].Digest = protocols.Digest{}
						return resigned(env, &lie)
					}
					return m
				},
				acts: []act{{20 * hop, whim}},
			}}})
		}},
		// s1 commits what s0 proposes and does not say so, and shows its commit log to s0 only. s2 has to hear of it from
		// s0: otherwise both select something else whenever they begin a view.
		{name: "the own VIEW-CHANGEs in place of all", breaks: selfish, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return play(t, setup{Clients: 1, PerClient: 20, Replica: replica, Options: map[string]int64{"checkpoint": 128}, Liars: actors{1: attack(t, "confide", 1, nil)}})
		}},
		// s2 ends view after view, though it is not active in all of them.
		{name: "a SUSPECT of a replica that is not active", breaks: credulous, play: func(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
			return play(t, setup{Clients: 1, PerClient: 500, Replica: replica, Liars: actors{2: attack(t, "alarm", 2, nil)}})
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := c.play(t, broken(func(*Replica) zoo.Rule { return zoo.Rule{} }))
			if c.begins {
				w.World.Finish(t, time.Minute)
			} else {
				w.finish(t, time.Minute)
			}
			w = c.play(t, broken(c.breaks))
			if w.Answered(t, 15*time.Second, w.Want()); c.found != "" {
				require.Contains(t, w.broken(), c.found)
			} else {
				require.Less(t, len(w.Samples), w.Want())
			}
		})
	}
}

// attack builds one of the protocol's own for a replica of three.
func attack(t testing.TB, name string, self protocols.NodeID, set map[string]int64) protocols.Adversary {
	t.Helper()
	all := attacks()
	a := all[slices.IndexFunc(all, func(a protocols.Attack) bool { return a.Name == name })]
	o, err := protocols.ResolveOptions(a.Options, set)
	require.NoError(t, err)
	options, err := protocols.ResolveOptions(Options(), map[string]int64{"delta": int64(delta)})
	require.NoError(t, err)
	return a.New(&protocols.Config{Cluster: cluster.ID, Self: self, N: 3, F: 1, Replicas: protocols.Replicas(3), Options: options, NewApplication: func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }}, o, nil)
}

// Whoever makes the protocol's own attacks, the others go on.
func TestOwnAttacks(t *testing.T) {
	for _, a := range attacks() {
		for _, liar := range protocols.Replicas(3) {
			w := play(t, setup{Clients: 2, PerClient: 100, Options: map[string]int64{"detect": int64(liar) % 2}, Liars: actors{liar: attack(t, a.Name, liar, nil)}})
			w.finish(t, 5*time.Minute)
		}
	}
}
