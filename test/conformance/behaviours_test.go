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

// tightValues are the values of options, where a protocol has them, that make checkpoints,
// snapshots, certificates and whole logs short.
var tightValues = map[string]int64{"batch_max": 4, "block": 16, "checkpoint": 4, "snapshot_every": 25, "trailing": 2, "snapshot_interval": int64(20 * time.Millisecond), "election_timeout": int64(300 * time.Millisecond)}

// hastyValues are those that make time-outs short.
var hastyValues = map[string]time.Duration{"view_change_timeout": 200 * time.Millisecond, "client_timeout": 100 * time.Millisecond}

// briskValues are those of every cluster. Where leaders take turns, a dead replica costs a time-out in each of its turns.
// Kauri's root stays, and keeps the default: a busy machine would depose it all the time, and its clients would have to find each new one.
var briskValues = map[string]time.Duration{"round_timeout": 30 * time.Millisecond}

// behaviour is one thing that every protocol does on every host that it declares.
type behaviour struct {
	name string
	spec spec
	run  func(c *cluster)
}

var behaviours = []behaviour{
	{"executes and replies", spec{}, func(c *cluster) { c.do(25) }},
	{"many clients share batches", spec{clients: 64}, func(c *cluster) {
		c.do(8)
		c.agree()
		j := c.judge
		j.mu.Lock()
		defer j.mu.Unlock()
		if slots := j.committed[0]; slots > 0 {
			require.Less(c.t, slots, j.executed[0], "every request has a slot of its own, though 64 clients ask at the same time")
		}
	}},
	{"requests are executed once, however often they are sent", spec{hasty: true}, func(c *cluster) {
		// The replicas hear the clients, and not the other way round: everything is executed, and everything is sent
		// again. The partition comes first, because a client only probes a silent replica that has once answered a probe.
		// Protocols differ in how long they probe first, so new clients get a longer partition until one retransmits.
		for partition := 1200 * time.Millisecond; ; partition *= 2 {
			c.cut(c.everybody(), []protocols.NodeID{crowdFirst}, true)
			c.begin(10)
			c.pass(partition)
			c.heal()
			c.all()
			if c.crowd.again() > 0 {
				return
			}
			require.Less(c.t, partition, 15*time.Second, "no client retransmitted")
			c.newLife()
		}
	}},
	{"clients come back", spec{races: true}, func(c *cluster) {
		for range 2 {
			c.begin(50)
			c.reach(c.crowd.answered() + 20)
			c.newLife()
			c.all()
		}
	}},
	{"f replicas never come up", spec{}, func(c *cluster) {
		for i := range c.f {
			c.kill(c.n - 1 - i)
		}
		c.do(25)
	}},
	{"f replicas crash", spec{tight: true}, func(c *cluster) {
		c.begin(50)
		c.reach(50)
		for i := range c.f {
			c.kill(c.backup(i))
		}
		c.all()
	}},
	{"the leader crashes", spec{}, func(c *cluster) {
		c.begin(50)
		c.reach(50)
		c.kill(c.leader())
		c.all()
	}},
	{"the leader crashes and comes back", spec{tight: true}, func(c *cluster) {
		c.begin(100)
		c.reach(50)
		old := c.leader()
		c.kill(old)
		c.reach(200)
		c.restart(old, false)
		c.all()
	}},
	{"every replica crashes once", spec{tight: true}, func(c *cluster) {
		c.begin(200)
		for i := range c.n {
			c.reach(c.crowd.answered() + 40)
			c.kill(i)
			c.restart(i, false)
		}
		c.all()
	}},
	{"all replicas crash at once", spec{tight: true, races: true}, func(c *cluster) {
		c.begin(150)
		for range 2 {
			c.reach(c.crowd.answered() + 100)
			c.kill(c.numbers()...)
			for i := range c.n {
				c.restart(i, false)
			}
		}
		c.all()
	}},
	{"a wiped replica comes back", spec{tight: true}, func(c *cluster) {
		c.begin(100)
		c.reach(100)
		lost := c.backup(0)
		c.kill(lost)
		c.reach(200)
		c.restart(lost, true)
		c.all()
		c.agree()
		// What it forgot that it said is out of date by and by. Then it counts again: with
		// it, f others may fail.
		c.do(60)
		c.agree()
		if c.e.Finality == protocols.Speculative {
			return // the protocol inside a Backup sees too few requests to be past the loss
		}
		for i := range c.f {
			c.kill((lost + 1 + i) % c.n)
		}
		c.do(5)
	}},
	{"a replica that was away catches up by a state", spec{tight: true}, func(c *cluster) {
		c.do(1)
		away := c.backup(1) // now it is known who leads
		before := c.transfers(away)
		c.cut([]protocols.NodeID{protocols.NodeID(away)}, c.but(away), false)
		c.do(30)
		c.pass(700 * time.Millisecond) // a leader may keep its log for who was there just now
		c.do(30)
		c.heal()
		c.do(10)
		c.agree()
		// Native ones keep more of their logs, and speculative ones may take over single requests.
		if c.compacts() && c.e.Hosts&protocols.Native == 0 && c.e.Finality == protocols.Immediate {
			require.Greater(c.t, c.transfers(away), before, "replica %d took no state over", away)
		}
	}},
	{"a paused leader", spec{}, func(c *cluster) {
		c.begin(50)
		c.reach(50)
		old := c.leader()
		c.pause(old)
		c.pass(300 * time.Millisecond)
		c.resume(old)
		c.all()
	}},
	{"a leader that is cut off", spec{tight: true, races: true}, func(c *cluster) {
		c.begin(100)
		c.reach(50)
		old := c.leader()
		c.cut([]protocols.NodeID{protocols.NodeID(old)}, append(c.but(old), crowdFirst), false)
		c.reach(200)
		c.heal()
		c.all()
	}},
	{"no majority, no progress", spec{}, func(c *cluster) {
		c.do(5)
		// The clients are on one side: some protocols need no link between replicas.
		half := append(c.everybody()[:c.n/2:c.n/2], crowdFirst)
		c.cut(half, c.everybody()[c.n/2:], false)
		if c.n%2 == 1 {
			c.kill(c.n - 1)
		}
		c.pass(20 * time.Millisecond) // what was under way
		before := c.crowd.answered()
		c.begin(5)
		c.pass(700 * time.Millisecond)
		require.Equal(c.t, before, c.crowd.answered(), "half of the replicas answer")
		c.heal()
		if c.down[c.n-1] {
			c.restart(c.n-1, false)
		}
		c.all()
	}},
	{"messages of strangers have no effect", spec{}, func(c *cluster) {
		c.rant.mu.Lock()
		c.rant.left = 20
		c.rant.mu.Unlock()
		c.begin(50)
		c.all()
	}},
	{"damaged messages have no effect", spec{races: true}, func(c *cluster) {
		c.begin(100)
		for i := range c.n {
			c.reach(c.crowd.answered() + 20)
			c.garble(i)
		}
		c.all()
	}},
	{"memory is bounded", spec{clients: 16, tight: true}, func(c *cluster) { c.do(100) }},
	{"histories under crashes and cuts are linearizable", spec{clients: 6, shared: true, tight: true, seed: 11}, func(c *cluster) {
		c.begin(400)
		for round := range 12 {
			c.reach(c.crowd.answered() + 60)
			victim := c.crowd.draw(c.n)
			switch round % 4 {
			case 0:
				c.kill(victim)
				c.reach(c.crowd.answered() + 30)
				c.restart(victim, false)
			case 1:
				c.cut(nodes(victim), c.but(victim), c.crowd.draw(2) == 0)
				c.reach(c.crowd.answered() + 60)
				c.heal()
			case 2:
				c.kill(c.numbers()...)
				for i := range c.n {
					c.restart(i, false)
				}
			case 3:
				c.cut(nodes(victim), append(c.but(victim), crowdFirst), false)
				c.pass(50 * time.Millisecond)
				c.heal()
			}
		}
		c.all()
	}},
	{"replicas stop when they are asked to", spec{tight: true, races: true}, func(c *cluster) {
		c.begin(100)
		c.reach(100)
		for i := range c.n {
			c.stop(i)
		}
		for i := range c.n {
			c.restart(i, false)
		}
		c.all()
	}},
}

