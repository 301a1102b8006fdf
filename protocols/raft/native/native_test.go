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

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/system/ports"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// cluster is a cluster of hosts in this process, over loopback and TLS.
type cluster struct {
	t         testing.TB
	n         int
	dir       *nettcp.Directory
	authority *nettcp.Authority
	options   protocols.Options
	storage   string // "" is none
	policy    wal.Policy
	hosts     []*nettcp.Host
	replicas  []*Replica

	mu       sync.Mutex
	executed []uint64
	leader   protocols.NodeID
	moved    []int                  // states taken over
	tell     func(protocols.NodeID) // of every execution
	said     []string               // to the log, by all
	unfit    string                 // the last reason
	wrap     func(protocols.Application) protocols.Application
	change   func(*nettcp.Config) // of replicas that start
}

// Write takes lines of the log.
func (c *cluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.said = append(c.said, string(line))
	return len(line), nil
}

// says counts the lines of the log that contain a text.
func (c *cluster) says(text string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.said {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

func secret(id protocols.NodeID) (s [32]byte) {
	copy(s[:], fmt.Sprintf("secret of %d", id))
	return s
}

func newCluster(t testing.TB, n, clients int, storage string, set map[string]int64) *cluster {
	c := &cluster{t: t, n: n, storage: storage, policy: wal.Always, hosts: make([]*nettcp.Host, n), replicas: make([]*Replica, n), executed: make([]uint64, n), moved: make([]int, n), leader: protocols.Nobody}
	var err error
	c.options, err = protocols.ResolveOptions(Options(), set)
	require.NoError(t, err)
	c.authority, err = nettcp.NewAuthority("test", time.Now(), time.Hour)
	require.NoError(t, err)
	c.dir = &nettcp.Directory{Cluster: 7, Authority: c.authority.Certificate}
	free, err := ports.Free("127.0.0.1", n)
	require.NoError(t, err)
	for i := range n {
		m, err := nettcp.MemberOf(protocols.NodeID(i), 1, net.JoinHostPort("127.0.0.1", strconv.Itoa(free[i])), secret(protocols.NodeID(i)))
		require.NoError(t, err)
		c.dir.Replicas = append(c.dir.Replicas, m)
	}
	m, err := nettcp.MemberOf(protocols.FirstClient, clients, "", secret(protocols.FirstClient))
	require.NoError(t, err)
	c.dir.Clients = append(c.dir.Clients, m)
	return c
}

func (c *cluster) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: c.n, F: (c.n - 1) / 2, Replicas: protocols.Replicas(c.n), Options: c.options,
		NewApplication: func() protocols.Application {
			a := protocols.Application(micro.New(micro.Config{ReplyBytes: 8}))
			if c.wrap != nil {
				a = c.wrap(a)
			}
			return a
		},
	}
}

func (c *cluster) host(id protocols.NodeID) nettcp.Config {
	identity, err := c.authority.Issue(id, secret(id), time.Now(), time.Hour)
	require.NoError(c.t, err)
	return nettcp.Config{
		Directory: c.dir, Identity: identity, Table: Messages(), Logger: slog.New(slog.NewTextHandler(c, nil)),
		Observer: func(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
			c.mu.Lock()
			defer c.mu.Unlock()
			switch ev.Kind {
			case protocols.EventExecuted:
				c.executed[node] = ev.Index
				if c.tell != nil {
					c.tell(node)
				}
			case protocols.EventTransfer:
				c.executed[node] = ev.Index
				c.moved[node]++
			case protocols.EventUnfit:
				c.unfit = ev.Note
			case protocols.EventNewView:
				c.leader = ev.Peer
			}
		},
	}
}

func (c *cluster) disk(i int) *nettcp.Storage {
	return &nettcp.Storage{Dir: filepath.Join(c.storage, strconv.Itoa(i)), Log: wal.Options{Policy: c.policy}}
}

// prepare makes the disks of replicas that never ran.
func (c *cluster) prepare() {
	for i := range c.n {
		require.NoError(c.t, c.disk(i).Prepare())
	}
}

