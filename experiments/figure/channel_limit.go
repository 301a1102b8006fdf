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
	// channelLimitLabel labels the line that marks a shared channel's throughput limit, result.Channel.LimitTPS. An axis
	// is extended to that line if the data come close to the limit.
	channelLimitLabel = "channel limit"
	// An axis is extended to show the channel's limit if the data reach at least minChannelLimitShare of that limit.
	minChannelLimitShare = 0.75
	// maxChannelLimitRatio is the largest ratio between channel limits that are still drawn as one line. Limits differ
	// slightly between runs, because they depend on the mean size of the transactions.
	maxChannelLimitRatio = 1.1
)

// channelLimits returns the limit of the shared channel for each number of replicas. It returns nil if the groups have
// no common limit.
func (b *builder) channelLimits() map[int]float64 {
	all, limits := map[int][]float64{}, map[int]float64{}
	for _, g := range b.groups {
		all[g.Scenario.N] = append(all[g.Scenario.N], g.Records[0].Result.ChannelLimit().Float())
	}
	for _, n := range sortedKeys(all) {
		if slices.Max(all[n]) >= maxChannelLimitRatio*slices.Min(all[n]) {
			return nil
		}
		limits[n] = stats.Summarise(all[n]).Median
	}
	return limits
}

// addLimitMark marks the shared channel's throughput limit in a panel whose horizontal axis is the goodput, if the data
// come close to the limit. It also notes in the caption how much of the limit each series reached.
func (b *builder) addLimitMark(p *Panel, names []string, series map[string][]*stats.Group) {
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
	if _, highest := p.xSpan(); highest >= minChannelLimitShare*limit {
		p.Marks = append(p.Marks, Mark{X: limit, Label: channelLimitLabel})
	}
	if len(shares) > 0 {
		b.notes = append(b.notes, fmt.Sprintf("Highest share of the channel limit of %.0f ops/s: %s.", limit, strings.Join(shares, ", ")))
	}
}

// addChannelLimit draws the shared channel's throughput limit in panels[0], if that panel's vertical axis is a rate of
// transactions.
func (b *builder) addChannelLimit(panels []Panel) {
	if len(panels) == 0 || !b.hasLedger || b.spec.Kind == "fault-timeline" && !b.showsPanel("throughput") {
		return
	}
	isAxis := func(metric string) bool {
		m, err := b.metric(metric)
		return err == nil && m.Axis() == panels[0].Y.Label
	}
	if isAxis("goodput") || isAxis("throughput") || panels[0].Y.Label == answeredAxisLabel {
		b.addLimitGuide(&panels[0])
	}
}

// addLimitGuide adds the channel's limit to a panel whose vertical axis is the goodput. If the limit cannot be drawn in
// full, the caption states its value.
func (b *builder) addLimitGuide(p *Panel) {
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
	if drawable && slices.Max(ys) >= minChannelLimitShare*line[len(line)-1][1] {
		p.Guides = append(p.Guides, Guide{Label: channelLimitLabel, Points: line})
	}
	if !drawable || slices.Max(ys) < minChannelLimitShare*highest {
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

// hasChannelLimit reports whether a panel draws the channel's limit.
func (p *Panel) hasChannelLimit() bool {
	return slices.ContainsFunc(p.Marks, func(m Mark) bool { return m.Label == channelLimitLabel }) ||
		slices.ContainsFunc(p.Guides, func(g Guide) bool { return g.Label == channelLimitLabel })
}
