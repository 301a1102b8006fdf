// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// Pair is the same configuration in two sets of results.
type Pair struct{ A, B *Group }

// Difference is a scenario or manifest key with its sorted values in each of two sets. An omitted key has the value "".
type Difference struct {
	Key  string
	A, B []string
}

// Matching pairs the configurations of two sets of results.
type Matching struct {
	Pairs []Pair
	// The field Apart lists the keys that the pairing ignored, because their values differ between the two sets.
	Apart        []Difference
	OnlyA, OnlyB []*Group
}

// Match pairs the configurations of a and b that have the same scenario, ignoring keys for which a and b have no value
// in common. If that gives no pair, it also ignores the key whose removal gives the most pairs, such as n for protocols
// that need different numbers of replicas. Each configuration is in at most one pair.
func Match(a, b []*Group) Matching {
	flat := map[*Group]map[string]string{}
	for _, g := range append(slices.Clone(a), b...) {
		flat[g] = flattenScenario(g)
	}
	differ := Differences(keysOfGroups(a, flat), keysOfGroups(b, flat))
	var fixed, varying []string
	apart := map[string]Difference{}
	for _, d := range differ {
		apart[d.Key] = d
		common := slices.ContainsFunc(d.A, func(v string) bool { return slices.Contains(d.B, v) })
		switch {
		case common:
		case len(d.A) == 1 && len(d.B) == 1:
			fixed = append(fixed, d.Key)
		default:
			varying = append(varying, d.Key)
		}
	}
	without := append(slices.Clone(fixed), varying...)
	pairs := pairUp(a, b, flat, without)
	if pairs == nil && len(varying) > 0 {
		without = fixed
		pairs = pairUp(a, b, flat, without)
	}
	if pairs == nil {
		tried := without
		for _, d := range differ {
			if slices.Contains(tried, d.Key) {
				continue
			}
			more := append(slices.Clone(tried), d.Key)
			if p := pairUp(a, b, flat, more); len(p) > len(pairs) {
				pairs, without = p, more
			}
		}
	}
	// If some configurations are still unpaired, retry without comparing the derived timeouts. These timeouts depend on
	// the model and the topology, so they may differ for only some configurations.
	if len(pairs) < min(len(a), len(b)) {
		more, both := slices.Clone(fixed), slices.Concat(a, b)
		for _, d := range differ {
			derived := func(g *Group) bool { r := g.Records[0].Result; return r != nil && r.Derived[d.Key] != "" }
			if !slices.Contains(more, d.Key) && slices.ContainsFunc(both, derived) {
				more = append(more, d.Key)
			}
		}
		if p := pairUp(a, b, flat, more); len(p) > len(pairs) {
			pairs, without = p, more
		}
	}
	m := Matching{Pairs: pairs}
	sort.Strings(without)
	for _, key := range without {
		m.Apart = append(m.Apart, apart[key])
	}
	unpaired := func(all []*Group, side func(Pair) *Group) (out []*Group) {
		for _, g := range all {
			if !slices.ContainsFunc(pairs, func(p Pair) bool { return side(p) == g || sameSearch(side(p), g) }) {
				out = append(out, g)
			}
		}
		return out
	}
	m.OnlyA, m.OnlyB = unpaired(a, func(p Pair) *Group { return p.A }), unpaired(b, func(p Pair) *Group { return p.B })
	return m
}

// sameSearch reports whether two groups belong to the same search over the number of clients. Two sets of results may
// have probed different loads in the same search.
func sameSearch(a, b *Group) bool {
	return a.Run == b.Run && isClientSearch(a.Axes) && isClientSearch(b.Axes) &&
		slices.EqualFunc(a.Axes, b.Axes, func(x, y scenario.Axis) bool { return x == y || x.Path == "clients" })
}

