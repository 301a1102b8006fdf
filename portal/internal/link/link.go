// SPDX-License-Identifier: Apache-2.0

// Package link connects a portal to its cluster. Each portal process is assigned a range of client IDs. The first
// client follows certified blocks, or sends ordered queries if the protocol has no certificates. The second client
// collects clock readings. The remaining clients submit transactions and clock ticks, through one batcher.
//
// With Config.Follow, blocks and transactions pass through a follower instead.
package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/agents"
)

// Config configures a Link.
type Config struct {
	Cluster *node.Cluster
	// Node is the node file of the portal's process, and Portal is the portal's index.
	Node   *node.Node
	Portal int
	Ledger *ledger.Ledger
	// Store, if set, logs the certified blocks. At startup, the blocks already in its log are replayed on Ledger.
	Store *followhost.Store
	// Follow, if set, is the HTTP address of a follower to which the portal connects instead of to the validators. The
	// field Clock is then ignored.
	Follow *url.URL
	// Clock makes this portal advance ledger time.
	Clock  bool
	Logger *slog.Logger
	// Failed is called when the local ledger copy can no longer follow the cluster, or when the replicas ignore the
	// portal's requests. The portal then exits.
	Failed func(error)
	// MinTickPeriod, if set, returns the current lower bound on the time between clock ticks.
	MinTickPeriod func() time.Duration
	// OnLatency, if set, receives the latency of each submitted operation and clock tick.
	OnLatency func(time.Duration)
	// OnCommit is passed to the batcher; see batcher.Config.OnCommit.
	OnCommit func(view uint64, transactions, size int)
}

// Link is a portal's connection to its cluster. It implements order.Cluster.
type Link struct {
	cluster    *node.Cluster
	system     *node.System
	node       *node.Node
	logger     *slog.Logger
	host       *nettcp.Host
	readerID   protocols.NodeID
	invoke     func(ctx context.Context, op []byte) ([]byte, error) // orders the link's own reads
	outbox     outbox
	tickClient tickClient                       // idle unless the portal collects ledger time
	collector  atomic.Pointer[agents.Collector] // nil without Config.Clock
	caughtUp   atomic.Bool
	poller     *journalPoller // nil if blocks are certified
	uplink     *uplink        // nil without Config.Follow
	onFailure  func(error)
	onLatency  func(time.Duration)
	stopCtx    context.Context
	cancel     context.CancelFunc

	ledger           *ledger.Ledger
	follower         *follow.Follower // the portal's own; nil unless blocks are certified
	freshness        freshness
	confirmationWake chan struct{} // wakes requestBlocks
	waiters          followhost.Waiters
}

// ErrCertified is passed to Config.Failed when the validators switch from their journal to certified blocks. The caller
// needs a new Link to follow the blocks.
var ErrCertified = errors.New("the validators have enabled certified blocks")

// New creates a Link. It does not connect until Start.
func New(c Config) (*Link, error) {
	s := c.Cluster.Resolved()
	x, err := cluster.NewClientSystem(c.Cluster, s, c.Node, c.Logger, func(r *epoch.Record) {
		if c.Cluster.CertifiesBlocks(r) && !c.Cluster.CertifiesBlocks(c.Cluster.Record()) {
			c.Failed(ErrCertified)
		}
	})
	if err != nil {
		return nil, err
	}
	grant := &cluster.PortalGrants(c.Cluster)[c.Portal]
	l := &Link{
		cluster: c.Cluster, system: x, node: c.Node, logger: c.Logger, readerID: grant.Reader(), onFailure: c.Failed,
	}
	if l.onLatency = c.OnLatency; l.onLatency == nil {
		l.onLatency = func(time.Duration) {}
	}
	l.ledger, l.freshness.origin = c.Ledger, time.Now()
	l.confirmationWake = make(chan struct{}, 1)
	l.invoke = func(ctx context.Context, op []byte) ([]byte, error) { return l.awaitResult(ctx, op, l.enqueue) }
	l.stopCtx, l.cancel = context.WithCancel(context.Background())
	if c.Follow != nil {
		return l, l.setUpFollowerUplink(&c)
	}
	cfg := nettcp.Config{
		Logger: c.Logger, Epochs: x.EpochExchange(), Observer: cluster.LogOversizedStates(c.Logger), Failed: c.Failed,
	}
	if l.host, err = cluster.NewClientHost(c.Cluster, x, c.Node, cfg); err != nil {
		return nil, err
	}
	newClient := func(id protocols.NodeID) protocols.Client { return x.Entry.NewClient(x.Config(id, s)) }
	if c.Cluster.CertifiesBlocks(c.Cluster.Record()) {
		direct := l.followerConfig(&c)
		members := c.Cluster.Record().Members
		direct.Reader, direct.Beside = true, members[c.Portal%len(members)].ID
		direct.Known = func() []epoch.Link {
			_, links := x.Epoch()
			return links
		}
		direct.Order = l.orderNoOp
		direct.PadAfter = func() time.Duration {
			return paddingDelay(len(l.cluster.Followers(l.follower.Trail().Record()).Relays), c.Portal)
		}
		l.follower = follow.New(direct)
		err = l.addFollower(&reader{epoch.Attend(newClient(l.readerID)), l.follower})
	} else {
		var one *clusterclient.Pool
		one, err = clusterclient.AddPool(l.stopCtx, l.host, clusterclient.PoolConfig{First: l.readerID, Count: 1, New: newClient})
		l.poller = &journalPoller{submit: one.Invoke, ledger: c.Ledger, genesis: x.Load.Genesis, logger: c.Logger, startTimer: time.After, wake: make(chan struct{}, 1)}
	}
	if err != nil {
		return nil, err
	}
	return l, l.addSenders(&c, newClient)
}