func (c *cluster) start(i int) {
	id := protocols.NodeID(i)
	cfg := c.host(id)
	if c.storage != "" {
		cfg.Storage = c.disk(i)
	}
	if c.change != nil {
		c.change(&cfg)
	}
	c.mu.Lock()
	c.executed[i] = 0 // what an earlier life reached says nothing about this one, not even that it has started
	c.mu.Unlock()
	h, err := nettcp.New(cfg)
	require.NoError(c.t, err)
	require.NoError(c.t, h.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node {
		c.replicas[i] = New(c.config(id))
		return []protocols.Node{c.replicas[i]}
	}}))
	require.NoError(c.t, h.Start())
	c.hosts[i] = h
	c.t.Cleanup(func() { c.end(h.Stop) })
}

// again starts a replica that ran before, and waits until its library runs.
func (c *cluster) again(i int) {
	before := c.transfers(i)
	c.start(i)
	c.until("it runs", func() bool { return c.transfers(i) > before })
}

func (c *cluster) end(how func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	require.NoError(c.t, how(ctx))
}

// clients run a closed loop; stop ends it and returns how many operations were done.
func (c *cluster) clients(count int) (done func() int) {
	h, err := nettcp.New(c.host(protocols.FirstClient))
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
	c.t.Cleanup(func() { c.end(h.Stop) })
	return func() int {
		mu.Lock()
		defer mu.Unlock()
		return n
	}
}

// until waits; the deadline is for what hangs, no measure.
func (c *cluster) until(what string, cond func() bool) {
	c.t.Helper()
	testenv.Eventually(c.t, what, cond)
}

func (c *cluster) more(done func() int, n int) {
	c.t.Helper()
	want := done() + n
	c.until(fmt.Sprintf("%d more operations", n), func() bool { return done() >= want })
}

// awaitSnapshot waits until a replica has a whole snapshot on its disk. The library takes them by the clock, so no number of operations ensures one.
func (c *cluster) awaitSnapshot(i int) {
	c.t.Helper()
	c.until("it has a snapshot", func() bool {
		found, err := filepath.Glob(filepath.Join(c.disk(i).Dir, "native/snapshots/*/meta.sum"))
		require.NoError(c.t, err)
		return len(found) > 0
	})
}

func (c *cluster) leads() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int(c.leader)
}

func (c *cluster) height(i int) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.executed[i]
}

func (c *cluster) transfers(i int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.moved[i]
}

func quick() map[string]int64 {
	return map[string]int64{
		"election_timeout": int64(200 * time.Millisecond), "client_timeout": int64(100 * time.Millisecond),
		"snapshot_every": 64, "snapshot_interval": int64(20 * time.Millisecond), "trailing_logs": 64,
	}
}

// A leader that is killed is replaced; it comes back with what it had acknowledged, and
// all do after they were killed together.
func TestKills(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, 3, 8, t.TempDir(), quick())
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	c.more(done, 200)
	old := c.leads()
	c.end(c.hosts[old].Kill)
	c.more(done, 200)
	require.NotEqual(t, old, c.leads())
	c.start(old)
	c.until("the old leader catches up", func() bool { return c.height(old) >= uint64(done()) })
	for range 2 {
		acknowledged := 0
		var all sync.WaitGroup
		for i := range c.n {
			all.Go(func() { c.end(c.hosts[i].Kill) })
		}
		all.Wait()
		acknowledged = done()
		for i := range c.n {
			c.start(i)
		}
		c.more(done, 100)
		for i := range c.n {
			c.until("what was acknowledged is there", func() bool { return c.height(i) >= uint64(acknowledged) })
		}
	}
}

