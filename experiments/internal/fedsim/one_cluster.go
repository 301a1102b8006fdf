// SPDX-License-Identifier: Apache-2.0

package fedsim

import (
	"sort"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// LocalDevices returns the device constructor (Crew.Device) for the single-cluster baseline (Federation.OneCluster).
// Each device prefers its own site's portal.
func LocalDevices(cluster *scenario.Scenario, c *gateway.Config) func(protocols.NodeID) protocols.Client {
	hosts := cluster.ClientProcesses()
	return func(id protocols.NodeID) protocols.Client {
		host := sort.Search(len(hosts), func(i int) bool { return hosts[i].First > int(id-protocols.FirstClient) }) - 1
		return portalsim.NewDeviceAt(c, host%c.Count)
	}
}

// CutUplinks injects the uplink outages of a scenario's federation into its assembled single-cluster baseline.
func CutUplinks(s *scenario.Scenario, cluster *assembly.Assembly) error {
	nodes := make(map[int][]protocols.NodeID)
	add := func(i int, ids ...protocols.NodeID) { // hosts are placed round-robin
		site := 1 + i%s.Federation.Sites
		nodes[site] = append(nodes[site], ids...)
	}
	for i := range cluster.Scenario.Machines() {
		if add(i, protocols.NodeID(i)); i < cluster.Scenario.N {
			add(i, protocols.FirstAgent+protocols.NodeID(i)) // the replica's clock agent
		}
	}
	if cluster.Scenario.Gateways == nil {
		add(0, cluster.Collector())
	}
	for i := range cluster.Scenario.Gateways.Options().Count {
		add(i, cluster.Scenario.GatewayIDs(i)[0])
	}
	for i, p := range cluster.Scenario.ClientProcesses() {
		add(i, protocols.FirstClient+protocols.NodeID(p.First))
	}
	return injectOutages(cluster.Sim, outagesOf(s), func(site int) []protocols.NodeID { return nodes[site] })
}