// flattenScenario flattens the scenario of a group into a map by key, and adds the content hashes of its files.
func flattenScenario(g *Group) map[string]string {
	r := g.Records[0]
	out := map[string]string{"run": g.Run}
	for key, v := range r.Manifest.Flat() {
		if key, ok := strings.CutPrefix(key, "scenario."); ok && key != "seed" {
			out[key] = v
		}
	}
	if isClientSearch(g.Axes) && g.Scenario.Window.Precision > 0 { // the search chose the window
		maps.DeleteFunc(out, func(key, _ string) bool { return isUnderPath(key, "window") })
		for _, a := range g.Axes {
			if isUnderPath(a.Path, "window", "duration") {
				out[a.Path] = a.Value
			}
		}
	}
	for key, name := range map[string]string{"topology (content)": store.TopologyInput, "costs (content)": store.CostsInput} {
		if r.Has(name) {
			out[key] = r.Files()[name][:12]
		}
	}
	return out
}

func keysOfGroups(groups []*Group, flat map[*Group]map[string]string) []map[string]string {
	out := make([]map[string]string, len(groups))
	for i, g := range groups {
		out[i] = flat[g]
	}
	return out
}

// Differences returns the keys that do not have the same values on both sides, in ascending
// order.
func Differences(a, b []map[string]string) []Difference {
	keys := map[string]bool{}
	for _, m := range append(slices.Clone(a), b...) {
		for k := range m {
			keys[k] = true
		}
	}
	distinct := func(side []map[string]string, key string) []string {
		seen := map[string]bool{}
		for _, m := range side {
			seen[m[key]] = true
		}
		return sortedKeys(seen)
	}
	var out []Difference
	for _, key := range sortedKeys(keys) {
		d := Difference{key, distinct(a, key), distinct(b, key)}
		if !slices.Equal(d.A, d.B) {
			out = append(out, d)
		}
	}
	return out
}

func sortedKeys(set map[string]bool) []string {
	out := make([]string, 0, len(set))
	for k := range set {
		out = append(out, k)
	}
	sort.Strings(out)
	return out
}

// pairUp pairs the groups of a and b that have equal scenarios, ignoring the keys that the parameter "without" lists.
// The pairs are in the order of a. It returns nil if it finds no pair, or if the pairing is ambiguous.
func pairUp(a, b []*Group, flat map[*Group]map[string]string, without []string) []Pair {
	index := func(groups []*Group) map[string]*Group {
		out := map[string]*Group{}
		for _, g := range groups {
			var key strings.Builder
			names := map[string]bool{}
			for k, v := range flat[g] {
				names[k] = v != "" && !slices.Contains(without, k)
			}
			for _, k := range sortedKeys(names) {
				if names[k] {
					key.WriteString(k + "\x00" + flat[g][k] + "\x00")
				}
			}
			if out[key.String()] != nil {
				return nil
			}
			out[key.String()] = g
		}
		return out
	}
	ia, ib := index(a), index(b)
	partner := map[*Group]*Group{}
	for k, g := range ia {
		partner[g] = ib[k]
	}
	var out []Pair
	for _, g := range a {
		if partner[g] != nil {
			out = append(out, Pair{g, partner[g]})
		}
	}
	return out
}

// SameTraces reports whether both sides have at least one seed in common, and each common seed gave the same trace. The
// sides are then identical, not just statistically indistinguishable.
func (p Pair) SameTraces() bool {
	traces := map[int64]string{}
	for _, r := range p.A.Records {
		traces[r.Manifest.Seed] = r.Manifest.TraceHash
	}
	common := 0
	for _, r := range p.B.Records {
		if t, ok := traces[r.Manifest.Seed]; ok {
			if t == "" || t != r.Manifest.TraceHash {
				return false
			}
			common++
		}
	}
	return common > 0
}

// Label describes the configuration by the axis values of p.A. It omits the keys of the given differences.
func (p Pair) Label(without []Difference) string {
	g := *p.A
	if slices.ContainsFunc(without, func(d Difference) bool { return d.Key == "run" }) {
		g.Run = ""
	}
	g.Axes = nil
	for _, a := range p.A.Axes {
		if !slices.ContainsFunc(without, func(d Difference) bool { return d.Key == a.Path }) {
			g.Axes = append(g.Axes, a)
		}
	}
	if g.Run == "" && len(g.Axes) == 0 {
		return "all"
	}
	return g.Label()
}