// everybody is all replicas, but all of them except one.
func (c *cluster) everybody() []protocols.NodeID { return protocols.Replicas(c.n) }

func (c *cluster) numbers() (all []int) {
	for i := range c.n {
		all = append(all, i)
	}
	return all
}

func (c *cluster) but(replica int) []protocols.NodeID {
	return protocols.Replicas(c.n).Without(protocols.NodeID(replica))
}

// transfers is how often a replica took a state over.
func (c *cluster) transfers(replica int) int {
	c.judge.mu.Lock()
	defer c.judge.mu.Unlock()
	return c.judge.transfers[replica]
}

// hosts are where clusters run.
var hosts = []struct {
	name  string
	on    func(*cluster) host
	needs protocols.Hosts
}{
	{"simulator", onSimulator, protocols.OnSimulator},
	{"tcp", onTCP, protocols.OnTCP},
}

// TestBehaviours runs every behaviour of every protocol on every host that it declares.
func TestBehaviours(t *testing.T) {
	t.Parallel()
	everywhere(t, func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host) {
		for i, b := range behaviours {
			if quickTCP(name) && i > 0 || !quickTCP(name) && !sampled(name, e) && !selected(e, i, 10) {
				continue
			}
			if (testing.Short() || sampled(name, e)) && !b.spec.races {
				continue
			}
			t.Run(name+b.name, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, e, b.spec, on)
				c.start()
				b.run(c)
				c.end()
			})
		}
	})
}

