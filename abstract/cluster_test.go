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
	setup      = cluster.Setup
	clientPlan = cluster.Shift
	hook       = cluster.Hook
	nodes      = []protocols.NodeID
	// adversaries maps nodes to the interceptors of their messages.
	adversaries = map[protocols.NodeID]protocols.Adversary
)

func quorumBackup() protocols.Entry {
	return abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota))
}

// shortBackupProtocol is quorumBackup with Backups of one request, so that contending clients keep returning to Quorum.
func shortBackupProtocol() protocols.Entry {
	return abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 1, Growth: 1, Cap: 1}))
}

// testCluster is a simulated cluster that records when instances start and stop.
type testCluster struct {
	*cluster.World
	events *eventRecorder
}

// withSwitchingOption adds the option switching unless it is set: adaptive in tests named TestAdaptive..., and
// otherwise the published rule, in which the test's clients carry the proofs.
func withSwitchingOption(t testing.TB, e *protocols.Entry, set map[string]int64) map[string]int64 {
	declared := slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == "switching" })
	if !declared || strings.HasPrefix(t.Name(), "TestAdaptive") {
		return set
	}
	options := map[string]int64{"switching": 0}
	maps.Copy(options, set)
	return options
}

func newTestCluster(t testing.TB, s setup) *testCluster {
	t.Helper()
	s.Options = withSwitchingOption(t, &s.Entry, s.Options)
	w := &testCluster{events: new(eventRecorder)}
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

func (w *testCluster) replica(id protocols.NodeID) *abstract.Replica {
	return w.Nodes[id][0].(*abstract.Replica)
}

// eventRecorder records which instances began and stopped, per replica.
type eventRecorder struct{ list []recordedEvent }

type recordedEvent struct {
	at   protocols.Time
	node protocols.NodeID
	protocols.Event
}

func (r *eventRecorder) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventProtocol || ev.Kind == protocols.EventSuspect || ev.Kind == protocols.EventAccepted {
		r.list = append(r.list, recordedEvent{at, node, *ev})
	}
}

func (r *eventRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// instanceEvents returns one replica's protocol events, each as an instance number and a note.
func (w *testCluster) instanceEvents(node protocols.NodeID) []string {
	var out []string
	for _, e := range w.events.list {
		if e.node == node && e.Kind == protocols.EventProtocol && e.Path == "" {
			out = append(out, fmt.Sprintf("%d %s", e.View, e.Note))
		}
	}
	return out
}

// backupLengths returns how many requests each Backup instance has executed beyond its init history at one replica.
func (w *testCluster) backupLengths(node protocols.NodeID) (k []uint64) {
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

// commitsByInstance counts the clients' commits in each instance.
func (w *testCluster) commitsByInstance() map[uint64]int {
	out := make(map[uint64]int)
	for _, e := range w.events.list {
		if e.Kind == protocols.EventAccepted && e.node.IsClient() {
			out[e.View]++
		}
	}
	return out
}

// finish runs for at most d until all operations complete. It requires that every commit was checked and no invariant
// was violated.
func (w *testCluster) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		for _, e := range w.events.list[:min(60, len(w.events.list))] {
			t.Logf("%v node %d path %q view %d index %d %s", time.Duration(e.at), e.node, e.Path, e.View, e.Index, e.Note)
		}
		t.Log(w.state())
	}
	w.Finish(t, 0)
	for _, o := range w.Own {
		require.Zero(t, abstract.UncheckedCommits(o), "unchecked commits")
	}
}

func (w *testCluster) state() (s []string) {
	for i := range protocols.NodeID(w.N) {
		if len(w.Nodes[i]) == 0 || w.replica(i).Env() == nil {
			s = append(s, fmt.Sprintf("replica %d: never started", i))
			continue
		}
		s = append(s, fmt.Sprintf("replica %d: instance %d, length %d", i, w.replica(i).Number(), w.replica(i).Length()))
	}
	return s
}
