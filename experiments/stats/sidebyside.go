// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// SideBySide returns one table per workload and topology with the results of real processes, the simulated results at
// the same coordinates, and their ratios. The note describes how the conditions differ. It returns nil if no
// configuration ran in both modes.
func SideBySide(real, simulated []*Group) (tables []Section, note string) {
	real, twin := pairWithSimulated(real, simulated)
	if len(real) == 0 {
		return nil, ""
	}
	pair := func(name, metric string) []column {
		m := mustMetric(metric)
		last := column{"real/sim", func(g *Group) string { return ratioText(quotient(medianOf(metric, g), medianOf(metric, twin[g]))) }}
		if real[0].isCalibrated() {
			last = column{"error", func(g *Group) string { return formatRelativeError(relativeError(metric, g, twin[g])) }}
		}
		return []column{
			{"simulated " + name, func(g *Group) string { return twin[g].Cell(m) }},
			{"real " + name, func(g *Group) string { return g.Cell(m) }},
			last,
		}
	}
	notes := column{"notes", func(g *Group) string {
		var parts []string
		for i, side := range []*Group{twin[g], g} {
			text := side.Notes()
			if side.MostlyBackup() {
				text = strings.TrimSuffix(side.backupText()+", "+text, ", ")
			}
			if text != "" {
				parts = append(parts, []string{"sim: ", "real: "}[i]+text)
			}
		}
		return strings.Join(parts, "; ")
	}}
	for _, part := range splitByWorkload(real) {
		rate := "throughput"
		if slices.ContainsFunc(part, (*Group).isMeasuredByGoodput) {
			rate = "goodput"
		}
		title, columns := titleAndColumns(part)
		s := Section{Title: title}
		s.Header, s.Rows = tabulate(part, slices.Concat(columns, pair(rate+" ops/s", rate), pair("p50 ms", "latency_p50"), []column{notes}))
		tables = append(tables, s)
	}
	if real[0].isCalibrated() {
		return append(tables, accuracyTable(real, twin)...), SimulatorError(real, simulated)
	}
	return tables, describeConditions(real, twin)
}

// pairWithSimulated returns the real groups that have a simulated twin (a group with the same coordinates), and a map
// to those twins.
func pairWithSimulated(real, simulated []*Group) ([]*Group, map[*Group]*Group) {
	twin := map[*Group]*Group{}
	real = filter(Distinct(real), func(g *Group) bool {
		i := slices.IndexFunc(simulated, func(s *Group) bool { return s.Run == g.Run && slices.Equal(s.Axes, g.Axes) })
		if i >= 0 {
			twin[g] = simulated[i]
		}
		return i >= 0
	})
	return real, twin
}

// describeConditions describes the conditions of real runs and of their simulated twins.
func describeConditions(real []*Group, twin map[*Group]*Group) string {
	var profiles, labels []string
	for _, g := range real {
		if sim := twin[g].Records[0].Result.Sim; sim != nil {
			for _, p := range sim.Profiles {
				if !p.ClientsOnly && !slices.Contains(profiles, p.Name) {
					profiles = append(profiles, p.Name)
				}
			}
		}
	}
	for _, label := range real[0].Records[0].Result.Labels {
		lacks := func(g *Group) bool { return !slices.Contains(g.Records[0].Result.Labels, label) }
		// Report only labels that all real runs have and the simulation lacks. Skip the label about load from other
		// processes, which busyMachineNote reports.
		if !slices.ContainsFunc(real, lacks) && lacks(twin[real[0]]) && !strings.HasPrefix(label, "other processes") {
			labels = append(labels, label)
		}
	}
	note := "The conditions differ, so a ratio is not the simulator's error; edgebft validate measures that. Simulated: "
	if len(profiles) == 0 {
		note += "only the network takes time."
	} else {
		note += "replicas have the CPU and disk of the profile " + joinWithAnd(profiles) + "."
	}
	first := real[0].Records[0]
	if topology := twin[real[0]].Scenario.Topology; topology != first.Result.Topology {
		note += " The simulated topology is " + topology + "."
	}
	where := "replicas run on remote hosts"
	if x := first.Result.Real; x != nil && first.Result.Mode == scenario.Local {
		where = fmt.Sprintf("all replicas and clients share the %d cores and the disk of one machine", x.Cores)
		if cpu := first.Manifest.Host.CPU; cpu != "" {
			where += " (" + cpu + ")"
		}
	}
	note += " Real: " + strings.Join(append([]string{where}, labels...), "; ")
	if busy := busyMachineNote(real); busy != "" {
		return note + "; " + busy
	}
	return note + "."
}
