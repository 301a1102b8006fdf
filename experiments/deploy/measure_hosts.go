// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// host runs a range of clients in the process of the load, with an identity, connections and a link of its own.
type host struct {
	*nettcp.Host
	first   protocols.NodeID
	count   int
	node    *node.Node
	control *node.Control
	// begun is the start of the load on this host's clock.
	begun protocols.Time
	// gateways has one function per gateway, which reports whether the host is connected to it.
	gateways []func() bool
	// running is cancelled before the host stops.
	running context.Context
	cancel  context.CancelFunc
}

// hosts are the client hosts of a load. There is only one unless setup.Apart holds.
type hosts []*host

// openHosts creates the client hosts. Certificates are kept up to date until ctx is done.
func (d *loadRun) openHosts(ctx context.Context) error {
	logger := d.options.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	for i, g := range d.c.Clients {
		h := &host{first: protocols.NodeID(g.First), count: g.Count}
		if i > 0 && (!d.c.separateHosts || h.first == d.requests.collector && !d.collects()) {
			break
		}
		dir := d.c.Path(ClientsName(i))
		err := d.c.CheckIdentity(g.First)
		if err != nil {
			return err
		}
		if h.node, err = node.LoadNode(filepath.Join(dir, node.NodeFile)); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		cfg := nettcp.Config{Logger: d.options.Logger}
		if d.usesPortals() && i > 0 { // devices dial no replica; the first host only checks that a quorum is up
			cfg.Follower = &nettcp.Follower{Leaf: true}
		}
		if !d.adversaries.Lies(h.first) {
			cfg.Observer = d.requests.observe
		}
		if h.Host, err = cluster.NewClientHost(d.c.files(), d.x, h.node, cfg); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		if h.control, err = node.OpenControl(d.c.files(), h.Host, h.first, dir, logger); errors.Is(err, node.ErrRunning) {
			return fmt.Errorf("another load is already running against this cluster, or a client or gateway uses its "+
				"identity (edgebft cluster identity add creates more): %w", err)
		} else if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		h.running, h.cancel = context.WithCancel(ctx)
		d.hosts = append(d.hosts, h)
		go node.KeepCertificates(ctx, d.c.files(), h.node, h.Host, logger, nil)
	}
	return nil
}

// collects reports whether a client of the load advances ledger time.
func (d *loadRun) collects() bool { return d.x.Load.Collector != nil && !d.usesPortals() }

// of returns the host of a client, or the first host if the id is in no host's range.
func (all hosts) of(client protocols.NodeID) *host {
	return all[max(slices.IndexFunc(all, func(h *host) bool { return client >= h.first && int(client-h.first) < h.count }), 0)]
}

// start starts all hosts, and connects each to the given gateways.
func (all hosts) start(gateways gatewayPollers) error {
	for _, h := range all {
		if err := h.Start(); err != nil {
			return err
		}
		for _, g := range gateways {
			connected, err := h.Reach(protocols.NodeID(g.node.Node))
			if err != nil {
				return err
			}
			h.gateways = append(h.gateways, connected)
		}
	}
	return nil
}

// connected returns the minimum number of replicas connected to any host, and whether all hosts reach all gateways.
func (all hosts) connected() (replicas int, gateways bool) {
	replicas, gateways = all[0].Connected(), true
	for _, h := range all {
		replicas = min(replicas, h.Connected())
		for _, up := range h.gateways {
			gateways = gateways && up()
		}
	}
	return replicas, gateways
}

// count returns the counters of each host.
func (all hosts) count() []node.Counters {
	list := make([]node.Counters, len(all))
	for i, h := range all {
		st := h.Stats()
		list[i].Count(&st)
	}
	return list
}

// stop stops all hosts. It is idempotent.
func (all hosts) stop() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), node.Stopping)
	defer cancel()
	for _, h := range all {
		h.cancel()
		err = errors.Join(err, h.Stop(ctx))
	}
	return err
}

// close closes the hosts' control sockets.
func (all hosts) close() (err error) {
	for _, h := range all {
		err = errors.Join(err, h.control.Close())
	}
	return err
}
