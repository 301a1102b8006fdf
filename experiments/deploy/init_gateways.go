// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/mix"
)

// createClientHostIdentities creates the directories of the client hosts. The client that advances ledger time gets the
// last host to itself.
func createClientHostIdentities(a *nettcp.Authority, dir string, c *node.Cluster, o InitOptions) error {
	first := protocols.FirstClient
	for i, count := range append(o.Scenario.Spread(), 1) {
		g, err := grantClientRanges(a, []string{filepath.Join(dir, ClientsName(i))}, first, count, o)
		if err != nil {
			return err
		}
		c.Clients, first = append(c.Clients, g...), first+protocols.NodeID(count)
	}
	return nil
}

// createGatewayIdentities creates the keys and the directory of one gateway or portal for each of the given endpoints.
func createGatewayIdentities(a *nettcp.Authority, dir string, c *node.Cluster, places []endpoint, o InitOptions) error {
	for i, at := range places {
		ids := o.Scenario.GatewayIDs(i)
		n := &node.Node{Node: int64(ids[0]), Fsync: "off", Log: o.Log, Metrics: at.metricsAddress}
		who, err := newProcessIdentity(n.Node, len(ids))
		if err != nil {
			return err
		}
		m, err := createNodeDir(a, filepath.Join(dir, GatewayName(i)), n, who, o)
		if err != nil {
			return err
		}
		c.Gateways = append(c.Gateways, node.Replica{Address: at.nodeAddress, TLS: m.TLS, Verify: m.Public.Verify, Agree: m.Public.Agree})
	}
	return nil
}

// installerKeyFile holds the private key that enrols real devices in a test cluster with portals.
const installerKeyFile = "installer.key"

// writeInstallerKey creates installerKeyFile if the workload has an installer account, which enrols real devices.
func writeInstallerKey(dir string, s *scenario.Scenario) error {
	if s.Spec().Own != nil || s.Workload.Options.Values["persistent"] == 0 {
		return nil
	}
	return os.WriteFile(filepath.Join(dir, installerKeyFile), fmt.Appendf(nil, "%x\n", mix.InstallerSeed()), 0o600)
}

// checkPersistentClusterSupport rejects a scenario with features that a persistent cluster does not support.
// Adversaries are accepted if the scenario's mode is "sim". Like the faults and the load, they then describe the
// simulated experiment, not the system to deploy.
func checkPersistentClusterSupport(s *scenario.Scenario) error {
	switch gateways := s.Gateways != nil && !s.Gateways.Options().Portals; {
	case s.Mode != scenario.Sim && (gateways || len(s.Adversaries) > 0):
		return exit.Errorf(exit.Usage, "a persistent cluster supports neither gateways nor adversaries; remove them, write gateways.mode: portal, or run the scenario on a temporary cluster: edgebft sim --mode local")
	case gateways:
		return exit.Errorf(exit.Usage, "gateways: mode %s cannot be deployed, and the cluster would behave differently "+
			"without it; simulate gateways.mode: portal, or remove gateways", s.Gateways.Mode)
	}
	if s.Spec().Own == nil && s.Workload.Options.Set["start"] == "steady" {
		return exit.Errorf(exit.Usage, "workload.options.start: a steady start serves only one load, so a persistent "+
			"cluster cannot use it; write start: cold, or run the scenario on a temporary cluster: edgebft sim --mode local")
	}
	return nil
}
