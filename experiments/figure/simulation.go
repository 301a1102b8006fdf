// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

// kindsWithSimulation are the kinds of figure that show a simulation beside the measurements.
var kindsWithSimulation = []string{
	"tput-latency", "peak-n", "latency-n", "messages-n", "bytes-n", "metric-clients", "fault-timeline",
}

// simulatorErrorNote returns the caption's sentence on the simulator's error, or "" if the figure shows no simulation.
func (b *builder) simulatorErrorNote() string {
	if !slices.Contains(kindsWithSimulation, b.spec.Kind) {
		return ""
	}
	return stats.SimulatorError(b.groups, b.data.Simulated)
}

// addSimulation builds the same figure from the simulated groups, and adds its curves as thin lines.
func (b *builder) addSimulation(out *Figure) error {
	note := b.simulatorErrorNote()
	if note == "" {
		return nil
	}
	groups := slices.Clone(b.data.Simulated)
	// Omit the cluster sizes that were only simulated, unless the figure has n on its horizontal axis.
	if !strings.HasSuffix(b.spec.Kind, "-n") {
		groups = slices.DeleteFunc(groups, func(s *stats.Group) bool {
			return !slices.ContainsFunc(b.groups, func(g *stats.Group) bool { return g.Scenario.N == s.Scenario.N })
		})
	}
	twin, err := Build(NewData(b.data.Suite, groups), b.spec)
	if err != nil {
		return err
	}
	for _, from := range twin.Panels {
		i := slices.IndexFunc(out.Panels, func(p Panel) bool { return p.Title == from.Title && p.Name == from.Name })
		for _, s := range from.Series {
			if i < 0 || s.Band || s.Thin {
				continue
			}
			s.Thin, s.Line, s.Markers = true, !s.Steps, false
			for k, pt := range s.Points {
				s.Points[k] = At(pt.X, pt.Y)
				s.Points[k].N, s.Points[k].Label = pt.N, "simulated"
			}
			out.Panels[i].Series = append(out.Panels[i].Series, s)
		}
	}
	note = "Thin lines: simulated with the calibration of the machines. " + note
	out.Remarks, out.Caption, out.thinLineLabel = append(out.Remarks, note), out.Caption+" "+note, "simulated"
	return nil
}
