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
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/system/gcpacer"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Serve runs a replica, a follower, a gateway or a gossip process until ctx is done. Its file sets the logger's level.
// ready, if not nil, is called when it is up. Serve closes everything that it opened, also after an error, so
// that it can be called again; an error with the code exit.Usage would occur again.
func Serve(ctx context.Context, path string, catalog *scenario.Catalog, logger *slog.Logger, level *slog.LevelVar, ready func()) error {
	return serve(ctx, path, launch{}, catalog, logger, level, ready, nil)
}

// serve is Serve with the daemon's flags, and a channel whose values make the process look at its
// certificates at once.
func serve(ctx context.Context, path string, flags launch, catalog *scenario.Catalog, logger *slog.Logger, level *slog.LevelVar, ready func(), look <-chan os.Signal) error {
	n, err := loadLocalNode(path)
	if err != nil {
		return wrong(err)
	}
	n.launch = flags
	var least slog.Level
	if err := least.UnmarshalText([]byte(n.Log)); err != nil {
		return wrong(n.doc.Errorf("log", "%v", err))
	}
	level.Set(least)
	c, err := LoadCluster(n.file(n.Cluster), catalog)
	if err != nil {
		return wrong(err)
	}
	// The replicas behind portals are ordinary ones, which the edge daemon can run.
	usesGateways := len(c.Gateways) > 0 && !(cluster.HasScenarioPortals(c) && protocols.NodeID(n.Node).IsReplica())
	if lies := flags.adversaries; lies != "" || usesGateways {
		if !cluster.Lab {
			return wrong(errNoLab)
		}
		if lies != "" {
			if n.adversaries, err = readAdversaries(c, lies, catalog, logger); err != nil {
				return wrong(err)
			}
		}
		if i, _ := gateway.Locate(protocols.NodeID(n.Node)); i >= 0 && i < len(c.Gateways) {
			if cluster.HasScenarioPortals(c) {
				return servePortal(ctx, n, c, catalog, logger, ready)
			}
			return serveGateway(ctx, n, c, logger, ready, look)
		}
	}
	if isFollower(protocols.NodeID(n.Node)) {
		return serveFollower(ctx, n, c, logger, ready, look)
	}
	if n.Gossip {
		return serveMember(ctx, n, c, logger, ready, look)
	}
	return serveReplica(ctx, n, c, logger, ready, look)
}

