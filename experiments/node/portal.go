// SPDX-License-Identifier: Apache-2.0

package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/gcpacer"
	"github.com/edgebft/edgebft/internal/base/netaddr"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/measure/portalload"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
	"github.com/edgebft/edgebft/workloads/market"
)

var errNoPortal = errors.New("this edgebftd contains no portal; install edgebft beside it, " +
	"or in mode cluster pass edgebft with --program")

// servePortal runs the portal of a scenario until ctx is done. The portal takes the place of a gateway: it serves HTTPS
// at the gateway's address and reports the same counters. Real devices cannot verify the portal's certificate, so the
// API is also served at the metrics address.
func servePortal(
	ctx context.Context, n *localNode, c *Cluster, catalog *scenario.Catalog, logger *slog.Logger, ready func(),
) (err error) {
	if cluster.ServePortal == nil {
		return classifyError(errNoPortal)
	}
	identity, err := n.Identity()
	if err != nil {
		return classifyError(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	LimitMemory()
	go gcpacer.Run(ctx)
	var open closers
	defer func() { err = errors.Join(err, open.Close()) }()
	r := &gatewayProcess{id: protocols.NodeID(n.Node), startedAt: time.Now()}
	r.servedCounts = shares.NewGateway(len(c.Resolved().Entry().Instances))
	listen := func(host *nettcp.Host, api http.Handler, query func([]byte) []byte) (net.Listener, error) {
		index, _ := gateway.Locate(r.id)
		address := c.Gateways[index].Address
		if err := n.chooseListenAddresses(ctx, c, address, thisMachine(), logger); err != nil {
			return nil, classifyError(err)
		}
		ln, err := netaddr.Listen(ctx, net.ListenConfig{}, cmp.Or(n.Listen, address), logger)
		if err != nil {
			return nil, err
		}
		r.host, open = host, append(open, ln)
		mux := r.routes(ctx)
		mux.HandleFunc("GET /read/{op}", ledgerQueryHandler(query))
		mux.Handle("/", api)
		site, err := n.startMetricsServer(mux, logger)
		if err != nil {
			return nil, classifyError(err)
		}
		if open = append(open, site); ready != nil {
			ready()
		}
		return portalload.Listener(ln, identity.Certificate, host.ShapeConn), nil
	}
	return cluster.ServePortal(ctx, &cluster.ScenarioPortal{
		Dir: n.dir, Catalog: catalog, Logger: logger, Listen: listen,
		OnCommit: func(view uint64, transactions, size int) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.countServed(view, transactions)
			r.report.Stats.Add(gateway.Stats{Requests: 1, Transactions: uint64(transactions), Bytes: uint64(size)})
		},
	})
}

// ledgerQueryHandler returns a handler that answers a market.NewRead query from the portal's state, without consensus.
// A load generator uses these queries to continue from the state that earlier loads left.
func ledgerQueryHandler(query func([]byte) []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		op, err := hex.DecodeString(r.PathValue("op"))
		q, ok := bytes.CutPrefix(op, market.NewRead(nil))
		if err != nil || !ok {
			http.Error(w, "the path does not end with a read operation in hexadecimal", http.StatusBadRequest)
			return
		}
		_, _ = w.Write(query(q)) // if the write fails, the client reports the truncated response
	}
}
