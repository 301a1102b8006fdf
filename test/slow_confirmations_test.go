// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// trickleConfirmations delays a replica's CONFIRM messages, so that the position they confirm advances by only one
// message per interval.
func trickleConfirmations(interval time.Duration) cluster.Hook {
	var queue []*smr.Confirm
	return func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		c, ok := m.(*smr.Confirm)
		if !ok {
			return m
		}
		if len(queue) == 0 || c.Position > queue[len(queue)-1].Position {
			queue = append(queue, c)
		}
		return queue[min(int(time.Duration(env.Now())/interval), len(queue)-1)]
	}
}

func TestSlowConfirmationsEndTheTerm(t *testing.T) {
	const seconds = 60
	forEachSpeculativeProtocol(t, func(t *testing.T, e protocols.Entry) {
		bound := 10            // in seconds: client_timeout_max, plus 2 s for the next protocol instance to begin
		if e.Name == "aliph" { // Quorum, then Chain
			bound *= 2
		}
		s := cluster.Setup{
			Entry: e, Readers: cluster.AgentsOf(1), Options: map[string]int64{"block": 1, "certificates": 1024},
			Liars: map[protocols.NodeID]protocols.Adversary{1: trickleConfirmations(5 * time.Second)},
		}
		for at := time.Millisecond; at < seconds*time.Second; at += time.Second {
			s.Plan = append(s.Plan, cluster.Shift{Begin: at, Ops: 1})
		}
		w := cluster.New(t, s)
		reader := w.ReadLate(t, 1, 1, 1)
		acknowledged := make([]int, bound)
		for second := range seconds {
			w.Run(t, time.Second)
			acknowledged = append(acknowledged, len(w.Samples))
			require.GreaterOrEqual(t, int(reader.App.Version()), acknowledged[second], "certified after %d s", second+1)
		}
		w.Finish(t, time.Minute)
	})
}

// The delay between replicas exceeds client_timeout_max. The Quorum protocol orders requests without messages between
// replicas, so only its CONFIRM messages are late. No replica may be suspected because of that.
func TestSlowLinksBetweenAllReplicasDoNotEndTheTerm(t *testing.T) {
	e, err := catalog.Protocols().Lookup("quorum")
	require.NoError(t, err)
	all := protocols.Replicas(4)
	var events cluster.Events
	w := cluster.New(t, cluster.Setup{
		Entry: *e, Readers: cluster.AgentsOf(1), Options: map[string]int64{"block": 1},
		Plan:   []cluster.Shift{{Begin: time.Second, Ops: 1}, {Begin: 30 * time.Second, Ops: 1}},
		Config: events.With(netsim.Fault{Kind: netsim.FaultDelay, Nodes: all, Peers: all, Delay: 12 * time.Second}),
	})
	reader := w.ReadLate(t, 1, 1, 1)
	w.Run(t, 90*time.Second)
	w.Finish(t, 0)
	require.EqualValues(t, w.Want(), reader.App.Version())
	require.Less(t, w.Samples[1].Finished.Sub(w.Samples[1].Sent), 3*cluster.Hop, "Quorum still serves")
	require.Empty(t, events.Of(protocols.EventSuspect))
}
