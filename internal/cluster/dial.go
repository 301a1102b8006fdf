// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"log/slog"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// NewClientSystem is like [NewSystem], but for a client process, which stores membership changes in its own directory.
// It returns an error if the process's identity is revoked. onEpoch, if set, is called with every epoch that a client
// enters.
func NewClientSystem(
	c *Cluster, s *scenario.Scenario, n *Node, logger *slog.Logger, onEpoch func(*epoch.Record),
) (*System, error) {
	remember, err := c.Remember(n, logger)
	if err != nil {
		return nil, err
	}
	if err := c.CheckIdentity(n.Node); err != nil {
		return nil, err
	}
	x, err := NewSystem(c, s)
	if err != nil {
		return nil, err
	}
	x.Follow(func(r *epoch.Record, links []epoch.Link) {
		remember(r, links)
		if onEpoch != nil {
			onEpoch(r)
		}
	})
	return x, nil
}

// NewClientHost returns the host of a client process. It completes cfg from the files of the cluster and of the
// identity.
func NewClientHost(c *Cluster, x *System, n *Node, cfg nettcp.Config) (*nettcp.Host, error) {
	identity, err := n.Identity()
	if err != nil {
		return nil, err
	}
	cfg.Directory, cfg.Identity, cfg.Table = x.Directory, identity, x.Table
	c.Judge(&cfg, n)
	return nettcp.New(cfg)
}
