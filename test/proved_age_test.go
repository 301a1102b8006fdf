// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

// site is a cluster with a chain of followers: a relay, a leaf, and a portal behind the leaf.
type site struct {
	*cluster.World
	t           *testing.T
	followerIDs protocols.Group
	followers   []*follow.Follower
}

// newSite creates a cluster with its followers. The test fails if a follower ever reports its state as fresher than it
// is.
func newSite(t *testing.T, protocol string, s cluster.Setup, leaves int) *site {
	e, err := catalog.Protocols().Lookup(protocol)
	require.NoError(t, err)
	x := &site{t: t, followerIDs: cluster.AgentsOf(2 + leaves)}
	s.Entry, s.Readers, s.Options = *e, x.followerIDs[:1], map[string]int64{"block": 1, "certificates": 1024}
	s.Config = func(c *netsim.Config) {
		types := follow.MessageTypes()
		for _, mt := range c.Table.Types() {
			types = append(types, *mt)
		}
		c.Table, c.Wire = protocols.NewMessageTable(types), true
	}
	x.World = cluster.New(t, s)
	options, err := protocols.ResolveOptions(e.Options, s.Options)
	require.NoError(t, err)
	cfg := &protocols.Config{N: x.N, F: x.F, Replicas: protocols.Replicas(x.N), Options: options, NewApplication: x.App}
	ledger := &follow.Ledger{
		Founding: epoch.Founding(e.FaultModel, make([]epoch.Member, x.N), x.F, 0, nil), Window: e.Outstanding,
		Config: func(*epoch.Record) *protocols.Config { return cfg }, Speculative: e.Finality == protocols.Speculative,
	}
	for i, id := range x.followerIDs {
		m := follow.NewMachine(x.App(), smr.Certificate{}, nil)
		c := follow.Config{Ledger: ledger, Machine: m, Reader: i == 0, Retain: 1 << 20, ProveAge: true}
		if upstream := x.followerIDs[i/(1+leaves):][:1]; i > 0 {
			c.Peers = func(*epoch.Record) (_, _ protocols.Group) { return upstream, nil }
		}
		c.OnFreshness = func(f follow.Freshness) {
			if applied := int(m.Certificate().Applied); f.Proved && applied < len(x.Samples) {
				require.GreaterOrEqual(t, x.Samples[applied].Finished, f.Vouched, "follower %d at height %d", i, applied)
			}
		}
		x.followers = append(x.followers, follow.New(c))
		host, err := x.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		_, err = x.Sim.AddNode(netsim.NodeSpec{
			ID: id, Host: host, New: func() []protocols.Node { return []protocols.Node{x.followers[i]} },
		})
		require.NoError(t, err)
	}
	return x
}

// requireStateAges runs the simulation for d. It then checks, for every follower, the time since its state was last
// proved to be current. That time must be in [low, high] seconds.
func (x *site) requireStateAges(d time.Duration, low, high float64) {
	x.t.Helper()
	x.Run(x.t, d)
	for i, f := range x.followers {
		at, ok := f.Vouched()
		require.True(x.t, ok, "follower %d", i)
		require.InDelta(x.t, (low+high)/2, x.Sim.Now().Sub(at).Seconds(), (high-low)/2, "follower %d", i)
	}
}

func forEachEdgeProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	for _, protocol := range []string{"pbft", "quorum", "chain", "rbft", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) { test(t, protocol) })
	}
}

// forgeVouchedPosition makes a replica sign the given position in all its VOUCH messages, whatever its real position.
// The replica withholds other messages for which the predicate drop returns true.
func forgeVouchedPosition(position uint64, drop func(to protocols.NodeID, m protocols.WireMessage) bool) cluster.Hook {
	return func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if v, ok := m.(*vouch.Vouch); ok {
			signature := env.Auth().Sign(smr.TagCertify, vouch.Statement(env.Auth(), 0, position, v.Nonce))
			return &vouch.Vouch{Nonce: v.Nonce, Position: position, Signature: signature}
		}
		return dropMessagesIf(drop)(env, to, m)
	}
}

func dropMessagesIf(drop func(to protocols.NodeID, m protocols.WireMessage) bool) cluster.Hook {
	return func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if drop != nil && drop(to, m) {
			return nil
		}
		return m
	}
}

