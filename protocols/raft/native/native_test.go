// SPDX-License-Identifier: Apache-2.0

package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// cluster is a cluster of hosts in this process, over loopback and TLS.
type cluster struct {
	t          testing.TB
	n          int
	dir        *nettcp.Directory
	authority  *nettcp.Authority
	options    protocols.Options
	storage    string // the data directory, or "" for no storage
	syncPolicy wal.Policy
	hosts      []*nettcp.Host
	replicas   []*Replica

	mu             sync.Mutex
	executedCounts []uint64
	leader         protocols.NodeID
	transferCounts []int                  // state transfers per replica
	onExecute      func(protocols.NodeID) // called for every executed request
	logLines       []string               // the log output of all hosts
	unfitNote      string                 // the note of the last EventUnfit
	wrapApp        func(protocols.Application) protocols.Application
	adjustConfig   func(*nettcp.Config) // adjusts the configuration of a replica before it starts
}

// Write collects log lines.
func (c *cluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logLines = append(c.logLines, string(line))
	return len(line), nil
}

// countLogLines counts the lines of the log that contain a text.
func (c *cluster) countLogLines(text string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.logLines {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

func privateKeySeed(id protocols.NodeID) (s [32]byte) {
	copy(s[:], fmt.Sprintf("secret of %d", id))
	return s
}

func newCluster(t testing.TB, n, clients int, storage string, set map[string]int64) *cluster {
	c := &cluster{t: t, n: n, storage: storage, syncPolicy: wal.Always, hosts: make([]*nettcp.Host, n), replicas: make([]*Replica, n), executedCounts: make([]uint64, n), transferCounts: make([]int, n), leader: protocols.Nobody}
	var err error
	c.options, err = protocols.ResolveOptions(Options(), set)
	require.NoError(t, err)
	c.authority, err = nettcp.NewAuthority("test", time.Now(), time.Hour)
	require.NoError(t, err)
	c.dir = &nettcp.Directory{Cluster: 7, Authority: c.authority.Certificate}
	free, err := ports.Free("127.0.0.1", n)
	require.NoError(t, err)
	for i := range n {
		m, err := nettcp.MemberOf(protocols.NodeID(i), 1, net.JoinHostPort("127.0.0.1", strconv.Itoa(free[i])), privateKeySeed(protocols.NodeID(i)))
		require.NoError(t, err)
		c.dir.Replicas = append(c.dir.Replicas, m)
	}
	m, err := nettcp.MemberOf(protocols.FirstClient, clients, "", privateKeySeed(protocols.FirstClient))
	require.NoError(t, err)
	c.dir.Clients = append(c.dir.Clients, m)
	return c
}

func (c *cluster) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: c.n, F: (c.n - 1) / 2, Replicas: protocols.Replicas(c.n), Options: c.options,
		NewApplication: func() protocols.Application {
			a := protocols.Application(micro.New(micro.Config{ReplyBytes: 8}))
			if c.wrapApp != nil {
				a = c.wrapApp(a)
			}
			return a
		},
	}
}

func (c *cluster) hostConfig(id protocols.NodeID) nettcp.Config {
	identity, err := c.authority.Issue(id, privateKeySeed(id), time.Now(), time.Hour)
	require.NoError(c.t, err)
	return nettcp.Config{
		Directory: c.dir, Identity: identity, Table: Messages(), Logger: slog.New(slog.NewTextHandler(c, nil)),
		Observer: func(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
			c.mu.Lock()
			defer c.mu.Unlock()
			switch ev.Kind {
			case protocols.EventExecuted:
				c.executedCounts[node] = ev.Index
				if c.onExecute != nil {
					c.onExecute(node)
				}
			case protocols.EventTransfer:
				c.executedCounts[node] = ev.Index
				c.transferCounts[node]++
			case protocols.EventUnfit:
				c.unfitNote = ev.Note
			case protocols.EventNewView:
				c.leader = ev.Peer
			}
		},
	}
}

func (c *cluster) disk(i int) *nettcp.Storage {
	return &nettcp.Storage{Dir: filepath.Join(c.storage, strconv.Itoa(i)), Log: wal.Options{Policy: c.syncPolicy}}
}

// prepareDisks makes the disks of replicas that never ran.
func (c *cluster) prepareDisks() {
	for i := range c.n {
		require.NoError(c.t, c.disk(i).Prepare())
	}
}

func (c *cluster) start(i int) {
	id := protocols.NodeID(i)
	cfg := c.hostConfig(id)
	if c.storage != "" {
		cfg.Storage = c.disk(i)
	}
	if c.adjustConfig != nil {
		c.adjustConfig(&cfg)
	}
	c.mu.Lock()
	c.executedCounts[i] = 0 // reset, so that old progress is not mistaken for a completed start
	c.mu.Unlock()
	h, err := nettcp.New(cfg)
	require.NoError(c.t, err)
	require.NoError(c.t, h.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node {
		c.replicas[i] = New(c.config(id))
		return []protocols.Node{c.replicas[i]}
	}}))
	require.NoError(c.t, h.Start())
	c.hosts[i] = h
	c.t.Cleanup(func() { c.stopWith(h.Stop) })
}

