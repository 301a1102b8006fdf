// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// newTestGossip returns an observer of ten members with IDs from 100, which gets only the events that the test
// supplies. Rounds last one second, and the tests check 60 rounds.
func newTestGossip(change func(*GossipConfig)) *Gossip {
	c := GossipConfig{
		Start: 0, Round: time.Second, Successors: 3, Monitors: 3, Window: 2, Expiry: 5,
		Make:  func(round uint64) [][]byte { return [][]byte{{byte(round)}} },
		Liar:  func(protocols.NodeID) bool { return false },
		Shows: func(protocols.NodeID) bool { return true },
	}
	for i := range protocols.NodeID(10) {
		c.Members = append(c.Members, 100+i)
	}
	c.Epochs = func() []GossipEpoch { return []GossipEpoch{{Members: c.Members}} }
	c.State = func(protocols.NodeID) GossipState { return GossipState{Epoch: c.Epochs()[0]} }
	change(&c)
	return NewGossip(c)
}

// deliverAll delivers every update to every member, except where skip returns true.
func (g *Gossip) deliverAll(skip func(node protocols.NodeID, round uint64) bool) {
	for round := range uint64(59) {
		for _, id := range g.cfg.Members {
			if !skip(id, round) {
				g.Delivered(g.roundStart(round+2), id, round, 0, []byte{byte(round)})
			}
		}
	}
}

func skipNone(protocols.NodeID, uint64) bool { return false }

const second = protocols.Time(time.Second)

