// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/test/cluster"
)

// fastOptions returns options with frequent checkpoints and short timeouts, for a network delay of 1 ms.
func fastOptions() map[string]int64 {
	return map[string]int64{
		"checkpoint": 4, "batch_max": 2, "pipeline": 3,
		"view_change_timeout": int64(40 * time.Millisecond), "client_timeout": int64(30 * time.Millisecond), "resend": int64(10 * time.Millisecond),
	}
}

func newAdversaries(t testing.TB, name string, n, f int, set map[string]int64, peers ...protocols.NodeID) map[protocols.NodeID]protocols.Adversary {
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	for _, a := range adversary.All(Messages()) {
		if a.Name != name {
			continue
		}
		o, err := protocols.ResolveOptions(a.Options, set)
		require.NoError(t, err)
		out := make(map[protocols.NodeID]protocols.Adversary)
		for _, id := range peers {
			c := &protocols.Config{Cluster: 7, Self: id, N: n, F: f, Replicas: protocols.Replicas(n), Options: options}
			out[id] = a.New(c, o, peers)
		}
		return out
	}
	t.Fatalf("no attack %q", name)
	return nil
}

func withCrash(at, d time.Duration, wipe bool, nodes ...protocols.NodeID) func(*netsim.Config) {
	return func(c *netsim.Config) {
		c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(at), For: d, Nodes: nodes, Wipe: wipe})
	}
}

// PBFT completes all requests under each basic fault. This test runs a few seeds; the suite "faults" and the command
// edgebft check run thousands.
func TestRequestsCompleteUnderFaults(t *testing.T) {
	const clients, perClient = 4, 60
	lossy := cluster.OneHop()
	lossy.Paths[0][0].LossPPM = 50_000
	for _, c := range []struct {
		name   string
		config func(*netsim.Config)
		attack func(t testing.TB) map[protocols.NodeID]protocols.Adversary
		top    *topology.Topology
		moved  bool // the view must have changed
	}{
		{name: "primary killed and recovered", config: withCrash(20*time.Millisecond, time.Second, false, 0), moved: true},
		{name: "primary crashes permanently", config: withCrash(20*time.Millisecond, 0, false, 0), moved: true},
		{name: "backup restarts with an empty disk", config: withCrash(50*time.Millisecond, 50*time.Millisecond, true, 2)},
		{name: "primary restarts with an empty disk", config: withCrash(50*time.Millisecond, 100*time.Millisecond, true, 0), moved: true},
		{name: "all killed at once", config: withCrash(50*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)},
		{name: "partition two against two, then heal", config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 500 * time.Millisecond, Groups: [][]protocols.NodeID{{0, 1}, {2, 3}}})
		}},
		{name: "primary partitioned, then healed", config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 800 * time.Millisecond, Groups: [][]protocols.NodeID{{0}, {1, 2, 3}}})
		}, moved: true},
		{name: "five per cent loss", top: lossy, config: func(c *netsim.Config) { c.Transport = netsim.Datagram }},
		{name: "equivocating primary", attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "equivocate", 4, 1, nil, 0)
		}},
		{name: "silent primary", moved: true, attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "silent", 4, 1, nil, 0)
		}},
		{name: "silent backup", attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "silent", 4, 1, nil, 3)
		}},
		{name: "bad MACs from a backup", attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "bad-macs", 4, 1, nil, 2)
		}},
		{name: "bad MACs from the primary", attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "bad-macs", 4, 1, nil, 0)
		}},
		{name: "wrong replies", attack: func(t testing.TB) map[protocols.NodeID]protocols.Adversary {
			return newAdversaries(t, "wrong-replies", 4, 1, nil, 1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 5) {
				s := clusterSetup{n: 4, f: 1, clients: clients, opsPerClient: perClient, seed: seed, options: fastOptions(), config: c.config, topology: c.top}
				if seed%2 == 1 {
					s.options["snapshot_every"] = 25
				}
				if c.attack != nil {
					s.adversaries = c.attack(t)
				}
				w := newSimCluster(t, s)
				w.finish(t, 5*time.Minute)
				if c.moved {
					require.NotZero(t, w.orderers[3].view, "seed %d", seed)
				}
			}
		})
	}
}

// A replica that missed more than one window catches up by state transfer. If it lost its disk, it also resumes voting.
func TestCatchUp(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		t.Run(fmt.Sprintf("wiped=%v", wipe), func(t *testing.T) {
			w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 200, options: fastOptions(), config: withCrash(30*time.Millisecond, 300*time.Millisecond, wipe, 2)})
			w.finish(t, time.Minute)
			w.Run(t, 5*time.Second)
			for i := range protocols.NodeID(4) {
				require.Equal(t, w.orderers[0].deliveredSlot, w.orderers[i].deliveredSlot, w.describeState())
				require.Nil(t, w.orderers[i].learner, "replica %d still counts as faulty: %s", i, w.describeState())
			}
			stats := w.Sim.Stats()
			require.NotZero(t, stats.Type("STATE").Sent)
		})
	}
}

