// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
)

// addCaption sets the title and the remarks: the setting, the runs, how the requests were served, and caveats.
func (b *builder) addCaption(out *Figure) {
	var parts []string
	if len(b.groups) > 0 {
		parts = append(parts, b.settingNote(), b.shapeNote(), b.tuningNote(), b.runsNote())
		parts = append(parts, b.caveatNotes()...)
	}
	b.noteUnequalSeries()
	parts = append(parts, b.unequalPanelNotes(facetAxes(b.spec, b.groups))...)
	parts = append(parts, b.facetNotes()...)
	parts = append(parts, b.instanceNote(out), rejectedNote(out))
	parts = append(parts, b.omittedPointNotes(out)...)
	parts = append(parts, b.leftOutNotes()...)
	parts = append(parts, b.unsteadyNote(), b.faultModelNote(), b.toleratedFaultsNote())
	if len(b.groups) > 0 {
		parts = append(parts, b.provenanceNotes()...)
	}
	b.setCaption(out, parts)
}

// setCaption sets the figure's title, and its remarks. The remarks are the non-empty elements of the slice "parts" and
// of Data.Warnings.
func (b *builder) setCaption(out *Figure, parts []string) {
	out.Title = strings.TrimSuffix(orElse(b.spec.Title, defaultTitle(out)), ".") + "."
	out.Remarks = slices.DeleteFunc(append(parts, b.data.Warnings...), func(s string) bool { return s == "" })
	out.Caption = strings.Join(append([]string{out.Title}, out.Remarks...), " ")
}

// kindTitles maps a figure kind to its default title, for the kinds whose title cannot be built from the axis labels.
var kindTitles = map[string]string{
	"fault-timeline":    "Service over time",
	gridKind:            "Overview",
	"instances":         "Instances of the composition over time",
	"latency-breakdown": "Mean latency along the critical path",
	"latency-cdf":       "Distribution of latency",
	"latency-tail":      "Tail of the latency distribution",
	"scorecard":         "Scorecard",
}

func defaultTitle(f *Figure) string {
	if title := kindTitles[f.Kind]; title != "" || len(f.Panels) == 0 {
		return orElse(title, f.Kind)
	}
	p := &f.Panels[0]
	y, _, _ := strings.Cut(p.Y.Label, " (")
	x, _, _ := strings.Cut(p.X.Label, " (")
	switch {
	case len(p.Categories) > 0 || x == "":
		return y
	case x == axisTitles["n"]:
		x = "the number of replicas"
	}
	return y + " against " + lowerFirst(x)
}

// settingNote names the workloads, topologies and CPU profiles, and the sizes that all runs have in common.
func (b *builder) settingNote() string {
	apps, topologies, profiles, ns, fs, clients := newOrderedSet(), newOrderedSet(), newOrderedSet(), newOrderedSet(), newOrderedSet(), newOrderedSet()
	for _, g := range b.groups {
		r := g.Records[0].Result
		apps.add(r.Workload)
		topologies.add(b.topologyName(g))
		ns.add(strconv.Itoa(r.N))
		fs.add(strconv.Itoa(r.F))
		clients.add(countWithNoun(r.Clients, "client"))
		ofReplicas, _ := profileNames(r)
		for _, name := range ofReplicas {
			profiles.add(name)
		}
	}
	named := func(one, several string, s *orderedSet) string {
		if len(s.list) > 1 {
			one = several
		}
		return one + " " + strings.Join(s.list, ", ")
	}
	parts := []string{named("Workload", "Workloads", apps), named("topology", "topologies", topologies), named("CPU profile", "CPU profiles", profiles)}
	switch {
	case len(ns.list) == 1:
		parts = append(parts, "n = "+ns.list[0])
	case len(fs.list) == 1:
		parts = append(parts, "f = "+fs.list[0])
	}
	if len(clients.list) == 1 && len(b.groups[0].Scenario.Workload.Phases) == 0 && b.shapeNote() == "" {
		parts = append(parts, clients.list[0])
	}
	return strings.Join(parts, "; ") + "."
}

// tuningNote lists the settings of the protocols in the figure, if the suite asks for tuning.
func (b *builder) tuningNote() string {
	if b.data.Suite == nil || b.data.Suite.Tune == nil {
		return ""
	}
	t, settings := b.data.Suite.Tune, newOrderedSet()
	for _, g := range b.groups {
		at, options := scenario.Position{Run: g.Run, Axes: g.Axes}, "not tuned"
		if s := tune.SettingOf(t, at, g.Scenario); s != nil {
			applied := maps.Clone(s.Options)
			for name := range applied { // the scenario may override the tuned value
				applied[name] = g.Scenario.Options.Set[name]
			}
			options = tune.Options(applied)
		}
		settings.add(tune.Name(tune.Subject(t, at, g.Scenario)) + " (" + options + ")")
	}
	return "Tuned options: " + strings.Join(settings.list, ", ") + "."
}