func serveReplica(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), look <-chan os.Signal) (err error) {
	id := protocols.NodeID(n.Node)
	if int(id) >= len(c.Replicas) {
		return wrong(n.doc.Errorf("node", "%d is not a replica of %s, which has 0 to %d; clients are run by edgebft load", id, n.file(n.Cluster), len(c.Replicas)-1))
	}
	LimitMemory()
	saved := filepath.Join(n.file(n.Data), EpochsFile)
	if err := c.ReadEpochs(saved); err != nil {
		return wrong(err)
	}
	if err := cluster.RotateKey(n.config, c.Replicas[id].TLS); err != nil {
		return wrong(err)
	}
	identity, err := n.Identity()
	if err != nil {
		return wrong(err)
	}
	s := c.Resolved()
	x, err := cluster.NewReplicaSystem(c, n.config, s)
	if err != nil {
		return wrong(err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	m := newMetrics(x.Entry, id)
	size := func(r *epoch.Record) *size {
		n, f := len(r.Members), int(r.F)
		return &size{
			epoch: r.Epoch, n: n, f: f, quorum: Quorum(x.Entry, n, f), version: r.Version,
			edge: edge.On(cluster.OptionsAt(c, r)), removed: id < r.Next && r.Member(id) == nil,
		}
	}
	m.about.self, m.about.maxRules, m.divergence.logger = id, cluster.MaxApplicationRules(c), logger
	m.about.edge = c.Resolved().Edge()
	m.size.Store(size(c.Record()))
	var h *nettcp.Host
	var control *Control
	began, file := len(cluster.Links(c)), &cluster.EpochStore{Path: saved}
	x.Follow(func(r *epoch.Record, links []epoch.Link) {
		m.size.Store(size(r))
		if len(links) <= began { // it goes through what is known
			return
		}
		logger.Info("entered a new epoch", "epoch", r.Epoch, "members", r.Group(), "f", r.F, "cluster_version", r.Version)
		if err := errors.Join(h.SetClients(cluster.ClientsAt(c, r)), cluster.ShapeEpochPaths(control, r)); err != nil {
			logger.Error("cannot apply the client identities of this epoch", "error", err)
		}
		if size(r).removed {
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
	observeSource, logOversized := logSuspects(logger, enrol.AgentID(id)), cluster.LogOversizedStates(logger)
	cfg := nettcp.Config{
		Directory: x.Directory, Identity: identity, Table: x.Table, Storage: n.Storage(), Logger: logger,
		Failed: func(err error) { cancel(permanent(err)) }, Begins: m.stand.begin, Damaged: m.damaged,
		Confirm: m.size.Load().quorum - 1, Height: m.height.Load,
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
		// With a quorum, the replica ends its epoch in the usual way and keeps its state.
		if h.Connected() < m.size.Load().quorum-1 && n.Storage() != nil && file.Save(links) == nil {
			cancel(errMissedEpochs)
		}
	})
	if err := c.IgnoredAddress(); err != nil {
		logger.Warn("an edited address is ignored", "reason", err)
	}
	if cfg.Sums, err = cluster.AggregateKeys(c, s, id, identity.Seed); err != nil {
		return wrong(err)
	}
	if cfg.Storage != nil {
		m.about.data = cfg.Storage.Dir
		cfg.Storage.Genesis = cluster.StorageGenesis(x)
	}
	replicaConfig, journal, err := cluster.ReplicaConfig(x, id, cfg.Storage, logJournalErrors(logger))
	if err != nil {
		return wrong(err)
	}
	replicaConfig.OnStateSize = m.stateBytes.Store
	m.divergence.triggerSelfTests(replicaConfig)
	if journal != nil {
		open, m.panics.enabled = append(open, journal), m.about.maxRules > 0
		cfg.Begins = func(boot protocols.BootKind) {
			if m.stand.begin(boot); boot != protocols.Recovered {
				journal.DropCheckpoint()
			}
			index, _ := journal.Checkpoint()
			m.replayTarget.Store(index)
		}
	}
	n.chooseListen(ctx, c, c.Replicas[id].Address, thisMachine(), logger)
	if cfg.Listener, err = n.listener(ctx, logger); err != nil {
		return wrong(err)
	}
	if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	if h, err = nettcp.New(cfg); err != nil {
		return wrong(err)
	}
	lies, err := n.liars(x)
	if err != nil {
		return wrong(err)
	}
	beside, err := cluster.AgentsOf(x, id, identity.Seed)
	if err != nil {
		return wrong(err)
	}
	for _, a := range beside {
		a.Attach(replicaConfig)
		if c.Genesis() != nil { // the time of a generated ledger advances only under load
			m.clock = a.View
		}
	}
	if err := h.AddReplica(nettcp.ReplicaSpec{
		New: func() []protocols.Node { return x.Entry.NewReplica(replicaConfig) }, Adversary: lies.Of(id, x.Config(id, s)),
	}); err != nil {
		return wrong(err)
	}
	for _, a := range beside {
		if err := h.AddAgent(nettcp.AgentSpec{ID: a.ID, New: a.New, Adversary: lies.Of(a.ID, x.Config(id, s))}); err != nil {
			return wrong(err)
		}
	}
	m.source = &sourceAgent{system: x, dir: m.about.data, logger: logger}
	if err := m.source.add(h, id, lies.Of(enrol.AgentID(id), x.Config(id, s))); err != nil {
		return wrong(err)
	}
	control, err = OpenControl(c, h, id, n.dir, logger)
	if exit.Code(err) == exit.Usage { // but not if another process has the socket
		return wrong(err)
	}
	if err != nil {
		return err
	}
	open = append(open, control)
	m.network = control.Going
	m.watch(h)
	state := newHealth(x.Entry, x.Config(id, s), h, m.stand, &m.height, &m.size)
	if err := n.serve(x, m, state, h, logger, &open); err != nil {
		return wrong(err)
	}
	if err := h.Start(); err != nil {
		return permanent(err)
	}
	logger.Info("up", "replica", id, "protocol", s.Protocol, "n", s.N, "f", s.F, "application", s.Workload.App, "address", c.Replicas[id].Address, "data", filepath.Clean(n.file(n.Data)), "fsync", n.Fsync)
	go gcpacer.Run(ctx)
	state.up.Store(true)
	state.onTick = func() { m.logInstance(logger) }
	go state.watch(ctx)
	go KeepCertificates(ctx, c, n.config, h, logger, look)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	state.up.Store(false)
	err = finish(ctx, h)
	logger.Info("down", "error", err)
	return err
}

// serve opens the addresses of metrics and profiler, and adds them to what is open.
func (n *localNode) serve(x *System, m *metrics, state *health, h *nettcp.Host, logger *slog.Logger, open *closers) error {
	if n.Metrics != "" {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /metrics", m.serve)
		state.serve(mux)
		m.behind, m.health = state.behind, state
		mux.HandleFunc("GET /status", m.status)
		mux.HandleFunc("GET /counters", m.serveCounters)
		mux.HandleFunc("GET /order", m.witness.serveOrder)
		mux.HandleFunc("GET /epochs", epochsHandler(x))
		serveCertificates(mux, h)
		m.source.register(mux)
		site, err := n.openMetrics(mux, logger)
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
		mux.HandleFunc("GET /debug/pprof/{name}", profile)
		site, err := n.open("pprof", n.Pprof, mux, logger)
		if err != nil {
			return err
		}
		*open = append(*open, site)
	}
	return nil
}
