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

	"github.com/edgebft/edgebft/internal/system/ports"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// tcpHost runs a cluster on real sockets: one nettcp.Host per process, all of them in the
// process of the test, with TLS and logs on disks that forget what is not synced.
type tcpHost struct {
	c         *cluster
	authority *nettcp.Authority
	dir       *nettcp.Directory
	data      string
	wires     *wires

	replicas []*nettcp.Host
	guards   [][]*guard
	crowd    *nettcp.Host
	crowded  bool      // the crowd had a life
	born     time.Time // the last one's beginning
	stranger *nettcp.Host
}

func secret(id protocols.NodeID) (s [32]byte) {
	copy(s[:], fmt.Sprintf("secret of node %d", id))
	return s
}

func onTCP(c *cluster) host {
	h := &tcpHost{c: c, data: c.t.TempDir(), wires: newWires(), replicas: make([]*nettcp.Host, c.n), guards: make([][]*guard, c.n)}
	base := time.Now()
	c.judge.now = func() protocols.Time { return protocols.Time(time.Since(base)) }
	var err error
	h.authority, err = nettcp.NewAuthority("conformance", base, time.Hour)
	require.NoError(c.t, err)
	h.dir = &nettcp.Directory{Cluster: 7, Signatures: auth.Batch, Authority: h.authority.Certificate}
	free, err := ports.Free("127.0.0.1", c.n)
	require.NoError(c.t, err)
	add := func(list *[]nettcp.Member, id protocols.NodeID, count int, address string) {
		m, err := nettcp.MemberOf(id, count, address, secret(id))
		require.NoError(c.t, err)
		*list = append(*list, m)
	}
	for i := range c.n {
		add(&h.dir.Replicas, protocols.NodeID(i), 1, net.JoinHostPort("127.0.0.1", strconv.Itoa(free[i])))
	}
	add(&h.dir.Clients, crowdFirst, c.clients, "")
	add(&h.dir.Clients, stranger, 1, "")
	return h
}

// config of a host.
func (h *tcpHost) config(id protocols.NodeID) nettcp.Config {
	identity, err := h.authority.Issue(id, secret(id), time.Now(), time.Hour)
	require.NoError(h.c.t, err)
	return nettcp.Config{
		Directory: h.dir, Identity: identity, Table: h.c.e.Messages(), Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Dial: func(ctx context.Context, to *nettcp.Member) (net.Conn, error) { return h.wires.dial(ctx, id, to) },
		Observer: func(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
			h.c.judge.Observe(h.c.judge.now(), node, ev)
		},
	}
}

func (h *tcpHost) storage(replica int) *nettcp.Storage {
	return &nettcp.Storage{Dir: filepath.Join(h.data, strconv.Itoa(replica)), Log: wal.Options{Policy: wal.Drill}}
}

func (h *tcpHost) start() {
	for i := range h.c.n {
		require.NoError(h.c.t, h.storage(i).Prepare())
	}
	for i := range h.c.n {
		h.up(i)
	}
	h.crowdUp()
	h.stranger = h.clients(stranger, nettcp.ClientsSpec{
		Count: 1, Load: &h.c.rant, New: func(id protocols.NodeID) protocols.Client { return h.c.newStranger(h.c.config(id)) },
	})
}

// up starts a replica.
func (h *tcpHost) up(i int) {
	id := protocols.NodeID(i)
	cfg := h.config(id)
	cfg.Storage = h.storage(i)
	host, err := nettcp.New(cfg)
	require.NoError(h.c.t, err)
	require.NoError(h.c.t, host.AddReplica(nettcp.ReplicaSpec{New: func() []protocols.Node {
		nodes := h.c.e.NewReplica(h.c.config(id))
		h.guards[i] = nil
		for k, n := range nodes {
			g := &guard{Node: n, self: id, judge: h.c.judge}
			g.bounded, _ = n.(protocols.Bounded)
			h.guards[i] = append(h.guards[i], g)
			nodes[k] = g
		}
		return nodes
	}, Adversary: h.c.adversary(id)}))
	require.NoError(h.c.t, host.Start())
	h.replicas[i] = host
	cleanup(h.c.t, func() { h.ended(host.Stop) })
}

// ended ends a host.
func (h *tcpHost) ended(how func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	require.NoError(h.c.t, how(ctx))
}

