// SPDX-License-Identifier: Apache-2.0

package test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// forEachProbingProtocol runs a test for each simulated protocol whose clients probe for the leader. It skips composed
// protocols, whose clients track the current instance instead.
func forEachProbingProtocol(t *testing.T, run func(t *testing.T, e protocols.Entry)) {
	registry := catalog.Protocols()
	for _, name := range registry.Names() {
		e, err := registry.Lookup(name)
		require.NoError(t, err)
		composed := e.Finality == protocols.Speculative && e.FaultModel != protocols.CrossFault
		if e.Hosts&protocols.OnSimulator != 0 && !composed {
			t.Run(e.Name, func(t *testing.T) { run(t, *e) })
		}
	}
}

// Replicas 0 to f-1 crash, and the requests of one client move the cluster to a working view. Further clients, which
// still assume view 0, then start one after another. There is one such client per replica, because some protocols
// spread their clients over the replicas.
func TestSleepingClientFindsTheLeaderWithOneProbe(t *testing.T) {
	const wake, spacing = 30 * time.Second, 3 * time.Second
	forEachProbingProtocol(t, func(t *testing.T, e protocols.Entry) {
		options, err := protocols.ResolveOptions(e.Options, nil)
		require.NoError(t, err)
		for f := 1; f <= 2; f++ {
			t.Run(fmt.Sprintf("f=%d", f), func(t *testing.T) {
				s := cluster.Setup{Entry: e, F: f, Plan: []cluster.Shift{{Begin: 2 * time.Second, Ops: 20}}}
				s.Config = func(c *netsim.Config) {
					c.Faults = []netsim.Fault{cluster.Crash(time.Second, 0, protocols.Replicas(f)...)}
				}
				for i := range e.Replicas(f) {
					s.Plan = append(s.Plan, cluster.Shift{Begin: wake + time.Duration(i)*spacing, Ops: 2})
				}
				w := cluster.New(t, s)
				for _, shift := range s.Plan[1:] {
					w.Run(t, shift.Begin-time.Duration(w.Sim.Now()))
					want := len(w.Samples) + shift.Ops
					w.Answered(t, spacing, want)
					// Finding the leader with a probe costs half of client_timeout. Both requests finish within the timeout only
					// if the client remembers the leader for its second request.
					require.Less(t, time.Duration(w.Sim.Now())-shift.Begin, options.Duration("client_timeout"))
				}
				w.Finish(t, 0)
			})
		}
	})
}

// The second client's requests are dropped, but its probes arrive: first while the cluster is busy, then while it is
// idle. No replica may answer that it holds the request.
func TestReplicasDoNotReportHoldingAnUnknownRequest(t *testing.T) {
	const client = protocols.FirstClient + 1
	forEachProbingProtocol(t, func(t *testing.T, e protocols.Entry) {
		answers := 0
		tap := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if b, ok := m.(*probe.Busy); ok && to == client {
				answers++
				require.False(t, b.Held, "replica %d", env.Self())
			}
			if env.Self() == client && m.Tag() != probe.TagProbe {
				return nil
			}
			return m
		})
		taps := map[protocols.NodeID]protocols.Adversary{client: tap}
		for _, id := range protocols.Replicas(e.Replicas(1)) {
			taps[id] = tap
		}
		w := cluster.New(t, cluster.Setup{Entry: e, Plan: []cluster.Shift{{Ops: 80}, {Ops: 1}}, Taps: taps})
		w.Run(t, 5*time.Second)
		require.Greater(t, answers, w.N)
	})
}
