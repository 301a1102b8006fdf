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

// clientHost runs a range of clients inside the load generator's process. Each host has its own identity, connections
// and link.
type clientHost struct {
	*nettcp.Host
	firstClient protocols.NodeID
	clientCount int
	node        *node.Node
	control     *node.Control
	// loadStart is the start of the load on this host's clock.
	loadStart protocols.Time
	// isConnectedToGateway has one function per gateway, which reports whether the host is connected to it.
	isConnectedToGateway []func() bool
	// runningCtx is cancelled before the host stops.
	runningCtx context.Context
	cancel     context.CancelFunc
}

// clientHosts lists the client hosts of a load. There is only one host unless setup.Apart returns true.
type clientHosts []*clientHost

// openHosts creates the client hosts. Certificates are kept up to date until ctx is done.
func (d *loadRun) openHosts(ctx context.Context) error {
	logger := d.options.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	for i, g := range d.testbed.Clients {
		h := &clientHost{firstClient: protocols.NodeID(g.First), clientCount: g.Count}
		if i > 0 && (!d.testbed.hasSeparateClientHosts || h.firstClient == d.requests.timeCollectorID && !d.hasTimeCollector()) {
			break
		}
		dir := d.testbed.Path(ClientsName(i))
		err := d.testbed.CheckIdentity(g.First)
		if err != nil {
			return err
		}
		if h.node, err = node.LoadNode(filepath.Join(dir, node.NodeFile)); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		cfg := nettcp.Config{Logger: d.options.Logger}
		// Devices that use portals do not connect to replicas. The first host connects to them anyway, to check that a
		// quorum is up.
		if d.usesPortals() && i > 0 {
			cfg.Follower = &nettcp.Follower{Leaf: true}
		}
		if !d.adversaries.Lies(h.firstClient) {
			cfg.Observer = d.requests.observe
		}
		if h.Host, err = cluster.NewClientHost(d.testbed.clusterConfig(), d.system, h.node, cfg); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		if h.control, err = node.OpenControl(d.testbed.clusterConfig(), h.Host, h.firstClient, dir, logger); errors.Is(err,
			node.ErrRunning) {
			return fmt.Errorf("another load is already running against this cluster, or a client or gateway uses its "+
				"identity (edgebft cluster identity add creates more): %w", err)
		} else if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		h.runningCtx, h.cancel = context.WithCancel(ctx)
		d.hosts = append(d.hosts, h)
		go node.KeepCertificates(ctx, d.testbed.clusterConfig(), h.node, h.Host, logger, nil)
	}
	return nil
}

// hasTimeCollector reports whether a client of the load advances ledger time.
func (d *loadRun) hasTimeCollector() bool { return d.system.Load.Collector != nil && !d.usesPortals() }

// hostOf returns the host of a client, or the first host if the id is in no host's range.
func (all clientHosts) hostOf(client protocols.NodeID) *clientHost {
	return all[max(slices.IndexFunc(all, func(h *clientHost) bool { return client >= h.firstClient && int(client-h.firstClient) < h.clientCount }), 0)]
}

// start starts all hosts, and connects each to the given gateways.
func (all clientHosts) start(gateways gatewayPollers) error {
	for _, h := range all {
		if err := h.Start(); err != nil {
			return err
		}
		for _, g := range gateways {
			connected, err := h.Reach(protocols.NodeID(g.node.Node))
			if err != nil {
				return err
			}
			h.isConnectedToGateway = append(h.isConnectedToGateway, connected)
		}
	}
	return nil
}

// connectivity returns the minimum number of replicas connected to any host, and whether all hosts reach all gateways.
func (all clientHosts) connectivity() (replicas int, gateways bool) {
	replicas, gateways = all[0].Connected(), true
	for _, h := range all {
		replicas = min(replicas, h.Connected())
		for _, up := range h.isConnectedToGateway {
			gateways = gateways && up()
		}
	}
	return replicas, gateways
}

// readCounters returns the counters of each host.
func (all clientHosts) readCounters() []node.Counters {
	list := make([]node.Counters, len(all))
	for i, h := range all {
		st := h.Stats()
		list[i].Count(&st)
	}
	return list
}

// stop stops all hosts. It is idempotent.
func (all clientHosts) stop() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), node.Stopping)
	defer cancel()
	for _, h := range all {
		h.cancel()
		err = errors.Join(err, h.Stop(ctx))
	}
	return err
}

// close closes the hosts' control sockets.
func (all clientHosts) close() (err error) {
	for _, h := range all {
		err = errors.Join(err, h.control.Close())
	}
	return err
}