// restart starts a replica that ran before, and waits until its library runs.
func (c *cluster) restart(i int) {
	before := c.transferCount(i)
	c.start(i)
	c.waitUntil("it runs", func() bool { return c.transferCount(i) > before })
}

func (c *cluster) stopWith(how func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	require.NoError(c.t, how(ctx))
}

// startClients starts closed-loop clients. The returned function counts their completed operations.
func (c *cluster) startClients(count int) (done func() int) {
	h, err := nettcp.New(c.hostConfig(protocols.FirstClient))
	require.NoError(c.t, err)
	closed, err := load.NewClosed(load.ClosedConfig{Config: load.Config{Generator: func(env protocols.LoadEnv, users int) load.Generator {
		a, b := env.Stream("operations")
		g, err := micro.NewGenerator(128, 0, users, a, b)
		require.NoError(c.t, err)
		return g
	}}})
	require.NoError(c.t, err)
	var mu sync.Mutex
	n := 0
	require.NoError(c.t, h.AddClients(nettcp.ClientsSpec{
		First: protocols.FirstClient, Count: count, Load: closed, Outstanding: 1, Seed: 1,
		New: func(id protocols.NodeID) protocols.Client { return Protocol().NewClient(c.config(id)) },
		Record: func(s protocols.Sample) {
			if s.Outcome == protocols.Done {
				mu.Lock()
				n++
				mu.Unlock()
			}
		},
	}))
	require.NoError(c.t, h.Start())
	c.t.Cleanup(func() { c.stopWith(h.Stop) })
	return func() int {
		mu.Lock()
		defer mu.Unlock()
		return n
	}
}

// waitUntil waits for a condition. The deadline only catches hangs; it does not test speed.
func (c *cluster) waitUntil(what string, cond func() bool) {
	c.t.Helper()
	testenv.Eventually(c.t, what, cond)
}

func (c *cluster) awaitOps(done func() int, n int) {
	c.t.Helper()
	want := done() + n
	c.waitUntil(fmt.Sprintf("%d more operations", n), func() bool { return done() >= want })
}

// awaitSnapshot waits until a replica has a complete snapshot on disk. The library takes snapshots on a timer, so no
// number of operations guarantees one.
func (c *cluster) awaitSnapshot(i int) {
	c.t.Helper()
	c.waitUntil("it has a snapshot", func() bool {
		found, err := filepath.Glob(filepath.Join(c.disk(i).Dir, "native/snapshots/*/meta.sum"))
		require.NoError(c.t, err)
		return len(found) > 0
	})
}

func (c *cluster) currentLeader() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int(c.leader)
}

func (c *cluster) executedCount(i int) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.executedCounts[i]
}

func (c *cluster) transferCount(i int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.transferCounts[i]
}

func fastOptions() map[string]int64 {
	return map[string]int64{
		"election_timeout": int64(200 * time.Millisecond), "client_timeout": int64(100 * time.Millisecond),
		"snapshot_every": 64, "snapshot_interval": int64(20 * time.Millisecond), "trailing_logs": 64,
	}
}

// A killed leader is replaced, and restarts with all entries that it acknowledged. The same holds when all replicas are
// killed together.
func TestKills(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, 3, 8, t.TempDir(), fastOptions())
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	c.awaitOps(done, 200)
	old := c.currentLeader()
	c.stopWith(c.hosts[old].Kill)
	c.awaitOps(done, 200)
	require.NotEqual(t, old, c.currentLeader())
	c.start(old)
	c.waitUntil("the old leader catches up", func() bool { return c.executedCount(old) >= uint64(done()) })
	for range 2 {
		acknowledged := 0
		var all sync.WaitGroup
		for i := range c.n {
			all.Go(func() { c.stopWith(c.hosts[i].Kill) })
		}
		all.Wait()
		acknowledged = done()
		for i := range c.n {
			c.start(i)
		}
		c.awaitOps(done, 100)
		for i := range c.n {
			c.waitUntil("the acknowledged requests are executed", func() bool {
				return c.executedCount(i) >= uint64(acknowledged)
			})
		}
	}
}

