// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

// selectClaimCases evaluates the claims (expected results in the suite file) that the figure shows. It then removes
// each group that is not checked by any of these claims.
func (b *builder) selectClaimCases() {
	b.claimCases = map[*stats.Group]stats.Case{}
	for _, c := range b.data.Suite.ClaimsOf(&b.spec) {
		for _, x := range stats.Cases(b.data.Suite, c.Check, b.data.Groups) {
			b.claimCases[x.Group] = x
		}
	}
	b.groups = slices.DeleteFunc(b.groups, func(g *stats.Group) bool { return b.claimCases[g].Group == nil })
}

// plotClaims draws the measured values behind the suite's claims (expected results) that have the key "for_each". The
// panel has one group of bars per protocol, and one series per value of the suite axis Figure.By. The bound of the
// first claim is a horizontal line.
func (b *builder) plotClaims() ([]Panel, error) {
	check := b.data.Suite.ClaimsOf(&b.spec)[0].Check
	m, err := b.metric(strings.Replace(check.Ratio+check.Value, stats.PeakThroughput, "throughput", 1))
	if err != nil {
		return nil, err
	}
	p := Panel{Y: Axis{Label: m.Axis(), FromZero: true}}
	if check.Ratio != "" {
		p.Y.Label = m.Label + " (ratio)"
	}
	bound := stats.Bound(check)
	p.Reference = &bound
	b.notes = append(b.notes, "The horizontal line is the claimed bound.")

	// Every panel has all protocols, so that they line up.
	for _, f := range b.facets {
		for _, g := range f.groups {
			if name := b.seriesName(g, "protocol"); !slices.Contains(p.Categories, name) {
				p.Categories = append(p.Categories, name)
			}
		}
	}
	slices.SortStableFunc(p.Categories, func(x, y string) int {
		return b.data.axisValueIndex("protocol", withoutEdgeSuffix(x)) -
			b.data.axisValueIndex("protocol", withoutEdgeSuffix(y))
	})
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return b.seriesName(g, "protocol") }, "protocol")
	if b.spec.By == "protocol" { // the category labels already identify the bars, so use a single series
		names, series = []string{m.Label}, map[string][]*stats.Group{m.Label: b.groups}
	}
	for _, name := range names {
		s := Series{Name: name, Silent: b.spec.By == "protocol"}
		for _, g := range series[name] {
			c := b.claimCases[g]
			if math.IsNaN(c.Value) {
				b.omitPoint("the claim has no value there", &s)
				continue
			}
			pt := At(float64(slices.Index(p.Categories, b.seriesName(g, "protocol"))), c.Value)
			pt.YLo, pt.YHi, pt.N, pt.Label = c.Lo, c.Hi, len(g.Records), string(c.Verdict)
			pt.setSharesAndCaveats(g)
			s.Points = append(s.Points, pt)
		}
		p.Series = append(p.Series, s)
	}
	return []Panel{p}, nil
}
