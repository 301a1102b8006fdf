// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/roles"
	"github.com/edgebft/edgebft/internal/base/gcpacer"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/internal/server/followhost"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// leafRetentionBytes is how many bytes of recent blocks a leaf keeps for its HTTP clients.
const leafRetentionBytes = 4 << 20

// follower is one incarnation of a relay or a leaf.
type follower struct {
	id     protocols.NodeID
	name   string
	node   *localNode
	system *System
	logger *slog.Logger
	fail   context.CancelCauseFunc

	host      *nettcp.Host
	control   *Control // nil for a leaf
	health    *healthChecker
	api       *followhost.API // nil without an HTTP address
	files     *followerFiles
	enrolment atomic.Pointer[enrol.Set]
	keepingUp atomic.Bool // the latest result of catchUpTracker.observe

	// The remaining fields are accessed only on the follower's lane (event loop).
	core         *follow.Follower
	relay        *relay.Relay // nil for a leaf
	stateMachine follow.Machine
	epoch        uint64
	meter        view.Meter

	firstBlockTrigger firstBlockTrigger
}

func isFollower(id protocols.NodeID) bool {
	_, isRelay := enrol.Slot(id)
	return isRelay || enrol.IsLeaf(id)
}

// serveFollower runs a relay or a leaf until ctx is done.
func serveFollower(
	ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), reload <-chan os.Signal,
) (err error) {
	LimitMemory()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	f := &follower{id: protocols.NodeID(n.Node), node: n, fail: cancel}
	f.name = cmp.Or(n.launch.leafName, enrol.Name(f.id))
	f.logger = logger.With("follower", f.name)
	if err := f.load(c); err != nil {
		return classifyError(err)
	}
	build := f.buildRelay
	if enrol.IsLeaf(f.id) {
		build = f.buildLeaf
	}
	if err := build(ctx, &open); errors.Is(err, ErrRunning) {
		return err
	} else if err != nil {
		return classifyError(err)
	}
	f.health = &healthChecker{host: f.host, startedAt: time.Now()}
	f.health.isUp.Store(true)
	if err := f.host.Start(); err != nil {
		return err
	}
	if err := f.serveHTTP(&open); err != nil {
		return errors.Join(classifyError(err), stopHost(ctx, f.host))
	}
	f.logger.Info("up", "id", f.id, "protocol", c.Resolved().Protocol, "application", c.Resolved().Workload.App,
		"height", f.files.recoveredHeight, "data", f.files.dir, "http", n.Metrics)
	if f.relay != nil { // a leaf keeps Go's default GC setting, which uses less memory
		go gcpacer.Run(ctx)
	}
	go f.health.watch(ctx)
	go KeepCertificates(ctx, c, n.config, f.host, f.logger, reload)
	if ready != nil {
		ready()
	}
	var watching sync.WaitGroup
	watching.Go(func() { f.watch(ctx) }) // watch may block on the event loop until the host stops
	<-ctx.Done()
	f.health.isUp.Store(false)
	if err = stopHost(ctx, f.host); !errors.As(err, new(stopTimeoutError)) {
		watching.Wait()
		f.files.close()
	}
	f.logger.Info("down", "error", err)
	return err
}

// load builds the system and restores the epochs and the state from the data directory.
func (f *follower) load(c *Cluster) (err error) {
	if f.files, err = openFollowerFiles(f.node, c, f.logger); err != nil {
		return err
	}
	if f.system, err = f.node.launch.sharedLedgers.newSystem(c); err != nil {
		return err
	}
	if err := cluster.CheckFollowable(f.system); err != nil {
		return err
	}
	set := c.Followers(c.Record())
	f.enrolment.Store(&set)
	if err := f.checkEnrolment(&set); err != nil {
		return err
	}
	f.epoch, f.stateMachine = c.Record().Epoch, f.files.loadState(f.system, f.runOnLane)
	f.system.Follow(f.enterEpoch)
	return nil
}

