// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// plotTimeline draws throughput, tail latency, traffic, queues and views over time. Faults and attacks are shaded, and
// intervals beyond XFT's fault bound (anarchy) are hatched. Only configurations with the same faults are drawn. Each
// gets one line, with a band that spans its runs.
func (b *builder) plotTimeline() ([]Panel, error) {
	time := Axis{Label: "Time (s)", FromZero: true, Tight: true}
	panels := []Panel{
		{X: time, Y: Axis{Label: b.rateLabel(), FromZero: true}, Weight: 0.62},
		{X: time, Y: Axis{Label: "p99 (ms)", Scale: Log}, Weight: 0.45},
		{X: time, Y: Axis{Label: "msgs/s", FromZero: true}, Weight: 0.4},
		{X: time, Y: Axis{Label: "Waiting", FromZero: true}, Weight: 0.4},
		{X: time, Y: Axis{Label: "View", FromZero: true, Whole: true}, Weight: 0.5},
	}
	if len(b.groups) == 0 {
		return panels, nil
	}
	names, series := b.splitIntoSeries(func(*stats.Group) string { return "" })
	if len(names) > maxTimelineSeries {
		b.notes = append(b.notes, fmt.Sprintf("Shown are %d of %d configurations that match.", maxTimelineSeries, len(names)))
		for _, name := range names[maxTimelineSeries:] {
			b.leaveOut("more lines would be illegible", series[name]...)
		}
		names = names[:maxTimelineSeries]
	}
	several, banded := len(names) > 1, false
	var shown []*stats.Group
	for _, name := range names {
		g := series[name][0]
		shown = append(shown, g)
		values, err := b.readTimelineValues(name, g)
		if err != nil {
			return nil, err
		}
		if len(values[0]) == 0 {
			b.leaveOut(reasonNotMeasured, g)
		}
		for i, v := range values {
			s := v.medianSeries(name, i == len(values)-1, len(g.Records))
			s.Silent = !several && len(b.facets) == 1
			s.setSharesAndCaveats(g)
			s.markBackupSeconds(g)
			panels[i].Series = append(panels[i].Series, s)
		}
		banded = banded || len(g.Records) > 1
	}
	b.shadeDisturbances(panels, 1, shown...)
	b.markEvents(panels, shown[0].Records[0].Result)
	if banded {
		b.notes = append(b.notes, "Bands span the runs, lines are medians.")
	}
	if b.showsPanel("messages") || b.showsPanel("waiting") {
		b.notes = append(b.notes, "Messages are those that replicas sent; waiting is how many items wait for the lanes of the busiest replica, on average over a second.")
	}
	return panels, nil
}

// showsPanel reports whether a panel of the timeline is drawn.
func (b *builder) showsPanel(panel string) bool {
	return len(b.spec.Panels) == 0 || slices.Contains(b.spec.Panels, panel)
}

// keepSameFaults keeps, in each facet, only the configurations with the same faults as the facet's first configuration.
func (b *builder) keepSameFaults() {
	for _, f := range b.facets {
		all := f.groups
		f.groups = b.leaveOutIf(all, "the faults differ", func(g *stats.Group) bool { return faultSignature(g) != faultSignature(all[0]) })
		if n := len(all) - len(f.groups); n > 0 {
			f.notes = append(f.notes, fmt.Sprintf("Shown are the configurations with the faults of %s; %d configurations with other faults match as well.", all[0].Label(), n))
		}
	}
}

// maxTimelineSeries is the maximum number of configurations in one timeline.
const maxTimelineSeries = 6

// faultSignature describes the faults of a configuration and their times. It omits the affected nodes, because node
// numbers differ between protocols.
func faultSignature(g *stats.Group) string {
	var out []string
	for i := range g.Scenario.Faults {
		f := &g.Scenario.Faults[i]
		out = append(out, fmt.Sprint(f.Kind, f.At, f.For, f.On != nil))
	}
	return strings.Join(out, ";")
}

// valuesBySecond maps each second to its values in several runs.
type valuesBySecond map[int][]float64

func (v valuesBySecond) add(second int, value float64) { v[second] = append(v[second], value) }

// readTimelineValues reads the values of each timeline panel, in panel order.
func (b *builder) readTimelineValues(name string, g *stats.Group) ([]valuesBySecond, error) {
	perSecond, p99, messages, waiting, views := valuesBySecond{}, valuesBySecond{}, valuesBySecond{}, valuesBySecond{}, valuesBySecond{}
	lost := map[int]bool{}
	fullSeconds := int(g.Scenario.Window.Total().Seconds()) // the last second of a run is incomplete
	for _, r := range g.Records {
		rows, err := r.Load()
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if row.Class != "" || row.Second >= fullSeconds {
				continue
			}
			perSecond.add(row.Second, b.rateInSecond(&row))
			if isCensoredInSecond(990, &row) {
				lost[row.Second] = true
			} else if row.P99 > 0 {
				p99.add(row.Second, float64(row.P99)/1e6)
			}
		}
		tl, err := r.Timeline()
		if err != nil {
			return nil, err
		}
		// Aggregate over all replicas: total messages, longest queue and highest view.
		sent, queued, highest := map[int]int64{}, map[int]int64{}, map[int]uint64{}
		for _, row := range tl {
			if row.Second >= fullSeconds {
				continue
			}
			sent[row.Second] += row.MessagesOut
			highest[row.Second] = max(highest[row.Second], row.View)
			if row.Queued != result.NotRecorded {
				queued[row.Second] = max(queued[row.Second], row.Queued)
			}
		}
		for sec, v := range highest {
			views.add(sec, float64(v))
			messages.add(sec, float64(sent[sec]))
		}
		for sec, ns := range queued {
			waiting.add(sec, float64(ns)/1e9)
		}
	}
	for second := range lost {
		delete(p99, second) // omit the whole second, because leaving out only the timed-out runs would bias it low
		if b.showsPanel("latency") {
			b.omitPoint(reasonTimedOut, &Series{Name: name})
		}
	}
	return []valuesBySecond{perSecond, p99, messages, waiting, views}, nil
}

