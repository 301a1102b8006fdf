// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// maxLoadCycle is the longest period of a cyclic arrival rate that the measurement windows are extended to cover. The
// suite has many runs, so longer windows would make it too slow.
const maxLoadCycle = time.Minute

// CoveringSuite is like [Suite], but makes the measurement windows long enough to cover the periodic variation of the
// workload and the topology. If the arrival rate varies too slowly for that, Poisson arrivals are used instead, and the
// returned note says so.
func CoveringSuite(c *scenario.Catalog, n *Need, candidates []Candidate) (text []byte, note string, err error) {
	type m = map[string]any
	file := suiteFile(n, candidates)
	base := file["base"].(m)
	s, err := resolveBaseScenario(c, n.Name, base)
	if err != nil {
		return nil, "", err
	}
	if v := cycles.Of(s); v.Bursty || v.SingleWave || v.Load > maxLoadCycle {
		note = fmt.Sprintf("%s is measured with Poisson arrivals, without the peaks of its own arrivals (%s); "+
			"give the peak rate as the expected load", n.Workload, s.Workload.Arrivals)
		base["workload"].(m)["arrivals"] = arrival.Poisson
		if s, err = resolveBaseScenario(c, n.Name, base); err != nil {
			return nil, "", err
		}
	}
	windows := []m{base["window"].(m)}
	for _, run := range file["runs"].([]m) {
		windows = append(windows, run["set"].(m)["window"].(m))
	}
	for _, window := range windows {
		length, err := strict.ParseDuration(window["measure"].(string))
		if err != nil {
			return nil, "", err
		}
		covering, err := cycles.Of(s).Cover(scenario.Window{Measure: strict.Duration(length)}, 1)
		if err != nil {
			return nil, "", err
		}
		window["measure"] = covering.Measure.String()
	}
	text, err = yaml.Marshal(file)
	return text, note, err
}

func resolveBaseScenario(c *scenario.Catalog, name string, base map[string]any) (*scenario.Scenario, error) {
	text, err := yaml.Marshal(base)
	if err != nil {
		return nil, err
	}
	s, err := scenario.Parse(name, text)
	if err != nil {
		return nil, err
	}
	return s, s.Resolve(c)
}
