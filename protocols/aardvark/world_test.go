// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

const ms = time.Millisecond

type (
	actors      = map[protocols.NodeID]protocols.Adversary
	options     = map[string]int64
	wireMessage = protocols.WireMessage
)

// world is a cluster that counts its replicas' suspicions, and records when replica 2 entered each view.
type world struct {
	*cluster.World
	suspicions     map[string]int
	viewEntryTimes []time.Duration // when replica 2 entered views 1, 2, ...
}

func newWorld(t *testing.T, s cluster.Setup) *world {
	w := &world{suspicions: make(map[string]int)}
	if s.Entry.Name == "" {
		s.Entry = Protocol()
	}
	s.Config = func(c *netsim.Config) { c.Observers = append(c.Observers, w) }
	w.World = cluster.New(t, s)
	return w
}

func (w *world) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventSuspect:
		w.suspicions[ev.Note]++
	case ev.Kind == protocols.EventNewView && node == 2 && ev.View > 0:
		w.viewEntryTimes = append(w.viewEntryTimes, time.Duration(at))
	}
}

func (*world) Finish(protocols.Time) []protocols.Violation { return nil }

// maxLatency is the longest latency.
func (w *world) maxLatency() (d time.Duration) {
	for _, s := range w.Samples {
		d = max(d, s.Finished.Sub(s.Sent))
	}
	return d
}

// hookAllNodes puts a hook around four replicas and the first client.
func hookAllNodes(h cluster.Hook) actors {
	return actors{0: h, 1: h, 2: h, 3: h, protocols.FirstClient: h}
}

// messageCountingHooks returns hooks that count all sent messages, by tag, in the given map.
func messageCountingHooks(sent map[protocols.Tag]int) actors {
	return hookAllNodes(func(_ protocols.Env, _ protocols.NodeID, m wireMessage) wireMessage {
		sent[m.Tag()]++
		return m
	})
}

// slowPrimaryAt makes a replica a slow primary that assumes the given protocol options.
func slowPrimaryAt(t *testing.T, id protocols.NodeID, assumed options) actors {
	a := SlowPrimary("")
	own, err := protocols.ResolveOptions(a.Options, nil)
	require.NoError(t, err)
	o, err := protocols.ResolveOptions(Options(), assumed)
	require.NoError(t, err)
	return actors{id: a.New(&protocols.Config{Self: id, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: o}, own, protocols.Group{id})}
}
