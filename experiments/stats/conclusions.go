// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// saturationPermille is the minimum utilisation, in thousandths, at which a resource counts as saturated.
const saturationPermille = 800

// resourceNames describes the values of result.Validity.Bottleneck.
var resourceNames = map[string]string{
	"core": "one core of a replica", "cpu": "a replica's CPU", "disk": "a replica's disk",
	"uplink": "a replica's uplink", "downlink": "a replica's downlink", "bus": "a replica's Wi-Fi bus",
	"site-uplink": "a site's shared uplink",
	"channel":     "the shared channel", display.PortalWindow: "the portal's window",
}

// formsBatchesUnderLoad reports whether a resource forms larger batches as the load grows (group commits or Wi-Fi
// aggregates). Such a resource can be fully busy well below its capacity.
func formsBatchesUnderLoad(resource string) bool { return resource == "disk" || resource == "channel" }

// Conclusions summarises a scorecard in a few sentences: the best rows by peak rate, by latency and at the largest
// cluster size, the limiting factor of each row at its peak, and the effects of faults. It returns nil for a card with
// one row.
func (c Card) Conclusions() []string {
	if !c.Compares() || slices.ContainsFunc(c.Scores, func(s Score) bool { return s.peak == nil }) {
		return nil
	}
	peaks := c.comparablePeaks()
	latencies := c.rankBy(func(s *Score) *measurement { return s.latency })
	slices.Reverse(latencies)
	var out []string
	if unsafe := slices.DeleteFunc(slices.Clone(peaks), func(e rankedRow) bool { return e.score.safety != violatedText }); len(unsafe) > 0 {
		out = append(out, "Safety was violated in runs of "+joinWithAnd(rowNames(unsafe))+".")
	}
	out = append(out, c.rateSentence("", peaks)+shapeCaveats(peaks))
	out = append(out, outcomeSentence(peaks)...)
	if len(latencies) > 1 {
		loads := ""
		if !c.SameLoads {
			loads = ", at different loads or sizes"
		}
		out = append(out, "Lowest median latency"+loads+": "+rankingText(latencies, "ms"))
	}
	if sentence := c.largestSizeSentence(); sentence != "" {
		out = append(out, sentence)
	}
	subject := "At the peak"
	if c.hasUnreachedPeak() && peaks[0].medianGroup.hasDevices() {
		subject = "At the highest measured " + c.Rate()
	}
	if sentence := limitingFactorsSentence(subject, peaks); sentence != "" {
		out = append(out, sentence)
	}
	if largest := c.peaksAtMaxSize(); len(largest) > 0 {
		if sentence := limitingFactorsSentence("At the largest size ("+sizesText(largest)+")", largest); sentence != "" {
			out = append(out, sentence)
		}
	}
	return append(out, c.faultSentences(func(s *Score) string { return s.Of })...)
}

// comparablePeaks ranks the rows by their peaks. If no row reached its peak, the row that ran the heaviest load would
// lead. The rows are then ranked at the highest number of devices that all of them ran, if there is such a number.
func (c Card) comparablePeaks() []rankedRow {
	if slices.ContainsFunc(c.Scores, func(s Score) bool { return !s.LowerBound }) {
		return c.peaks()
	}
	list := atMaxCommonDevices(c)[0].peaks()
	for i := range list {
		bound := *list[i].measurement
		bound.isLowerBound = true
		list[i].measurement = &bound
	}
	return list
}

// rateSentence compares the throughput of the rows. It speaks of peaks only if the loads could have reached them. The
// qualifier follows the name of the rate.
func (c Card) rateSentence(qualifier string, list []rankedRow) string {
	rate, sizes := capitalise(c.Rate())+qualifier, sizesText(list)
	if servedOfferedLoad(list) {
		return fmt.Sprintf("%s (%s): %s.", rate, sizes, servedText(list))
	}
	idle := slices.ContainsFunc(list, func(e rankedRow) bool { return e.medianGroup.GeneratorLimited() })
	if exact, load := atCommonLoad(list); load != "" && !idle {
		return fmt.Sprintf("%s with %s (%s): %s", rate, load, sizes, rankingText(exact, "ops/s"))
	}
	return fmt.Sprintf("Peak %s%s (%s): %s", c.Rate(), qualifier, sizes, rankingText(list, "ops/s"))
}

// rankedRow is one row's measurement in a ranking.
type rankedRow struct {
	score *Score
	*measurement
}

// rankBy sorts the card's rows by the measurement that the callback selects, highest first. It omits rows without that
// measurement.
func (c Card) rankBy(of func(*Score) *measurement) []rankedRow {
	var list []rankedRow
	for i := range c.Scores {
		if m := of(&c.Scores[i]); m != nil {
			list = append(list, rankedRow{&c.Scores[i], m})
		}
	}
	slices.SortStableFunc(list, func(a, b rankedRow) int { return cmp.Compare(b.median, a.median) })
	return list
}

