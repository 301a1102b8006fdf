// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/gcpacer"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Serve runs a replica, follower, gateway or gossip process until ctx is done. It sets the log level (the parameter
// level) from the node file at path. Once the node is up, it calls the callback ready, unless that is nil. Serve closes
// all its resources, even after an error, so it can be called again. Errors with the code exit.Usage are permanent.
func Serve(ctx context.Context, path string, catalog *scenario.Catalog, logger *slog.Logger, level *slog.LevelVar, ready func()) error {
	return serve(ctx, path, launchOptions{}, catalog, logger, level, ready, nil)
}

// serve is like [Serve], but also applies the daemon's flags. A signal on the reload channel makes the node reload its
// certificates.
func serve(ctx context.Context, path string, flags launchOptions, catalog *scenario.Catalog, logger *slog.Logger, level *slog.LevelVar, ready func(), reload <-chan os.Signal) error {
	n, err := loadLocalNode(path)
	if err != nil {
		return classifyError(err)
	}
	n.launch = flags
	var minLevel slog.Level
	if err := minLevel.UnmarshalText([]byte(n.Log)); err != nil {
		return classifyError(n.doc.Errorf("log", "%v", err))
	}
	level.Set(minLevel)
	c, err := LoadCluster(n.resolvePath(n.Cluster), catalog)
	if err != nil {
		return classifyError(err)
	}
	// The edge build of the daemon rejects clusters with gateways. Replicas of a cluster with portals are exempt, because
	// they are ordinary replicas.
	usesGateways := len(c.Gateways) > 0 && !(cluster.HasScenarioPortals(c) && protocols.NodeID(n.Node).IsReplica())
	if adversaries := flags.adversariesPath; adversaries != "" || usesGateways {
		if !cluster.Lab {
			return classifyError(errUnsupportedInEdgeBuild)
		}
		if adversaries != "" {
			if n.adversaryScenario, err = readAdversaries(c, adversaries, catalog, logger); err != nil {
				return classifyError(err)
			}
		}
		if i, _ := gateway.Locate(protocols.NodeID(n.Node)); i >= 0 && i < len(c.Gateways) {
			if cluster.HasScenarioPortals(c) {
				return servePortal(ctx, n, c, catalog, logger, ready)
			}
			return serveGateway(ctx, n, c, logger, ready, reload)
		}
	}
	if isFollower(protocols.NodeID(n.Node)) {
		return serveFollower(ctx, n, c, logger, ready, reload)
	}
	if n.Gossip {
		return serveGossipProcess(ctx, n, c, logger, ready, reload)
	}
	return serveReplica(ctx, n, c, logger, ready, reload)
}