// checkEnrolment returns an error if the follower must stop or restart, given the followers that an epoch enrols.
func (f *follower) checkEnrolment(set *enrol.Set) error {
	slot, isRelay := enrol.Slot(f.id)
	if !isRelay {
		return classifyError(admitLeaf(set, f.id))
	}
	was, now := f.enrolment.Load().Relay(slot), set.Relay(slot)
	switch {
	case now == nil:
		return classifyError(fmt.Errorf("%s is not enrolled, or was removed; enrol it with edgebft cluster follower add, "+
			"and copy the cluster's file %s to this machine", f.name, EpochsFile))
	case now.TLS != was.TLS || now.Address != was.Address:
		return errMissedEpochs
	}
	return nil
}

func admitLeaf(set *enrol.Set, id protocols.NodeID) error {
	switch {
	case !enrol.IsLeaf(id):
		return fmt.Errorf("%s is neither a leaf nor an enrolled relay", enrol.Name(id))
	case slices.Contains(set.RevokedLeaves, id):
		return fmt.Errorf("%s is revoked; create another leaf file with edgebft cluster follower add", enrol.Name(id))
	}
	return nil
}

// newHost completes cfg and creates the host.
func (f *follower) newHost(cfg nettcp.Config) (err error) {
	x := f.system
	cfg.Directory, cfg.Table, cfg.Epochs = x.Directory, x.Table, x.EpochExchange()
	cfg.Logger, cfg.Failed, cfg.Observer = f.logger, f.fail, newSuspicionLogger(f.logger, f.id)
	if cfg.Identity, err = f.node.Identity(); err != nil {
		return err
	}
	if cfg.Follower.Leaf {
		self, err := nettcp.MemberOf(f.id, 1, "", cfg.Identity.Seed)
		if err != nil {
			return err
		}
		x.Directory.Clients = append(x.Directory.Clients, self)
	}
	if offset := f.node.launch.clockOffset; offset != 0 {
		cfg.Clock = func() time.Time { return time.Now().Add(offset) }
	}
	cluster.Of(x).Judge(&cfg, f.node.config)
	f.host, err = nettcp.New(cfg)
	return err
}

// newSuspicionLogger returns an observer for the node with the given id. The observer logs peers that send forged
// messages, at most once a second. It also logs the node's own gossip events, such as the reason for leaving the
// gossip.
func newSuspicionLogger(
	logger *slog.Logger, id protocols.NodeID,
) func(protocols.Time, protocols.NodeID, *protocols.Event) {
	// Earliest times for the next log lines. Only the observed node's event loop accesses them.
	var next, nextNote protocols.Time
	logOversized := cluster.LogOversizedStates(logger)
	return func(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
		logOversized(at, node, ev)
		if node == id && ev.Kind == protocols.EventSuspect && at >= next {
			next = at.Add(time.Second)
			logger.Warn("a peer is suspected", "peer", enrol.Name(ev.Peer), "reason", ev.Note)
		}
		if node == id && ev.Note == follow.NoteRepeatedEpochs { // the follower already rate-limits these events
			logger.Warn(ev.Note, "peer", enrol.Name(ev.Peer))
			return
		}
		if node == id && ev.Kind == protocols.EventProtocol && ev.Path == follow.Path && at >= nextNote {
			nextNote = at.Add(upstreamTimeout)
			details := []any{"reason", ev.Note}
			if ev.Peer >= protocols.FirstClient { // a relay or an agent; local failures have no peer
				details = append(details, "peer", enrol.Name(ev.Peer))
			}
			logger.Info("following was interrupted", details...)
		}
		if node == id && ev.Kind == protocols.EventProtocol && ev.Path == relay.Path && ev.Peer == protocols.Nobody {
			logger.Info("gossip", "event", ev.Note)
		}
	}
}

// config returns the settings that relays and leaves have in common.
func (f *follower) config() follow.Config {
	return follow.Config{
		Ledger: f.system.Following(), Machine: f.stateMachine, ProveAge: true,
		Known:   func() []epoch.Link { return cluster.LongestChain(f.system) },
		OnEpoch: func(r *epoch.Record, links []epoch.Link) { cluster.EnterEpoch(f.system, r, links) },
		Checks: func(dst []protocols.SigCheck, _ uint64, op []byte) []protocols.SigCheck {
			return f.stateMachine.Application().Checks(dst, op)
		},
		NewState: f.files.scratch.NewState, CanStore: f.files.scratch.CanStore,
		OnError: func(err error) {
			f.logger.Debug("diverged")
			f.fail(classifyError(err))
		},
		OnBlock: func(_ protocols.Time, c *smr.Certificate, pieces [][]byte) {
			if pieces == nil {
				f.logger.Info("caught up by state transfer", "height", c.Applied)
			}
			f.logger.Debug("applied", "height", c.Applied, "root", hex.EncodeToString(c.Root[:]))
		},
	}
}