// A replica that was down for longer than the log reaches takes a snapshot, with its disk or
// without; without it comes back as another server, and counts as one.
func TestCatchUpBySnapshot(t *testing.T) {
	for _, wipe := range []bool{false, true} {
		t.Run(fmt.Sprintf("wiped=%v", wipe), func(t *testing.T) {
			c := newCluster(t, 3, 8, t.TempDir(), quick())
			c.prepare()
			for i := range c.n {
				c.start(i)
			}
			done := c.clients(8)
			c.more(done, 50)
			leader := c.leads()
			away := (leader + 1) % c.n
			c.end(c.hosts[away].Kill)
			has := c.replicas[away].lib.raft.LastIndex()
			for i := range c.n { // any of the others may lead by then
				for first := uint64(0); i != away && first <= has+1; { // its log reaches back to the replica's
					c.more(done, 100)
					var err error
					first, err = c.replicas[i].lib.files[0].(*exact).FirstIndex()
					require.NoError(t, err)
				}
			}
			if wipe {
				require.NoError(t, os.RemoveAll(c.disk(away).Dir))
			}
			before := c.transfers(away)
			c.start(away)
			at := uint64(done())
			c.until("it catches up", func() bool { return c.height(away) >= at })
			require.Greater(t, c.transfers(away), before+1, "one is said at the start, one is the snapshot")
			c.until("it is a server", func() bool { return c.replicas[away].lib.member() })
			require.Equal(t, wipe, c.replicas[away].life > 0)
			// With it one other may fail.
			c.end(c.hosts[(away+1)%c.n].Kill)
			c.more(done, 50)
		})
	}
}

// A replica that lost its disk has the address of the server that it was, and may have promised
// everything to anybody: its vote does not count, and without it those that are left wait for the
// leader, instead of going on without what that had acknowledged.
func TestLostDiskHasNoVote(t *testing.T) {
	testenv.Campaign(t)
	c := newCluster(t, 3, 8, t.TempDir(), quick())
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	c.more(done, 50)
	leader := c.leads()
	behind, lost := (leader+1)%c.n, (leader+2)%c.n
	c.end(c.hosts[behind].Kill)
	c.more(done, 1000)
	c.end(c.hosts[lost].Kill)
	c.end(c.hosts[leader].Kill)
	require.NoError(t, os.RemoveAll(c.disk(lost).Dir))
	acknowledged := uint64(done())
	c.mu.Lock()
	c.leader = protocols.Nobody
	c.mu.Unlock()
	c.start(behind)
	c.start(lost)
	c.until("it is asked in vain", func() bool {
		require.Equal(t, int(protocols.Nobody), c.leads(), "one that lacks what was acknowledged leads")
		return c.says("its address now belongs to server") >= 5
	})
	c.start(leader)
	for i := range c.n {
		c.until("all of it is there", func() bool { return c.height(i) >= acknowledged })
	}
	c.until("it is a server again", func() bool { return c.replicas[lost].lib.member() })
	c.end(c.hosts[leader].Kill) // and counts
	c.more(done, 50)
}

// A replica that lost its disk may be a server for the others before it has heard of that. If all stop
// then, and another one loses its disk, they need its vote.
func TestServerThatDoesNotKnowIt(t *testing.T) {
	c := newCluster(t, 3, 8, t.TempDir(), quick())
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	c.more(done, 50)
	leader := c.leads()
	first, second := (leader+1)%c.n, (leader+2)%c.n
	c.end(c.hosts[first].Kill)
	const life = 4_000_000_000 // the next one, so that others can let it in before it asks
	require.NoError(t, os.RemoveAll(c.disk(first).Dir))
	require.NoError(t, os.MkdirAll(c.disk(first).Dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(c.disk(first).Dir, "lost"), []byte(strconv.FormatInt(life, 10)), 0o600))
	require.NoError(t, c.replicas[leader].lib.replace(join{protocols.NodeID(first), life}))
	c.end(c.hosts[second].Kill)
	c.end(c.hosts[leader].Kill)
	require.NoError(t, os.RemoveAll(c.disk(second).Dir))
	for i := range c.n {
		c.start(i)
	}
	c.more(done, 50)
	require.Equal(t, uint64(life), c.replicas[first].life)
	for i := range c.n {
		c.until("all are servers", func() bool { return c.replicas[i].lib.member() })
	}
}