// A replica that missed compacted entries installs a snapshot, with or without its disk. Without its disk it rejoins as
// a new server, and counts towards the majority.
func TestCatchUpBySnapshot(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		t.Run(fmt.Sprintf("wiped=%v", wipe), func(t *testing.T) {
			c := newCluster(t, 3, 8, t.TempDir(), fastOptions())
			c.prepareDisks()
			for i := range c.n {
				c.start(i)
			}
			done := c.startClients(8)
			c.awaitOps(done, 50)
			leader := c.currentLeader()
			away := (leader + 1) % c.n
			c.stopWith(c.hosts[away].Kill)
			has := c.replicas[away].lib.raft.LastIndex()
			for i := range c.n { // any of the others may lead by then
				for first := uint64(0); i != away && first <= has+1; { // until the missing entries are compacted
					c.awaitOps(done, 100)
					var err error
					first, err = c.replicas[i].lib.files[0].(*logStore).FirstIndex()
					require.NoError(t, err)
				}
			}
			if wipe {
				require.NoError(t, os.RemoveAll(c.disk(away).Dir))
			}
			before := c.transferCount(away)
			c.start(away)
			at := uint64(done())
			c.waitUntil("it catches up", func() bool { return c.executedCount(away) >= at })
			require.Greater(t, c.transferCount(away), before+1, "one transfer event at startup, one for the snapshot")
			c.waitUntil("it is a server", func() bool { return c.replicas[away].lib.isMember() })
			require.Equal(t, wipe, c.replicas[away].lossIncarnation > 0)
			// The cluster now tolerates the failure of another replica.
			c.stopWith(c.hosts[(away+1)%c.n].Kill)
			c.awaitOps(done, 50)
		})
	}
}

// A replica that lost its disk keeps its address, but has no record of its votes. Its vote must therefore not count.
// The remaining replicas wait for the old leader instead of electing a leader that lacks acknowledged entries.
func TestLostDiskHasNoVote(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, 3, 8, t.TempDir(), fastOptions())
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	c.awaitOps(done, 50)
	leader := c.currentLeader()
	behind, lost := (leader+1)%c.n, (leader+2)%c.n
	c.stopWith(c.hosts[behind].Kill)
	c.awaitOps(done, 1000)
	c.stopWith(c.hosts[lost].Kill)
	c.stopWith(c.hosts[leader].Kill)
	require.NoError(t, os.RemoveAll(c.disk(lost).Dir))
	acknowledged := uint64(done())
	c.mu.Lock()
	c.leader = protocols.Nobody
	c.mu.Unlock()
	c.start(behind)
	c.start(lost)
	c.waitUntil("the wiped replica's votes are rejected", func() bool {
		require.Equal(t, int(protocols.Nobody), c.currentLeader(), "the leader lacks acknowledged entries")
		return c.countLogLines("its address now belongs to server") >= 5
	})
	c.start(leader)
	for i := range c.n {
		c.waitUntil("the acknowledged requests are executed", func() bool { return c.executedCount(i) >= acknowledged })
	}
	c.waitUntil("it is a server again", func() bool { return c.replicas[lost].lib.isMember() })
	c.stopWith(c.hosts[leader].Kill) // progress now needs the readmitted replica
	c.awaitOps(done, 50)
}

// A replica that lost its disk must vote even before it has received the configuration that readmits it. The cluster
// needs that vote if all replicas stop at that point and a second replica loses its disk.
func TestReadmittedServerVotesBeforeLearningOfIt(t *testing.T) {
	c := newCluster(t, 3, 8, t.TempDir(), fastOptions())
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	c.awaitOps(done, 50)
	leader := c.currentLeader()
	first, second := (leader+1)%c.n, (leader+2)%c.n
	c.stopWith(c.hosts[first].Kill)
	const incarnation = 4_000_000_000 // preset, so that the leader can readmit the replica before it sends JOIN
	require.NoError(t, os.RemoveAll(c.disk(first).Dir))
	require.NoError(t, os.MkdirAll(c.disk(first).Dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(c.disk(first).Dir, "lost"), []byte(strconv.FormatInt(incarnation, 10)), 0o600))
	require.NoError(t, c.replicas[leader].lib.replaceServer(joinRequest{protocols.NodeID(first), incarnation}))
	c.stopWith(c.hosts[second].Kill)
	c.stopWith(c.hosts[leader].Kill)
	require.NoError(t, os.RemoveAll(c.disk(second).Dir))
	for i := range c.n {
		c.start(i)
	}
	c.awaitOps(done, 50)
	require.Equal(t, uint64(incarnation), c.replicas[first].lossIncarnation)
	for i := range c.n {
		c.waitUntil("all are servers", func() bool { return c.replicas[i].lib.isMember() })
	}
}