// buildRelay creates a relay's host. The first client on that host is the follower, and the other clients submit
// transactions.
func (f *follower) buildRelay(ctx context.Context, open *closers) error {
	x, c := f.system, cluster.Of(f.system)
	slot, _ := enrol.Slot(f.id)
	gossip, err := relayConfig(c)
	if err != nil {
		return err
	}
	adversary, err := f.node.relayAdversary(x, slot)
	if err != nil {
		return err
	}
	address := c.Followers(c.Record()).Relay(slot).Address
	if err := f.node.chooseListenAddresses(ctx, c, address, thisMachine(), f.logger); err != nil {
		return err
	}
	listener, err := f.node.openListener(ctx, f.logger)
	if err != nil {
		return err
	} else if listener != nil {
		*open = append(*open, listener)
	}
	guest := func(id protocols.NodeID) error { return admitLeaf(f.enrolment.Load(), id) }
	if err := f.newHost(nettcp.Config{Listener: listener, Follower: &nettcp.Follower{Guest: guest}}); err != nil {
		return err
	}
	if f.control, err = OpenControl(c, f.host, f.id, f.node.dir, f.logger); err != nil {
		return err
	}
	*open = append(*open, f.control)
	orderer := &followhost.Orderer{Connected: func() bool {
		r, _ := x.Epoch()
		return f.host.ConnectedOf(r.Group()) >= Quorum(x.Entry, len(r.Members), int(r.F))
	}}
	cfg := f.config()
	cfg.Order = orderer.Order
	gossip.Gossip.Metered = f.logger.Enabled(ctx, slog.LevelDebug) // for logCounters
	// Relays pad incomplete blocks with no-ops, except in experiments, which must measure the configured block length.
	if !c.Resolved().Gossip.Tiered() {
		cfg.PadAfter = f.blockPaddingDelay
	}
	f.relay = roles.NewRelay(gossip, slot, c.Record(), cfg)
	f.core, f.firstBlockTrigger.submit = f.relay.Follower(), orderer.Order
	return f.host.AddClients(nettcp.ClientsSpec{
		First: f.id, Count: enrol.RelayIDs, Load: orderer, Adversary: adversary,
		New: func(id protocols.NodeID) protocols.Client {
			if id == f.id {
				return f.relay
			}
			client := x.Entry.NewClient(x.Config(id, c.Resolved()))
			if id == f.id+1 { // this client makes the host connect to new replicas
				return epoch.Attend(client)
			}
			return client
		},
	})
}

// buildLeaf creates a leaf's host.
func (f *follower) buildLeaf(context.Context, *closers) error {
	if err := f.newHost(nettcp.Config{Follower: &nettcp.Follower{Leaf: true}}); err != nil {
		return err
	}
	cfg, node := f.config(), new(leafNode)
	if f.node.Metrics != "" {
		cfg.Retain = leafRetentionBytes
	}
	cfg.Peers = func(*epoch.Record) (preferred, fallback protocols.Group) {
		return cluster.RelayIDs(f.enrolment.Load().Relays), nil
	}
	cfg.OnEpoch = func(r *epoch.Record, links []epoch.Link) {
		node.updatePeers(r)
		cluster.EnterEpoch(f.system, r, links)
	}
	// Disable batch verification, because the leaves in one process share a signature cache instead.
	if f.node.launch.sharedLedgers != nil {
		cfg.Checks = nil
	}
	f.core = follow.New(cfg)
	node.Client = f.node.launch.sharedLedgers.cacheSignatures(cluster.Of(f.system), f.core)
	return f.host.AddClients(nettcp.ClientsSpec{
		First: f.id, Count: 1, New: func(protocols.NodeID) protocols.Client { return node },
	})
}

