// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
)

const hop = cluster.Hop

type (
	setup = cluster.Setup
	shift = cluster.Shift
	hook  = cluster.Hook
	nodes = []protocols.NodeID
	// actors are what liars and taps do.
	actors = map[protocols.NodeID]protocols.Adversary
)

func quorumBackup() protocols.Entry {
	return abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota))
}

// shortBackups is quorumBackup with Backups of one request, so that contending clients keep returning to Quorum.
func shortBackups() protocols.Entry {
	return abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 1, Growth: 1, Cap: 1}))
}

// world is a simulated cluster of a composition that also knows which instances began and
// stopped.
type world struct {
	*cluster.World
	events *events
}

// withSwitching adds the option switching unless it is set: adaptive in tests named TestAdaptive..., and otherwise the
// published rule, in which the test's clients carry the proofs.
func withSwitching(t testing.TB, e *protocols.Entry, set map[string]int64) map[string]int64 {
	declared := slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == "switching" })
	if !declared || strings.HasPrefix(t.Name(), "TestAdaptive") {
		return set
	}
	options := map[string]int64{"switching": 0}
	maps.Copy(options, set)
	return options
}

func newWorld(t testing.TB, s setup) *world {
	t.Helper()
	s.Options = withSwitching(t, &s.Entry, s.Options)
	w := &world{events: new(events)}
	config := s.Config
	s.Config = func(c *netsim.Config) {
		c.Observers = append(c.Observers, w.events)
		if config != nil {
			config(c)
		}
	}
	w.World = cluster.New(t, s)
	return w
}

func (w *world) replica(id protocols.NodeID) *abstract.Replica {
	return w.Nodes[id][0].(*abstract.Replica)
}

// events records which instances began and stopped, per replica.
type events struct{ list []noted }

type noted struct {
	at   protocols.Time
	node protocols.NodeID
	protocols.Event
}

func (r *events) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventProtocol || ev.Kind == protocols.EventSuspect || ev.Kind == protocols.EventAccepted {
		r.list = append(r.list, noted{at, node, *ev})
	}
}

func (r *events) Finish(protocols.Time) []protocols.Violation { return nil }

// instances returns what one replica says of its instances.
func (w *world) instances(node protocols.NodeID) []string {
	var out []string
	for _, e := range w.events.list {
		if e.node == node && e.Kind == protocols.EventProtocol && e.Path == "" {
			out = append(out, fmt.Sprintf("%d %s", e.View, e.Note))
		}
	}
	return out
}

// quotas returns how many requests each Backup instance has executed beyond its init history
// at one replica.
func (w *world) quotas(node protocols.NodeID) (k []uint64) {
	begun := make(map[uint64]uint64)
	for _, e := range w.events.list {
		if e.node != node || e.Kind != protocols.EventProtocol || e.Path != "" {
			continue
		}
		if e.Note == abstract.NoteBegins+": backup" {
			begun[e.View] = e.Index
		} else if from, ok := begun[e.View]; ok && e.Note == abstract.NoteStops+": complete" {
			k = append(k, e.Index-from)
		}
	}
	return k
}

// served counts the requests that clients had committed, by instance.
func (w *world) served() map[uint64]int {
	out := make(map[uint64]int)
	for _, e := range w.events.list {
		if e.Kind == protocols.EventAccepted && e.node.IsClient() {
			out[e.View]++
		}
	}
	return out
}

// finish runs until all operations are answered, at most for d, and requires that no
// invariant was broken and that every commit was judged.
func (w *world) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		for _, e := range w.events.list[:min(60, len(w.events.list))] {
			t.Logf("%v node %d path %q view %d index %d %s", time.Duration(e.at), e.node, e.Path, e.View, e.Index, e.Note)
		}
		t.Log(w.state())
	}
	w.Finish(t, 0)
	for _, o := range w.Own {
		require.Zero(t, abstract.Unsure(o), "commits that were not judged")
	}
}

func (w *world) state() (s []string) {
	for i := range protocols.NodeID(w.N) {
		if len(w.Nodes[i]) == 0 || w.replica(i).Env() == nil {
			s = append(s, fmt.Sprintf("replica %d: never started", i))
			continue
		}
		s = append(s, fmt.Sprintf("replica %d: instance %d, length %d", i, w.replica(i).Number(), w.replica(i).Length()))
	}
	return s
}
