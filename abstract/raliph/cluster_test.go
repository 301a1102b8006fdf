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
	adversaries  = map[protocols.NodeID]protocols.Adversary
	optionValues = map[string]int64
	wire         = protocols.WireMessage
)

// testCluster is a simulated cluster that records the monitors' findings, and when replica 1 starts and stops each
// instance.
type testCluster struct {
	*cluster.World
	findings             []finding
	startedAt, stoppedAt map[uint64]time.Duration
	commitsByInstance    map[uint64]int // client commits by instance
}

type finding struct {
	at       time.Duration
	instance uint64
	note     string
}

func newTestCluster(t *testing.T, s cluster.Setup) *testCluster {
	w := &testCluster{
		startedAt: make(map[uint64]time.Duration), stoppedAt: make(map[uint64]time.Duration), commitsByInstance: make(map[uint64]int),
	}
	if s.Entry.Name == "" {
		s.Entry = Protocol()
	}
	s.Config = func(c *netsim.Config) { c.Observers = append(c.Observers, observer{w}) }
	w.World = cluster.New(t, s)
	return w
}

type observer struct{ *testCluster }

func (w observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Kind == protocols.EventAccepted:
		w.commitsByInstance[ev.View]++
	case ev.Kind == protocols.EventSuspect && slices.Contains([]string{NoteSlow, NoteStuck, NoteStarved, NoteUnfair, NoteTrial}, ev.Note):
		w.findings = append(w.findings, finding{time.Duration(at), ev.View, ev.Note})
	case node == 1:
		switch n := ev.Numbers.(type) {
		case protocols.InstanceBegun:
			w.startedAt[n.Instance] = time.Duration(at)
		case protocols.InstanceEnded:
			w.stoppedAt[n.Instance] = time.Duration(at)
		}
	}
}

func (observer) Finish(protocols.Time) []protocols.Violation { return nil }

// requirePanic requires that the first finding has the given note and Chain instance, and that the next Backup
// committed requests. It returns the Chain's age at the finding.
func (w *testCluster) requirePanic(t *testing.T, note string, chain uint64) time.Duration {
	t.Helper()
	require.NotEmpty(t, w.findings)
	f := w.findings[0]
	require.Equal(t, finding{f.at, chain, note}, f)
	require.LessOrEqual(t, w.stoppedAt[chain], f.at+cluster.Hop)
	require.Positive(t, w.commitsByInstance[chain+1])
	return f.at - w.startedAt[chain]
}

// slowHeadFrom makes replica 0 delay its CHAIN messages, starting at the given time.
func slowHeadFrom(t *testing.T, after, by time.Duration) adversaries {
	e := Protocol()
	a := slowHeadAttack(e.Messages)
	o, err := protocols.ResolveOptions(a.Options, optionValues{"after": int64(after), "by": int64(by)})
	require.NoError(t, err)
	return adversaries{0: a.New(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4)}, o, protocols.Group{0})}
}
