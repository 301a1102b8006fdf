// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// tcpHost runs a cluster on real sockets with TLS. Each logical process is a nettcp.Host inside the test process. The
// replicas' logs discard unsynced writes in a crash.
type tcpHost struct {
	c         *cluster
	authority *nettcp.Authority
	dir       *nettcp.Directory
	dataDir   string
	network   *faultyNetwork

	replicas         []*nettcp.Host
	pausableLanes    [][]*pausableLane
	clientHost       *nettcp.Host
	clientsStarted   bool      // the client process has started at least once
	clientsStartedAt time.Time // when the client process last started
	rogueHost        *nettcp.Host
}

func privateKey(id protocols.NodeID) (s [32]byte) {
	copy(s[:], fmt.Sprintf("secret of node %d", id))
	return s
}

func newTCPHost(c *cluster) host {
	h := &tcpHost{c: c, dataDir: c.t.TempDir(), network: newFaultyNetwork(), replicas: make([]*nettcp.Host, c.n), pausableLanes: make([][]*pausableLane, c.n)}
	base := time.Now()
	c.verifier.now = func() protocols.Time { return protocols.Time(time.Since(base)) }
	var err error
	h.authority, err = nettcp.NewAuthority("conformance", base, time.Hour)
	require.NoError(c.t, err)
	h.dir = &nettcp.Directory{Cluster: 7, Signatures: auth.Batch, Authority: h.authority.Certificate}
	free, err := ports.Free("127.0.0.1", c.n)
	require.NoError(c.t, err)
	add := func(list *[]nettcp.Member, id protocols.NodeID, count int, address string) {
		m, err := nettcp.MemberOf(id, count, address, privateKey(id))
		require.NoError(c.t, err)
		*list = append(*list, m)
	}
	for i := range c.n {
		add(&h.dir.Replicas, protocols.NodeID(i), 1, net.JoinHostPort("127.0.0.1", strconv.Itoa(free[i])))
	}
	add(&h.dir.Clients, firstClient, c.clients, "")
	add(&h.dir.Clients, rogueClient, 1, "")
	return h
}

// config returns the configuration of a node's host.
func (h *tcpHost) config(id protocols.NodeID) nettcp.Config {
	identity, err := h.authority.Issue(id, privateKey(id), time.Now(), time.Hour)
	require.NoError(h.c.t, err)
	return nettcp.Config{
		Directory: h.dir, Identity: identity, Table: h.c.entry.Messages(), Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Dial: func(ctx context.Context, to *nettcp.Member) (net.Conn, error) { return h.network.dial(ctx, id, to) },
		Observer: func(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
			h.c.verifier.Observe(h.c.verifier.now(), node, ev)
		},
	}
}

func (h *tcpHost) storage(replica int) *nettcp.Storage {
	return &nettcp.Storage{Dir: filepath.Join(h.dataDir, strconv.Itoa(replica)), Log: wal.Options{Policy: wal.Drill}}
}

func (h *tcpHost) start() {
	for i := range h.c.n {
		require.NoError(h.c.t, h.storage(i).Prepare())
	}
	for i := range h.c.n {
		h.startReplica(i)
	}
	h.startClientLoad()
	h.rogueHost = h.startClientProcess(rogueClient, nettcp.ClientsSpec{
		Count: 1, Load: &h.c.rogueLoad, New: func(id protocols.NodeID) protocols.Client { return h.c.newRogueClient(h.c.config(id)) },
	})
}

// startReplica starts replica i from its storage.
func (h *tcpHost) startReplica(i int) {
	id := protocols.NodeID(i)
	cfg := h.config(id)
	cfg.Storage = h.storage(i)
	host, err := nettcp.New(cfg)
	require.NoError(h.c.t, err)
	require.NoError(h.c.t, host.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node {
		nodes := h.c.entry.NewReplica(h.c.config(id))
		h.pausableLanes[i] = nil
		for k, n := range nodes {
			g := &pausableLane{Node: n, self: id, verifier: h.c.verifier}
			g.bounded, _ = n.(protocols.Bounded)
			h.pausableLanes[i] = append(h.pausableLanes[i], g)
			nodes[k] = g
		}
		return nodes
	}, Adversary: h.c.adversary(id)}))
	require.NoError(h.c.t, host.Start())
	h.replicas[i] = host
	cleanup(h.c.t, func() { h.shutDown(host.Stop) })
}

// shutDown calls a host's Stop or Kill method with a timeout.
func (h *tcpHost) shutDown(stop func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	require.NoError(h.c.t, stop(ctx))
}

// startClientProcess starts a client process.
func (h *tcpHost) startClientProcess(first protocols.NodeID, spec nettcp.ClientsSpec) *nettcp.Host {
	host, err := nettcp.New(h.config(first))
	require.NoError(h.c.t, err)
	spec.First, spec.Seed = first, 7
	require.NoError(h.c.t, host.AddClients(spec))
	require.NoError(h.c.t, host.Start())
	cleanup(h.c.t, func() { h.shutDown(host.Stop) })
	return host
}