func serveReplica(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), reload <-chan os.Signal) (err error) {
	id := protocols.NodeID(n.Node)
	if int(id) >= len(c.Replicas) {
		return classifyError(n.doc.Errorf("node", "%d is not a replica of %s, which has 0 to %d; clients are run by edgebft load", id, n.resolvePath(n.Cluster), len(c.Replicas)-1))
	}
	LimitMemory()
	saved := filepath.Join(n.resolvePath(n.Data), EpochsFile)
	if err := c.ReadEpochs(saved); err != nil {
		return classifyError(err)
	}
	if err := cluster.RotateKey(n.config, c.Replicas[id].TLS); err != nil {
		return classifyError(err)
	}
	identity, err := n.Identity()
	if err != nil {
		return classifyError(err)
	}
	s := c.Resolved()
	x, err := cluster.NewReplicaSystem(c, n.config, s)
	if err != nil {
		return classifyError(err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	m := newMetrics(x.Entry, id)
	infoOf := func(r *epoch.Record) *epochInfo {
		n, f := len(r.Members), int(r.F)
		return &epochInfo{
			epoch: r.Epoch, n: n, f: f, quorum: Quorum(x.Entry, n, f), clusterVersion: r.Version,
			edgeEnabled: edge.On(cluster.OptionsAt(c, r)), removed: id < r.Next && r.Member(id) == nil,
		}
	}
	m.static.self, m.static.maxRulesVersion, m.divergence.logger = id, cluster.MaxApplicationRules(c), logger
	m.static.edgeInScenario = c.Resolved().Edge()
	m.epochInfo.Store(infoOf(c.Record()))
	var h *nettcp.Host
	var control *Control
	knownEpochs, file := len(cluster.Links(c)), &cluster.EpochStore{Path: saved}
	x.Follow(func(r *epoch.Record, links []epoch.Link) {
		m.epochInfo.Store(infoOf(r))
		if len(links) <= knownEpochs { // the replica is replaying an epoch known at startup
			return
		}
		logger.Info("entered a new epoch", "epoch", r.Epoch, "members", r.Group(), "f", r.F, "cluster_version", r.Version)
		if err := errors.Join(h.SetClients(cluster.ClientsAt(c, r)), cluster.ShapeEpochPaths(control, r)); err != nil {
			logger.Error("cannot apply the client identities of this epoch", "error", err)
		}
		if infoOf(r).removed {
			logger.Warn("this replica was removed from the cluster; stop it and delete its files", "epoch", r.Epoch)
		}
		if n.Storage() != nil {
			if err := file.Save(links); err != nil {
				logger.Warn("cannot save the cluster membership; it will be fetched from peers at the next start", "error", err)
			}
		}
		if own := r.Member(id); own != nil && own.TLS != protocols.Digest(c.Replicas[id].TLS) {
			cancel(errNewKey)
		}
	})
	observeSource, logOversized := newSuspicionLogger(logger, enrol.AgentID(id)), cluster.LogOversizedStates(logger)
	cfg := nettcp.Config{
		Directory: x.Directory, Identity: identity, Table: x.Table, Storage: n.Storage(), Logger: logger,
		Failed: func(err error) { cancel(classifyHostError(err)) }, Begins: m.views.recordBoot, Damaged: m.countCorruption,
		Confirm: m.epochInfo.Load().quorum - 1, Height: m.height.Load,
		Observer: func(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
			if node.IsReplica() {
				m.observe(at, ev)
				logOversized(at, node, ev)
			} else {
				observeSource(at, node, ev)
			}
		},
	}
	c.Judge(&cfg, n.config)
	cfg.Epochs = cluster.NewEpochExchange(x, func(links []epoch.Link) {
		cluster.OfferEpochs(x, links)
		// Restart in the newer epoch only if no quorum is connected. With a quorum, the replica ends its epoch in the usual
		// way and keeps its state.
		if h.Connected() < m.epochInfo.Load().quorum-1 && n.Storage() != nil && file.Save(links) == nil {
			cancel(errMissedEpochs)
		}
	})
	if err := c.IgnoredAddress(); err != nil {
		logger.Warn("an edited address is ignored", "reason", err)
	}
	if cfg.Sums, err = cluster.AggregateKeys(c, s, id, identity.Seed); err != nil {
		return classifyError(err)
	}
	if cfg.Storage != nil {
		m.static.dataDir = cfg.Storage.Dir
		cfg.Storage.Genesis = cluster.StorageGenesis(x)
	}
	replicaConfig, journal, err := cluster.ReplicaConfig(x, id, cfg.Storage, newJournalErrorLogger(logger))
	if err != nil {
		return classifyError(err)
	}
	replicaConfig.OnStateSize = m.stateBytes.Store
	replicaConfig.OnIncarnation = func(client protocols.NodeID, n uint32) { h.RecordIncarnation(client, n) }
	m.divergence.installSelfTestTrigger(replicaConfig)
	if journal != nil {
		open, m.panics.enabled = append(open, journal), m.static.maxRulesVersion > 0
		cfg.Begins = func(boot protocols.BootKind) {
			if m.views.recordBoot(boot); boot != protocols.Recovered {
				journal.DropCheckpoint()
			}
			index, _ := journal.Checkpoint()
			m.replayTarget.Store(index)
		}
	}
	if err := n.chooseListenAddresses(ctx, c, c.Replicas[id].Address, thisMachine(), logger); err != nil {
		return classifyError(err)
	}
	if cfg.Listener, err = n.openListener(ctx, logger); err != nil {
		return classifyError(err)
	}
	if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	if h, err = nettcp.New(cfg); err != nil {
		return classifyError(err)
	}
	adversaries, err := n.newAdversaries(x)
	if err != nil {
		return classifyError(err)
	}
	agents, err := cluster.AgentsOf(x, id, identity.Seed)
	if err != nil {
		return classifyError(err)
	}
	for _, a := range agents {
		a.Attach(replicaConfig)
		if c.Genesis() != nil { // without a genesis file, ledger time advances only under load and is not reported
			m.watchLedgerTime(a.View)
		}
	}
	m.stateUsage.Attach(replicaConfig)
	if err := h.AddReplica(nettcp.ReplicaSpec{
		New: func() []protocols.Node { return x.Entry.NewReplica(replicaConfig) }, Adversary: adversaries.Of(id, x.Config(id, s)),
	}); err != nil {
		return classifyError(err)
	}
	for _, a := range agents {
		if err := h.AddAgent(nettcp.AgentSpec{ID: a.ID, New: a.New, Adversary: adversaries.Of(a.ID, x.Config(id, s))}); err != nil {
			return classifyError(err)
		}
	}
	m.blockSource = &sourceAgent{system: x, dir: m.static.dataDir, logger: logger}
	if err := m.blockSource.addToHost(h, id, adversaries.Of(enrol.AgentID(id), x.Config(id, s))); err != nil {
		return classifyError(err)
	}
	control, err = OpenControl(c, h, id, n.dir, logger)
	if exit.Code(err) == exit.Usage { // a socket held by another process is not a permanent error
		return classifyError(err)
	}
	if err != nil {
		return err
	}
	open = append(open, control)
	m.networkState = control.Going
	m.attachHost(h)
	state := newHealthChecker(x.Entry, x.Config(id, s), h, m.views, &m.height, &m.epochInfo)
	if err := n.startHTTPServers(x, m, state, h, logger, &open); err != nil {
		return classifyError(err)
	}
	if err := h.Start(); err != nil {
		return classifyHostError(err)
	}
	logger.Info("up", "replica", id, "protocol", s.Protocol, "n", s.N, "f", s.F, "application", s.Workload.App,
		"address", c.Replicas[id].Address, "data", filepath.Clean(n.resolvePath(n.Data)), "fsync", n.Fsync)
	go gcpacer.Run(ctx)
	state.isUp.Store(true)
	state.onTick = func() { m.logInstance(logger) }
	go state.watch(ctx)
	go KeepCertificates(ctx, c, n.config, h, logger, reload)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	state.isUp.Store(false)
	err = stopHost(ctx, h)
	logger.Info("down", "error", err)
	return err
}

// startHTTPServers starts the metrics and profiler servers, and appends them to open.
func (n *localNode) startHTTPServers(
	x *System, m *metrics, state *healthChecker, h *nettcp.Host, logger *slog.Logger, open *closers,
) error {
	if n.Metrics != "" {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /metrics", m.serve)
		state.registerHandlers(mux)
		m.lagReason, m.health = state.lagReason, state
		mux.HandleFunc("GET /status", m.serveStatus)
		mux.HandleFunc("GET /counters", m.serveCounters)
		mux.HandleFunc("GET /order", m.recorder.serveOrder)
		mux.HandleFunc("GET /epochs", epochsHandler(x))
		serveCertificates(mux, h)
		m.blockSource.registerHandlers(mux)
		site, err := n.startMetricsServer(mux, logger)
		if err != nil {
			return err
		}
		*open = append(*open, site)
	}
	return n.serveProfiler(logger, open)
}

func (n *localNode) serveProfiler(logger *slog.Logger, open *closers) error {
	if n.Pprof != "" {
		host, _, err := net.SplitHostPort(n.Pprof)
		if ip := net.ParseIP(host); err != nil || host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return n.doc.Errorf("pprof", "%q is not on a loopback interface; use 127.0.0.1:PORT, because the profiler exposes secrets", n.Pprof)
		}
		mux := http.NewServeMux()
		mux.HandleFunc("GET /debug/pprof/{name}", serveProfile)
		site, err := n.startHTTPServer("pprof", n.Pprof, mux, logger)
		if err != nil {
			return err
		}
		*open = append(*open, site)
	}
	return nil
}