func TestGossipInvariants(t *testing.T) {
	suspect := func(g *Gossip, by, of protocols.NodeID, round uint64, kind string, at protocols.Time) {
		g.Observe(at, by, &protocols.Event{Kind: protocols.EventSuspect, Peer: of, Seq: round, Note: kind})
	}
	cheater := func(id protocols.NodeID) func(*GossipConfig) {
		return func(c *GossipConfig) { c.Liar = func(x protocols.NodeID) bool { return x == id } }
	}
	without := func(ids ...protocols.NodeID) []protocols.NodeID {
		var out []protocols.NodeID
		for i := range protocols.NodeID(10) {
			if !contains(ids, 100+i) {
				out = append(out, 100+i)
			}
		}
		return out
	}
	// epochs configures a sequence of epochs, with every member in the last epoch.
	epochs := func(list ...GossipEpoch) func(*GossipConfig) {
		return func(c *GossipConfig) {
			c.Epochs = func() []GossipEpoch { return append([]GossipEpoch{{Members: c.Members}}, list...) }
			c.State = func(protocols.NodeID) GossipState { return GossipState{Epoch: list[len(list)-1]} }
		}
	}
	for name, c := range map[string]struct {
		change func(*GossipConfig)
		play   func(g *Gossip)
		want   string // the violated invariant, or ""
	}{
		"all is well": {func(*GossipConfig) {}, func(*Gossip) {}, ""},
		"a correct member is convicted": {func(*GossipConfig) {}, func(g *Gossip) {
			suspect(g, 101, 102, 7, "unbalanced", 9*second)
		}, Innocence},
		"a reachable member is convicted as unresponsive": {func(*GossipConfig) {}, func(g *Gossip) {
			suspect(g, 101, 102, 7, "unresponsive", 10*second)
		}, Innocence},
		"a conviction by a Byzantine member is ignored": {func(c *GossipConfig) {
			cheater(101)(c)
			c.Shows = func(protocols.NodeID) bool { return false }
		}, func(g *Gossip) { suspect(g, 101, 102, 7, "unbalanced", 9*second) }, ""},
		"an unreachable member is convicted as unresponsive": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 102, From: 6 * second, To: 8 * second}}
		}, func(g *Gossip) { suspect(g, 101, 102, 7, "unresponsive", 10*second) }, ""},
		"an unreachable member is convicted of cheating": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 102, From: 6 * second, To: 8 * second}}
		}, func(g *Gossip) { suspect(g, 101, 102, 7, "two-reports", 10*second) }, Innocence},
		"a cheater is convicted":       {cheater(105), func(g *Gossip) { suspect(g, 101, 105, 3, "unbalanced", 5*second) }, ""},
		"a source convicts a cheater":  {cheater(105), func(g *Gossip) { suspect(g, 7, 105, 3, "bad-ack", 3*second) }, ""},
		"a cheater is never convicted": {cheater(105), func(*Gossip) {}, Accountability},
		"a cheater is convicted late":  {cheater(105), func(g *Gossip) { suspect(g, 101, 105, 3, "unbalanced", 8*second) }, Accountability},
		"a forged update":              {func(*GossipConfig) {}, func(g *Gossip) { g.Delivered(second, 103, 0, 0, []byte("no")) }, Content},
		"an update too many":           {func(*GossipConfig) {}, func(g *Gossip) { g.Delivered(second, 103, 0, 1, []byte{0}) }, Content},
		"an update that is stale":      {func(*GossipConfig) {}, func(g *Gossip) { g.Delivered(100*second, 103, 60, 0, []byte{60}) }, Content},
		"an update twice":              {func(*GossipConfig) {}, func(g *Gossip) { g.Delivered(3*second, 103, 1, 0, []byte{1}) }, Content},
		"redelivery after a restart": {func(*GossipConfig) {}, func(g *Gossip) {
			g.Restarted(103)
			g.Delivered(3*second, 103, 1, 0, []byte{1})
		}, ""},
		"exclusion without cause": {epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)}), func(*Gossip) {}, Membership},
		"readmission after a fault": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 104, From: 3 * second, To: 8 * second}}
			epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)},
				GossipEpoch{Number: 2, First: 14, Members: without()})(c)
		}, func(*Gossip) {}, ""},
		"no readmission after a fault": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 104, From: 3 * second, To: 8 * second}}
			epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)})(c)
		}, func(*Gossip) {}, Membership},
		"stays out because its links were slow": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 104, From: 3 * second, To: 8 * second}}
			epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)})(c)
		}, func(g *Gossip) { suspect(g, 101, 104, 4, "refusal", 7*second) }, ""},
		"stays out because its links were broken": {func(c *GossipConfig) {
			c.Troubles = []Trouble{{Node: 104, From: 3 * second, To: 8 * second, Cut: true}}
			epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)})(c)
		}, func(g *Gossip) { suspect(g, 101, 104, 4, "refusal", 7*second) }, Membership},
		"a cheater is readmitted": {func(c *GossipConfig) {
			cheater(104)(c)
			epochs(GossipEpoch{Number: 1, First: 9, Members: without(104)},
				GossipEpoch{Number: 2, First: 14, Members: without()})(c)
		}, func(g *Gossip) { suspect(g, 101, 104, 3, "unbalanced", 5*second) }, Membership},
		"an epoch is skipped": {epochs(GossipEpoch{Number: 2, First: 9, Members: without()}), func(*Gossip) {}, Membership},
		"members disagree on the epoch": {func(c *GossipConfig) {
			c.State = func(id protocols.NodeID) GossipState {
				return GossipState{Epoch: GossipEpoch{Members: without(id)}}
			}
		}, func(*Gossip) {}, Membership},
	} {
		t.Run(name, func(t *testing.T) {
			g := newTestGossip(c.change)
			g.deliverAll(skipNone)
			c.play(g)
			found := g.Finish(60 * second)
			if c.want == "" {
				require.Empty(t, found)
				return
			}
			require.NotEmpty(t, found)
			require.Equal(t, c.want, found[0].Invariant, found[0].Detail)
			require.NotEmpty(t, g.Stopped())
		})
	}
	g := newTestGossip(cheater(105))
	require.Empty(t, g.Finish(3*second), "the run is too short for a deviation")
	g = newTestGossip(func(*GossipConfig) {})
	g.deliverAll(func(_ protocols.NodeID, round uint64) bool { return round%3 == 0 })
	require.Equal(t, Delivery, g.Finish(60 * second)[0].Invariant)
}

func contains(list []protocols.NodeID, id protocols.NodeID) bool {
	for _, x := range list {
		if x == id {
			return true
		}
	}
	return false
}
