// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// frequentCheckpointOptions make checkpoints, snapshots and certificates frequent, and logs short. Each applies only if
// the protocol has that option.
var frequentCheckpointOptions = map[string]int64{"batch_max": 4, "block": 16, "checkpoint": 4, "snapshot_every": 25, "trailing": 2, "snapshot_interval": int64(20 * time.Millisecond), "election_timeout": int64(300 * time.Millisecond)}

// shortTimeoutOptions shorten the view change and client timeouts.
var shortTimeoutOptions = map[string]time.Duration{"view_change_timeout": 200 * time.Millisecond, "client_timeout": 100 * time.Millisecond}

// commonOptions apply to every cluster. They shorten the round timeout, because with rotating leaders a crashed replica
// costs a timeout in each of its turns.
//
// Kauri has a stable root and keeps the default. On a busy machine, a short timeout would replace the root constantly,
// and clients would have to find each new root.
var commonOptions = map[string]time.Duration{"round_timeout": 30 * time.Millisecond}

// behaviour is a test case that every protocol must pass on each host (simulator or TCP) that the protocol supports.
type behaviour struct {
	name string
	spec spec
	run  func(c *cluster)
}

var behaviours = []behaviour{
	{"executes and replies", spec{}, func(c *cluster) { c.submitAndWait(25) }},
	{"many clients share batches", spec{clients: 64}, func(c *cluster) {
		c.submitAndWait(8)
		c.awaitAgreement()
		j := c.verifier
		j.mu.Lock()
		defer j.mu.Unlock()
		if slots := j.commitCounts[0]; slots > 0 {
			require.Less(c.t, slots, j.executed[0], "no requests were batched, despite 64 concurrent clients")
		}
	}},
	{"requests are executed once, however often they are sent", spec{shortTimeouts: true}, func(c *cluster) {
		// Requests reach the replicas but replies are dropped, so every request is executed and then retransmitted.
		//
		// The partition must begin before the first request. Once a replica has answered a client's probe, the client keeps
		// probing that replica instead of retransmitting. Protocols differ in how long they wait before they retransmit, so
		// the loop repeats with new clients and a longer partition until a client retransmits.
		for partition := 1200 * time.Millisecond; ; partition *= 2 {
			c.partition(c.allReplicas(), []protocols.NodeID{firstClient}, true)
			c.submit(10)
			c.advance(partition)
			c.heal()
			c.awaitAll()
			if c.clientLoad.retransmissions() > 0 {
				return
			}
			require.Less(c.t, partition, 15*time.Second, "no client retransmitted")
			c.restartClients()
		}
	}},
	{"clients restart", spec{runWithRaceDetector: true}, func(c *cluster) {
		for range 2 {
			c.submit(50)
			c.awaitAnswers(c.clientLoad.answeredCount() + 20)
			c.restartClients()
			c.awaitAll()
		}
	}},
	{"f replicas never come up", spec{}, func(c *cluster) {
		for i := range c.f {
			c.kill(c.n - 1 - i)
		}
		c.submitAndWait(25)
	}},
	{"f replicas crash", spec{frequentCheckpoints: true}, func(c *cluster) {
		c.submit(50)
		c.awaitAnswers(50)
		for i := range c.f {
			c.kill(c.nonLeader(i))
		}
		c.awaitAll()
	}},
	{"the leader crashes", spec{}, func(c *cluster) {
		c.submit(50)
		c.awaitAnswers(50)
		c.kill(c.leader())
		c.awaitAll()
	}},
	{"the leader crashes and restarts", spec{frequentCheckpoints: true}, func(c *cluster) {
		c.submit(100)
		c.awaitAnswers(50)
		old := c.leader()
		c.kill(old)
		c.awaitAnswers(200)
		c.restart(old, false)
		c.awaitAll()
	}},
	{"every replica crashes once", spec{frequentCheckpoints: true}, func(c *cluster) {
		c.submit(200)
		for i := range c.n {
			c.awaitAnswers(c.clientLoad.answeredCount() + 40)
			c.kill(i)
			c.restart(i, false)
		}
		c.awaitAll()
	}},
	{"all replicas crash at once", spec{frequentCheckpoints: true, runWithRaceDetector: true}, func(c *cluster) {
		c.submit(150)
		for range 2 {
			c.awaitAnswers(c.clientLoad.answeredCount() + 100)
			c.kill(c.replicaIndexes()...)
			for i := range c.n {
				c.restart(i, false)
			}
		}
		c.awaitAll()
	}},
	{"a wiped replica recovers", spec{frequentCheckpoints: true}, func(c *cluster) {
		c.submit(100)
		c.awaitAnswers(100)
		lost := c.nonLeader(0)
		c.kill(lost)
		c.awaitAnswers(200)
		c.restart(lost, true)
		c.awaitAll()
		c.awaitAgreement()
		// The votes that the replica lost with its disk eventually become obsolete. It then counts as correct again, and f
		// other replicas may fail.
		c.submitAndWait(60)
		c.awaitAgreement()
		if c.entry.Finality == protocols.Speculative {
			// Do not crash more replicas. The Backup protocol has ordered too few requests, so the votes lost with the disk
			// still matter.
			return
		}
		for i := range c.f {
			c.kill((lost + 1 + i) % c.n)
		}
		c.submitAndWait(5)
	}},
	{"a lagging replica catches up by state transfer", spec{frequentCheckpoints: true}, func(c *cluster) {
		c.submitAndWait(1)
		away := c.nonLeader(1) // the leader is known after the first operation
		before := c.stateTransferCount(away)
		c.partition([]protocols.NodeID{protocols.NodeID(away)}, c.allExcept(away), false)
		c.submitAndWait(30)
		c.advance(700 * time.Millisecond) // a leader may retain its log for a recently connected replica
		c.submitAndWait(30)
		c.heal()
		c.submitAndWait(10)
		c.awaitAgreement()
		// Native protocols retain more of their logs, and speculative protocols may catch up by fetching individual
		// requests.
		if c.canCompactLog() && c.entry.Hosts&protocols.Native == 0 && c.entry.Finality == protocols.Immediate {
			require.Greater(c.t, c.stateTransferCount(away), before, "replica %d made no state transfer", away)
		}
	}},
	{"a paused leader", spec{}, func(c *cluster) {
		c.submit(50)
		c.awaitAnswers(50)
		old := c.leader()
		c.pause(old)
		c.advance(300 * time.Millisecond)
		c.resume(old)
		c.awaitAll()
	}},
	{"a partitioned leader", spec{frequentCheckpoints: true, runWithRaceDetector: true}, func(c *cluster) {
		c.submit(100)
		c.awaitAnswers(50)
		old := c.leader()
		c.partition([]protocols.NodeID{protocols.NodeID(old)}, append(c.allExcept(old), firstClient), false)
		c.awaitAnswers(200)
		c.heal()
		c.awaitAll()
	}},
	{"no majority, no progress", spec{}, func(c *cluster) {
		c.submitAndWait(5)
		// The clients must be on one side of the partition. Some protocols need no links between replicas, and would
		// continue if the clients reached both sides.
		half := append(c.allReplicas()[:c.n/2:c.n/2], firstClient)
		c.partition(half, c.allReplicas()[c.n/2:], false)
		if c.n%2 == 1 {
			c.kill(c.n - 1)
		}
		c.advance(20 * time.Millisecond) // let in-flight messages arrive
		before := c.clientLoad.answeredCount()
		c.submit(5)
		c.advance(700 * time.Millisecond)
		require.Equal(c.t, before, c.clientLoad.answeredCount(), "half of the replicas must not make progress")
		c.heal()
		if c.down[c.n-1] {
			c.restart(c.n-1, false)
		}
		c.awaitAll()
	}},
	{"messages of a rogue client have no effect", spec{}, func(c *cluster) {
		c.rogueLoad.mu.Lock()
		c.rogueLoad.remainingOps = 20
		c.rogueLoad.mu.Unlock()
		c.submit(50)
		c.awaitAll()
	}},
	{"corrupted messages have no effect", spec{runWithRaceDetector: true}, func(c *cluster) {
		c.submit(100)
		for i := range c.n {
			c.awaitAnswers(c.clientLoad.answeredCount() + 20)
			c.corrupt(i)
		}
		c.awaitAll()
	}},
	{"memory is bounded", spec{clients: 16, frequentCheckpoints: true}, func(c *cluster) { c.submitAndWait(100) }},
	{"histories under crashes and partitions are linearizable", spec{clients: 6, sharedRegisters: true, frequentCheckpoints: true, seed: 11}, func(c *cluster) {
		c.submit(400)
		for round := range 12 {
			c.awaitAnswers(c.clientLoad.answeredCount() + 60)
			victim := c.clientLoad.randomInt(c.n)
			switch round % 4 {
			case 0:
				c.kill(victim)
				c.awaitAnswers(c.clientLoad.answeredCount() + 30)
				c.restart(victim, false)
			case 1:
				c.partition(toNodeIDs(victim), c.allExcept(victim), c.clientLoad.randomInt(2) == 0)
				c.awaitAnswers(c.clientLoad.answeredCount() + 60)
				c.heal()
			case 2:
				c.kill(c.replicaIndexes()...)
				for i := range c.n {
					c.restart(i, false)
				}
			case 3:
				c.partition(toNodeIDs(victim), append(c.allExcept(victim), firstClient), false)
				c.advance(50 * time.Millisecond)
				c.heal()
			}
		}
		c.awaitAll()
	}},
	{"replicas shut down gracefully", spec{frequentCheckpoints: true, runWithRaceDetector: true}, func(c *cluster) {
		c.submit(100)
		c.awaitAnswers(100)
		for i := range c.n {
			c.stop(i)
		}
		for i := range c.n {
			c.restart(i, false)
		}
		c.awaitAll()
	}},
}

