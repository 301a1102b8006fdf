// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
)

// proposeFutureSequence makes a primary send an extra, empty proposal, whose sequence number exceeds that of its first
// proposal by distance. Only backups with an ID <= last receive it. The primary also withholds its VOUCH messages.
func proposeFutureSequence(distance uint64, last protocols.NodeID, sent map[protocols.NodeID]bool) cluster.Hook {
	return func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if pp, ok := m.(*pbft.PrePrepare); ok && to <= last && !sent[to] {
			sent[to] = true
			env.Send(to, &pbft.PrePrepare{View: pp.View, Seq: pp.Seq + distance})
		}
		if m.Tag() == vouch.TagVouch {
			return nil
		}
		return m
	}
}

// steadyRequests returns a plan of four requests per second.
func steadyRequests(count int) (plan []cluster.Shift) {
	for i := range count {
		plan = append(plan, cluster.Shift{Begin: 5*time.Second + time.Duration(i)*250*time.Millisecond, Ops: 1})
	}
	return plan
}

func TestUndeliveredSlotDoesNotStallTheProvedAge(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name     string
		requests int
		distance uint64
		last     protocols.NodeID
	}{
		{"idle", 1, 100, 3},
		{"busy", 100, 240, 3},
		{"idle, two backups prepare", 1, 100, 2},
		{"busy, two backups prepare", 100, 240, 2},
		{"no gap, two backups prepare", 1, 1, 2},
	} {
		for _, protocol := range []string{"pbft", "rbft", "quorum", "chain"} {
			t.Run(protocol+"/"+c.name, func(t *testing.T) {
				sent := map[protocols.NodeID]bool{}
				forceBackup := dropMessagesIf(func(to protocols.NodeID, _ protocols.WireMessage) bool {
					return (protocol == "quorum" || protocol == "chain") && to.IsClient()
				})
				x := newSite(t, protocol, cluster.Setup{
					Plan:  steadyRequests(c.requests),
					Liars: map[protocols.NodeID]protocols.Adversary{0: proposeFutureSequence(c.distance, c.last, sent)},
					Taps:  map[protocols.NodeID]protocols.Adversary{3: forceBackup},
				}, 1)
				x.requireStateAges(25*time.Second, 0, 6)
				require.NotEmpty(t, sent)
				x.Finish(t, time.Minute)
			})
		}
	}
}

func TestChallengesDoNotReplaceACorrectPrimary(t *testing.T) {
	for name, fault := range map[string]netsim.Fault{
		"slow links":      {Kind: netsim.FaultDelay, Nodes: protocols.Replicas(4), Delay: 200 * time.Millisecond},
		"lagging replica": {Kind: netsim.FaultDelay, Nodes: protocols.Group{3}, Delay: 5 * time.Second},
	} {
		for _, protocol := range []string{"pbft", "rbft"} {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				x := newSite(t, protocol, cluster.Setup{Plan: steadyRequests(100)}, 1)
				require.NoError(t, x.Sim.Inject(fault))
				x.requireStateAges(30*time.Second, 0, 8)
				stats := x.Sim.Stats()
				require.Zero(t, stats.Type("VIEW-CHANGE").Sent)
			})
		}
	}
}
