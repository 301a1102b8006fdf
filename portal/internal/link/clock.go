// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// ClockConfig configures Clock. Fields that it shares with Config have the same meaning as there.
type ClockConfig struct {
	Cluster *node.Cluster
	Node    *node.Node
	Portal  int
	Dir     string
	Logger  *slog.Logger
	// Patience is how long ledger time may stand still before this process starts sending clock ticks. The callback Works
	// is called whenever the process starts or stops sending ticks.
	Patience time.Duration
	Works    func(bool)
}

// Clock advances ledger time whenever no other process does, until ctx ends. It takes the range of client IDs that is
// assigned to one portal, and submits the clock ticks under one of these IDs.
func Clock(ctx context.Context, c ClockConfig) error {
	s := c.Cluster.Resolved()
	x, err := cluster.NewClientSystem(c.Cluster, s, c.Node, c.Logger, nil)
	if err != nil {
		return err
	}
	failed := make(chan error, 1)
	host, err := cluster.NewClientHost(c.Cluster, x, c.Node, nettcp.Config{
		Logger: c.Logger, Epochs: x.EpochExchange(), Failed: func(err error) { failed <- err },
	})
	if err != nil {
		return err
	}
	grant := &cluster.PortalGrants(c.Cluster)[c.Portal]
	if err := host.AddClients(nettcp.ClientsSpec{First: grant.Collector(), Count: 1, Outstanding: x.Entry.Outstanding, New: func(id protocols.NodeID) protocols.Client {
		k := x.Load.Collector(epoch.Attend(x.Entry.NewClient(x.Config(id, s))))
		k.(interface {
			Reserve(patience time.Duration, place int, tell func(works bool))
		}).Reserve(c.Patience, c.Portal, c.Works)
		return k
	}}); err != nil {
		return err
	}
	control, err := openControl(c.Cluster, host, grant.Reader(), c.Dir, c.Logger)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := host.Start(); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), node.Stopping)
	defer cancel()
	if err := host.Stop(end); err != nil {
		return fmt.Errorf("cannot close the connections: %w", err)
	}
	return err
}