// allReplicas returns the IDs of all replicas.
func (c *cluster) allReplicas() []protocols.NodeID { return protocols.Replicas(c.n) }

func (c *cluster) replicaIndexes() (all []int) {
	for i := range c.n {
		all = append(all, i)
	}
	return all
}

func (c *cluster) allExcept(replica int) []protocols.NodeID {
	return protocols.Replicas(c.n).Without(protocols.NodeID(replica))
}

// stateTransferCount returns the number of state transfers that a replica has completed.
func (c *cluster) stateTransferCount(replica int) int {
	c.verifier.mu.Lock()
	defer c.verifier.mu.Unlock()
	return c.verifier.stateTransfers[replica]
}

// hosts lists the runtimes on which clusters are tested.
var hosts = []struct {
	name  string
	on    func(*cluster) host
	needs protocols.Hosts
}{
	{"simulator", newSimHost, protocols.OnSimulator},
	{"tcp", newTCPHost, protocols.OnTCP},
}

// TestBehaviours runs every behaviour for every protocol, on each host that the protocol supports.
func TestBehaviours(t *testing.T) {
	t.Parallel()
	forEachProtocolAndHost(t, func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host) {
		for i, b := range behaviours {
			if isQuickTCPRun(name) && i > 0 || !isQuickTCPRun(name) && !runsSubsetOfCases(name, e) && !isCaseSelected(e, i, 10) {
				continue
			}
			if (testing.Short() || runsSubsetOfCases(name, e)) && !b.spec.runWithRaceDetector {
				continue
			}
			t.Run(name+b.name, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, e, b.spec, on)
				c.start()
				b.run(c)
				c.finish()
			})
		}
	})
}

