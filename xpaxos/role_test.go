// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// viewRecorder records each replica's last view event at or after the time since.
type viewRecorder struct {
	since      protocols.Time
	lastEvents map[protocols.NodeID]protocols.Event
}

// Observe implements protocols.Observer.
func (x *viewRecorder) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if at >= x.since && (ev.Kind == protocols.EventNewView || ev.Kind == protocols.EventViewChange) {
		x.lastEvents[node] = *ev
	}
}

// Finish implements protocols.Observer.
func (x *viewRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// A restarted replica emits an event with its view, and with whether it is active or passive.
func TestRestartedReplicaReportsItsViewAndRole(t *testing.T) {
	const late = 200_000 * hop
	x := &viewRecorder{since: protocols.Time(late), lastEvents: make(map[protocols.NodeID]protocols.Event)}
	s := setup{Clients: 1, PerClient: 50, Config: func(c *netsim.Config) { c.Observers = append(c.Observers, x) }}
	w := newTestCluster(t, s, crash(20*hop, 2000*hop, 0), crash(late, 10*hop, 0, 1, 2))
	w.finish(t, late-hop)
	w.Run(t, time.Duration(late+20*hop))
	view := w.replica(1).view
	require.NotZero(t, view)
	followers := 0
	for id := range protocols.NodeID(3) {
		ev, ok := x.lastEvents[id]
		require.True(t, ok, "replica %d", id)
		require.Equal(t, view, ev.View)
		require.Equal(t, w.replica(id).group.Primary, ev.Peer)
		if ev.Kind == protocols.EventViewChange {
			require.Equal(t, protocols.NoteFollows, ev.Note)
			followers++
		}
	}
	require.Equal(t, 1, followers, "two replicas are active, and one is passive")
}
