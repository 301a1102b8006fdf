// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/cluster/portalkey"
)

// These lists classify scenario keys for comparisons. A key that is in no list is a test condition, and results are
// compared only if all their conditions are equal. A newly added scenario key is therefore a condition by default.
var (
	// systemKeys describe the system under test.
	systemKeys = []string{"protocol", "compose", "options", "gateways", "federation.hub.options"}
	// variedKeys are varied within a comparison: load, size, faults and attacks.
	variedKeys = []string{
		"clients", "client_hosts", "workload.rate", "workload.outstanding", "workload.think", "workload.pauses",
		"n", "f", "hosts", "faults", "adversaries", "beyond_f",
	}
	// measurementKeys only control how a run is measured. They are ignored unless the suite uses them as an axis.
	measurementKeys = []string{
		"run", "name", "timing", "window", "checks", "trace", "explain", "workload.timeout", "gateways.patience",
	}
)

// accessKey and radiosKey are derived conditions, which describe how devices reach the replicas (result.Shape). Results
// that differ in these conditions are ranked separately.
const accessKey, radiosKey = "access", "radios"

// isUnderPath reports whether key equals one of paths or is nested below it.
func isUnderPath(key string, paths ...string) bool {
	return slices.ContainsFunc(paths, func(p string) bool {
		rest, ok := strings.CutPrefix(key, p)
		return ok && (rest == "" || strings.ContainsAny(rest[:1], ".[ "))
	})
}

// setup is the scenario of a group, split into the system under test and the conditions.
type setup struct {
	*Group
	// system identifies a row of a comparison.
	system     string
	conditions map[string]string
}

// splitIntoSetups splits the scenario keys of each group into two sets: the system under test, and the test conditions.
// Tuned and derived values are dropped, because they follow from other keys. If the parameter "by" is the name of an
// axis, that axis identifies the system, and the keys in systemKeys count as conditions.
func splitIntoSetups(t *suite.Tuning, by string, groups []*Group) []setup {
	by = portalkey.Recorded(by)
	derived := map[string]bool{}
	for _, g := range groups {
		for key := range g.Records[0].Result.Derived {
			// If one group derived this key, ignore the key in all groups, because all scenarios record it. Options are the
			// exception: a scenario records an option only if it was set or derived.
			derived[key] = !isUnderPath(key, "options", "workload.options")
		}
	}
	var out []setup
	for _, g := range groups {
		system, conditions := map[string]string{}, map[string]string{}
		for key, value := range flattenScenario(g) {
			_, own := g.Records[0].Result.Derived[key]
			axis := slices.ContainsFunc(g.Axes, func(a scenario.Axis) bool { return portalkey.Recorded(a.Path) == key })
			switch {
			case isUnderPath(key, variedKeys...), !axis && (own || derived[key] || isUnderPath(key, measurementKeys...)):
			case key == scenario.EdgeKey && !g.Scenario.Edge(): // the same as omitting the option
			case !axis && key != scenario.EdgeKey && g.isTuned(t, key, value):
			case by == "" && key == "gateways.count" && g.Scenario.Gateways.Options().Portals: // part of accessKey
			case key == "gateways.place" && !axis && g.Scenario.Gateways.Options().Portals:
				conditions[key] = value
			case by == "portals" && isUnderPath(key, "gateways", "options."+scenario.BlockOption):
			case by == "" && isUnderPath(key, systemKeys...):
				system[key] = value
			case by != "" && isUnderPath(key, by), by == "topology" && !axis && isUnderPath(key, "costs", "transport"):
			// Ignore the topology's content when comparing sites or uplinks, because both are written into the recorded
			// topology.
			case isUnderPath(by, "sites", "uplink") && key == "topology (content)":
			default:
				conditions[key] = value
			}
		}
		if by == "" && (g.Scenario.Gateways != nil || g.RadioUse() != "") {
			conditions[accessKey] = g.Entry()
		}
		if use := g.RadioUse(); use != "" && !isUnderPath(by, radiosKey, "client_hosts", "topology", "run") {
			conditions[radiosKey] = use
		}
		if named, ok := conditions["topology"]; ok && g.isSingleClusterBaseline() {
			conditions["topology"], conditions["boards of"] = g.usedTopology(), named
		}
		s := setup{Group: g, system: fmt.Sprint(system), conditions: conditions}
		if by != "" {
			if s.system = g.Value(by); s.system == "" {
				continue
			}
		}
		out = append(out, s)
	}
	return out
}

