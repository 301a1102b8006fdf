// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/contract/filejournal"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/xpaxos"
)

// triggerOpNumber is the number of the first client's operation that runs into the bug.
const triggerOpNumber = 140

// bug replaces the execution of the triggering operation on a replica.
type bug func(replica protocols.NodeID, sum *int) (result string)

// counter counts operations.
type counter struct {
	replica protocols.NodeID
	bug     bug // may be nil
	sum     int
}

func (c *counter) Apply(op []byte) []byte {
	c.sum++
	if c.bug != nil && binary.BigEndian.Uint64(op) == triggerOpNumber && binary.BigEndian.Uint32(op[8:]) == 0 {
		return []byte(c.bug(c.replica, &c.sum))
	}
	return []byte("ok")
}

func (c *counter) Query([]byte) []byte        { return fmt.Append(nil, c.sum) }
func (c *counter) Snapshot(w io.Writer) error { _, err := fmt.Fprint(w, c.sum); return err }
func (c *counter) Restore(r io.Reader) error  { _, err := fmt.Fscan(r, &c.sum); return err }

func newStateMachineCounter(replica protocols.NodeID, b bug) workloads.App {
	return statemachine.App("counter", func() statemachine.Machine { return &counter{replica, b, 0} }, nil)
}

// newStoreCounter keeps the sum under the store's empty key.
func newStoreCounter(replica protocols.NodeID, b bug) workloads.App {
	return edgebft.NewStoreApplication("counter", func(s *edgebft.Store, op []byte) []byte {
		sum, _ := strconv.Atoi(string(s.Get("")))
		c := counter{replica, b, sum}
		result := c.Apply(op)
		s.Put("", c.Query(nil))
		return result
	}, nil, nil)
}

func forEachProtocol(t *testing.T, test func(*testing.T, protocols.Entry), more ...protocols.Entry) {
	for _, e := range append(append(composition.SingleInstances(pbft.Protocol()), rbft.Protocol(), xpaxos.Protocol()), more...) {
		t.Run(e.Name, func(t *testing.T) { test(t, e) })
	}
}

// world is a simulated cluster. Each replica runs with the bug that was in installedBug when the replica started.
type world struct {
	*cluster.World
	t            *testing.T
	events       cluster.Events
	installedBug bug
	journalDirs  map[protocols.NodeID]string // each replica's journal directory
}

func newWorld(t *testing.T, s cluster.Setup, b bug) *world {
	return newWorldWithApp(t, s, newStateMachineCounter, b)
}

func newWorldWithApp(t *testing.T, s cluster.Setup, newApp func(protocols.NodeID, bug) workloads.App, b bug) *world {
	dirs := make(map[protocols.NodeID]string)
	w := &world{t: t, installedBug: b, journalDirs: dirs}
	// Remove the safety checkers, which would stop the run when the injected bug takes effect.
	s.Config = func(c *netsim.Config) { c.Observers = []protocols.Observer{&w.events} }
	s.Replica = func(c *protocols.Config) []protocols.Node {
		if dirs[c.Self] == "" {
			dirs[c.Self] = t.TempDir()
		}
		files, err := filejournal.Open(dirs[c.Self], func(err error) { t.Error(err) })
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, files.Close()) })
		own, app := *c, newApp(c.Self, w.installedBug)
		own.Journal = files
		own.NewApplication = func() protocols.Application { return app.NewApplication(nil, nil, protocols.Options{}) }
		return s.Entry.NewReplica(&own)
	}
	w.World = cluster.New(t, s)
	return w
}

// restart stops all replicas and restarts them with bug b installed. It returns an error if a replica refuses to start.
func (w *world) restart(b bug) error {
	all := protocols.Replicas(w.N)
	require.NoError(w.t, w.Sim.Crash(all...))
	w.Run(w.t, time.Second)
	w.installedBug, w.events = b, nil
	if err := w.Sim.Recover(true, all...); err != nil {
		return err
	}
	return w.Sim.Run(w.Sim.Now().Add(10 * time.Second))
}

func (w *world) requireAnswered() {
	w.t.Helper()
	require.True(w.t, w.Answered(w.t, 5*time.Minute, w.Want()), "%d answers", len(w.Samples))
	w.Run(w.t, 5*time.Second)
}

// replicasReporting returns the replicas that have emitted an event with the given note since the last restart.
func (w *world) replicasReporting(note string) (replicas []protocols.NodeID) {
	for _, ev := range w.events {
		if ev.Note == note {
			replicas = append(replicas, ev.Node)
		}
	}
	return replicas
}

func (w *world) requireSum(want int) {
	w.t.Helper()
	for id := range w.Nodes {
		require.Equal(w.t, fmt.Sprint(want), w.sum(id), "replica %d", id)
	}
}

func (w *world) sum(id protocols.NodeID) string {
	return string(w.Nodes[id][0].(interface{ Executor() *smr.Executor }).Executor().Application().Query(nil))
}