// Damage to any file has a replica come back as another server, with the old files put aside.
func TestDamageIsALostDisk(t *testing.T) {
	testenv.Campaign(t)
	set := quick()
	set["trailing_logs"] = 1 << 20 // followers have a log, and not just snapshots
	c := newCluster(t, 3, 8, t.TempDir(), set)
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	c.more(done, 1000)
	hurt := (c.leads() + 1) % c.n
	native := filepath.Join(c.disk(hurt).Dir, "native")
	for n, pattern := range []string{"log/meta", "log/*.wal", "snapshots/*/meta.json", "snapshots/*/state.bin"} {
		c.more(done, 500)
		at := uint64(done())
		c.until("it follows", func() bool { return c.height(hurt) >= at })
		c.awaitSnapshot(hurt)
		c.end(c.hosts[hurt].Kill)
		life := c.replicas[hurt].life
		found, err := filepath.Glob(filepath.Join(native, pattern))
		require.NoError(t, err)
		for _, path := range found {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			data[min(100, len(data)/2)] ^= 4
			require.NoError(t, os.WriteFile(path, data, 0o600))
		}
		c.again(hurt)
		c.until("it is a server again", func() bool { return c.replicas[hurt].lib.member() })
		require.Greater(t, c.replicas[hurt].life, life, pattern)
		require.DirExists(t, fmt.Sprintf("%s.damaged-%d", native, n+1))
	}
	c.end(c.hosts[hurt].Kill)
	life := c.replicas[hurt].life
	c.again(hurt)
	require.Equal(t, life, c.replicas[hurt].life, "nothing was lost")
}

// stranger is an application that takes no state of the one before.
type stranger struct{ protocols.Application }

func (stranger) Restore(io.Reader) error { return errors.New("not mine") }

// A whole snapshot that cannot be restored is no lost disk: the replica says so and changes nothing.
func TestUnfitSnapshot(t *testing.T) {
	c := newCluster(t, 3, 8, t.TempDir(), quick())
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	c.more(done, 1000)
	odd := (c.leads() + 1) % c.n
	native := filepath.Join(c.disk(odd).Dir, "native")
	c.awaitSnapshot(odd)
	c.end(c.hosts[odd].Kill)
	before := content(t, native)
	c.wrap = func(a protocols.Application) protocols.Application { return stranger{a} }
	c.start(odd)
	c.until("it says so", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return strings.Contains(c.unfit, "not mine")
	})
	c.end(c.hosts[odd].Stop)
	require.Equal(t, before, content(t, native))
	c.wrap = nil
	c.again(odd)
	c.until("with the right program it goes on", func() bool { return c.replicas[odd].lib.member() })
	require.Zero(t, c.replicas[odd].life)
}

// content returns the files below a folder.
func content(t *testing.T, dir string) map[string]string {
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

// Streams are cut and mended with the paths that they take.
func TestPartition(t *testing.T) {
	c := newCluster(t, 3, 4, "", quick())
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(4)
	c.more(done, 100)
	old := c.leads()
	cut := map[protocols.NodeID]nettcp.Path{}
	for i := range c.n {
		if i != old {
			cut[protocols.NodeID(i)] = nettcp.Path{Cut: true}
			require.NoError(t, c.hosts[i].Shape(nettcp.Shape{Paths: map[protocols.NodeID]nettcp.Path{protocols.NodeID(old): {Cut: true}}}))
		}
	}
	require.NoError(t, c.hosts[old].Shape(nettcp.Shape{Paths: cut}))
	c.until("another leader", func() bool { return c.leads() != old })
	c.more(done, 100)
	for i := range c.n {
		require.NoError(t, c.hosts[i].Shape(nettcp.Shape{}))
	}
	at := uint64(done())
	c.until("the old leader catches up", func() bool { return c.height(old) >= at })
}

// Only replicas of native protocols take streams, from replicas; and the simulator, which
// has none, says so.
func TestWhereItRuns(t *testing.T) {
	e := Protocol()
	require.Zero(t, e.Hosts&protocols.OnSimulator)
	require.NotZero(t, e.Hosts&protocols.Native)
	require.Nil(t, protocols.NativeOf(nil))
	for id, s := range map[protocols.NodeID]string{0: "0.0", 12: "12.7"} {
		got, life, ok := parseServer(serverID(id, map[protocols.NodeID]uint64{0: 0, 12: 7}[id]))
		require.True(t, ok)
		require.Equal(t, s, fmt.Sprintf("%d.%d", got, life))
	}
	_, _, ok := parseServer("x.1")
	require.False(t, ok)
}