func (l *Link) addFollower(f protocols.Client) error {
	return l.host.AddClients(nettcp.ClientsSpec{
		First: l.readerID, Count: 1, New: func(protocols.NodeID) protocols.Client { return f },
	})
}

// reader is the client that follows the validators directly. Its embedded protocol client submits no operations. That
// client only tracks reconfigurations, so that the host connects to new validators.
type reader struct {
	protocols.Client
	follower *follow.Follower
}

func (r *reader) Start(env protocols.Env, boot protocols.Boot) {
	r.Client.Start(env, boot)
	r.follower.Start(env, boot)
}

func (r *reader) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if e.Path == epoch.Path {
		r.Client.Receive(e, m, v)
	}
	r.follower.Receive(e, m, v)
}

func (r *reader) Timeout(t protocols.Timer) {
	if t.Path == epoch.Path {
		r.Client.Timeout(t)
	}
	r.follower.Timeout(t)
}

// Start opens the connections.
func (l *Link) Start() error {
	if err := l.host.Start(); err != nil {
		return err
	}
	if l.uplink != nil {
		l.uplink.startProbing()
		go l.requestBlocks()
		return nil
	}
	go node.KeepCertificates(l.stopCtx, l.cluster, l.node, l.host, l.logger, nil)
	if l.poller == nil {
		go l.requestBlocks()
		return nil
	}
	go func() {
		if err := l.poller.pollLoop(l.stopCtx); err != nil {
			l.onFailure(err)
		}
	}()
	return nil
}

// Stop closes the connections. Operations that were already sent may still be ordered.
func (l *Link) Stop(ctx context.Context) error {
	l.cancel()
	return l.host.Stop(ctx)
}

// Host returns the host of the portal's clients.
func (l *Link) Host() *nettcp.Host { return l.host }

// ScriptTime returns the virtual time that the collector follows, or nil unless the workload has a steady start.
func (l *Link) ScriptTime() *clockview.ScriptTime { return cluster.ScriptTime(l.system) }

// Up implements order.Cluster.
func (l *Link) Up() int {
	r, _ := l.system.Epoch()
	return l.host.ConnectedOf(r.Group())
}

// Quorum is how many replicas have to be connected for a transaction to be ordered.
func (l *Link) Quorum() int {
	if l.uplink != nil {
		return 0
	}
	r, _ := l.system.Epoch()
	return node.Quorum(l.system.Entry, len(r.Members), int(r.F))
}

// Epochs returns the membership record of the first epoch, and the signed reconfigurations (epoch.Link) that lead from
// it to the current record.
func (l *Link) Epochs() (*epoch.Record, []epoch.Link) {
	_, links := l.system.Epoch()
	if l.uplink != nil {
		links = *l.uplink.epochLinks.Load()
	}
	return l.cluster.Founding(), links
}

// N is the number of replicas.
func (l *Link) N() int {
	r, _ := l.system.Epoch()
	return len(r.Members)
}

// Control opens the socket through which the process applies the network faults in network.yaml. Only one process at a
// time can use a directory.
func (l *Link) Control(dir string, logger *slog.Logger) (*node.Control, error) {
	return openControl(l.cluster, l.host, l.readerID, dir, logger)
}

func openControl(c *node.Cluster, h *nettcp.Host, self protocols.NodeID, dir string, logger *slog.Logger) (*node.Control, error) {
	x, err := node.OpenControl(c, h, self, dir, logger)
	if errors.Is(err, node.ErrRunning) {
		return nil, fmt.Errorf("this portal is already running: %w", err)
	}
	return x, err
}
