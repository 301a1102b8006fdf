// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

const (
	// limitLabel names the line of result.Channel.LimitTPS. Axes extend to it if it is near the data.
	limitLabel = "channel limit"
	// minLimitShare is the share of the limit that the data must reach for an axis to extend to the limit.
	minLimitShare = 0.75
	// limitTolerance is the ratio up to which limits are drawn as one. They vary with the mean size of the transactions.
	limitTolerance = 1.1
)

// channelLimits returns the limit of the shared channel for each number of replicas. It returns nil if the groups have
// no common limit.
func (b *builder) channelLimits() map[int]float64 {
	all, limits := map[int][]float64{}, map[int]float64{}
	for _, g := range b.groups {
		all[g.Scenario.N] = append(all[g.Scenario.N], g.Records[0].Result.ChannelLimit().Float())
	}
	for _, n := range sortedKeys(all) {
		if slices.Max(all[n]) >= limitTolerance*slices.Min(all[n]) {
			return nil
		}
		limits[n] = stats.Summarise(all[n]).Median
	}
	return limits
}

// markLimit adds the channel's limit to a panel whose horizontal axis is the goodput, and the share of each series to
// the caption.
func (b *builder) markLimit(p *Panel, names []string, series map[string][]*stats.Group) {
	limits := b.channelLimits()
	if len(limits) != 1 {
		return
	}
	limit := limits[b.groups[0].Scenario.N]
	var shares []string
	for _, name := range names {
		if peak := stats.PeakGoodput(series[name]); peak.Median() > 0 {
			shares = append(shares, fmt.Sprintf("%s %.0f %%", b.label(name), 100*medianOf("limit_share", peak.Runs)))
		}
	}
	if _, highest := p.xSpan(); highest >= minLimitShare*limit {
		p.Marks = append(p.Marks, Mark{X: limit, Label: limitLabel})
	}
	if len(shares) > 0 {
		b.notes = append(b.notes, fmt.Sprintf("Highest share of the channel limit of %.0f ops/s: %s.", limit, strings.Join(shares, ", ")))
	}
}

// addLimit adds the channel's limit to the first panel of a facet, if its vertical axis is the rate of transactions.
func (b *builder) addLimit(panels []Panel) {
	if len(panels) == 0 || !b.ledger || b.f.Kind == "fault-timeline" && !b.shows("throughput") {
		return
	}
	isAxis := func(metric string) bool {
		m, err := b.metric(metric)
		return err == nil && m.Axis() == panels[0].Y.Label
	}
	if isAxis("goodput") || isAxis("throughput") || panels[0].Y.Label == answeredLabel {
		b.guideLimit(&panels[0])
	}
}

// guideLimit adds the channel's limit to a panel whose vertical axis is the goodput. If the limit cannot be drawn in
// full, the caption states it.
func (b *builder) guideLimit(p *Panel) {
	limits, ys := b.channelLimits(), p.yValues()
	if len(limits) == 0 || len(ys) == 0 {
		return
	}
	var line [][2]float64
	var values []string
	for _, n := range sortedKeys(limits) {
		line = append(line, [2]float64{float64(n), limits[n]})
		values = append(values, fmt.Sprintf("%.0f ops/s with %d replicas", limits[n], n))
	}
	highest, drawable := line[0][1], p.X.Label == axisTitle("n")
	if len(limits) == 1 {
		from, to := p.xSpan()
		line, drawable = [][2]float64{{from, highest}, {to, highest}}, from < to
	}
	if drawable && slices.Max(ys) >= minLimitShare*line[len(line)-1][1] {
		p.Guides = append(p.Guides, Guide{Label: limitLabel, Points: line})
	}
	if !drawable || slices.Max(ys) < minLimitShare*highest {
		b.notes = append(b.notes, "The channel limit is "+strings.Join(values, ", ")+".")
	}
}

// xSpan returns the horizontal extent of a panel's points.
func (p *Panel) xSpan() (from, to float64) {
	from, to = math.Inf(1), math.Inf(-1)
	for _, s := range p.Series {
		for _, pt := range s.Points {
			from, to = min(from, pt.X), max(to, pt.X)
		}
	}
	return from, to
}

// hasLimit reports whether a panel draws the channel's limit.
func (p *Panel) hasLimit() bool {
	return slices.ContainsFunc(p.Marks, func(m Mark) bool { return m.Label == limitLabel }) ||
		slices.ContainsFunc(p.Guides, func(g Guide) bool { return g.Label == limitLabel })
}