// clients starts a process of clients.
func (h *tcpHost) clients(first protocols.NodeID, spec nettcp.ClientsSpec) *nettcp.Host {
	host, err := nettcp.New(h.config(first))
	require.NoError(h.c.t, err)
	spec.First, spec.Seed = first, 7
	require.NoError(h.c.t, host.AddClients(spec))
	require.NoError(h.c.t, host.Start())
	cleanup(h.c.t, func() { h.ended(host.Stop) })
	return host
}

// life is the load of one life of the crowd.
type life struct {
	*crowd
	again bool
}

// Start implements protocols.Load.
func (l *life) Start(env protocols.LoadEnv, clients int) {
	if !l.again {
		l.crowd.Start(env, clients)
		return
	}
	l.mu.Lock()
	l.env = env
	l.mu.Unlock()
	if err := l.Restarted(); err != nil {
		l.c.t.Error(err)
	}
}

func (h *tcpHost) crowdUp() {
	h.born = time.Now()
	h.crowd = h.clients(crowdFirst, nettcp.ClientsSpec{
		Count: h.c.clients, Load: &life{h.c.crowd, h.crowded}, Outstanding: h.c.e.Outstanding,
		New: func(id protocols.NodeID) protocols.Client { return h.c.e.NewClient(h.c.config(id)) },
	})
	h.crowded = true
}

// kill ends the hosts at the same time: one that is alive a little longer would tell clients
// what the others have lost already.
func (h *tcpHost) kill(replicas ...int) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var group errgroup.Group
	for _, i := range replicas {
		group.Go(func() error { return h.replicas[i].Kill(ctx) })
	}
	require.NoError(h.c.t, group.Wait())
}

func (h *tcpHost) stop(replica int) { h.ended(h.replicas[replica].Stop) }

func (h *tcpHost) restart(replica int, wipe bool) {
	if wipe {
		require.NoError(h.c.t, os.RemoveAll(h.storage(replica).Dir))
	}
	h.up(replica)
}

func (h *tcpHost) pause(replica int) {
	for _, g := range h.guards[replica] {
		g.mu.Lock()
	}
}

func (h *tcpHost) resume(replica int) {
	for _, g := range h.guards[replica] {
		g.mu.Unlock()
	}
}

func (h *tcpHost) cut(a, b []protocols.NodeID, oneWay bool) { h.wires.cut(a, b, oneWay) }

func (h *tcpHost) heal() { h.wires.heal() }

func (h *tcpHost) garble(replica int) { h.wires.garble(protocols.NodeID(replica)) }

// newLife waits until a new life has another number than the old one: a process of clients
// counts its lives in quarters of a second.
func (h *tcpHost) newLife() {
	h.ended(h.crowd.Kill)
	time.Sleep(time.Until(h.born.Add(251 * time.Millisecond)))
	h.crowdUp()
}

func (h *tcpHost) poke() {
	require.True(h.c.t, h.crowd.Do(crowdFirst, func(env protocols.LoadEnv) { h.c.crowd.Wake(env.Now()) }))
	require.True(h.c.t, h.stranger.Do(stranger, func(env protocols.LoadEnv) { h.c.rant.Wake(env.Now()) }))
}

// wait looks again and again. It gives up a minute after the last answer to a client: a busy machine is slow, and what hangs answers nobody.
func (h *tcpHost) wait(what string, cond func() bool) {
	h.c.t.Helper()
	answered, since := h.c.crowd.answered(), time.Now()
	for ; !cond(); time.Sleep(time.Millisecond) {
		if n := h.c.crowd.answered(); n != answered {
			answered, since = n, time.Now()
		}
		if time.Since(since) > time.Minute {
			h.c.t.Fatalf("never: %s; %d operations were answered", what, answered)
		}
	}
}

func (h *tcpHost) pass(d time.Duration) { time.Sleep(d) }

// guard stands before a lane: it holds it up, and looks at its bounds after every handler.
type guard struct {
	protocols.Node
	mu      sync.Mutex
	self    protocols.NodeID
	judge   *judge
	bounded protocols.Bounded
	list    []protocols.Bound
}

func (g *guard) look() {
	if g.bounded != nil {
		g.list = g.judge.look(g.self, g.bounded, g.list)
	}
}

// Start implements protocols.Node.
func (g *guard) Start(env protocols.Env, boot protocols.Boot) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Start(env, boot)
	g.look()
}

// Receive implements protocols.Node.
func (g *guard) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Receive(e, m, v)
	g.look()
}

// Timeout implements protocols.Node.
func (g *guard) Timeout(t protocols.Timer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Node.Timeout(t)
	g.look()
}
