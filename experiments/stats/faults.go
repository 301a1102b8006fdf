// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/faultmodel"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// toleratedFaults describes the faults that each fault model tolerates.
var toleratedFaults = map[protocols.FaultModel]string{
	protocols.Crash:      "crashes only",
	protocols.CrossFault: "Byzantine replicas unless the network fails, too",
	protocols.Byzantine:  "Byzantine replicas whatever the network does",
}

// faultModel returns the short name of the fault model of a group's protocol, or "" if the catalog lacks it.
func faultModel(c *scenario.Catalog, g *Group) string {
	if c == nil {
		return ""
	}
	e, instances, err := c.Select(g.Scenario.Selection())
	if err != nil {
		return ""
	}
	names := map[protocols.FaultModel]string{
		protocols.Crash: "CFT", protocols.CrossFault: "XFT", protocols.Byzantine: "BFT",
	}
	return names[faultmodel.Of(c.Registry, e, instances)]
}

// FaultNote lists the faults that the compared protocols tolerate, because a weaker fault model is one reason for being
// faster. It returns "" if all have the same fault model. The callback rename, if not nil, maps a protocol name to its
// display name. Protocols that are not in the catalog are omitted.
func FaultNote(c *scenario.Catalog, groups []*Group, rename func(string) string) string {
	names := map[protocols.FaultModel][]string{}
	for _, g := range groups {
		e, instances, err := c.Select(g.Scenario.Selection())
		if err != nil {
			continue
		}
		name := e.Name
		if rename != nil {
			name = rename(name)
		}
		model := faultmodel.Of(c.Registry, e, instances)
		if !slices.Contains(names[model], name) {
			names[model] = append(names[model], name)
		}
	}
	if len(names) < 2 {
		return ""
	}
	var parts []string
	for _, m := range []protocols.FaultModel{protocols.Crash, protocols.CrossFault, protocols.Byzantine} {
		if list := names[m]; len(list) > 0 {
			sort.Strings(list)
			parts = append(parts, toleratedFaults[m]+" ("+strings.Join(list, ", ")+")")
		}
	}
	return "The protocols do not tolerate the same faults: " + strings.Join(parts, "; ") + "."
}
