// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// failingObserver reports a violation at the first accepted reply.
type failingObserver struct{ found []protocols.Violation }

func (a *failingObserver) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventAccepted && len(a.found) == 0 {
		a.found = append(a.found, protocols.Violation{Invariant: "silence", At: at, Node: node})
	}
}

func (a *failingObserver) Finish(protocols.Time) []protocols.Violation { return a.found }

func (a *failingObserver) Stopped() string {
	if len(a.found) > 0 {
		return "silence"
	}
	return ""
}

// A run ends, with the reason, when an observer of the protocol stops it.
func TestObserversOfAProtocolEndTheRun(t *testing.T) {
	c, e := Catalog(), pbft.Protocol()
	e.Observers = func(*protocols.Config, func(protocols.NodeID) bool) []protocols.Observer {
		return []protocols.Observer{new(failingObserver)}
	}
	c.Registry = protocols.NewRegistry(e)
	s, err := scenario.Parse("s.yaml", []byte("{protocol: pbft, clients: 1, duration: 100ms}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	out, err := Sim(context.Background(), c, s, Options{})
	require.NoError(t, err)
	require.Len(t, out.Result.Safety.Violations, 1)
	require.Equal(t, "silence", out.Result.Safety.Violations[0].Invariant)
}

// A single replica tolerates no faults, but serves requests.
func TestOneReplica(t *testing.T) {
	for _, protocol := range []string{"pbft", "rbft"} {
		r := simulate(t, "{protocol: "+protocol+", n: 1, f: 0, clients: 2, duration: 100ms}", Options{}).Result
		require.Empty(t, r.Safety.Violations, protocol)
		require.Positive(t, r.Committed, protocol)
		require.Equal(t, result.Pass, r.Safety.Agreement, protocol)
	}

	// State that was not durable at the crash was never visible to clients, so the replica may decide differently after
	// its restart.
	for _, protocol := range []string{"pbft", "rbft", "etcd-raft", "xpaxos"} {
		for seed := range 6 {
			r := simulate(t, fmt.Sprintf("{protocol: %s, n: 1, f: 0, clients: 4, duration: 100ms, seed: %d, faults: [{kind: crash, at: 60ms, for: 10ms, nodes: [0]}]}", protocol, seed), Options{}).Result
			require.Empty(t, r.Safety.Violations, "%s, seed %d", protocol, seed)
			require.Equal(t, result.Pass, r.Safety.Agreement, "%s, seed %d", protocol, seed)
		}
	}
}
