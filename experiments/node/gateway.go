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

// Gateway is what the process of a gateway has done in its present life, served at /gateway.
type Gateway struct {
	Counters Counters      `json:"counters"`
	Stats    gateway.Stats `json:"stats"`
	// Connected counts the replicas that it reaches.
	Connected int `json:"connected"`
	// Invoked counts its requests, Accepted those with a result, and Sum adds the RequestHash of these.
	Invoked  uint64 `json:"invoked"`
	Accepted uint64 `json:"accepted"`
	Sum      uint64 `json:"sum"`
	// Served counts what each instance of a composition has committed for the gateway.
	Served *shares.Gateway `json:"served,omitempty"`
}

// gatewayProcess is the process of a gateway.
type gatewayProcess struct {
	id     protocols.NodeID
	born   time.Time
	host   *nettcp.Host
	config *gateway.Config // nil in a portal
	served *shares.Gateway // a gateway uses it on its event loop, a portal under mu

	mu   sync.Mutex
	said Gateway
}

// observe counts the requests of the protocol's client.
func (r *gatewayProcess) observe(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch ev.Kind {
	case protocols.EventInvoked:
		r.said.Invoked++
	case protocols.EventAccepted:
		r.said.Accepted++
		r.said.Sum += RequestHash(id, ev.Timestamp, ev.Digest)
	}
}

func (r *gatewayProcess) answer(w http.ResponseWriter, _ *http.Request) {
	said := make(chan Gateway, 1)
	if !r.host.Do(r.id, func(protocols.LoadEnv) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.config != nil {
			r.said.Stats = r.config.Stats()
		}
		r.said.Served = shares.NewGateway(len(r.served.Requests))
		r.said.Served.Merge(r.served)
		r.said.Served.FirstCommits = r.served.FirstCommits
		said <- r.said
	}) {
		http.Error(w, "the process is shutting down", http.StatusServiceUnavailable)
		return
	}
	g, st := <-said, r.host.Stats()
	g.Connected, g.Counters = r.host.Connected(), Counters{Began: r.born.UnixNano(), CPU: CPUTime()}
	g.Counters.Count(&st)
	answer(w, g)
}

func (r *gatewayProcess) countServed(instance uint64, transactions int) {
	if list := r.served.FirstCommits; len(list) == 0 || instance > list[len(list)-1].Instance {
		const kept = 64 // a load polls every second
		r.served.FirstCommits = append(list[max(len(list)+1-kept, 0):], shares.Commit{Instance: instance, At: time.Now()})
	}
	r.served.Requests.Add(instance, 1)
	r.served.Transactions.Add(instance, int64(transactions))
}

// routes returns the routes of the metrics address, and watches the host's health until ctx is done.
func (r *gatewayProcess) routes(ctx context.Context) *http.ServeMux {
	state := &health{host: r.host, born: r.born}
	state.up.Store(true)
	go state.watch(ctx)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", state.answers("ok", state.alive))
	mux.HandleFunc("GET /gateway", r.answer)
	serveCertificates(mux, r.host)
	return mux
}

// serveGateway runs a gateway until ctx is done.
func serveGateway(ctx context.Context, n *localNode, c *Cluster, logger *slog.Logger, ready func(), look <-chan os.Signal) (err error) {
	identity, err := n.Identity()
	if err != nil {
		return wrong(err)
	}
	s := c.Resolved()
	x, err := NewSystem(c, s)
	if err != nil {
		return wrong(err)
	}
	lies, err := n.liars(x)
	if err != nil {
		return wrong(err)
	}
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	r := &gatewayProcess{id: protocols.NodeID(n.Node), born: time.Now(), config: x.Load.Gateways}
	r.served = shares.NewGateway(len(x.Entry.Instances))
	cfg := nettcp.Config{Directory: x.Directory, Identity: identity, Table: x.Table, Logger: logger, Observer: r.observe}
	c.Judge(&cfg, n.config)
	index, _ := gateway.Locate(r.id)
	n.chooseListen(ctx, c, c.Gateways[index].Address, thisMachine(), logger)
	if cfg.Listener, err = n.listener(ctx, logger); err != nil {
		return wrong(err)
	} else if cfg.Listener != nil {
		open = append(open, cfg.Listener)
	}
	if r.host, err = nettcp.New(cfg); err != nil {
		return wrong(err)
	}
	newNode := gateway.NewNodes(r.config, x.Entry.BaseInstances, func(g *gateway.Gateway, _ protocols.NodeID) {
		g.OnCommit = r.countServed
	})
	if err := r.host.AddClients(nettcp.ClientsSpec{
		First: r.id, Count: len(s.GatewayIDs(index)), Adversary: lies.Of(r.id, x.Config(r.id, s)),
		New: func(id protocols.NodeID) protocols.Client { return newNode(x.Entry.NewClient(x.Config(id, s)), id) },
	}); err != nil {
		return wrong(err)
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
		site, err := n.openMetrics(r.routes(ctx), logger)
		if err != nil {
			return errors.Join(wrong(err), finish(ctx, r.host))
		}
		open = append(open, site)
	}
	logger.Info("up", "gateway", index, "mode", s.Gateways.Mode)
	go KeepCertificates(ctx, c, n.config, r.host, logger, look)
	if ready != nil {
		ready()
	}
	<-ctx.Done()
	return finish(ctx, r.host)
}
