// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// fastOptions returns short timeouts that suit a hop of 1 ms, and frequent checkpoints.
func fastOptions() map[string]int64 {
	return map[string]int64{
		"checkpoint": 4, "batch_max": 2, "pipeline": 3, "trailing": 2, "snapshot_every": 25,
		"election_timeout": int64(20 * time.Millisecond), "client_timeout": int64(30 * time.Millisecond), "resend": int64(10 * time.Millisecond),
	}
}

func crash(at, d time.Duration, wipe bool, nodes ...protocols.NodeID) func(*netsim.Config) {
	return func(c *netsim.Config) {
		c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(at), For: d, Nodes: nodes, Wipe: wipe})
	}
}

func partition(at, d time.Duration, sides ...[]protocols.NodeID) func(*netsim.Config) {
	return func(c *netsim.Config) {
		c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(at), For: d, Groups: sides})
	}
}

// withSlowDisks gives all hosts a disk whose syncs take a while.
func withSlowDisks(t testing.TB) func(*netsim.Config) {
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	return func(c *netsim.Config) { c.Profile = pi }
}

type ids = []protocols.NodeID

// The cluster tolerates crashes and network faults. Each case runs with a few seeds.
func TestFaults(t *testing.T) {
	const clients, perClient = 4, 60
	lossy := cluster.OneHop()
	lossy.Paths[0][0].LossPPM = 50_000
	for _, c := range []struct {
		name          string
		config        func(*netsim.Config)
		lossy         bool
		leaderChanges bool // the leader must have changed
		permanent     bool // a replica never restarts
	}{
		{name: "leader killed and recovered", config: crash(25*time.Millisecond, time.Second, false, 0), leaderChanges: true},
		{name: "leader killed for good", config: crash(25*time.Millisecond, 0, false, 0), leaderChanges: true, permanent: true},
		{name: "leader killed during its election", config: crash(3*time.Millisecond, 100*time.Millisecond, false, 0), leaderChanges: true},
		{name: "follower restarts with an empty disk", config: crash(50*time.Millisecond, 50*time.Millisecond, true, 2)},
		{name: "leader restarts with an empty disk", config: crash(50*time.Millisecond, 100*time.Millisecond, true, 0), leaderChanges: true},
		{name: "all killed at once", config: crash(50*time.Millisecond, 20*time.Millisecond, false, 0, 1, 2)},
		{name: "leader cut off, then healed", config: partition(30*time.Millisecond, 800*time.Millisecond, ids{0}, ids{1, 2}), leaderChanges: true},
		{name: "all replicas isolated, then healed", config: partition(30*time.Millisecond, 300*time.Millisecond, ids{0}, ids{1}, ids{2})},
		{name: "leader cannot send", leaderChanges: true, config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 500 * time.Millisecond, Nodes: ids{0}, Peers: ids{1, 2}, OneWay: true})
		}},
		{name: "leader cannot receive", leaderChanges: true, config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 500 * time.Millisecond, Nodes: ids{1, 2}, Peers: ids{0}, OneWay: true})
		}},
		{name: "five per cent loss", lossy: true, config: func(c *netsim.Config) { c.Transport = netsim.Datagram }},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := range testenv.Size[uint64](1, 6) {
				s := setup{n: 3, clients: clients, perClient: perClient, seed: seed, options: fastOptions(), config: c.config}
				if c.lossy {
					s.topology = lossy
				}
				if seed%2 == 1 {
					delete(s.options, "snapshot_every")
					delete(s.options, "trailing")
				}
				w := newWorld(t, s)
				w.finish(t, 5*time.Minute)
				if c.leaderChanges {
					require.NotZero(t, w.orderers[1].view%3, "seed %d: %s", seed, w.state())
				}
				if !c.permanent {
					w.requireConverged(t)
				}
			}
		})
	}
}

// A replica misses entries that the others have already compacted. With or without its disk, it catches up by state
// transfer and is a member again.
func TestCatchUpBySnapshot(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		t.Run(fmt.Sprintf("wiped=%v", wipe), func(t *testing.T) {
			w := newWorld(t, setup{n: 3, clients: 4, perClient: 200, options: fastOptions(), config: crash(30*time.Millisecond, 300*time.Millisecond, wipe, 2)})
			w.finish(t, time.Minute)
			w.requireConverged(t)
			stats := w.Sim.Stats()
			require.NotZero(t, stats.Type("SNAPSHOT").Sent)
			require.NotZero(t, stats.Type("STATE").Sent)
			_, incarnation := replicaOf(w.orderers[2].selfMemberID)
			require.Equal(t, wipe, incarnation > 0)
		})
	}
}

