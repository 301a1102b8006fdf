// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// reconfigure adds count replicas and removes the listed replicas, in as many steps as needed.
func (c *Cluster) reconfigure(t testing.TB, program string, count int, leave ...int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	join, err := c.Enrol(make([]string, count), time.Now())
	require.NoError(t, err)
	require.Len(t, join, count)
	for _, id := range join {
		_, err := c.Start(id, program)
		require.NoError(t, err)
		require.NoError(t, c.Begun(ctx, id))
	}
	for left := leave; len(join) > 0 || len(left) > 0; join = nil {
		var plan *epoch.Plan
		plan, left, err = c.Step(join, left, -1)
		require.NoError(t, err)
		require.NoError(t, c.Change(ctx, plan, slog.New(slog.DiscardHandler), nil))
	}
	for _, id := range leave {
		require.NoError(t, c.Retire(ctx, id))
	}
}

// rotateKeys gives all members new keys.
func (c *Cluster) rotateKeys(t testing.TB) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for _, id := range c.Present() {
		m, err := c.NewKey(id, time.Now())
		require.NoError(t, err)
		plan, _, err := c.Step(nil, nil, -1)
		require.NoError(t, err)
		plan.Add = append(slices.DeleteFunc(plan.Add, func(x epoch.Member) bool { return x.ID == m.ID }), m)
		c.Reseat(plan)
		require.NoError(t, c.Change(ctx, plan, slog.New(slog.DiscardHandler), nil))
		require.NoError(t, c.Turned(ctx, id))
		require.NoError(t, c.CaughtUp(ctx, id))
		require.Equal(t, m, c.Member(id))
	}
}

// A cluster under load grows from four members to seven, replaces all founders, rotates all keys, does a rolling
// restart, raises its version and shrinks to four. No acknowledged operation is lost or executed twice. Clients that
// were idle throughout can continue.
func TestReconfigurationUnderLoad(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	for _, protocol := range []string{"pbft", "rbft"} {
		t.Run(protocol, func(t *testing.T) { reconfigureUnderLoad(t, protocol) })
	}
}

func reconfigureUnderLoad(t *testing.T, protocol string) {
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=4", "protocol="+protocol)
	c.InitialVersion = 0 // start at the oldest cluster version, so that the test can raise it
	require.NoError(t, node.Write(c.Path(node.ClusterFile), c.Cluster))
	c.requireUp(t, program)
	l := c.startCounterLoad(t, 1<<40)
	l.awaitAcks(t, 100)

	c.reconfigure(t, program, 3)
	require.Equal(t, []int{0, 1, 2, 3, 4, 5, 6}, c.Present())
	n, f := c.Size()
	require.Equal(t, [2]int{7, 2}, [2]int{n, f})
	l.awaitAcks(t, l.acked.Load()+100)

	c.reconfigure(t, program, 2, 0, 1)
	c.reconfigure(t, program, 2, 2, 3)
	require.Equal(t, []int{4, 5, 6, 7, 8, 9, 10}, c.Present())
	l.awaitAcks(t, l.acked.Load()+100)

	c.rotateKeys(t)
	for _, id := range c.Present() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		require.NoError(t, c.Again(ctx, id, program))
		cancel()
	}
	raise, _, err := c.Step(nil, nil, -1)
	require.NoError(t, err)
	raise.Version = epoch.MaxVersion()
	require.NoError(t, c.Change(t.Context(), raise, slog.New(slog.DiscardHandler), nil))
	require.EqualValues(t, epoch.MaxVersion(), c.Record().Version)
	l.awaitAcks(t, l.acked.Load()+100)

	c.reconfigure(t, program, 0, 4, 5, 6)
	n, f = c.Size()
	require.Equal(t, [2]int{4, 1}, [2]int{n, f})
	l.awaitAcks(t, l.acked.Load()+100)
	c.stopAfterCheckpoint(t, l)
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
	c.killAndRestartAll(t, program)
}

func TestFaultsOfALoadNameTheCurrentMembers(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	c := newCluster(t, "never", "clients=4", "protocol=pbft")
	c.requireUp(t, program)
	c.reconfigure(t, program, 1, 0)
	load := func(replica string) error {
		_, _, err := c.Load(t.Context(), run.Catalog(), LoadOptions{Daemon: program, Set: []string{
			"window={warmup: 0s, measure: 500ms}", "faults=[{kind: pause, at: 100ms, for: 100ms, nodes: [" + replica + "]}]",
		}})
		return err
	}
	require.NoError(t, load("4"))
	require.ErrorContains(t, load("0"), "the cluster's members are [1 2 3 4]")
}

// A crash-fault cluster can be reconfigured too. With three members, a replica must join before another can leave.
func TestRaftReconfigurationUnderLoad(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=4", "protocol=etcd-raft")
	c.requireUp(t, program)
	l := c.startCounterLoad(t, 1<<40)
	l.awaitAcks(t, 100)
	require.Zero(t, c.Turns())
	c.reconfigure(t, program, 1)
	c.reconfigure(t, program, 1, 0)
	c.reconfigure(t, program, 1, 1)
	c.reconfigure(t, program, 0, 2)
	require.Equal(t, []int{3, 4, 5}, c.Present())
	l.awaitAcks(t, l.acked.Load()+100)
	c.rotateKeys(t)
	l.awaitAcks(t, l.acked.Load()+100)
	c.stopAfterCheckpoint(t, l)
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
	c.killAndRestartAll(t, program)
}