// isTuned reports whether a key of the group's scenario has its value from a tuned setting. t may be nil.
func (g *Group) isTuned(t *suite.Tuning, key, value string) bool {
	name, isOption := strings.CutPrefix(key, "options.")
	return t != nil && isOption && slices.ContainsFunc(t.Settings, func(s suite.Setting) bool {
		return s.Options[name] == value && s.Where.Matches(g.Run, g.Axes, g.Scenario)
	})
}

// groupBy divides a list by a key, and keeps the order in which the keys first occur.
func groupBy[T any](list []T, key func(T) string) [][]T {
	var parts [][]T
	at := map[string]int{}
	for _, x := range list {
		k := key(x)
		i, known := at[k]
		if !known {
			i, at[k], parts = len(parts), len(parts), append(parts, nil)
		}
		parts[i] = append(parts[i], x)
	}
	return parts
}

// systemName returns the name of the scorecard row for s. The name consists of the protocol, and of the variant and
// axis values that configure the system under test.
func systemName(s setup, all []setup) string {
	var axes []scenario.Axis
	for _, a := range s.Axes {
		if isUnderPath(a.Path, systemKeys...) {
			axes = append(axes, a)
		}
	}
	variant, setsSystem, setsProtocol := s.Value(suite.Variant), false, false
	for _, o := range all {
		differs := func(a scenario.Axis) bool { return o.Value(a.Path) != a.Value }
		if variant != "" && o.Run == s.Run && o.Value(suite.Variant) != variant && !slices.ContainsFunc(axes, differs) {
			setsSystem = setsSystem || o.system != s.system
			setsProtocol = setsProtocol || o.protocol() != s.protocol()
		}
	}
	var parts []string
	if !setsProtocol && !(setsSystem && strings.HasPrefix(variant, s.protocol())) {
		parts = append(parts, s.protocol())
	}
	if setsSystem {
		parts = append(parts, variant)
	}
	for _, a := range axes {
		if a.Path != "protocol" && a.Path != scenario.EdgeKey {
			parts = append(parts, display.AxisName(a.Path)+"="+a.Value)
		}
	}
	return display.WithEdge(strings.Join(parts, " "), s.Scenario.Edge())
}

// protocol is the name of the protocol or composition that ran.
func (g *Group) protocol() string { return g.Records[0].Result.Protocol }

// conditionTitles returns a title for each set of conditions: its workload, topology, loop and mode, followed by the
// keys that distinguish the set from other sets with the same title.
func conditionTitles(sets []map[string]string) []string {
	names := make([]string, len(sets))
	for i, c := range sets {
		names[i] = cmp.Or(c["workload.app"], "all workloads")
		if topology := c["topology"]; topology != "" {
			names[i] += " on " + topology
		}
		for _, key := range []string{radiosKey, accessKey} {
			if c[key] != "" {
				names[i] += ", " + c[key]
			}
		}
		if kind := c["workload.kind"]; kind != "" {
			names[i] += ", " + kind + " loop"
		}
		if mode := c["mode"]; mode != "" && mode != scenario.Sim {
			names[i] += ", mode " + mode
		}
	}
	titles := slices.Clone(names)
	for i, c := range sets {
		differ := map[string]bool{}
		for j, other := range sets {
			for key, value := range c {
				if names[j] == names[i] && other[key] != value {
					differ[key] = true
				}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(differ)) {
			// Mention a file's content hash only if the file names do not already distinguish the sets.
			if name, content := strings.CutSuffix(key, " (content)"); !content || !differ[name] {
				titles[i] += ", " + strings.TrimPrefix(key, "workload.") + " " + c[key]
			}
		}
	}
	return titles
}