// TestLiars lets replica 0, the first leader, make every attack that one process can make, of
// every protocol that tolerates it, on every host that the protocol declares.
func TestLiars(t *testing.T) {
	t.Parallel()
	everywhere(t, func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host) {
		if e.FaultModel == protocols.Crash {
			return
		}
		for i, attack := range append(adversary.All(e.Messages()), e.Attacks...) {
			if quickTCP(name) || !sampled(name, e) && !selected(e, i, 8) {
				continue
			}
			if attack.Copies > 1 || testing.Short() && attack.Name != "flood" || sampled(name, e) && attack.Name != "traitor" {
				continue
			}
			t.Run(name+attack.Name, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, e, spec{lies: &attack, hasty: true, tight: true}, on)
				c.start()
				c.do(20)
				c.end()
			})
		}
	})
}

// quickTCP reports whether name is a TCP host in the quick tests, which run only the first, fault-free behaviour there.
func quickTCP(name string) bool {
	return !full() && !testing.Short() && strings.HasSuffix(name, "/tcp/")
}

// sampled reports whether only some cases run, for the time that signatures take: those of a rival over TCP, unless -protocol names it.
func sampled(name string, e *protocols.Entry) bool {
	return *only == "" && catalog.IsRival(e.Name) && strings.HasSuffix(name, "/tcp/")
}

// everywhere calls f for every complete protocol and host that it declares, with the beginning
// of the names of tests.
func everywhere(t *testing.T, f func(t *testing.T, name string, e *protocols.Entry, on func(*cluster) host)) {
	reg := run.Catalog().Registry
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		if !e.Complete || *only != "" && *only != name || *only == "" && testing.Short() && catalog.IsRival(name) { // rivals have one lane and no goroutine
			continue
		}
		if *only == "" && catalog.IsSingleInstance(e) { // aliph and azyzzyva run these instances
			continue
		}
		for _, h := range hosts {
			if testing.Short() && h.needs == protocols.OnSimulator {
				continue // a short run looks for data races, and a simulation is one goroutine
			}
			if e.Hosts&h.needs != 0 {
				f(t, name+"/"+h.name+"/", e, h.on)
			}
		}
	}
}