// rankScaled is like rankBy, for a measurement that a row has only if it ran at several cluster sizes. A row with one
// size is ranked by the measurement that unscaled selects, provided that it can be compared: it must share n or f with
// the largest cluster of a row with several sizes, or share the largest size of all with another row. rankScaled returns
// nil if no row ran at several sizes.
func (c Card) rankScaled(scaled, unscaled func(*Score) *measurement) []rankedRow {
	peers := c.rankBy(scaled)
	if len(peers) == 0 {
		return nil
	}
	all := c.rankBy(func(s *Score) *measurement { return cmp.Or(scaled(s), unscaled(s)) })
	if largest := filterLargestSize(all); len(largest) > 1 {
		peers = largest
	}
	return slices.DeleteFunc(all, func(e rankedRow) bool {
		return scaled(e.score) == nil && !slices.ContainsFunc(peers, func(other rankedRow) bool {
			return sameNOrF(e.medianGroup.Scenario, other.medianGroup.Scenario)
		})
	})
}

// peaksAtMaxSize ranks the rows by the peaks of their largest clusters. If the card compares rows at one load, a row
// with one size enters with no heavier load than the other rows' largest clusters had.
func (c Card) peaksAtMaxSize() []rankedRow {
	scaled := func(s *Score) *measurement { return s.peakAtMaxSize }
	return c.rankScaled(scaled, func(s *Score) *measurement {
		if c.fixedLoadName == "" {
			return s.peak
		}
		limit := heaviestLoad(c.rankBy(scaled))
		return atHeaviestLoad(filter(s.groupsAtMaxSize(), func(g *Group) bool { return byLoad(g, limit) <= 0 }))
	})
}

// peaksAtMaxSearchedSize is like peaksAtMaxSize, but considers only peaks that a search over the load found.
func (c Card) peaksAtMaxSearchedSize() []rankedRow {
	return c.rankScaled(func(s *Score) *measurement { return s.peakAtMaxSearchedSize }, func(s *Score) *measurement {
		if !isClientSearch(s.peak.medianGroup.Axes) {
			return nil
		}
		return s.peak
	})
}

// describe names a row with its value.
func (e rankedRow) describe(unit string) string {
	value := Number(e.median) + " " + unit
	if e.isLowerBound {
		value = "at least " + value
	}
	if e.medianGroup.MostlyBackup() {
		value += ", " + e.medianGroup.backupText()
	}
	return e.score.Of + " (" + value + ")"
}

// rankingText names the best rows and the runner-up. list must be sorted with the best row first.
func rankingText(list []rankedRow, unit string) string {
	var leaders, open []string
	next := ""
	for i, e := range list {
		if e.tiesWith(list[0].measurement) {
			leaders = append(leaders, e.describe(unit))
		} else {
			next = cmp.Or(next, ", ahead of "+e.describe(unit))
		}
		if i > 0 && e.isLowerBound {
			open = append(open, e.score.Of)
		}
	}
	text := leaders[0] + " leads" + next + "."
	if len(leaders) > 1 {
		text = joinWithAnd(leaders) + " tie within noise" + next + "."
	}
	switch {
	case len(open) == 0:
	case !slices.ContainsFunc(list, func(e rankedRow) bool { return !e.isLowerBound }):
		text += " The loads reached no peak, so the order may change."
	default:
		text += " The loads did not reach the peak of " + joinWithAnd(open) + ", so the order may change."
	}
	return text
}

// sizesText names the most common number of replicas, followed by the rows that have a different number.
func sizesText(list []rankedRow) string {
	parts := groupBy(list, func(e rankedRow) string { return fmt.Sprint(e.medianGroup.Scenario.N) })
	slices.SortStableFunc(parts, func(a, b []rankedRow) int {
		return cmp.Or(len(b)-len(a), b[0].medianGroup.Scenario.N-a[0].medianGroup.Scenario.N)
	})
	text := countWithNoun(parts[0][0].medianGroup.Scenario.N, "replica")
	for _, part := range parts[1:] {
		text += fmt.Sprintf(", %d for %s", part[0].medianGroup.Scenario.N, joinWithAnd(rowNames(part)))
	}
	return text
}

// filterLargestSize returns the entries that have the same n or the same f as the largest cluster.
func filterLargestSize(all []rankedRow) []rankedRow {
	most := slices.MaxFunc(all, func(a, b rankedRow) int { return bySize(a.medianGroup, b.medianGroup) }).medianGroup.Scenario
	return slices.DeleteFunc(slices.Clone(all), func(e rankedRow) bool { return !sameNOrF(e.medianGroup.Scenario, most) })
}

func heaviestLoad(list []rankedRow) *Group {
	return slices.MaxFunc(list, func(a, b rankedRow) int { return byLoad(a.medianGroup, b.medianGroup) }).medianGroup
}

func sameNOrF(a, b *scenario.Scenario) bool { return a.N == b.N || a.F == b.F }

// largestSizeSentence compares the rows whose largest cluster has the same n or the same f as the largest cluster
// overall. It returns "" if fewer than two rows qualify.
func (c Card) largestSizeSentence() string {
	all := c.peaksAtMaxSize()
	if len(all) == 0 {
		return ""
	}
	list := filterLargestSize(all)
	if len(list) < 2 {
		return ""
	}
	text := c.rateSentence(" at the largest size", list)
	if absent := c.namesAbsentFrom(list, func(s *Score) string { return s.Of }); absent != "" {
		text += " That size has no usable run of " + absent + "."
	}
	return text
}

