// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Group holds the repetitions of one configuration: records that differ in the
// seed only.
type Group struct {
	Run      string
	Axes     []scenario.Axis // without the seed
	Scenario *scenario.Scenario
	Records  []*store.Record

	configKey string // the model version and the scenario, without its seed
	// sharedRadioCount is the number of radios that the devices share, or 0 if they share none. It is the same at every
	// load of a curve.
	sharedRadioCount int
}

// Groups groups the repetitions of each configuration, in the order of store.Order. It omits records that no figure may
// use: invalid records, records with no result, and records whose adaptive window ended without a usable value, for
// example in a trend. A run that violated safety is always kept, so that the violation is reported; see Usable.
func Groups(records []*store.Record) ([]*Group, error) {
	sorted := withoutRepeatedProbes(records)
	store.Order(sorted)
	var out []*Group
	byKey := map[string]*Group{}
	seen := map[string]*Group{}   // keyed by the manifest's text, to avoid parsing it again
	copies := map[[2]string]int{} // by run and cell
	for _, r := range sorted {
		if r.Result == nil || r.State() == result.Invalid || isUnusable(r) && r.State() != result.Violated {
			continue
		}
		text, err := configKeyWithoutSeed(r.Manifest)
		if err != nil {
			return nil, err
		}
		// If two variants of one run share a cell, that cell belongs to two groups.
		at := [2]string{r.Manifest.Run, r.Manifest.Cell}
		nth := strconv.Itoa(copies[at])
		copies[at]++
		model := fmt.Sprintf(" model %d ", r.Manifest.ModelVersion)
		text += model + nth
		if g := seen[text]; g != nil {
			g.Records = append(g.Records, r)
			continue
		}
		s, err := scenario.Parse(r.Dir+"/"+store.ManifestFile, r.Manifest.Scenario)
		if err != nil {
			return nil, err
		}
		if s.Federation != nil { // with one_cluster, the scenario has the size of a site, so use the result's n and f
			s.N, s.F = r.Result.N, r.Result.F
		}
		same := *s
		same.Seed = 0
		// Ignore the window's lengths when grouping, because the search may have chosen different lengths for each seed.
		if s.Window.Precision > 0 && isClientSearch(r.Manifest.Axes) {
			same.Window = scenario.Window{Precision: s.Window.Precision, Metric: s.Window.Metric}
			for _, a := range r.Manifest.Axes {
				if isUnderPath(a.Path, "window", "duration", suite.Variant) {
					same.Name += " " + a.Value
				}
			}
		}
		canonical, err := same.MarshalJSON()
		if err != nil {
			return nil, err
		}
		key := r.Manifest.Run + "\x00" + string(canonical) + model + nth
		g := byKey[key]
		if g == nil {
			g = &Group{Run: r.Manifest.Run, Scenario: s, configKey: string(canonical) + model}
			for _, a := range r.Manifest.Axes {
				if a.Path != "seed" {
					g.Axes = append(g.Axes, a)
				}
			}
			byKey[key] = g
			out = append(out, g)
		}
		seen[text] = g
		g.Records = append(g.Records, r)
	}
	setSharedRadioCounts(out)
	return out, nil
}

// withoutRepeatedProbes returns a copy of the records. It omits each probe (a run at one load of a search) that the
// search repeated with a longer window.
func withoutRepeatedProbes(records []*store.Record) []*store.Record {
	key := func(m *store.Manifest) string { return fmt.Sprint(m.Run, m.Axes, m.Seed, m.ModelVersion) }
	probe := func(r *store.Record) bool { return r.Result != nil && isClientSearch(r.Manifest.Axes) }
	longest := map[string]result.Seconds{}
	for _, r := range records {
		if probe(r) {
			longest[key(r.Manifest)] = max(longest[key(r.Manifest)], r.Result.DurationS)
		}
	}
	return slices.DeleteFunc(slices.Clone(records), func(r *store.Record) bool {
		return probe(r) && r.Result.DurationS < longest[key(r.Manifest)]
	})
}

// isClientSearch reports whether the axis values belong to a probe of a search over the number of clients, which a
// suite requests with "clients: [auto]".
func isClientSearch(axes []scenario.Axis) bool {
	return slices.ContainsFunc(axes, func(a scenario.Axis) bool {
		return a.Path == "clients" && isProbe(a)
	})
}

// configKeyWithoutSeed returns the run name and the recorded scenario of a cell, without the seed. Repetitions give the
// same text if the same program version wrote them.
func configKeyWithoutSeed(m *store.Manifest) (string, error) {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(m.Scenario, &keys); err != nil {
		return "", err
	}
	delete(keys, "seed")
	text, err := json.Marshal(keys)
	return m.Run + "\x00" + string(text), err
}

// Select returns the groups that match.
func Select(groups []*Group, m suite.Match) []*Group {
	var out []*Group
	for _, g := range groups {
		if g.matches(m) {
			out = append(out, g)
		}
	}
	return out
}

// Value returns the group's value on a suite axis, or a plain field of its scenario. If a search chose the rate, Value
// returns the chosen rate.
func (g *Group) Value(path string) string {
	for _, a := range g.Axes {
		if a.Path == path {
			return strings.TrimPrefix(a.Value, "auto:")
		}
	}
	switch path {
	case "run":
		return g.Run
	case radiosKey:
		return g.radiosMatchValue()
	case "seed":
		return "" // a group covers all seeds
	case "workload.rate":
		if g.Scenario.Workload.Rate == 0 {
			return "" // a closed loop has no rate
		}
		return g.Scenario.Workload.Rate.String()
	}
	return suite.Field(path, g.Scenario)
}

// Label returns the group's values on the suite's axes as text.
func (g *Group) Label() string {
	c := suite.Cell{Run: g.Run, Axes: g.Axes, Scenario: g.Scenario}
	return c.Label()
}

// Values returns a metric of every run, in the order of the seeds.
func (g *Group) Values(m Metric) []float64 {
	var out []float64
	for _, r := range g.Records {
		if v, ok := m.valueIfUsable(r); ok {
			out = append(out, v)
		}
	}
	return out
}

// BySeed returns a metric of every run by its seed.
func (g *Group) BySeed(m Metric) map[int64]float64 {
	out := map[int64]float64{}
	for _, r := range g.Records {
		if v, ok := m.valueIfUsable(r); ok {
			out[r.Manifest.Seed] = v
		}
	}
	return out
}

// Saturated reports whether more than half of the runs were saturated.
func (g *Group) Saturated() bool {
	n := 0
	for _, r := range g.Records {
		if r.Result.Steady.Saturated {
			n++
		}
	}
	return 2*n > len(g.Records)
}

// Revisions returns the sorted code revisions that produced the groups. Figures refuse to mix revisions unless the user
// allows it.
func Revisions(groups []*Group) []string {
	seen := map[string]bool{}
	var out []string
	for _, g := range groups {
		for _, r := range g.Records {
			if v := r.Manifest.Revision.String(); !seen[v] {
				seen[v] = true
				out = append(out, v)
			}
		}
	}
	sort.Strings(out)
	return out
}
