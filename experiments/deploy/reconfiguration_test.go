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

// turn has replicas join and leave, in as many changes as that takes.
func (c *Cluster) turn(t testing.TB, program string, count int, leave ...int) {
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

// rotate gives all members new keys.
func (c *Cluster) rotate(t testing.TB) {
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

// A cluster under load grows from four members to seven, all founders are replaced, all keys are, its programs are started again one after the other,
// its version is raised, and it shrinks to four. No acknowledged operation is lost, and none is executed twice. Clients that slept all the while go on.
func TestMembersComeAndGo(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	for _, protocol := range []string{"pbft", "rbft"} {
		t.Run(protocol, func(t *testing.T) { comeAndGo(t, protocol) })
	}
}

func comeAndGo(t *testing.T, protocol string) {
	program := daemon(t)
	c := newCluster(t, "always", "clients=4", "protocol="+protocol)
	c.InitialVersion = 0 // the test raises the version
	require.NoError(t, node.Write(c.Path(node.ClusterFile), c.Cluster))
	c.up(t, program)
	l := c.climb(t, 1<<40)
	l.reach(t, 100)

	c.turn(t, program, 3)
	require.Equal(t, []int{0, 1, 2, 3, 4, 5, 6}, c.Present())
	n, f := c.Size()
	require.Equal(t, [2]int{7, 2}, [2]int{n, f})
	l.reach(t, l.acked.Load()+100)

	c.turn(t, program, 2, 0, 1)
	c.turn(t, program, 2, 2, 3)
	require.Equal(t, []int{4, 5, 6, 7, 8, 9, 10}, c.Present())
	l.reach(t, l.acked.Load()+100)

	c.rotate(t)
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
	l.reach(t, l.acked.Load()+100)

	c.turn(t, program, 0, 4, 5, 6)
	n, f = c.Size()
	require.Equal(t, [2]int{4, 1}, [2]int{n, f})
	l.reach(t, l.acked.Load()+100)
	l.enough.Store(true)
	<-l.finished
	require.Empty(t, l.wrong)
	c.agree(t)
	c.survive(t, program)
}

func TestFaultsOfALoadNameTheCurrentMembers(t *testing.T) {
	testenv.Campaign(t)
	program := daemon(t)
	c := newCluster(t, "never", "clients=4", "protocol=pbft")
	c.up(t, program)
	c.turn(t, program, 1, 0)
	load := func(replica string) error {
		_, _, err := c.Load(t.Context(), run.Catalog(), LoadOptions{Daemon: program, Set: []string{
			"window={warmup: 0s, measure: 500ms}", "faults=[{kind: pause, at: 100ms, for: 100ms, nodes: [" + replica + "]}]",
		}})
		return err
	}
	require.NoError(t, load("4"))
	require.ErrorContains(t, load("0"), "the cluster's members are [1 2 3 4]")
}

// Members that fail only by crashing change likewise. Of three nobody can leave before another one has joined.
func TestMembersThatOnlyCrashComeAndGo(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := daemon(t)
	c := newCluster(t, "always", "clients=4", "protocol=etcd-raft")
	c.up(t, program)
	l := c.climb(t, 1<<40)
	l.reach(t, 100)
	require.Zero(t, c.Turns())
	c.turn(t, program, 1)
	c.turn(t, program, 1, 0)
	c.turn(t, program, 1, 1)
	c.turn(t, program, 0, 2)
	require.Equal(t, []int{3, 4, 5}, c.Present())
	l.reach(t, l.acked.Load()+100)
	c.rotate(t)
	l.reach(t, l.acked.Load()+100)
	l.enough.Store(true)
	<-l.finished
	require.Empty(t, l.wrong)
	c.agree(t)
	c.survive(t, program)
}

// survive ends all processes at once: the members know each other afterwards, too.
func (c *Cluster) survive(t *testing.T, program string) {
	for _, id := range c.Present() {
		p, err := c.process(id)
		require.NoError(t, err)
		require.NoError(t, p.signal(syscall.SIGKILL))
		require.NoError(t, p.gone(context.Background()))
	}
	again, err := Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, again.Up(ctx, program))
	again.agree(t)
}

// A cluster that shrank to fewer members than it began with starts again after a power cut: nobody waits for those who have left.
func TestAShrunkClusterStarts(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := daemon(t)
	c := newCluster(t, "always", "clients=1", "f=2")
	c.up(t, program)
	c.turn(t, program, 0, 0, 1, 2)
	require.Equal(t, []int{3, 4, 5, 6}, c.Present())
	for _, id := range c.Present() {
		p, err := c.process(id)
		require.NoError(t, err)
		require.NoError(t, p.signal(syscall.SIGKILL))
		require.NoError(t, p.gone(context.Background()))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, c.Up(ctx, program))
	l := c.climb(t, 20)
	<-l.finished
	require.Empty(t, l.wrong)
	c.agree(t)
}

// A client that knows the founders only, and slept while all of them left, finds the members in the file that the changes left.
func TestAClientSleeps(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := daemon(t)
	c := newCluster(t, "always", "clients=1")
	c.up(t, program)
	l := &sleeper{ladder: ladder{most: 1 << 40, finished: make(chan struct{})}, wake: make(chan struct{})}
	c.drivenBy(t, l)
	l.reach(t, 10)
	l.asleep.Store(true)
	for id := range 4 {
		c.turn(t, program, 1, id)
	}
	l.asleep.Store(false)
	close(l.wake)
	l.reach(t, l.acked.Load()+50)
	l.enough.Store(true)
	<-l.finished
	require.Empty(t, l.wrong)
}

// sleeper is a ladder that stands still in the middle, with its process: the event loop of the clients handles nothing.
type sleeper struct {
	ladder
	asleep atomic.Bool
	wake   chan struct{}
}

// Completed implements protocols.Load.
func (l *sleeper) Completed(i int, c protocols.Completion) {
	if l.asleep.Load() {
		<-l.wake
	}
	l.ladder.Completed(i, c)
}

// A cluster of a release without administrators gets one while it runs. Nobody can change its members before.
func TestAppointAnAdministrator(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := daemon(t)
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
	c.up(t, program)
	plan, _, err := c.Step(nil, nil, -1)
	require.NoError(t, err)
	require.ErrorContains(t, c.Change(t.Context(), plan, slog.New(slog.DiscardHandler), nil), "edgebft cluster member admin")

	t.Run("before", func(t *testing.T) {
		l := c.climb(t, 20)
		<-l.finished
		require.Empty(t, l.wrong)
	})
	require.NoError(t, c.Appoint(time.Now()))
	require.ErrorContains(t, c.Appoint(time.Now()), "already")
	again, err := Open(c.Dir, run.Catalog())
	require.NoError(t, err)
	*c = *again // what ends the cluster has this one
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, id := range c.Present() {
		require.NoError(t, c.Again(ctx, id, program))
	}
	l := &ladder{from: 20, most: 1 << 40, finished: make(chan struct{})}
	c.drivenBy(t, l)
	l.reach(t, 10)
	c.turn(t, program, 1, 0)
	require.Equal(t, []int{1, 2, 3, 4}, c.Present())
	l.reach(t, l.acked.Load()+50)
	l.enough.Store(true)
	<-l.finished
	require.Empty(t, l.wrong)
}

// The time of a scenario's ledger goes on, too, when none of the replicas is left whose clocks its genesis names.
func TestLedgerTimeOutlivesTheFounders(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := daemon(t)
	c := newCluster(t, "always", "workload.app=market", "workload.keys=16", "clients=8", "window.warmup=500ms", "window.measure=2s", "workload.options.epochs=60")
	c.up(t, program)
	for id := range 4 {
		c.turn(t, program, 1, id)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, out, err := c.Load(ctx, run.Catalog(), LoadOptions{}) // it waits until the ledger has caught up with the clock
	require.NoError(t, err)
	require.Greater(t, out.Result.Committed, int64(30))
	require.Less(t, out.Result.Rejected, out.Result.Committed/4)
}