// medianSeries returns a series with the median of the runs in each second. Unless the series is drawn as steps, a band
// spans from the lowest to the highest value among the runs.
func (v valuesBySecond) medianSeries(name string, steps bool, runs int) Series {
	s := Series{Name: name, Line: !steps, Steps: steps, Band: runs > 1 && !steps, Gap: 1.5}
	for _, sec := range sortedKeys(v) {
		sum := stats.Summarise(v[sec])
		x := float64(sec) + 0.5
		pt := Point{X: x, XLo: x, XHi: x, Y: sum.Median, YLo: sum.Median, YHi: sum.Median, N: sum.N}
		if s.Band {
			pt.YLo, pt.YHi = slices.Min(v[sec]), slices.Max(v[sec])
		}
		s.Points = append(s.Points, pt)
	}
	return s
}

// markEvents marks the anarchy intervals and the recovery time of r, which is the first run.
func (b *builder) markEvents(panels []Panel, r *result.Result) {
	const bins = "Bins of one second; back means nine tenths of the throughput before the fault."
	if r == nil {
		b.notes = append(b.notes, "Bins of one second.")
		return
	}
	lines := panels[0].Series
	switch {
	case len(r.Faults) > 1 && len(lines) == 1 && r.OutagesIncomplete():
		b.notes = append(b.notes, fmt.Sprintf("Bins of one second. The longest outage lasts %.2g s; outages are not "+
			"marked, because a release recorded an incomplete list.", r.LongestOutageMS.Float()/1000))
	case len(r.Faults) > 1 && len(lines) == 1:
		// With several faults, throughput may never return to its earlier level. So mark the outages instead: the intervals
		// in which no request was answered.
		for _, o := range r.Outages {
			panels[0].Marks = append(panels[0].Marks, Mark{X: o.ToS.Float(), Label: fmt.Sprintf("%.2g s out", o.Length().Float()/1000)})
		}
		b.notes = append(b.notes, "Bins of one second; out means that requests waited and none was answered.")
	case len(r.Faults) != 1:
		b.notes = append(b.notes, "Bins of one second.")
	case len(lines) > 1:
		// List the recovery times in a note, because the marks for several lines would overlap.
		from := r.Faults[0].FromS.Float()
		var took []string
		for _, s := range lines {
			if at, ok := recoveryTime(s.Points, from); ok {
				took = append(took, fmt.Sprintf("%s after %.3g s", b.label(s.Name), at-from))
			}
		}
		if len(took) > 0 {
			b.notes = append(b.notes, "Back: "+strings.Join(took, ", ")+".")
		}
		b.notes = append(b.notes, bins)
	default:
		from := r.Faults[0].FromS.Float()
		if at, ok := recoveryTime(lines[0].Points, from); ok {
			panels[0].Marks = append(panels[0].Marks, Mark{X: at, Label: fmt.Sprintf("back after %.3g s", at-from)})
		}
		b.notes = append(b.notes, bins)
	}
	for _, a := range r.Anarchy {
		for i := range panels {
			panels[i].Shades = append(panels[i].Shades, Shade{From: a.FromS.Float(), To: a.ToS.Float(), Name: "anarchy", Hatched: true})
		}
	}
	if len(r.Anarchy) > 0 {
		b.notes = append(b.notes, "Hatched is anarchy: there were more faults than the protocol withstands, and it promises no consistency from then on.")
	}
}

// recoveredShare defines recovery: the throughput must return to this share of its level before the fault.
const recoveredShare = 0.9

// recoveryTime returns the end of the first second after the fault in which throughput has recovered. It returns false
// if throughput never fell or never recovered.
func recoveryTime(pts []Point, from float64) (float64, bool) {
	var before []float64
	for _, p := range pts {
		if p.X+0.5 <= from && p.X >= 1 {
			before = append(before, p.Y)
		}
	}
	if len(before) == 0 {
		return 0, false
	}
	usual := stats.Summarise(before).Median
	target := recoveredShare * usual
	// A dip within three standard deviations of a Poisson count is noise, unless it halves the throughput.
	dip := min(target, max(usual-3*math.Sqrt(usual), usual/2))
	fell := false
	for _, p := range pts {
		if p.X < from {
			continue
		}
		if p.Y < dip {
			fell = true
		} else if fell && p.Y >= target {
			return p.X + 0.5, true
		}
	}
	return 0, false
}