// runsNote states the number of runs and the meaning of the error bars.
func (b *builder) runsNote() string {
	minRuns, maxRuns, hasRangeRuns := math.MaxInt, 0, false
	for _, g := range b.groups {
		minRuns, maxRuns, hasRangeRuns = min(minRuns, len(g.Records)), max(maxRuns, len(g.Records)), hasRangeRuns || len(g.Records) == runsForMinMaxBars
	}
	if b.spec.Kind == "latency-breakdown" && maxRuns > 1 {
		return formatRange(float64(minRuns), float64(maxRuns), formatFloat) + " runs per bar; the run with the median of the mean latencies is shown."
	}
	// These kinds of figure draw the range of the runs as a band, and their own notes explain the band.
	banded := slices.Contains([]string{"latency-cdf", "latency-tail", "fault-timeline"}, b.spec.Kind)
	per := " per point"
	if banded {
		per = " per line"
	}
	runs := formatRange(float64(minRuns), float64(maxRuns), formatFloat) + " runs" + per
	var bars []string
	switch {
	case maxRuns == 1:
		return "One run" + per + "."
	case banded:
		return runs + "."
	case maxRuns < stats.MinRuns:
	case b.spec.Kind == "bars":
		bars = append(bars, "95 % bootstrap intervals of the ratio")
	default:
		bars = append(bars, "exact 95 % confidence intervals")
	}
	if len(bars) > 0 && minRuns < stats.MinRuns {
		bars[0] += " for 6 runs or more"
	}
	if hasRangeRuns && b.spec.Kind != "bars" && b.spec.Kind != "scorecard" {
		text := "error bars from the minimum to the maximum"
		if minRuns != maxRuns {
			text += " for 5 runs"
		}
		bars = append(bars, text+" (a 93.75 % confidence interval of the median)")
	}
	if len(bars) == 0 {
		return runs + "; medians, too few for confidence intervals."
	}
	return runs + "; medians with " + strings.Join(bars, ", and ") + "."
}

// provenanceNotes names the modes, revisions and model versions.
func (b *builder) provenanceNotes() []string {
	modes, revisions, models := newOrderedSet(), newOrderedSet(), newOrderedSet()
	for _, g := range b.groups {
		for _, r := range g.Records {
			modes.add(r.Manifest.Mode)
			if hash, ok := strings.CutPrefix(r.Manifest.Revision.String(), "unknown."); ok {
				revisions.add("binary with SHA-256 prefix " + hash)
			} else {
				revisions.add("revision " + r.Manifest.Revision.String())
			}
			if v := r.Manifest.ModelVersion; v > 0 {
				models.add(fmt.Sprint(v))
			}
		}
	}
	parts := []string{"Mode " + strings.Join(modes.list, ", ") + ", " + strings.Join(revisions.list, ", ") + "."}
	if len(models.list) > 0 {
		parts = append(parts, "Model version "+strings.Join(models.list, ", ")+".")
	}
	if len(models.list) > 1 {
		parts = append(parts, "WARNING: model versions are mixed.")
	}
	if len(revisions.list) > 1 && !b.data.SameCode {
		parts = append(parts, "WARNING: revisions are mixed.")
	}
	return parts
}

var numberPattern = regexp.MustCompile(`\b\d+(\.\d+)?\b`)

// caveatNotes returns the caveats of the results. Caveats that differ only in their numbers are merged into one
// sentence with ranges. A caveat that does not apply to all series is followed by the names of the affected series.
func (b *builder) caveatNotes() []string {
	patterns, allSeries := newOrderedSet(), newOrderedSet()
	numbers, series := map[string][][]float64{}, map[string]*orderedSet{}
	for _, g := range b.groups {
		name := b.label(b.seriesName(g, b.spec.By))
		allSeries.add(name)
		for _, r := range g.Records {
			for _, label := range slices.Concat(caveatLabelsOf(g, r.Result), doubt.Among(r.Result.Warnings)) {
				if rest, ok := strings.CutPrefix(label, "anarchy is not detected"); ok {
					if !hasFaultsOrAttacks(g) { // without a faulty replica, XFT's fault bound cannot be exceeded
						continue
					}
					label = "anarchy (more faults than XFT tolerates) is not detected" + rest
				}
				if b.isPartialWiFiLabel(label) {
					continue
				}
				pattern, found := numberPattern.ReplaceAllString(label, "\x00"), numberPattern.FindAllString(label, -1)
				if patterns.add(pattern); series[pattern] == nil {
					numbers[pattern], series[pattern] = make([][]float64, len(found)), newOrderedSet()
				}
				series[pattern].add(name)
				for i, text := range found {
					numbers[pattern][i] = append(numbers[pattern][i], trailingNumber(text))
				}
			}
		}
	}
	var out []string
	for _, pattern := range patterns.list {
		text := pattern
		for _, values := range numbers[pattern] {
			text = strings.Replace(text, "\x00", formatRange(slices.Min(values), slices.Max(values), formatFloat), 1)
		}
		if some := series[pattern].list; len(some) < len(allSeries.list) {
			text += " (" + strings.Join(some, ", ") + ")"
		}
		out = append(out, upperFirst(text)+".")
	}
	return out
}