func TestProvedAgeGrowsOnlyWithoutAQuorum(t *testing.T) {
	forEachEdgeProtocol(t, func(t *testing.T, protocol string) {
		x := newSite(t, protocol, cluster.Setup{Plan: []cluster.Shift{{Ops: 3}, {Begin: 70 * time.Second, Ops: 3}}}, 1)
		x.requireStateAges(30*time.Second, 0, 5)
		require.NoError(t, x.Sim.Crash(0))
		x.requireStateAges(30*time.Second, 0, 6)
		require.NoError(t, x.Sim.Recover(true, 0))
		rest := append(protocols.Replicas(x.N).Without(2), protocols.FirstClient, protocols.FirstClient+1)
		require.NoError(t, x.Sim.Partition(time.Minute, append(protocols.Group{2}, x.followerIDs...), rest))
		x.requireStateAges(59*time.Second, 59, 65)
		x.requireStateAges(time.Minute, 0, 5)
		x.Finish(t, 0)
	})
}

func TestInflatedPositionDoesNotRaiseTheProvedAge(t *testing.T) {
	forEachEdgeProtocol(t, func(t *testing.T, protocol string) {
		byzantine := map[protocols.NodeID]protocols.Adversary{0: forgeVouchedPosition(1<<60, nil)}
		x := newSite(t, protocol, cluster.Setup{Clients: 1, PerClient: 1000, Liars: byzantine}, 1)
		slow := protocols.Group{2, protocols.FirstClient}
		require.NoError(t, x.Sim.Inject(netsim.Fault{Kind: netsim.FaultDelay, Nodes: slow, Delay: 20 * time.Millisecond}))
		x.requireStateAges(15*time.Second, 0, 6)
		require.Less(t, len(x.Samples), 1000, "the load lasts")
	})
}

// Replicas 0 and 1 acknowledge a write that the other replicas do not execute. The Byzantine replica 1 then signs a
// statement that the log ends before that write, and no block reaches the followers. The followers must not consider
// their state fresh.
func TestReplicasDoNotVouchBelowWhatTheyHelpedToCommit(t *testing.T) {
	forEachEdgeProtocol(t, func(t *testing.T, protocol string) {
		hide := func(to protocols.NodeID, m protocols.WireMessage) bool {
			executes := m.Tag() == pbft.TagCommit || m.Tag() == pbft.TagStatus || m.Tag() == pbft.TagBatch
			return m.Tag() == smr.TagBlock || to > 1 && executes
		}
		byzantine := forgeVouchedPosition(0, func(to protocols.NodeID, m protocols.WireMessage) bool {
			return hide(to, m) || m.Tag() == xpaxos.TagLazy
		})
		// Replica 3 stays silent, which makes Quorum and Chain switch to their Backup protocol.
		silent := func(to protocols.NodeID, m protocols.WireMessage) bool {
			return hide(to, m) || (protocol == "quorum" || protocol == "chain") && m.Tag() != vouch.TagVouch
		}
		x := newSite(t, protocol, cluster.Setup{
			Plan:  []cluster.Shift{{Begin: 5900 * time.Millisecond, Ops: 1}},
			Liars: map[protocols.NodeID]protocols.Adversary{1: byzantine},
			Taps:  map[protocols.NodeID]protocols.Adversary{0: dropMessagesIf(hide), 2: dropMessagesIf(hide), 3: dropMessagesIf(silent)},
		}, 1)
		x.requireStateAges(30*time.Second, 20, 30)
		require.Len(t, x.Samples, 1)
	})
}

func TestValidatorsSignNoMoreForMoreLeaves(t *testing.T) {
	signatures := func(leaves int) float64 {
		x := newSite(t, "pbft", cluster.Setup{Clients: 1, PerClient: 1}, leaves)
		x.Run(t, 10*time.Second)
		before := x.Sim.Stats()
		x.requireStateAges(20*time.Second, 0, 5)
		after := x.Sim.Stats()
		return float64(after.Type("VOUCH").Sent - before.Type("VOUCH").Sent)
	}
	require.Equal(t, signatures(1), signatures(50))
}