// A follower can fetch the state from a restarted leader that cannot create a newer snapshot, because the other replica
// is down.
func TestCatchUpFromARestartedLeader(t *testing.T) {
	for seed := range testenv.Size[uint64](1, 6) {
		w := newWorld(t, setup{n: 3, clients: 4, perClient: 200, options: fastOptions(), seed: seed, config: func(c *netsim.Config) {
			partition(30*time.Millisecond, 300*time.Millisecond, ids{2}, ids{0, 1})(c)
			crash(310*time.Millisecond, 0, false, 1)(c)
			crash(310*time.Millisecond, 5*time.Millisecond, false, 0)(c)
		}})
		w.finish(t, time.Minute)
		require.Equal(t, w.orderers[0].deliveredSlot, w.orderers[2].deliveredSlot, w.state())
	}
}

// Replicas 3 and 4 can each reach one follower, but not the leader. Without PreVote and CheckQuorum they repeatedly
// depose the leader, although clients are still served between elections.
func TestReplicasCutOffFromTheLeaderDoNotDeposeIt(t *testing.T) {
	leaders := func(bug func(*Orderer) zoo.Rule) uint64 {
		w := newWorld(t, setup{n: 5, clients: 2, perClient: 300, options: fastOptions(), bug: bug, config: func(c *netsim.Config) {
			for _, cut := range []struct{ nodes, from ids }{{ids{3}, ids{0, 2, 4}}, {ids{4}, ids{0, 1, 3}}} {
				c.Faults = append(c.Faults,
					netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), Nodes: cut.nodes, Peers: cut.from, OneWay: true},
					netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), Nodes: cut.from, Peers: cut.nodes, OneWay: true})
			}
		}})
		w.finish(t, 10*time.Minute)
		return w.orderers[0].term
	}
	require.Less(t, leaders(nil), uint64(5))
	require.Greater(t, leaders(skipPreVote), uint64(50))
}

// Every request causes a new snapshot, and each state transfer takes many messages. A restarted replica still completes
// a transfer under load, and then keeps up.
func TestCatchUpWithFrequentSnapshots(t *testing.T) {
	for seed, reply := range testenv.Sample([]int{100_000, 300_000}, 1) {
		options := fastOptions()
		options["checkpoint"], options["snapshot_every"], options["trailing"] = 1, 1, 0
		w := newWorld(t, setup{n: 3, clients: 4, perClient: 1 << 20, replyBytes: reply, seed: uint64(seed), options: options, config: crash(30*time.Millisecond, 100*time.Millisecond, seed == 0, 2)})
		w.Run(t, 300*time.Millisecond)
		before := w.Sim.Stats()
		w.Run(t, 50*time.Millisecond)
		require.Empty(t, w.Sim.Finish())
		require.True(t, w.orderers[2].isMember(), w.state())
		require.Greater(t, len(w.Samples), 100)
		require.Less(t, w.orderers[0].deliveredSlot, w.orderers[2].deliveredSlot+50, w.state())
		after := w.Sim.Stats()
		require.Equal(t, before.Type("SNAPSHOT").Sent, after.Type("SNAPSHOT").Sent, "the replica keeps up by log replication")
	}
}

// Replicas lose their disks in sequence, each after the previous replica has recovered. In between they crash with
// intact disks, and finally all crash together. Unsynced writes are lost.
func TestRollingCrashesAndDiskLosses(t *testing.T) {
	testenv.Campaign(t)
	const clients, perClient = 3, 1000
	for seed := range uint64(6) {
		options := fastOptions()
		if seed%2 == 1 {
			delete(options, "snapshot_every")
		}
		w := newWorld(t, setup{n: 3, clients: clients, perClient: perClient, seed: seed, options: options, config: func(c *netsim.Config) {
			withSlowDisks(t)(c)
			at := 200 * time.Millisecond
			hit := func(d time.Duration, wipe bool, nodes ...protocols.NodeID) {
				crash(at, d, wipe, nodes...)(c)
				at += time.Duration(350+13*(seed%16)) * time.Millisecond
			}
			for round := range protocols.NodeID(4) {
				victim := (round + protocols.NodeID(seed)) % 3
				hit(20*time.Millisecond, true, victim)
				hit(10*time.Millisecond, false, victim)
				hit(5*time.Millisecond, true, victim)
				hit(10*time.Millisecond, false, (victim+1)%3, (victim+2)%3)
			}
			hit(10*time.Millisecond, false, 0, 1, 2)
		}})
		w.finish(t, 5*time.Minute)
		w.requireConverged(t)
	}
}
