// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// A cluster that Run makes serves one load. Only such a cluster has gateways, adversaries, and clients that are apart.

// grantApart makes the directories of the hosts of clients and of the gateways, which listen at these places. The
// client that advances ledger time has a host of its own, the last one.
func grantApart(a *nettcp.Authority, dir string, c *node.Cluster, places []place, o InitOptions) error {
	first := protocols.FirstClient
	for i, count := range append(o.Scenario.Spread(), 1) {
		g, err := grant(a, []string{filepath.Join(dir, ClientsName(i))}, first, count, o)
		if err != nil {
			return err
		}
		c.Clients, first = append(c.Clients, g...), first+protocols.NodeID(count)
	}
	for i, at := range places {
		n := &node.Node{Node: int64(gateway.First) + int64(i), Fsync: "off", Log: o.Log, Metrics: at.metrics}
		who, err := newParty(n.Node, 1)
		if err != nil {
			return err
		}
		m, err := issue(a, filepath.Join(dir, GatewayName(i)), n, who, o)
		if err != nil {
			return err
		}
		c.Gateways = append(c.Gateways, node.Replica{Address: at.node, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	return nil
}

// commonLife is the life of all correct clients and gateways that are apart. Replicas add up the requests of the
// latest life only (node.Block), and no clock names one as late as this: so the sums hold the requests of all that
// are correct, and none of a Byzantine one, whose life follows the clock.
const commonLife = math.MaxUint32 - 1<<20

// cast prepares a new cluster for the one load of a scenario, before any process starts.
func (c *Cluster) cast(s *scenario.Scenario) (err error) {
	if c.liars, err = c.LiarsOf(s); err != nil {
		return err
	}
	if c.apart = setup.Apart(s); c.apart {
		for name, id := range c.nodes() { //lint:allow determinism each by itself
			if id.IsClient() && !c.liars.Lies(id) {
				if err := nettcp.LiveAfter(c.Path(name), commonLife-1); err != nil {
					return err
				}
			}
		}
	}
	if len(s.Adversaries) == 0 {
		return nil
	}
	text, err := yaml.Marshal(settled(s, "gateways", "adversaries", "beyond_f"))
	if err != nil {
		return err
	}
	return os.WriteFile(c.Path(node.AdversariesFile), text, 0o644)
}

// nodes returns the first node of every process and host of clients, by the name of its directory.
func (c *Cluster) nodes() map[string]protocols.NodeID {
	all := make(map[string]protocols.NodeID)
	for i := range c.Replicas {
		all[ReplicaName(i)] = protocols.NodeID(i)
	}
	for i, g := range c.Clients {
		all[ClientsName(i)] = protocols.NodeID(g.First)
	}
	for i := range c.Gateways {
		all[GatewayName(i)] = gateway.First + protocols.NodeID(i)
	}
	for i := range c.Relays {
		all[relayName(i)] = scenario.FirstMember + protocols.NodeID(i)
	}
	for i := range c.Members {
		all[MemberName(i)] = scenario.FirstMember + protocols.NodeID(i)
	}
	return all
}

// lying returns the arguments that make the process of a directory Byzantine, none for a correct one.
func (c *Cluster) lying(name string) ([]string, error) {
	if c.liars == nil || !c.liars.Lies(c.nodes()[name]) {
		return nil, nil
	}
	path, err := filepath.Abs(c.Path(node.AdversariesFile))
	return []string{node.Adversaries, path}, err
}

// cue tells the adversaries that the load begins.
func (d *drive) cue() error {
	if len(d.s.Adversaries) == 0 {
		return nil
	}
	return wal.ReplaceFile(d.c.Path(node.LoadFile), strconv.FormatInt(time.Now().UnixNano(), 10)+"\n")
}

// misled reports whether some client or gateway is Byzantine, so that correct clients may read what no history has.
func (d *drive) misled() bool {
	return slices.ContainsFunc(d.loads, func(l *clients) bool { return l.lies }) || slices.ContainsFunc(d.gateways, func(r *relay) bool { return r.lies })
}

// checkLasting returns an error if a scenario of real processes has parts that only the cluster of one run can have.
// Those of a simulation are left out of a cluster, like its faults.
func checkLasting(s *scenario.Scenario) error {
	if s.Mode != scenario.Sim && (s.Gateways != nil || len(s.Adversaries) > 0) {
		return exit.Errorf(exit.Usage, "a persistent cluster supports neither gateways nor adversaries; remove them, or run the scenario on a temporary cluster: edgebft sim --mode local")
	}
	return nil
}
