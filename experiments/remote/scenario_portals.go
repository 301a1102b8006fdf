// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
)

// portalIdentities lists the portals of a marketplace, or those of a test cluster's scenario.
func portalIdentities(c *node.Cluster) (list []node.ClientIdentity) {
	name := deploy.PortalName
	if cluster.HasScenarioPortals(c) {
		name = deploy.GatewayName
	}
	for i, g := range cluster.PortalGrants(c) {
		list = append(list, node.ClientIdentity{Name: name(i), Grant: g, Revoked: c.CheckIdentity(g.First) != nil})
	}
	return list
}

// scenarioPortalMachines puts portal i on the machine of replica i, or of the replica that replaced replica i at the
// same address.
func scenarioPortalMachines(c *node.Cluster, o *Options) (all []*machine, err error) {
	if len(o.Portals) > 0 {
		return nil, exit.Errorf(exit.Usage, "the portals of a test cluster run on the first replicas' hosts; omit --portals")
	}
	replicas, err := replicaMachines(c, o)
	for i, x := range portalIdentities(c) {
		if k := slices.IndexFunc(replicas, func(m *machine) bool { return m.address == c.Replicas[i].Address }); k >= 0 {
			all = append(all, o.portalAt(c, &x, replicas[k].Destination))
		}
	}
	return all, err
}