// Corruption in any file makes a replica move its files aside and rejoin as a new server.
func TestCorruptionCountsAsDiskLoss(t *testing.T) {
	testenv.Campaign(t)
	set := fastOptions()
	set["trailing_logs"] = 1 << 20 // followers have a log, and not just snapshots
	c := newCluster(t, 3, 8, t.TempDir(), set)
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	c.awaitOps(done, 1000)
	victim := (c.currentLeader() + 1) % c.n
	native := filepath.Join(c.disk(victim).Dir, "native")
	for n, pattern := range []string{"log/meta", "log/*.wal", "snapshots/*/meta.json", "snapshots/*/state.bin"} {
		c.awaitOps(done, 500)
		at := uint64(done())
		c.waitUntil("the replica catches up", func() bool { return c.executedCount(victim) >= at })
		c.awaitSnapshot(victim)
		c.stopWith(c.hosts[victim].Kill)
		incarnation := c.replicas[victim].lossIncarnation
		found, err := filepath.Glob(filepath.Join(native, pattern))
		require.NoError(t, err)
		for _, path := range found {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			data[min(100, len(data)/2)] ^= 4
			require.NoError(t, os.WriteFile(path, data, 0o600))
		}
		c.restart(victim)
		c.waitUntil("it is a server again", func() bool { return c.replicas[victim].lib.isMember() })
		require.Greater(t, c.replicas[victim].lossIncarnation, incarnation, pattern)
		require.DirExists(t, fmt.Sprintf("%s.damaged-%d", native, n+1))
	}
	c.stopWith(c.hosts[victim].Kill)
	incarnation := c.replicas[victim].lossIncarnation
	c.restart(victim)
	require.Equal(t, incarnation, c.replicas[victim].lossIncarnation, "nothing was lost")
}

// incompatibleApp is an application that cannot restore its predecessor's state.
type incompatibleApp struct{ protocols.Application }

func (incompatibleApp) Restore(io.Reader) error { return errors.New("not mine") }

// An intact snapshot that cannot be restored does not count as a disk loss. The replica reports it and changes no
// files.
func TestUnfitSnapshot(t *testing.T) {
	c := newCluster(t, 3, 8, t.TempDir(), fastOptions())
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	c.awaitOps(done, 1000)
	victim := (c.currentLeader() + 1) % c.n
	native := filepath.Join(c.disk(victim).Dir, "native")
	c.awaitSnapshot(victim)
	c.stopWith(c.hosts[victim].Kill)
	before := readAllFiles(t, native)
	c.wrapApp = func(a protocols.Application) protocols.Application { return incompatibleApp{a} }
	c.start(victim)
	c.waitUntil("the replica reports the error", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return strings.Contains(c.unfitNote, "not mine")
	})
	c.stopWith(c.hosts[victim].Stop)
	require.Equal(t, before, readAllFiles(t, native))
	c.wrapApp = nil
	c.restart(victim)
	c.waitUntil("the replica resumes with the right application", func() bool {
		return c.replicas[victim].lib.isMember()
	})
	require.Zero(t, c.replicas[victim].lossIncarnation)
}

// readAllFiles returns the files below a folder.
func readAllFiles(t *testing.T, dir string) map[string]string {
	all := make(map[string]string)
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		all[path] = string(data)
		return err
	}))
	return all
}

// Partitions and their healing also apply to the library's streams.
func TestPartition(t *testing.T) {
	c := newCluster(t, 3, 4, "", fastOptions())
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(4)
	c.awaitOps(done, 100)
	old := c.currentLeader()
	cut := map[protocols.NodeID]nettcp.Path{}
	for i := range c.n {
		if i != old {
			cut[protocols.NodeID(i)] = nettcp.Path{Cut: true}
			require.NoError(t, c.hosts[i].Shape(nettcp.Shape{Paths: map[protocols.NodeID]nettcp.Path{protocols.NodeID(old): {Cut: true}}}))
		}
	}
	require.NoError(t, c.hosts[old].Shape(nettcp.Shape{Paths: cut}))
	c.waitUntil("another leader", func() bool { return c.currentLeader() != old })
	c.awaitOps(done, 100)
	for i := range c.n {
		require.NoError(t, c.hosts[i].Shape(nettcp.Shape{}))
	}
	at := uint64(done())
	c.waitUntil("the old leader catches up", func() bool { return c.executedCount(old) >= at })
}

// The protocol requires a native host and does not run in the simulator. Server IDs can be parsed back.
func TestSupportedHostsAndServerIDs(t *testing.T) {
	e := Protocol()
	require.Zero(t, e.Hosts&protocols.OnSimulator)
	require.NotZero(t, e.Hosts&protocols.Native)
	require.Nil(t, protocols.NativeOf(nil))
	for id, s := range map[protocols.NodeID]string{0: "0.0", 12: "12.7"} {
		got, incarnation, ok := parseServerID(serverID(id, map[protocols.NodeID]uint64{0: 0, 12: 7}[id]))
		require.True(t, ok)
		require.Equal(t, s, fmt.Sprintf("%d.%d", got, incarnation))
	}
	_, _, ok := parseServerID("x.1")
	require.False(t, ok)
}