// The replicas lose their disks in sequence, each after the previous one has recovered. Ordinary crashes occur in
// between, and finally all replicas crash together.
func TestClusterSurvivesRollingDiskLosses(t *testing.T) {
	const clients, perClient = 3, 1500
	for seed := range testenv.Size[uint64](1, 4) {
		options := fastOptions()
		options["view_change_timeout_max"] = int64(300 * time.Millisecond)
		options["snapshot_every"] = []int64{25, 16384}[seed%2]
		w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: clients, opsPerClient: perClient, seed: seed, options: options, config: func(c *netsim.Config) {
			at := 20 * time.Millisecond
			hit := func(d time.Duration, wipe bool, nodes ...protocols.NodeID) {
				withCrash(at, d, wipe, nodes...)(c)
				at += time.Duration(350+13*(seed%16)) * time.Millisecond
			}
			for round := range protocols.NodeID(4) {
				victim := (round + protocols.NodeID(seed)) % 4
				hit(20*time.Millisecond, true, victim)
				hit(10*time.Millisecond, false, victim)
				hit(5*time.Millisecond, true, victim)
				hit(10*time.Millisecond, false, (victim+1)%4, (victim+2)%4)
			}
			hit(10*time.Millisecond, false, 0, 1, 2, 3)
		}})
		w.finish(t, 5*time.Minute)
		w.Run(t, 5*time.Second)
		for i := range protocols.NodeID(4) {
			require.Nil(t, w.orderers[i].learner, "seed %d, replica %d: %s", seed, i, w.describeState())
			require.Equal(t, w.orderers[0].deliveredSlot, w.orderers[i].deliveredSlot, "seed %d: %s", seed, w.describeState())
		}
	}
}

// The orderer's tables do not grow when it orders ten times as many requests.
func TestTablesStayBounded(t *testing.T) {
	testenv.Campaign(t)
	w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 2500, options: fastOptions()})
	size := func() int {
		o := w.orderers[1]
		slots := 0
		for _, s := range o.log.ring {
			if s != nil {
				slots += 1 + len(s.bodies) + len(s.prePreparedEntries)
			}
		}
		return slots + o.normal.pending.Len() + len(o.normal.inFlight) + len(o.checkpoints.votes) + len(o.viewChange.messages) + len(o.viewChange.acks) + len(o.futureViews.messages) + len(o.checkpoints.ownEntries)
	}
	w.Run(t, time.Second)
	early, done := size(), len(w.Samples)
	w.finish(t, time.Hour)
	require.Greater(t, len(w.Samples), 9*done)
	require.LessOrEqual(t, size(), early+16)
}

// messageRewriter is an adversary that replaces each outgoing message. Returning nil drops the message.
type messageRewriter func(m protocols.WireMessage) protocols.WireMessage

func (l messageRewriter) Env(_ int, inner protocols.Env) protocols.Env    { return rewritingEnv{inner, l} }
func (l messageRewriter) Node(_ int, inner protocols.Node) protocols.Node { return inner }

type rewritingEnv struct {
	protocols.Env
	rewrite messageRewriter
}

func (e rewritingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	if m = e.rewrite(m); m != nil {
		e.Env.Send(to, m)
	}
}

func (e rewritingEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	if m = e.rewrite(m); m != nil {
		e.Env.Multicast(to, m)
	}
}

func (e rewritingEnv) Sub(label string) protocols.Env {
	return rewritingEnv{e.Env.Sub(label), e.rewrite}
}

func oneWayPartition(at, d time.Duration, from, to []protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(at), For: d, Nodes: from, Peers: to, OneWay: true}
}

func isolate(at, d time.Duration, node protocols.NodeID, others ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(at), For: d, Groups: [][]protocols.NodeID{{node}, others}}
}

