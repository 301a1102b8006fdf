// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

const (
	// limitLabel names the line of result.Channel.LimitTPS. Axes extend to it.
	limitLabel = "channel limit"
	// minLimitShare is the share of the limit below which its line would leave too little room for the curves.
	minLimitShare = 0.25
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
func (b *builder) markLimit(p *Panel) {
	limits := b.channelLimits()
	if len(limits) != 1 {
		return
	}
	limit, best := limits[b.groups[0].Scenario.N], 0.0
	var shares []string
	for _, s := range p.Series {
		peak := 0.0
		for _, pt := range s.Points {
			peak = max(peak, pt.X/limit)
		}
		if !s.Thin && peak > 0 {
			best, shares = max(best, peak), append(shares, fmt.Sprintf("%s %.0f %%", b.label(s.Name), 100*peak))
		}
	}
	if best >= minLimitShare {
		p.Marks = append(p.Marks, Mark{X: limit, Label: limitLabel})
	}
	if best > 0 {
		b.notes = append(b.notes, fmt.Sprintf("Highest share of the channel limit of %.0f ops/s: %s.", limit, strings.Join(shares, ", ")))
	}
}

// guideLimit adds the channel's limit to a panel of goodput against the number of replicas.
func (b *builder) guideLimit(p *Panel) {
	limits, guide := b.channelLimits(), Guide{Label: limitLabel}
	for _, n := range sortedKeys(limits) {
		guide.Points = append(guide.Points, [2]float64{float64(n), limits[n]})
	}
	if ys := p.yValues(); len(limits) > 1 && len(ys) > 0 && slices.Max(ys) >= minLimitShare*guide.Points[0][1] {
		p.Guides = append(p.Guides, guide)
	}
}