// killAndRestartAll kills and restarts all members, and checks that they still form a cluster.
func (c *Cluster) killAndRestartAll(t *testing.T, program string) {
	for _, id := range c.Present() {
		p, err := c.replicaProcess(id)
		require.NoError(t, err)
		require.NoError(t, p.signal(syscall.SIGKILL))
		require.NoError(t, p.awaitExit(context.Background()))
	}
	again, err := Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, again.Up(ctx, program))
	again.requireAgreement(t)
}

// A cluster that shrank below its initial size restarts after a power failure without waiting for former members.
func TestAShrunkClusterStarts(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=1", "f=2")
	c.requireUp(t, program)
	c.reconfigure(t, program, 0, 0, 1, 2)
	require.Equal(t, []int{3, 4, 5, 6}, c.Present())
	for _, id := range c.Present() {
		p, err := c.replicaProcess(id)
		require.NoError(t, err)
		require.NoError(t, p.signal(syscall.SIGKILL))
		require.NoError(t, p.awaitExit(context.Background()))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, c.Up(ctx, program))
	l := c.startCounterLoad(t, 20)
	<-l.finished
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
}

// A client is suspended while all initial members are replaced. When it resumes, it finds the new members in the file
// that the reconfigurations wrote.
func TestSleepingClientFindsNewMembers(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=1")
	c.requireUp(t, program)
	l := &suspendableLoad{
		counterLoad: counterLoad{limit: 1 << 40, finished: make(chan struct{})},
		wake:        make(chan struct{}),
	}
	c.startLoad(t, l)
	l.awaitAcks(t, 10)
	l.asleep.Store(true)
	for id := range 4 {
		c.reconfigure(t, program, 1, id)
	}
	l.asleep.Store(false)
	close(l.wake)
	l.awaitAcks(t, l.acked.Load()+50)
	l.stop.Store(true)
	<-l.finished
	require.Empty(t, l.wrongResults)
}

// suspendableLoad is a counterLoad that can block the clients' event loop, as if their process were suspended.
type suspendableLoad struct {
	counterLoad
	asleep atomic.Bool
	wake   chan struct{}
}

// Completed implements protocols.Load.
func (l *suspendableLoad) Completed(i int, c protocols.Completion) {
	if l.asleep.Load() {
		<-l.wake
	}
	l.counterLoad.Completed(i, c)
}

// A running cluster from a release without administrators gets an administrator. Until then, it cannot be reconfigured.
func TestAppointAnAdministrator(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=1")
	path := c.Path(node.ClusterFile)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	older := regexp.MustCompile(`(?m)^(administrators|approvals|operators|initial_version):.*\n([ -].*\n)*`).ReplaceAllString(string(text), "")
	require.NoError(t, os.WriteFile(path, []byte(older), 0o600))
	c, err = Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	require.Empty(t, c.Administrators)
	require.Empty(t, c.Operators)
	c.requireUp(t, program)
	plan, _, err := c.Step(nil, nil, -1)
	require.NoError(t, err)
	require.ErrorContains(t, c.Change(t.Context(), plan, slog.New(slog.DiscardHandler), nil), "edgebft cluster member admin")

	t.Run("before", func(t *testing.T) {
		l := c.startCounterLoad(t, 20)
		<-l.finished
		require.Empty(t, l.wrongResults)
	})
	require.NoError(t, c.Appoint(time.Now()))
	require.ErrorContains(t, c.Appoint(time.Now()), "already")
	again, err := Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	// Update c in place, because the test's cleanup function uses the same pointer.
	*c = *again
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, id := range c.Present() {
		require.NoError(t, c.Again(ctx, id, program))
	}
	l := &counterLoad{initialValue: 20, limit: 1 << 40, finished: make(chan struct{})}
	c.startLoad(t, l)
	l.awaitAcks(t, 10)
	c.reconfigure(t, program, 1, 0)
	require.Equal(t, []int{1, 2, 3, 4}, c.Present())
	l.awaitAcks(t, l.acked.Load()+50)
	l.stop.Store(true)
	<-l.finished
	require.Empty(t, l.wrongResults)
}

// The ledger time of a scenario advances even after all replicas named in its genesis have left.
func TestLedgerTimeOutlivesTheFounders(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	c := newCluster(t, "always", "workload.app=market", "workload.keys=16", "clients=8", "window.warmup=500ms", "window.measure=2s", "workload.options.epochs=60")
	c.requireUp(t, program)
	for id := range 4 {
		c.reconfigure(t, program, 1, id)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, out, err := c.Load(ctx, run.Catalog(), LoadOptions{}) // Load waits for ledger time to reach the wall clock
	require.NoError(t, err)
	require.Greater(t, out.Result.Committed, int64(30))
	require.Less(t, out.Result.Rejected, out.Result.Committed/4)
}
