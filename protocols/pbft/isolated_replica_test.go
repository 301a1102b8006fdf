// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// A replica that was cut off while a client waited for it has left the view. The others go on without it, and
// still it takes part again after a while.
func TestLonerIsFollowed(t *testing.T) {
	testenv.Campaign(t)
	options := quick()
	options["view_change_timeout_max"] = int64(300 * time.Millisecond)
	for loner := range protocols.NodeID(4) {
		w := newWorld(t, setup{n: 4, f: 1, clients: 4, perClient: 2000, options: options, config: func(c *netsim.Config) {
			others := []protocols.NodeID{0, 1, 2, 3}
			others = append(others[:loner:loner], others[loner+1:]...)
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 200 * time.Millisecond, Groups: [][]protocols.NodeID{{loner}, others}})
		}})
		w.Run(t, 230*time.Millisecond)
		alone := w.orderers[loner]
		require.False(t, alone.active, w.state())
		w.finish(t, time.Minute)
		for _, o := range w.orderers {
			require.True(t, o.active, w.state())
			require.Equal(t, alone.view, o.view, w.state())
		}
	}
}

// However often a replica was followed, lonerWait later it is again.
func TestLonerIsFollowedForYears(t *testing.T) {
	const loner = 3
	w := newWorld(t, setup{n: 4, f: 1, clients: 4, perClient: 1000, options: quick(), config: func(c *netsim.Config) {
		c.Faults = append(c.Faults, isolate(30*time.Millisecond, 200*time.Millisecond, loner, 0, 1, 2))
	}})
	w.Run(t, 230*time.Millisecond)
	require.False(t, w.orderers[loner].active, w.state())
	for id, o := range w.orderers {
		if l := &o.loners[loner]; id != loner {
			require.Zero(t, o.view, w.state())
			l.followed, l.at = 30, w.Sim.Now().Add(-lonerWait)
		}
	}
	w.finish(t, time.Minute)
	for _, o := range w.orderers {
		require.Positive(t, o.view, w.state())
	}
}

// Who pretends to be one is followed a few times only.
func TestPretendedLonersAreLeft(t *testing.T) {
	testenv.Campaign(t)
	options := quick()
	options["view_change_timeout_max"] = int64(300 * time.Millisecond)
	var w *world
	w = newWorld(t, setup{n: 4, f: 1, clients: 4, perClient: 5000, options: options, adversaries: map[protocols.NodeID]protocols.Adversary{
		3: cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Commit); ok && to.IsReplica() {
				env.Send(to, w.orderers[3].viewChangeMessage(c.View+1))
				env.Send(to, &Status{View: c.View + 1})
			}
			if _, ok := m.(*Status); ok {
				return nil // that would tell the truth
			}
			return m
		}),
	}})
	w.finish(t, time.Minute)
	require.Greater(t, time.Duration(w.Sim.Now()), 30*w.orderers[0].cfg.MaxTimeout)
	require.Positive(t, w.orderers[0].view)
	require.LessOrEqual(t, w.orderers[0].view, uint64(12))
}
