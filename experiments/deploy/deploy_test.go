// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestMain(m *testing.M) {
	testenv.UnixPackage("real replicas")
	testenv.Main(m)
}

func buildDaemon(t testing.TB, flags ...string) string {
	return testenv.Program(t, "edgebftd", flags...)
}

// newCluster creates and opens a cluster.
func newCluster(t testing.TB, fsync string, set ...string) *Cluster {
	catalog := run.Catalog()
	s, err := scenario.Parse("test", []byte("{}"), append([]string{"mode=local", "protocol=pbft", "f=1", "workload.app=kv", "workload.keys=64"}, set...)...)
	require.NoError(t, err)
	require.NoError(t, s.Resolve(catalog))
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, Init(dir, InitOptions{Scenario: s, Host: "127.0.0.1", Metrics: true, Fsync: fsync, Log: "info", Now: time.Now()}))
	c, err := Open(dir, catalog)
	require.NoError(t, err)
	return c
}

func (c *Cluster) requireUp(t testing.TB, program string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	require.NoError(t, c.Up(ctx, program))
	t.Cleanup(func() {
		end, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		require.NoError(t, c.Down(end, true))
		require.NoDirExists(t, c.Dir)
	})
}

// counterLoad is a load in which each client increments its own register by compare-and-swap. If an acknowledged
// operation is lost or executed twice, the next operation finds an unexpected value.
type counterLoad struct {
	env              protocols.LoadEnv
	values           []uint64
	initialValue     uint64 // initial value of the registers
	limit            uint64
	stop             atomic.Bool // each client stops after its current operation
	outstandingCount int
	finished         chan struct{}
	wrongResults     []string
	acked            atomic.Int64
}

func (l *counterLoad) Start(env protocols.LoadEnv, clients int) {
	l.env, l.values, l.outstandingCount = env, make([]uint64, clients), clients
	for i := range clients {
		l.values[i] = l.initialValue
		l.invokeNext(i)
	}
}

func (l *counterLoad) invokeNext(i int) {
	v := l.values[i]
	l.env.Invoke(i, v, kv.Input{Kind: kv.CAS, Key: uint32(i), Expected: v, Value: v + 1}.Append(nil))
}

func (l *counterLoad) Wake(protocols.Time) {}

func (l *counterLoad) Completed(i int, c protocols.Completion) {
	v := l.values[i]
	in := kv.Input{Kind: kv.CAS, Key: uint32(i), Expected: v, Value: v + 1}
	_, out, err := kv.Decode(in.Append(nil), c.Result)
	if err != nil || out.Status != kv.OK || out.Previous != v || c.ID != v {
		l.wrongResults = append(l.wrongResults, fmt.Sprintf("client %d raises %d: %+v, %v", i, v, out, err))
	}
	l.acked.Add(1)
	if l.values[i]++; l.values[i] < l.limit && !l.stop.Load() {
		l.invokeNext(i)
		return
	}
	if l.outstandingCount--; l.outstandingCount == 0 {
		close(l.finished)
	}
}

// startCounterLoad starts the cluster's clients with a counterLoad.
func (c *Cluster) startCounterLoad(t testing.TB, limit uint64) *counterLoad {
	l := &counterLoad{limit: limit, finished: make(chan struct{})}
	c.startLoad(t, l)
	return l
}

