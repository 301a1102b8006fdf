// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
	"github.com/edgebft/edgebft/workloads"
	"go.yaml.in/yaml/v3"
)

const portalsPath = "portals"

// adaptToRadiosAndPortals rewrites the key=value overrides that conflict with the keys "radios" or "portals" in the
// suite's base scenario.
func (s *Suite) adaptToRadiosAndPortals(assignments []string) (adapted []string) {
	base := child(s.doc.Root, "base")
	hasPortals := hasKey(base, portalsPath) || hasKey(base, portalkey.Section)
	if hasPortals && slices.ContainsFunc(assignments, excludesPortals) {
		adapted = []string{portalsPath + "=0"} // comes first, so that the user's own "portals" value wins
	}
	for _, a := range assignments {
		// Set "radios" instead of "client_hosts". At light loads the value may exceed the number of devices, which only
		// "radios" allows.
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
	if doc.Override(assignment) != nil { // parseOverride reports the error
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

// skipsRun reports whether the override must not be applied to a run of the suite. An override of "portals" skips runs
// that set "portals: 0". The override "clients=auto" skips open-loop runs with a fixed number of devices.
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
