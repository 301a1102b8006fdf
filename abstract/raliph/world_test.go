// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

const ms = time.Millisecond

type (
	actors = map[protocols.NodeID]protocols.Adversary
	set    = map[string]int64
	wire   = protocols.WireMessage
)

// world is a cluster that knows what its monitors found, and what replica 1 did in each instance.
type world struct {
	*cluster.World
	found        []finding
	began, ended map[uint64]time.Duration
	served       map[uint64]int // answers that clients accepted
}

type finding struct {
	at       time.Duration
	instance uint64
	note     string
}

func newWorld(t *testing.T, s cluster.Setup) *world {
	w := &world{began: make(map[uint64]time.Duration), ended: make(map[uint64]time.Duration), served: make(map[uint64]int)}
	if s.Entry.Name == "" {
		s.Entry = Protocol()
	}
	s.Config = func(c *netsim.Config) { c.Observers = append(c.Observers, observer{w}) }
	w.World = cluster.New(t, s)
	return w
}

type observer struct{ *world }

func (w observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventAccepted:
		w.served[ev.View]++
	case ev.Kind == protocols.EventSuspect && slices.Contains([]string{NoteSlow, NoteStuck, NoteStarved, NoteUnfair, NoteTrial}, ev.Note):
		w.found = append(w.found, finding{time.Duration(at), ev.View, ev.Note})
	case node == 1:
		switch n := ev.Numbers.(type) {
		case protocols.InstanceBegun:
			w.began[n.Instance] = time.Duration(at)
		case protocols.InstanceEnded:
			w.ended[n.Instance] = time.Duration(at)
		}
	}
}

func (observer) Finish(protocols.Time) []protocols.Violation { return nil }

// panicked requires that the first finding is this one, in a Chain, and that a Backup served next. It returns how old the Chain was.
func (w *world) panicked(t *testing.T, note string, chain uint64) time.Duration {
	t.Helper()
	require.NotEmpty(t, w.found)
	f := w.found[0]
	require.Equal(t, finding{f.at, chain, note}, f)
	require.LessOrEqual(t, w.ended[chain], f.at+cluster.Hop)
	require.Positive(t, w.served[chain+1])
	return f.at - w.began[chain]
}

// slowHeadFrom makes replica 0 pass requests on late, from a time on.
func slowHeadFrom(t *testing.T, after, by time.Duration) actors {
	e := Protocol()
	a := slowHead(e.Messages)
	o, err := protocols.ResolveOptions(a.Options, set{"after": int64(after), "by": int64(by)})
	require.NoError(t, err)
	return actors{0: a.New(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4)}, o, protocols.Group{0})}
}