// The observers must detect injected bugs. In each schedule, safety depends on the rule that the bug breaks: correct
// replicas violate nothing, whereas buggy replicas violate an invariant for some start time of the faults.
func TestObserversDetectInjectedBugs(t *testing.T) {
	type nodes = []protocols.NodeID
	ms := time.Millisecond
	// omitP sends VIEW-CHANGE with an empty set P.
	omitP := messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
		if v, ok := m.(*ViewChange); ok {
			c := *v
			c.Prepared = nil
			return &c
		}
		return m
	})
	// withholdCommit sends no COMMIT in view 0.
	withholdCommit := messageRewriter(func(m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*Commit); ok && c.View == 0 {
			return nil
		}
		return m
	})
	slow := fastOptions()
	slow["view_change_timeout"], slow["resend"] = int64(10*ms), int64(60*ms)
	for _, c := range []struct {
		name          string
		bug           func(*Orderer) zoo.Rule
		byzantine     protocols.NodeID
		forgesNewView bool // as a new primary, the Byzantine replica claims that nothing was prepared
		adversary     protocols.Adversary
		faults        func(at time.Duration) []netsim.Fault
	}{
		// Only replica 3 collects enough PREPAREs. It executes on its own COMMIT and the Byzantine primary's, and the
		// other replicas then continue without it.
		{"2f commits instead of 2f+1", smallCommitQuorum, 0, false, omitP, func(at time.Duration) []netsim.Fault {
			return []netsim.Fault{
				oneWayPartition(at, 50*ms, nodes{3, 1}, nodes{2}), oneWayPartition(at, 50*ms, nodes{3, 2}, nodes{1}),
				isolate(at+50*ms, 400*ms, 3, 0, 1, 2),
			}
		}},
		// Replica 0 decides a slot that replicas 2 and 3 have only prepared. The next primary claims that nothing was
		// prepared.
		{"NEW-VIEW without its certificate check", skipNewViewCheck, 1, true, withholdCommit, func(at time.Duration) []netsim.Fault {
			return []netsim.Fault{
				oneWayPartition(at, 5*ms, nodes{0, 1, 3}, nodes{2}), oneWayPartition(at, 5*ms, nodes{0, 1, 2}, nodes{3}), oneWayPartition(at, 5*ms, nodes{0, 2, 3}, nodes{1}),
				isolate(at+5*ms, 400*ms, 0, 1, 2, 3),
			}
		}},
		// Only replica 3 receives a proposal and executes it; the next view drops the proposal.
		{"execution before commit", executeBeforeCommit, 0, false, omitP, func(at time.Duration) []netsim.Fault {
			return []netsim.Fault{
				oneWayPartition(at, 50*ms, nodes{0}, nodes{1, 2}),
				isolate(at+5*ms, 400*ms, 3, 0, 1, 2),
			}
		}},
		// No VIEW-CHANGE reports the slot that replica 0 decided.
		{"P left out of VIEW-CHANGE", omitPreparedSet, 1, false, withholdCommit, func(at time.Duration) []netsim.Fault {
			return []netsim.Fault{
				oneWayPartition(at, 5*ms, nodes{0, 1, 3}, nodes{2}), oneWayPartition(at, 5*ms, nodes{0, 1, 2}, nodes{3}),
				isolate(at+5*ms, 400*ms, 0, 1, 2, 3),
			}
		}},
	} {
		violations := func(t *testing.T, bug func(*Orderer) zoo.Rule, phase int) []protocols.Violation {
			at := 30*ms + time.Duration(phase)*ms/4
			w := newSimCluster(t, clusterSetup{
				n: 4, f: 1, clients: 3, opsPerClient: 1 << 20, seed: uint64(phase), options: slow, bug: func(o *Orderer) zoo.Rule {
					if o.cfg.Self != c.byzantine {
						return bug(o)
					}
					if c.forgesNewView {
						o.decide = func(set []*ViewChange, quorum, weak, window int) (newViewContent, bool) {
							d, ok := decide(set, quorum, weak, window)
							d.chosenSlots = nil
							return d, ok
						}
					}
					return zoo.Rule{}
				},
				adversaries: map[protocols.NodeID]protocols.Adversary{c.byzantine: c.adversary},
				config:      func(cfg *netsim.Config) { cfg.Faults = append(cfg.Faults, c.faults(at)...) },
			})
			w.Run(t, 700*ms)
			return w.Sim.Finish()
		}
		t.Run(c.name, func(t *testing.T) {
			caught := ""
			for phase := range testenv.Size(2, 40) {
				require.Empty(t, violations(t, func(*Orderer) zoo.Rule { return zoo.Rule{} }, phase), "control, phase %d", phase)
				if caught != "" {
					continue
				}
				if v := violations(t, c.bug, phase); len(v) > 0 {
					caught = fmt.Sprintf("phase %d: %s: %s", phase, v[0].Invariant, v[0].Detail)
				}
			}
			require.NotEmpty(t, caught, "no observer detected the bug")
			t.Log(caught)
		})
	}
}

// A run has the same trace and operation counts whether messages and records are encoded or passed as objects,
// including restarts and fetched batches.
func TestWireEncodingPreservesTrace(t *testing.T) {
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	lossy := cluster.OneHop()
	lossy.Paths[0][0].LossPPM = 100_000
	fetched := uint64(0)
	for seed := range testenv.Size[uint64](1, 6) {
		run := func(wire bool) netsim.Stats {
			options := fastOptions()
			options["snapshot_every"] = 20
			w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 30, seed: seed, options: options, topology: lossy, config: func(c *netsim.Config) {
				c.Wire, c.Profile, c.Transport = wire, pi, netsim.Datagram
				withCrash(40*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2, 3)(c)
				withCrash(150*time.Millisecond, 100*time.Millisecond, false, 0)(c)
				withCrash(400*time.Millisecond, 50*time.Millisecond, seed%2 == 0, 1)(c)
			}})
			w.finish(t, time.Minute)
			st := w.Sim.Stats()
			fetched += st.Type("BATCH").Sent
			return st
		}
		objects, bytes := run(false), run(true)
		require.Equal(t, objects.TraceHash, bytes.TraceHash, "seed %d", seed)
		for id := range protocols.NodeID(4) {
			require.Equal(t, objects.Node(id).Ops, bytes.Node(id).Ops, "seed %d, replica %d", seed, id)
		}
	}
	if testenv.All() {
		require.NotZero(t, fetched)
	}
}