// incarnationLoad adapts the clientLoad to one incarnation of the client process.
type incarnationLoad struct {
	*clientLoad
	restarted bool
}

// Start implements protocols.Load.
func (l *incarnationLoad) Start(env protocols.LoadEnv, clients int) {
	if !l.restarted {
		l.clientLoad.Start(env, clients)
		return
	}
	l.mu.Lock()
	l.env = env
	l.mu.Unlock()
	if err := l.Restarted(); err != nil {
		l.c.t.Error(err)
	}
}

func (h *tcpHost) startClientLoad() {
	h.clientsStartedAt = time.Now()
	h.clientHost = h.startClientProcess(firstClient, nettcp.ClientsSpec{
		Count: h.c.clients, Load: &incarnationLoad{h.c.clientLoad, h.clientsStarted}, Outstanding: h.c.entry.Outstanding,
		New: func(id protocols.NodeID) protocols.Client { return h.c.entry.NewClient(h.c.config(id)) },
	})
	h.clientsStarted = true
}

// kill crashes the hosts concurrently. A replica that survived slightly longer could send clients results that the
// others have already lost.
func (h *tcpHost) kill(replicas ...int) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var group errgroup.Group
	for _, i := range replicas {
		group.Go(func() error { return h.replicas[i].Kill(ctx) })
	}
	require.NoError(h.c.t, group.Wait())
}

func (h *tcpHost) stop(replica int) { h.shutDown(h.replicas[replica].Stop) }

func (h *tcpHost) restart(replica int, wipe bool) {
	if wipe {
		require.NoError(h.c.t, os.RemoveAll(h.storage(replica).Dir))
	}
	h.startReplica(replica)
}

func (h *tcpHost) pause(replica int) {
	for _, g := range h.pausableLanes[replica] {
		g.mu.Lock()
	}
}

func (h *tcpHost) resume(replica int) {
	for _, g := range h.pausableLanes[replica] {
		g.mu.Unlock()
	}
}

func (h *tcpHost) partition(a, b []protocols.NodeID, oneWay bool) { h.network.partition(a, b, oneWay) }

func (h *tcpHost) heal() { h.network.heal() }

func (h *tcpHost) corrupt(replica int) { h.network.corrupt(protocols.NodeID(replica)) }

// restartClients delays the restart until the process gets a new incarnation number. Clients derive that number from
// the clock, in units of 250 ms.
func (h *tcpHost) restartClients() {
	h.shutDown(h.clientHost.Kill)
	time.Sleep(time.Until(h.clientsStartedAt.Add(251 * time.Millisecond)))
	h.startClientLoad()
}

func (h *tcpHost) wakeLoad() {
	require.True(h.c.t, h.clientHost.Do(firstClient, func(env protocols.LoadEnv) { h.c.clientLoad.Wake(env.Now()) }))
	require.True(h.c.t, h.rogueHost.Do(rogueClient, func(env protocols.LoadEnv) { h.c.rogueLoad.Wake(env.Now()) }))
}

// wait polls cond. It fails only after a minute without a completed operation, to distinguish a slow machine from a
// stalled cluster.
func (h *tcpHost) wait(what string, cond func() bool) {
	h.c.t.Helper()
	answered, since := h.c.clientLoad.answeredCount(), time.Now()
	for ; !cond(); time.Sleep(time.Millisecond) {
		if n := h.c.clientLoad.answeredCount(); n != answered {
			answered, since = n, time.Now()
		}
		if time.Since(since) > time.Minute {
			h.c.t.Fatalf("timed out waiting until %s; %d operations were answered", what, answered)
		}
	}
}

func (h *tcpHost) advance(d time.Duration) { time.Sleep(d) }

// pausableLane wraps one lane (event loop) of a replica so that the test can pause it. It also checks the lane's
// resource bounds after every handler call.
type pausableLane struct {
	protocols.Node
	mu           sync.Mutex
	self         protocols.NodeID
	verifier     *verifier
	bounded      protocols.Bounded
	boundsBuffer []protocols.Bound
}

func (g *pausableLane) checkBounds() {
	if g.bounded != nil {
		g.boundsBuffer = g.verifier.checkBounds(g.self, g.bounded, g.boundsBuffer)
	}
}

// Start implements protocols.Node.
func (g *pausableLane) Start(env protocols.Env, boot protocols.Boot) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Start(env, boot)
	g.checkBounds()
}

// Receive implements protocols.Node.
func (g *pausableLane) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Receive(e, m, v)
	g.checkBounds()
}

// Timeout implements protocols.Node.
func (g *pausableLane) Timeout(t protocols.Timer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Timeout(t)
	g.checkBounds()
}
