// SPDX-License-Identifier: Apache-2.0

package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Adversaries is a daemon flag for experiments. It names a scenario, and makes the process's nodes Byzantine if the
// scenario lists them as adversaries. No configuration file has this effect. The flag requires WithParent, and a
// cluster on the loopback interface without a genesis file.
const Adversaries = "--adversaries"

// errUnsupportedInEdgeBuild is returned when the daemon for edge nodes is given a role that only experiments use.
var errUnsupportedInEdgeBuild = errors.New("this daemon was built for edge nodes (make edge), without gateways and Byzantine nodes; for this experiment use the edgebftd from make build, or no edgebftd at all, in which case edgebft acts as the daemon")

// newAdversaries returns the adversaries given by the Adversaries flag, or nil.
func (n *localNode) newAdversaries(x *System) (*Liars, error) {
	if !cluster.Lab || n.adversaryScenario == nil {
		return nil, nil
	}
	return x.Liars(n.adversaryScenario)
}

// readAdversaries reads the scenario named by the Adversaries flag. It fails unless the cluster is a local experiment.
func readAdversaries(c *Cluster, path string, catalog *scenario.Catalog, logger *slog.Logger) (*scenario.Scenario, error) {
	if c.Genesis() != nil {
		return nil, fmt.Errorf("%s is for experiments, but this cluster runs a marketplace with real users; omit the flag", Adversaries)
	}
	for i, r := range c.Replicas {
		if host, _, _ := net.SplitHostPort(r.Address); !net.ParseIP(host).IsLoopback() {
			return nil, fmt.Errorf("%s is for experiments on one machine, but replica %d listens at %s, which is not a loopback address; omit the flag", Adversaries, i, r.Address)
		}
	}
	s, err := scenario.Load(path)
	if err != nil {
		return nil, err
	}
	known := *catalog
	known.Attacks = adversary.All(nil)
	if err := s.Resolve(&known); err != nil {
		return nil, err
	}
	if own := c.Resolved(); s.Protocol != own.Protocol || s.N != own.N || s.Gossip.Processes() != own.Gossip.Processes() {
		return nil, fmt.Errorf("%s does not match the cluster, which runs %s with n = %d", path, own.Protocol, own.N)
	}
	logger.Warn("this process is Byzantine on purpose", "adversaries", path)
	return s, nil
}

// relayAdversary returns the adversary of the relay in a slot, or nil if the relay is correct.
func (n *localNode) relayAdversary(x *System, slot int) (protocols.Adversary, error) {
	all, err := n.newAdversaries(x)
	if err != nil {
		return nil, err
	}
	return cluster.RelayAdversary(x, all, slot)
}
