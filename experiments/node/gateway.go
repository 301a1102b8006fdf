// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Gateway is the report of a gateway's current incarnation, served at /gateway.
type Gateway struct {
	Counters Counters      `json:"counters"`
	Stats    gateway.Stats `json:"stats"`
	// Connected is the number of replicas that the gateway is connected to.
	Connected int `json:"connected"`
	// Invoked counts the gateway's requests, and Accepted counts the answered requests. Sum is the sum of RequestHash
	// over the accepted requests.
	Invoked  uint64 `json:"invoked"`
	Accepted uint64 `json:"accepted"`
	Sum      uint64 `json:"sum"`
	// The field Served counts the gateway's committed requests and transactions for each instance of a composition.
	Served *shares.Gateway `json:"served,omitempty"`
}

// gatewayProcess holds the state of a daemon that runs a gateway or a scenario's portal.
type gatewayProcess struct {
	id           protocols.NodeID
	startedAt    time.Time
	host         *nettcp.Host
	config       *gateway.Config // nil in a portal
	servedCounts *shares.Gateway // owned by the event loop in a gateway; guarded by mu in a portal

	mu     sync.Mutex
	report Gateway
}

// observe counts the requests that the gateway's protocol client has invoked and accepted.
func (r *gatewayProcess) observe(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch ev.Kind {
	case protocols.EventInvoked:
		r.report.Invoked++
	case protocols.EventAccepted:
		r.report.Accepted++
		r.report.Sum += RequestHash(id, ev.Timestamp, ev.Digest)
	}
}

func (r *gatewayProcess) serveReport(w http.ResponseWriter, _ *http.Request) {
	reports := make(chan Gateway, 1)
	if !r.host.Do(r.id, func(protocols.LoadEnv) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.config != nil {
			r.report.Stats = r.config.Stats()
		}
		r.report.Served = shares.NewGateway(len(r.servedCounts.Requests))
		r.report.Served.Merge(r.servedCounts)
		r.report.Served.FirstCommits = r.servedCounts.FirstCommits
		reports <- r.report
	}) {
		http.Error(w, "the process is shutting down", http.StatusServiceUnavailable)
		return
	}
	g, st := <-reports, r.host.Stats()
	g.Connected, g.Counters = r.host.Connected(), Counters{Began: r.startedAt.UnixNano(), CPU: CPUTime()}
	g.Counters.Count(&st)
	writeJSON(w, g)
}

func (r *gatewayProcess) countServed(instance uint64, transactions int) {
	if list := r.servedCounts.FirstCommits; len(list) == 0 || instance > list[len(list)-1].Instance {
		const kept = 64 // a short history suffices, because the load generator polls every second
		r.servedCounts.FirstCommits = append(list[max(len(list)+1-kept, 0):],
			shares.Commit{Instance: instance, At: time.Now()})
	}
	r.servedCounts.Requests.Add(instance, 1)
	r.servedCounts.Transactions.Add(instance, int64(transactions))
}

// routes returns the HTTP routes of the metrics server. It also starts monitoring the host's health until ctx is done.
func (r *gatewayProcess) routes(ctx context.Context) *http.ServeMux {
	state := &healthChecker{host: r.host, startedAt: r.startedAt}
	state.isUp.Store(true)
	go state.watch(ctx)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", state.handler("ok", state.checkAlive))
	mux.HandleFunc("GET /gateway", r.serveReport)
	serveCertificates(mux, r.host)
	return mux
}

// serveGateway runs a gateway until ctx is done.
func serveGateway(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), reload <-chan os.Signal) (err error) {
	identity, err := n.Identity()
	if err != nil {
		return classifyError(err)
	}
	s := c.Resolved()
	x, err := NewSystem(c, s)
	if err != nil {
		return classifyError(err)
	}
	adversaries, err := n.newAdversaries(x)
	if err != nil {
		return classifyError(err)
	}
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	r := &gatewayProcess{id: protocols.NodeID(n.Node), startedAt: time.Now(), config: x.Load.Gateways}
	r.servedCounts = shares.NewGateway(len(x.Entry.Instances))
	cfg := nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: logger, Observer: r.observe}
	c.Judge(&cfg, n.config)
	index, _ := gateway.Locate(r.id)
	if err := n.chooseListenAddresses(ctx, c, c.Gateways[index].Address, thisMachine(), logger); err != nil {
		return classifyError(err)
	}
	if cfg.Listener, err = n.openListener(ctx, logger); err != nil {
		return classifyError(err)
	} else if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	if r.host, err = nettcp.New(cfg); err != nil {
		return classifyError(err)
	}
	newNode := gateway.NewNodes(r.config, x.Entry.BaseInstances, func(g *gateway.Gateway, _ protocols.NodeID) {
		g.OnCommit = r.countServed
	})
	if err := r.host.AddClients(nettcp.ClientsSpec{
		First: r.id, Count: len(s.GatewayIDs(index)), Adversary: adversaries.Of(r.id, x.Config(r.id, s)),
		New: func(id protocols.NodeID) protocols.Client { return newNode(x.Entry.NewClient(x.Config(id, s)), id) },
	}); err != nil {
		return classifyError(err)
	}
	control, err := OpenControl(c, r.host, r.id, n.dir, logger)
	if err != nil {
		return err
	}
	open = append(open, control)
	if err := r.host.Start(); err != nil {
		return err
	}
	if n.Metrics != "" {
		site, err := n.startMetricsServer(r.routes(ctx), logger)
		if err != nil {
			return errors.Join(classifyError(err), stopHost(ctx, r.host))
		}
		open = append(open, site)
	}
	logger.Info("up", "gateway", index, "mode", s.Gateways.Mode)
	go KeepCertificates(ctx, c, n.config, r.host, logger, reload)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	return stopHost(ctx, r.host)
}
