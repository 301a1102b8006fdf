// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// takeRelayEndpoints returns the endpoints of the cluster's initial relays, and removes their hosts from o.Hosts.
func (o *InitOptions) takeRelayEndpoints() ([]endpoint, error) {
	s, count := o.Scenario, o.Relays
	if s.Gossip.Tiered() {
		count = s.Gossip.Nodes
	}
	switch {
	case count == 0:
		return nil, nil
	case o.Relays != 0 && s.Gossip != nil:
		return nil, errors.New("the scenario's gossip already defines the nodes; omit either the gossip or --relays")
	case count < 0 || count > enrol.MaxRelays:
		return nil, fmt.Errorf("%d relays requested; the allowed range is 0 to %d", count, enrol.MaxRelays)
	case !s.Certifies():
		return nil, checkCertifiesBlocks(s)
	case s.Options.Resolved.Int(scenario.BlockOption) == 0:
		return nil, errors.New("options.block is 0, which disables the certificates that relays need; set it to 1 or more")
	case len(o.Hosts) > 0 && s.Gossip != nil:
		return nil, errors.New("gossip members can run on this machine only; omit either the hosts or the gossip")
	case len(o.Hosts) > 0:
		return o.remoteRelayEndpoints()
	}
	relays := InitOptions{Scenario: &scenario.Scenario{N: count}, Host: o.Host, reservedPorts: o.reservedPorts}
	if o.Port != 0 {
		relays.Port = o.Port + 2*(s.N+o.gatewayCount())
	}
	return allocateEndpoints(relays)
}

func (o *InitOptions) remoteRelayEndpoints() (places []endpoint, err error) {
	n := o.Scenario.N
	if len(o.Hosts) != n+o.Relays {
		return nil, fmt.Errorf("%d hosts for %d replicas and %d relays; give one for each, the replicas first",
			len(o.Hosts), n, o.Relays)
	}
	hosts := o.Hosts[n:]
	o.Hosts = o.Hosts[:n]
	replicas, err := allocateEndpoints(*o)
	if err != nil {
		return nil, err
	}
	taken := make(addressOwners)
	for i, at := range replicas {
		taken[at.nodeAddress], taken[at.metricsAddress] = ReplicaName(i), ReplicaName(i)
	}
	for slot, host := range hosts {
		at, err := parseRelayEndpoint(host)
		if err == nil {
			err = taken.claim(relayName(slot), at)
		}
		if err != nil {
			return nil, err
		}
		places = append(places, at)
	}
	return places, nil
}

// initRelays creates the directories of the cluster's initial relays and lists them in c.
func initRelays(a *nettcp.Authority, dir string, c *node.Cluster, places []endpoint, o InitOptions) error {
	var relays []enrol.Relay
	for slot, at := range places {
		n := &node.Node{Node: int64(enrol.RelayID(slot)), Fsync: "always", Log: o.Log, Metrics: at.metricsAddress}
		if o.temporary {
			n.Log = measurementLogLevel
		}
		who, err := newProcessIdentity(n.Node, enrol.RelayIDs)
		if err != nil {
			return err
		}
		m, err := createNodeDir(a, filepath.Join(dir, relayName(slot)), n, who, o)
		if err != nil {
			return err
		}
		r := node.Replica{Address: at.nodeAddress, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree}
		c.Relays, relays = append(c.Relays, r), append(relays, enrol.Relay{Address: at.nodeAddress})
	}
	if g := o.Scenario.Gossip; g.Tiered() {
		c.RelayRound = g.Round
	} else if len(relays) > 0 {
		c.RelayRound = strict.Duration(defaultGossipRound(relays, c.TopologyFile != ""))
	}
	return nil
}

// initLeaves writes the files of the scenario's leaves, once all other files of the cluster exist.
func initLeaves(a *nettcp.Authority, dir string, founded node.Cluster, o InitOptions) error {
	if !o.Scenario.Gossip.Tiered() {
		return nil
	}
	founded.Dir = dir
	c := &Cluster{Cluster: &founded}
	names := []string{node.ClusterFile, c.Scenario, c.Authority, c.TopologyFile}
	if o.Scenario.Workload.TraceFile != nil {
		names = append(names, node.TraceFile)
	}
	files, err := c.readPublicFiles(names)
	used := make(map[protocols.NodeID]bool)
	for i := 0; i < o.Scenario.Gossip.Leaves && err == nil; i++ {
		leaf := newLeaf(leafName(i), used)
		leaf.Files = files
		err = c.issueLeaf(a, leaf, o.Now)
	}
	return err
}