// startLoad starts the clients of the cluster in this process, with a load.
func (c *Cluster) startLoad(t testing.TB, l protocols.Load) {
	x, err := node.NewSystem(c.Cluster, c.Resolved())
	require.NoError(t, err)
	n, err := node.LoadNode(filepath.Join(c.Path(ClientsName(0)), node.NodeFile))
	require.NoError(t, err)
	identity, err := n.Identity()
	require.NoError(t, err)
	h, err := nettcp.New(nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	require.NoError(t, err)
	require.NoError(t, h.AddClients(nettcp.ClientsSpec{
		First: protocols.FirstClient, Count: c.Resolved().Clients, Load: l,
		New: func(id protocols.NodeID) protocols.Client { return x.Entry.NewClient(x.Config(id, c.Resolved())) },
	}))
	require.NoError(t, h.Start())
	t.Cleanup(func() {
		end, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		require.NoError(t, h.Stop(end))
	})
}

// awaitAcks waits until n operations are acknowledged.
func (l *counterLoad) awaitAcks(t testing.TB, n int64) {
	testenv.Eventually(t, fmt.Sprintf("%d operations are acknowledged", n), func() bool { return l.acked.Load() >= n })
}

// reportsRootsRarely reports whether the protocol is native, and so computes a state root only every 16,384 requests.
// Tests do not wait for such roots.
func (c *Cluster) reportsRootsRarely() bool { return c.Resolved().Entry().Hosts&protocols.Native != 0 }

// stopAfterCheckpoint stops the load once each replica has a state root for requireAgreement to compare. The number of
// requests until then depends on the sizes of the batches.
func (c *Cluster) stopAfterCheckpoint(t testing.TB, l *counterLoad) {
	lacksRoot := func(st Status) bool { return st.State != "up" || st.Said.RootAt == 0 }
	testenv.Eventually(t, "all replicas report a state root", func() bool {
		list, err := c.Status(context.Background())
		require.NoError(t, err)
		return c.reportsRootsRarely() || !slices.ContainsFunc(list, lacksRoot)
	})
	l.stop.Store(true)
	<-l.finished
}

// requireAgreement waits until all replicas are at the same height, and compares their state roots.
func (c *Cluster) requireAgreement(t testing.TB) {
	rootless := c.reportsRootsRarely()
	var list []Status
	testenv.Eventually(t, "all replicas are at the same height", func() bool {
		var err error
		list, err = c.Status(context.Background())
		require.NoError(t, err)
		equal := true
		for _, st := range list {
			equal = equal && st.State == "up" && (rootless || st.Said.RootAt > 0 && st.Said.RootAt == list[0].Said.RootAt) && st.Said.Height == list[0].Said.Height
		}
		return equal
	})
	for _, st := range list {
		if st.Said.RootAt == list[0].Said.RootAt {
			require.Equal(t, list[0].Said.Root, st.Said.Root)
		}
	}
}

// TestKilledReplicas kills every replica in turn, and then all at once, under load, and
// requires that no acknowledged operation is lost and that all states are equal.
func TestKilledReplicas(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	c := newCluster(t, "always", "clients=8")
	c.requireUp(t, program)
	l := c.startCounterLoad(t, 600)
	step := int64(400)
	for i := range c.Replicas {
		l.awaitAcks(t, int64(i+1)*step)
		require.NoError(t, c.Fault(Kill, i, ""))
		require.NoError(t, c.Fault(Start, i, program))
	}
	for round := range 3 {
		l.awaitAcks(t, int64(5+round)*step)
		for i := range c.Replicas {
			require.NoError(t, c.Fault(Kill, i, ""))
		}
		for i := range c.Replicas {
			require.NoError(t, c.Fault(Start, i, program))
		}
	}
	l.awaitAcks(t, 8*600)
	<-l.finished
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
}

// TestPausedReplica stops a replica for a while; then it catches up.
func TestPausedReplica(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	c := newCluster(t, "never", "clients=8")
	c.requireUp(t, program)
	l := c.startCounterLoad(t, 400)
	l.awaitAcks(t, 200)
	require.NoError(t, c.Fault(Pause, 3, ""))
	list, err := c.Status(context.Background())
	require.NoError(t, err)
	require.Equal(t, "paused", list[3].State)
	l.awaitAcks(t, 2000)
	require.NoError(t, c.Fault(Resume, 3, ""))
	l.awaitAcks(t, 8*400)
	<-l.finished
	require.Empty(t, l.wrongResults)
	c.requireAgreement(t)
}

// TestMarketLoad runs the marketplace as a user would, with its clocks and over TLS.
func TestMarketLoad(t *testing.T) {
	testenv.Campaign(t)
	program := buildDaemon(t)
	catalog := run.Catalog()
	c := newCluster(t, "always", "workload.app=market", "workload.keys=16", "clients=8", "window.warmup=500ms", "window.measure=6s", "workload.options.epochs=60")
	c.requireUp(t, program)
	s, out, err := c.Load(context.Background(), catalog, LoadOptions{Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	require.NoError(t, err)
	require.Equal(t, scenario.Local, s.Mode)
	require.Greater(t, out.Result.Committed, int64(100))
	require.Zero(t, out.Result.TimedOut)
	require.NotNil(t, out.Result.Real)
	require.Less(t, out.Result.Rejected, out.Result.Committed/4, "ledger time advances, so sessions end")
	c.requireAgreement(t)

	// The second load continues from the first load's nonces.
	_, out, err = c.Load(context.Background(), catalog, LoadOptions{Set: []string{"window.measure=2s"}})
	require.NoError(t, err)
	require.Greater(t, out.Result.Committed, int64(30))
	require.Less(t, out.Result.Rejected, out.Result.Committed/4)
	require.Zero(t, out.Result.Counters["code "+market.ErrNonceReplay.String()])

	_, _, err = c.Load(context.Background(), catalog, LoadOptions{Set: []string{"clients=9"}})
	require.ErrorContains(t, err, "clients differs from the cluster's setting")
	_, _, err = c.Load(context.Background(), catalog, LoadOptions{Set: []string{"options.edge=true"}})
	require.ErrorContains(t, err, "options.edge")
	_, _, err = c.Load(context.Background(), catalog, LoadOptions{Set: []string{"workload.keys=17"}})
	require.ErrorContains(t, err, "initial state differs")
	require.Equal(t, exit.Usage, exit.Code(err))
}

func TestInitRejectsExistingCluster(t *testing.T) {
	c := newCluster(t, "never")
	require.ErrorContains(t, Init(c.Dir, InitOptions{Scenario: c.Resolved(), Host: "127.0.0.1", Fsync: "never", Log: "info", Now: time.Now()}), "already contains a cluster")
	info, err := os.Stat(filepath.Join(c.Dir, node.CAKeyFile))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
}

// Up fails at once if a replica's address is in use, although a standalone daemon would retry forever.
func TestUpReportsAddressInUse(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, "never")
	program := buildDaemon(t)
	ln, err := net.Listen("tcp", c.Replicas[2].Address)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, ln.Close())
		require.NoError(t, c.Down(context.Background(), true))
	})
	require.ErrorContains(t, c.Up(context.Background(), program), "address already in use")
}

// TestUpWaitsForAQuorum starts a cluster during a partition in which neither side has a quorum.
func TestUpWaitsForAQuorum(t *testing.T) {
	c := newCluster(t, "never")
	program := buildDaemon(t)
	t.Cleanup(func() { require.NoError(t, c.Down(context.Background(), true)) })
	_, err := c.NetworkFault(context.Background(), Partition, []string{"0,1|2,3"})
	require.NoError(t, err)
	var healed atomic.Bool
	early := make(chan bool)
	go func() {
		err := c.Up(context.Background(), program)
		early <- err != nil || !healed.Load()
	}()
	for i := range c.Replicas {
		path := filepath.Join(c.Path(ReplicaName(i)), node.NodeFile)
		testenv.Eventually(t, ReplicaName(i)+" is alive", func() bool { return node.Check(path, node.Alive) == nil })
		require.Error(t, node.Check(path, node.CanServe))
	}
	healed.Store(true)
	_, err = c.NetworkFault(context.Background(), Heal, nil)
	require.NoError(t, err)
	require.False(t, <-early)
}
