// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

var pbftEntry = pbft.Protocol()

// cluster is a cluster of hosts in this process, over loopback.
type cluster struct {
	t             testing.TB
	entry         *protocols.Entry
	n, f          int
	authority     *Authority
	dir           *Directory
	options       protocols.Options
	storageDir    string
	logger        *slog.Logger
	hosts         []*Host
	newApp        func() protocols.Application
	backupClients protocols.Group // clients that may copy the whole state
	// configureClients, if set, modifies the configuration of client hosts.
	configureClients func(*Config)
}

// certValidity is the validity period of certificates. It exceeds the clock jumps in tests.
const certValidity = 24 * time.Hour

func seedOf(id protocols.NodeID) (s [32]byte) {
	copy(s[:], fmt.Sprintf("seed of node %d", id))
	return s
}

// newCluster creates keys and addresses for n replicas, and keys for client processes. Each element of the parameter
// processes is the number of clients in one process.
func newCluster(t testing.TB, n int, set map[string]int64, processes ...int) *cluster {
	return newClusterOf(t, &pbftEntry, n, protocols.MaxByzantine(n), set, processes...)
}

// newClusterOf is like newCluster, but runs the given protocol instead of PBFT.
func newClusterOf(t testing.TB, e *protocols.Entry, n, f int, set map[string]int64, processes ...int) *cluster {
	c := &cluster{t: t, entry: e, n: n, f: f, logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
	var err error
	c.authority, err = NewAuthority("test", time.Now(), certValidity)
	require.NoError(t, err)
	c.options, err = protocols.ResolveOptions(e.Options, set)
	require.NoError(t, err)
	c.dir = &Directory{Cluster: 7, Authority: c.authority.Certificate}
	for i := range n {
		id := protocols.NodeID(i)
		m, err := MemberOf(id, 1, c.freeAddress(), seedOf(id))
		require.NoError(t, err)
		c.dir.Replicas = append(c.dir.Replicas, m)
	}
	first := protocols.FirstClient
	for _, count := range processes {
		m, err := MemberOf(first, count, "", seedOf(first))
		require.NoError(t, err)
		c.dir.Clients = append(c.dir.Clients, m)
		first += protocols.NodeID(count)
	}
	c.hosts = make([]*Host, n)
	c.newApp = func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }
	return c
}

// freeAddress returns a free address that stays available while its listener restarts.
func (c *cluster) freeAddress() string {
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(c.t, err)
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(free[0]))
}

func (c *cluster) identity(id protocols.NodeID) *Identity {
	x, err := c.authority.Issue(id, seedOf(id), time.Now(), certValidity)
	require.NoError(c.t, err)
	return x
}

func (c *cluster) config(self protocols.NodeID) *protocols.Config {
	return &protocols.Config{
		Cluster: 7, Self: self, N: c.n, F: c.f, Replicas: protocols.Replicas(c.n), Options: c.options,
		NewApplication: c.newApp, Keepers: c.backupClients,
	}
}

func (c *cluster) hostConfig(id protocols.NodeID) Config {
	cfg := Config{Directory: c.dir, Identity: c.identity(id), Table: c.entry.Messages(), Logger: c.logger}
	if c.storageDir != "" && id.IsReplica() {
		cfg.Storage = &Storage{Dir: filepath.Join(c.storageDir, fmt.Sprint(id)), Genesis: protocols.Digest{1}}
		cfg.Confirm = protocols.Quorum(c.n, c.f) - 1
	}
	if c.configureClients != nil && !id.IsReplica() {
		c.configureClients(&cfg)
	}
	return cfg
}

// start starts a replica.
func (c *cluster) start(i int, change ...func(*Config)) *Host {
	id := protocols.NodeID(i)
	cfg := c.hostConfig(id)
	for _, f := range change {
		f(&cfg)
	}
	h, err := New(cfg)
	require.NoError(c.t, err)
	require.NoError(c.t, h.AddReplica(ReplicaSpec{New: func() []protocols.Node { return c.entry.NewReplica(c.config(id)) }}))
	require.NoError(c.t, h.Start())
	c.hosts[i] = h
	c.t.Cleanup(func() { c.stop(h) })
	return h
}

// startAll starts all replicas for the first time.
func (c *cluster) startAll() {
	if c.storageDir != "" {
		for i := range c.n {
			require.NoError(c.t, c.hostConfig(protocols.NodeID(i)).Storage.Prepare())
		}
	}
	for i := range c.n {
		c.start(i)
	}
}

func (c *cluster) stop(h *Host) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	require.NoError(c.t, h.Stop(ctx))
}

// stopFailedHost stops a host whose disk has failed, and requires Stop to return an error.
func (c *cluster) stopFailedHost(h *Host) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	require.Error(c.t, h.Stop(ctx))
	require.NoError(c.t, ctx.Err())
}

// clientProcess is a test's client process.
type clientProcess struct {
	host    *Host
	mu      sync.Mutex
	samples []protocols.Sample
	allDone chan struct{}
}

// startClients starts the clients of a process. Each client invokes perClient operations.
func (c *cluster) startClients(process, perClient, bytes int, change ...func(*ClientsSpec)) *clientProcess {
	m := &c.dir.Clients[process]
	d := &clientProcess{allDone: make(chan struct{})}
	var err error
	d.host, err = New(c.hostConfig(m.First))
	require.NoError(c.t, err)
	want := perClient * m.Count
	closed, err := load.NewClosed(load.ClosedConfig{Config: load.Config{Generator: func(env protocols.LoadEnv, users int) load.Generator {
		a, b := env.Stream("operations")
		g, err := micro.NewGenerator(bytes, 0, users, a, b)
		require.NoError(c.t, err)
		return &limitedUsers{Generator: g, limit: perClient, issued: make([]int, users)}
	}}})
	require.NoError(c.t, err)
	spec := ClientsSpec{
		First: m.First, Count: m.Count, Load: closed, Seed: 7,
		New: func(id protocols.NodeID) protocols.Client { return c.entry.NewClient(c.config(id)) },
		Record: func(x protocols.Sample) {
			d.mu.Lock()
			defer d.mu.Unlock()
			if d.samples = append(d.samples, x); len(d.samples) == want {
				close(d.allDone)
			}
		},
	}
	for _, f := range change {
		f(&spec)
	}
	require.NoError(c.t, d.host.AddClients(spec))
	require.NoError(c.t, d.host.Start())
	c.t.Cleanup(func() { c.stop(d.host) })
	return d
}

// wait waits until every operation has completed.
func (d *clientProcess) wait(t testing.TB) {
	for before, done := 0, false; !done; {
		select {
		case <-d.allDone:
			done = true
		case <-time.After(testenv.Hang):
			d.mu.Lock()
			ended := len(d.samples)
			d.mu.Unlock()
			require.Greater(t, ended, before, "operations have stopped completing")
			before = ended
		}
	}
	for _, x := range d.samples {
		require.Equal(t, protocols.Done, x.Outcome)
	}
}

// limitedUsers is a load generator that stops each simulated user after a fixed number of operations.
type limitedUsers struct {
	load.Generator
	limit  int
	issued []int
}

func (l *limitedUsers) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	if l.issued[user] == l.limit {
		return 0, nil, false
	}
	class, op, ok := l.Generator.Next(user, now)
	if ok {
		l.issued[user]++
	}
	return class, op, ok
}