// TestByzantineReplica makes replica 0, the first leader, run every attack that a single process can perform. It covers
// every protocol that tolerates Byzantine faults, on every host that the protocol declares.
func TestByzantineReplica(t *testing.T) {
	t.Parallel()
	forEachProtocolAndHost(t, func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host) {
		if e.FaultModel == protocols.Crash {
			return
		}
		for i, attack := range append(adversary.All(e.Messages()), e.Attacks...) {
			if isQuickTCPRun(name) || !runsSubsetOfCases(name, e) && !isCaseSelected(e, i, 8) {
				continue
			}
			if attack.Copies > 1 || testing.Short() && attack.Name != "flood" || runsSubsetOfCases(name, e) && attack.Name != "traitor" {
				continue
			}
			t.Run(name+attack.Name, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, e, spec{attack: &attack, shortTimeouts: true, frequentCheckpoints: true}, on)
				c.start()
				c.submitAndWait(20)
				c.finish()
			})
		}
	})
}

// isQuickTCPRun reports whether the named subtest uses TCP and only the quick tests are running. Such a subtest runs
// only the first behaviour, which has no faults.
func isQuickTCPRun(name string) bool {
	return !isFullRun() && !testing.Short() && strings.HasSuffix(name, "/tcp/")
}

// runsSubsetOfCases reports whether a subtest runs only a sample of the cases. That is true for baseline protocols over
// TCP, where real signatures are slow, unless the flag -protocol selects the protocol.
func runsSubsetOfCases(name string, e *protocols.Entry) bool {
	return *onlyProtocol == "" && catalog.IsRival(e.Name) && strings.HasSuffix(name, "/tcp/")
}

// forEachProtocolAndHost calls f for every standalone protocol, once for each runtime (simulator or TCP) that the
// protocol supports. The argument name of f is the prefix for subtest names.
func forEachProtocolAndHost(t *testing.T, f func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host)) {
	reg := run.Catalog().Registry
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		// A -short run looks for data races. It skips the baseline protocols, because they are single-threaded.
		if !e.Complete || *onlyProtocol != "" && *onlyProtocol != name ||
			*onlyProtocol == "" && testing.Short() && catalog.IsRival(name) {
			continue
		}
		if *onlyProtocol == "" && catalog.IsSingleInstance(e) { // aliph and azyzzyva run these instances
			continue
		}
		for _, h := range hosts {
			if testing.Short() && h.needs == protocols.OnSimulator {
				continue // -short looks for data races, which a single-threaded simulation cannot have
			}
			if e.Hosts&h.needs != 0 {
				f(t, name+"/"+h.name+"/", e, h.on)
			}
		}
	}
}
