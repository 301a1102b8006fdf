// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/workloads"
	"go.yaml.in/yaml/v3"
)

const portalsPath = "portals"

// adaptToShape rewrites assignments that contradict the radios or portals of the suite's base.
func (s *Suite) adaptToShape(assignments []string) (adapted []string) {
	base := child(s.doc.Root, "base")
	if hasKey(base, portalsPath) && slices.ContainsFunc(assignments, excludesPortals) {
		adapted = []string{portalsPath + "=0"} // a later assignment replaces it
	}
	for _, a := range assignments {
		// Use radios, which unlike client_hosts may exceed the number of devices at light loads.
		if hosts, ok := strings.CutPrefix(a, "client_hosts="); ok && hasKey(base, "radios") {
			a = "radios=" + hosts
		}
		adapted = append(adapted, a)
	}
	return adapted
}

// excludesPortals reports whether an assignment sets a block length or a workload that portals cannot serve.
func excludesPortals(assignment string) bool {
	doc := strict.New("")
	if doc.Override(assignment) != nil { // parseOverride reports it
		return false
	}
	anyValue := func(section, key string, is func(*yaml.Node) bool) bool {
		n := child(child(doc.Root, section), key)
		return n.Value != "" && is(n) || slices.ContainsFunc(n.Content, is)
	}
	lacksLedger := func(n *yaml.Node) bool {
		return !slices.ContainsFunc(workloads.Apps(), func(a workloads.App) bool { return a.Ledger && a.Name == n.Value })
	}
	return anyValue("workload", "app", lacksLedger) ||
		anyValue("options", scenario.BlockOption, func(n *yaml.Node) bool { return n.Value != "1" })
}

// skipsRun reports whether the override leaves a run unchanged. A run with portals: 0 never gets portals, and
// clients=auto does not apply to an open loop with a fixed number of devices.
func (o *override) skipsRun(run *yaml.Node) bool {
	switch set := child(run, "set"); o.key {
	case portalsPath:
		return child(set, portalsPath).Value == "0"
	case clientsPath:
		return slices.Contains(o.values, "auto") && hasKey(set, "interval") &&
			(hasKey(set, "devices") || hasKey(set, clientsPath))
	}
	return false
}
