// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/result"
)

// profilesOf returns the result's entries for the CPU profiles that the run used.
func profilesOf(c *assembly.Costs) []result.Profile {
	list := make([]result.Profile, 0, len(c.Used))
	for i, p := range c.Used {
		list = append(list, result.Profile{Name: p.Name, Hash: p.Hash, Origin: p.Origin, Assumed: append([]string{}, p.Assumed...), ClientsOnly: i >= c.Replicas})
	}
	return list
}

// cpuCostLabels reports which CPU costs of replicas are measured, and which are assumed.
func cpuCostLabels(c *assembly.Costs) []string {
	var list []string
	for _, p := range c.Used[:c.Replicas] {
		switch {
		case p.Origin != "measured":
			list = append(list, "CPU costs of "+p.Name+" "+p.Origin)
		case len(p.Assumed) > 0:
			list = append(list, "CPU costs of "+p.Name+" partly measured, partly assumed")
		}
	}
	return list
}