// namesAbsentFrom lists, as text, the card's rows that are missing from a ranking.
func (c Card) namesAbsentFrom(list []rankedRow, name func(*Score) string) string {
	var absent []string
	for i := range c.Scores {
		if s := &c.Scores[i]; !slices.Contains(rowNames(list), s.Of) {
			absent = append(absent, name(s))
		}
	}
	return joinWithAnd(absent)
}

// causeUnreachedPeak is the limiting factor of a row whose loads were too light.
const causeUnreachedPeak = "the peak may lie beyond the offered load"

// limitingFactorsSentence describes the limiting factor of each row at its peak. It returns "" if only the load limited
// the rows, which the sentence on their throughput already states.
func limitingFactorsSentence(subject string, peaks []rankedRow) string {
	if servedOfferedLoad(peaks) {
		return ""
	}
	type limited struct{ cause, row string }
	var list []limited
	for _, e := range peaks {
		if cause, detail := e.limitingFactor(); cause != "" {
			list = append(list, limited{cause, e.score.Of + detail})
		}
	}
	var parts []string
	for _, same := range groupBy(list, func(l limited) string { return l.cause }) {
		var rows []string
		for _, l := range same {
			rows = append(rows, l.row)
		}
		parts = append(parts, same[0].cause+" for "+joinWithAnd(rows))
	}
	if !slices.ContainsFunc(list, func(l limited) bool { return l.cause != causeUnreachedPeak }) {
		return ""
	}
	return subject + ": " + strings.Join(parts, "; ") + "."
}

// limitingFactor describes the factor that limits a peak, and the evidence for it. Only a rerun with twice the capacity
// of a resource proves that the resource is the bottleneck; utilisation merely shows which resource is busiest. The
// result cause is "" if neither kind of evidence is available.
func (m *measurement) limitingFactor() (cause, detail string) {
	runs := slices.SortedStableFunc(slices.Values(m.medianGroup.Records), func(a, b *store.Record) int {
		return a.Result.Validity.BottleneckPermille - b.Result.Validity.BottleneckPermille
	})
	r := runs[len(runs)/2].Result
	v := &r.Validity
	if v.BottleneckPermille >= 0 {
		detail = fmt.Sprintf(" (busiest: %s %d %%)", cmp.Or(v.Bottleneck, "resource"), v.BottleneckPermille/10)
	}
	switch {
	case m.median == 0:
		return "", ""
	case r.Bottleneck != nil && r.Bottleneck.Resource == display.SlowRadio && len(r.Bottleneck.Reruns) > 0:
		detail = fmt.Sprintf(" (%.2f times the goodput with the best radio)", r.Bottleneck.Reruns[0].GoodputRatio.Float())
		return "the bottleneck is the slow radio at " + r.Bottleneck.Reruns[0].Change, detail
	case r.Bottleneck != nil && r.Bottleneck.Resource != "" && len(r.Bottleneck.Reruns) > 0:
		detail = fmt.Sprintf(" (%.2f times the goodput when doubled)", r.Bottleneck.Reruns[0].GoodputRatio.Float())
		names := strings.NewReplacer("cpu", "CPU", display.PortalWindow, "portal's window")
		return "the bottleneck is the " + names.Replace(r.Bottleneck.Resource), detail
	case v.Bottleneck == display.PortalWindow:
		return resourceNames[v.Bottleneck] + " is full", fmt.Sprintf(" (%d %% of the time)", v.BottleneckPermille/10)
	case v.BottleneckPermille >= saturationPermille && m.medianGroup.otherCPUPermille() > maxOtherCPUPermille:
		return "other processes kept the machine busy", ""
	case v.BottleneckPermille >= saturationPermille && (!formsBatchesUnderLoad(v.Bottleneck) || !m.isLowerBound):
		cause = cmp.Or(resourceNames[v.Bottleneck], "a replica")
		if r.Mode != scenario.Sim {
			cause = "the CPU of this machine"
		}
		return cause + " is busiest", fmt.Sprintf(" (%d %% busy)", min(v.BottleneckPermille/10, 100))
	case m.medianGroup.GeneratorLimited():
		return "the load generator left clients idle", detail
	case m.medianGroup.saturatesGateways() && m.medianGroup.Scenario.Gateways.Options().Pipelined:
		return "the gateway's window is full", detail
	case m.isLowerBound:
		return causeUnreachedPeak, detail
	case v.BottleneckPermille >= 0:
		return "no replica is near saturation", detail
	}
	return "", ""
}

func rowNames(list []rankedRow) []string {
	out := make([]string, len(list))
	for i, e := range list {
		out[i] = e.score.Of
	}
	return out
}

// countWithNoun formats a number with its noun: "1 client", "8 clients".
func countWithNoun(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// joinWithAnd joins words as in "a, b and c".
func joinWithAnd(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}