// leafNode updates the list of replicas in a leaf's host. The host asks the replicas for epochs when no relay is
// reachable.
type leafNode struct {
	protocols.Client
	env protocols.Env
}

// Start implements protocols.Node.
func (l *leafNode) Start(env protocols.Env, boot protocols.Boot) {
	l.env = env
	l.Client.Start(env, boot)
}

func (l *leafNode) updatePeers(r *epoch.Record) {
	var peers []protocols.Peer
	for id := range r.Next {
		if m := r.Member(id); m == nil {
			peers = append(peers, protocols.Peer{ID: id, Left: true})
		} else if m.Address != "" {
			peers = append(peers, protocols.Peer{ID: id, Address: m.Address, TLS: m.TLS, Verify: m.Verify, Agree: m.Agree})
		}
	}
	protocols.Admit(l.env, peers)
}

// enterEpoch switches to an epoch that has been verified, either by the follower itself or by one of the clients on a
// relay's host.
func (f *follower) enterEpoch(r *epoch.Record, links []epoch.Link) {
	if r.Epoch <= f.epoch {
		return
	}
	x, set := f.system, cluster.Of(f.system).Followers(r)
	f.epoch = r.Epoch
	f.logger.Info("entered a new epoch", "epoch", r.Epoch, "members", r.Group(), "relays", len(set.Relays))
	f.files.reportWriteError(EpochsFile, f.files.epochs.Save(links))
	if err := f.checkEnrolment(&set); err != nil {
		f.fail(err)
		return
	}
	f.enrolment.Store(&set)
	longest := cluster.LongestChain(x)
	cluster.OfferEpochs(x, longest) // lets a relay's clients fetch the epochs
	clients := cluster.ClientsAt(cluster.Of(x), r)
	if err := errors.Join(f.host.SetClients(clients), cluster.ShapeEpochPaths(f.control, r)); err != nil {
		f.logger.Error("cannot apply the relays of this epoch", "error", err)
	}
}

// runOnLane implements followhost.Lane.
func (f *follower) runOnLane(call func()) bool {
	return f.host.Do(f.id, func(protocols.LoadEnv) { call() })
}

func (f *follower) status() (follow.Status, error) {
	var s follow.Status
	if !f.runOnLane(func() {
		s = f.core.Status()
		if s.Role = "leaf"; f.relay != nil {
			s.Role, s.Standing = "relay", f.relay.Standing()
		}
	}) {
		return follow.Status{}, errors.New(Starting)
	}
	return s, nil
}

// logCounters logs the follower's traffic so far. Experiments in mode "local" read these debug lines to measure
// followers.
func (f *follower) logCounters(s *follow.Status) {
	var traffic pag.Traffic
	if f.relay != nil && !f.runOnLane(func() { traffic = f.relay.Traffic() }) {
		return
	}
	var counters Counters
	counters.Count(new(f.host.Stats()))
	f.logger.Debug("counters", "sent", counters.SentBytes, "status", s, "traffic", traffic)
}

// watch logs changes of the status and keeps the files current until ctx is done.
func (f *follower) watch(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var p catchUpTracker
	for standing, isolated := "", false; ctx.Err() == nil; {
		s, err := f.status()
		if err != nil {
			return
		}
		if s.Standing != standing {
			standing = s.Standing
			f.logger.Info("the relay's standing in PAG changed", "standing", standing)
		}
		switch err := f.checkUpstream(&s); {
		case err != nil && !isolated && time.Since(f.health.startedAt) > upstreamTimeout:
			isolated = true
			f.logger.Warn("this follower is cut off or far behind; reads return its last state", "reason", err)
		case err == nil && isolated:
			isolated = false
			f.logger.Info("this follower has an upstream again")
		}
		f.keepingUp.Store(p.observe(time.Now(), &s, f.enrolment.Load().MaxAge()))
		f.files.saveStatus(ctx, time.Now(), s)
		if f.relay != nil {
			f.runOnLane(f.triggerFirstBlockOfEpoch)
		}
		if f.logger.Enabled(ctx, slog.LevelDebug) {
			f.logCounters(&s)
		}
		f.files.reportWriteError(followerStateFile, f.files.store.Save(time.Now()))
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}
