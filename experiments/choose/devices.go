// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/internal/capacity"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// deviceGrowthFactor is the factor by which an additional simulation raises the expected number of devices. A protocol
// that still meets the requirements in that simulation has a margin of ampleMargin.
const deviceGrowthFactor = 1 + ampleMargin

// resolveDevices validates the keys that describe devices, radios and portals, and fills in their defaults.
func (n *Need) resolveDevices(doc *strict.Document) error {
	if n.Devices == 0 {
		for _, key := range []string{"radios", "portals", "interval"} {
			if doc.HasKey(key) {
				return doc.Errorf(key, "%s needs the number of devices; add for example devices: 1000", key)
			}
		}
		return nil
	}
	for _, key := range []string{"rate", "clients"} {
		if doc.HasKey(key) {
			return doc.Errorf(key, "devices and interval determine the load; leave out %s", key)
		}
	}
	n.Interval = cmp.Or(n.Interval, strict.Duration(capacity.DefaultInterval))
	n.Radios = cmp.Or(n.Radios, capacity.MaxRadios(n.Nodes))
	n.Portals = cmp.Or(n.Portals, n.Survive+1)
	n.Rate = strict.Rate(n.capacityTrial().Rate(n.Devices) * 1e6)
	n.Tune = n.Tune && doc.HasKey("tune")
	if err := n.capacityTrial().Check(n.Devices); err != nil {
		return doc.Errorf("interval", "%v", err)
	}
	return nil
}

func (n *Need) capacityTrial() *capacity.Trial {
	return &capacity.Trial{
		Rule: capacity.NewRule("p99", n.Latency.Std()), F: n.Survive, Radios: n.Radios, Portals: n.Portals,
		Interval: n.Interval.Std(), SteadyStart: capacity.HasStories(n.Workload),
	}
}

// siteScenario returns the scenario keys for running candidate c with the devices, radios and portals that n describes.
func (n *Need) siteScenario(c *Candidate) map[string]any {
	workload := map[string]any{"app": n.Workload}
	if capacity.HasStories(n.Workload) {
		workload["options"] = map[string]any{"stories": true}
	}
	s := map[string]any{
		"protocol": c.Entry.Name, "f": n.Survive, "topology": n.Topology, "workload": workload,
		"devices": n.Devices, "radios": min(n.Radios, n.Devices), "portals": n.Portals, "interval": n.Interval.String(),
	}
	if n.Sites != nil {
		s["sites"] = n.Sites
	}
	if n.Costs != "" {
		s["costs"] = n.Costs
	}
	return s
}

// makePathsAbsolute makes the file paths in a scenario absolute. Relative paths would be interpreted relative to the
// scenario's own file, not to the working directory.
func makePathsAbsolute(s map[string]any) {
	for _, key := range []string{"topology", "costs"} {
		name, _ := s[key].(string)
		if info, err := os.Stat(name); err == nil && !info.IsDir() && strings.ContainsAny(name, "./") {
			if abs, err := filepath.Abs(name); err == nil {
				s[key] = abs
			}
		}
	}
}

// siteSuite returns a suite with three runs per candidate: without faults, with a crash, and with a crash and more
// devices.
func siteSuite(n *Need, candidates []Candidate) map[string]any {
	type m = map[string]any
	t, base := n.capacityTrial(), n.siteScenario(&candidates[0])
	base["window"] = m{"warmup": "2s", "measure": strict.Duration(3 * t.Period(n.Devices)).String(), "cooldown": "0s"}
	base["checks"] = m{"linearizability": false, "liveness": false}
	workload := base["workload"].(m)
	if workload["timeout"] = strict.Duration(t.Recovery).String(); t.SteadyStart {
		workload["options"].(m)["start"] = "steady"
	}
	matrix := m{"variant": variantKeysOf(candidates)}
	trial := func(name string, devices int) m {
		set := m{}
		for _, assignment := range t.Keys(devices) {
			key, text, _ := strings.Cut(assignment, "=")
			var value any
			_ = yaml.Unmarshal([]byte(text), &value) // Keys writes valid YAML
			set[key] = value
		}
		set["window"].(m)["measure"] = set["duration"]
		delete(set, "duration")
		return m{"name": name, "set": set, "matrix": maps.Clone(matrix)}
	}
	return m{
		"suite": n.Name, "base": base, "matrix": matrix,
		"doc":  fmt.Sprintf("which protocol serves %d devices on %s, so that %s", n.Devices, n.Topology, t.Describe()),
		"runs": []m{trial("crash", n.Devices), trial("growth", deviceGrowthFactor*n.Devices)}, "figures": commonFigures(),
	}
}

// checkSiteRequirements fills in m.Checks for a site with devices. A run passes or fails by the same rule as in
// "edgebft capacity".
func (m *Measured) checkSiteRequirements(n *Need, groups []*stats.Group) {
	t := n.capacityTrial()
	failure := func(run string) string {
		if r := resultOf(groups, run, m.Name); r != nil {
			return t.Failure(r)
		}
		return "no valid run with a crash"
	}
	latency := Check{What: "99th percentile", Unit: " ms", Asked: n.Latency.Std().Seconds() * 1000, Got: m.P99}
	if r := resultOf(groups, "crash", m.Name); r != nil && r.Recovery != nil {
		latency.Got = math.Max(m.P99, max(r.Recovery.BeforeMS.P99, r.Recovery.AfterMS.P99).Float())
	}
	if m.Failure = failure("crash"); m.Failure == "" {
		if m.Devices, m.Unbounded = n.Devices, failure("growth") == ""; m.Unbounded {
			m.Devices *= deviceGrowthFactor
		}
	}
	m.Peak = t.Rate(m.Devices)
	m.Checks = []Check{latency, {What: "devices", Asked: float64(n.Devices), Got: float64(m.Devices), Least: true}}
}

// SiteAdvice holds the conditions under which the advice applies, if the load was specified as a number of devices.
type SiteAdvice struct {
	Shape *result.Shape `json:"shape"`
	Rule  string        `json:"rule"`
	Notes []string      `json:"notes,omitempty"`
	// Trial holds scenario overrides. Applied to the scenario that [Cluster] writes, they reproduce the run with the
	// crash.
	Trial []string `json:"-"`
}

func newSiteAdvice(n *Need, best *Measured, groups []*stats.Group) *SiteAdvice {
	t := n.capacityTrial()
	a := &SiteAdvice{
		Shape: &result.Shape{Devices: n.Devices, Radios: min(n.Radios, n.Devices), Entry: "portal", Portals: n.Portals},
		Rule:  t.Describe(), Notes: t.Notes(max(n.Devices, best.Devices), n.Nodes), Trial: t.Keys(n.Devices),
	}
	if r := resultOf(groups, "crash", best.Name); r != nil {
		a.Shape, a.Notes = r.Shape, slices.Concat(a.Notes, capacity.Caveats(r))
	}
	return a
}

// resultOf returns the result of a candidate in a single-seed run of the suite, or nil if that result is not usable.
func resultOf(groups []*stats.Group, run, variant string) *result.Result {
	for _, g := range groupsOf(groups, run, variant) {
		if len(g.Records) > 0 {
			return g.Records[0].Result
		}
	}
	return nil
}