// visitShares calls visit for every drawn point whose field Shares is set.
func visitShares(f *Figure, visit func(p *Panel, s *Series, shares *Shares)) {
	for i := range f.Panels {
		p := &f.Panels[i]
		for j := range p.Series {
			for _, pt := range p.Series[j].Points {
				if pt.Shares != nil {
					visit(p, &p.Series[j], pt.Shares)
				}
			}
		}
	}
}

// instanceNote describes the share of requests that each instance of a composed protocol served. For each series, it
// gives the range of that share over the series' points.
func (b *builder) instanceNote(f *Figure) string {
	names, kinds, values := newOrderedSet(), map[string]*orderedSet{}, map[[2]string][]float64{}
	visitShares(f, func(_ *Panel, s *Series, shares *Shares) {
		for _, k := range shares.Instances {
			if names.add(s.label()); kinds[s.label()] == nil {
				kinds[s.label()] = newOrderedSet()
			}
			kinds[s.label()].add(k.Kind)
			values[[2]string{s.label(), k.Kind}] = append(values[[2]string{s.label(), k.Kind}], k.Share)
		}
	})
	var parts []string
	for _, name := range names.list {
		var served []string
		for _, kind := range kinds[name].list {
			if v := values[[2]string{name, kind}]; slices.Max(v) > 0 {
				instance := strings.Replace(upperFirst(kind), "Zlight", "ZLight", 1)
				if b.customName(kind) == name {
					instance = name
				}
				served = append(served, formatPercentRange(v)+" by "+instance)
			}
		}
		parts = append(parts, name+": "+strings.Join(served, ", "))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Requests served in " + strings.Join(parts, "; in ") + "."
}

// rejectedNote describes the share of requests that the ledger rejected, as the range of that share over all points. If
// panels differ, it names the panel with the highest share.
func rejectedNote(f *Figure) string {
	titles, values := newOrderedSet(), map[string][]float64{}
	var all []float64
	visitShares(f, func(p *Panel, _ *Series, shares *Shares) {
		if shares.Rejected != nil {
			titles.add(p.Title)
			values[p.Title], all = append(values[p.Title], *shares.Rejected), append(all, *shares.Rejected)
		}
	})
	if len(all) == 0 {
		return ""
	}
	text := "The ledger rejected " + formatPercentRange(all) + " of the requests"
	if worst := slices.MaxFunc(titles.list, func(x, y string) int {
		return cmp.Compare(slices.Max(values[x]), slices.Max(values[y]))
	}); len(titles.list) > 1 && slices.Max(all) > slices.Min(all) {
		text += " (most in " + display.Title(worst) + ")"
	}
	return text + "."
}

// omittedPointNotes returns one sentence for each reason for which points are left out. It names each series once.
func (b *builder) omittedPointNotes(f *Figure) []string {
	reasons, lines := newOrderedSet(), map[string][]string{}
	counts := map[omission]int{}
	for _, o := range b.omittedPoints {
		counts[o]++
	}
	for _, o := range b.omittedPoints {
		n := counts[o]
		if n == 0 {
			continue
		}
		delete(counts, o)
		text := "all points"
		for _, p := range f.Panels {
			if slices.ContainsFunc(p.Series, func(s Series) bool {
				return s.nameBeforeRename() == o.series && s.Thin == o.isThinLine && len(s.Points) > 0
			}) {
				text = countWithNoun(n, "point")
			}
		}
		if o.isThinLine {
			text += " of the thin line"
		}
		reasons.add(o.reason)
		lines[o.reason] = append(lines[o.reason], b.label(o.series)+" ("+text+")")
	}
	var out []string
	for _, reason := range reasons.list {
		out = append(out, "Left out because "+reason+": "+strings.Join(lines[reason], ", ")+".")
	}
	return out
}

func formatFloat(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// formatRange formats a range, or one number if both ends print alike.
func formatRange(lo, hi float64, format func(float64) string) string {
	if format(lo) == format(hi) {
		return format(lo)
	}
	return format(lo) + " to " + format(hi)
}

// formatPercentRange formats the range of shares. Only 0 and 1 themselves print as 0 % and 100 %.
func formatPercentRange(shares []float64) string {
	return formatRange(slices.Min(shares), slices.Max(shares), func(share float64) string {
		if v := 100 * share; v > 0 && v < 1 || v > 99 && v < 100 {
			return fmt.Sprintf("%.1f", min(max(v, 0.1), 99.9))
		}
		return fmt.Sprintf("%.0f", 100*share)
	}) + " %"
}

func countWithNoun(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

func upperFirst(s string) string {
	if s == "" || s[0] < 'a' || s[0] > 'z' {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// lowerFirst converts the first letter to lower case, except in abbreviations such as CPU.
func lowerFirst(s string) string {
	if len(s) < 2 || s[0] < 'A' || s[0] > 'Z' || s[1] < 'a' {
		return s
	}
	return strings.ToLower(s[:1]) + s[1:]
}
