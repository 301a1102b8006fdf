// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// maxScorecardRows is the maximum number of scorecard panels that are drawn in a single column. A panel has many bars,
// so it needs the full width.
const maxScorecardRows = 4

// plotScorecard plots each protocol's throughput, latency, scalability, security, cost and energy as bars, scaled so
// that 1 is the best. A criterion that was not measured has no bar. Each set of conditions has its own panel.
func (b *builder) plotScorecard() ([]Panel, error) {
	only := suite.Suite{Figures: []suite.Figure{b.spec}}
	if b.data.Suite != nil {
		only.Tune = b.data.Suite.Tune
	}
	cards := stats.SuiteScorecards(b.data.Catalog, &only, b.groups)
	b.notes = append(b.notes, "Higher is better. The peak, the lowest median latency, and cost and energy at the peak are "+
		"relative to the best, at the smallest size. Scalability is the share of the peak that the largest size keeps, "+
		"and security the share of goodput or outcomes that the worst attack leaves. Energy omits radios and devices.")
	if len(cards) == 0 {
		b.leaveOut("a comparable run without faults is missing", b.groups...)
		return []Panel{b.scorePanel(stats.Card{})}, nil
	}
	b.notes = append(b.notes, cards[0].Unranked...)
	var panels []Panel
	for _, card := range cards {
		p := b.scorePanel(card)
		if len(cards) > 1 || b.spec.PanelBy == "" {
			p.Title = card.Title
		}
		panels = append(panels, p)
	}
	return panels, nil
}

func (b *builder) scorePanel(card stats.Card) Panel {
	scores := card.Scores
	one := 1.0
	p := Panel{Y: Axis{Label: "Relative to the best", FromZero: true}, Reference: &one}
	factors := []struct {
		name string
		// The field lower is set if lower values are better. The field share is set if the value is already scaled so that
		// 1 is the best.
		lower, share bool
		of           func(*stats.Score) float64
	}{
		{card.Rate(), false, false, func(s *stats.Score) float64 { return s.Throughput }},
		{"latency", true, false, func(s *stats.Score) float64 { return s.LatencyMS }},
		{"scalability", false, true, func(s *stats.Score) float64 { return s.Scalability }},
		{"security", false, true, func(s *stats.Score) float64 {
			if s.Survived < s.Attacks {
				return 0
			}
			return s.Kept
		}},
		{"cost", true, false, func(s *stats.Score) float64 { return s.CPCT }},
		{"energy", true, false, func(s *stats.Score) float64 { return s.Energy }},
	}
	for _, f := range factors {
		if !slices.ContainsFunc(scores, func(s stats.Score) bool { return !math.IsNaN(f.of(&s)) }) {
			f.name += " (n/a)"
			b.notes = append(b.notes, "A factor with n/a was not measured.")
		}
		p.Categories = append(p.Categories, f.name)
	}
	for i := range scores {
		s := Series{Name: suite.ValueName(b.spec.By, scores[i].Of)}
		for x, f := range factors {
			value := f.of(&scores[i])
			if math.IsNaN(value) {
				continue
			}
			best := 1.0
			if !f.share {
				best = value
				for j := range scores {
					if v := f.of(&scores[j]); f.lower && v < best || !f.lower && v > best {
						best = v
					}
				}
			}
			y := value / best
			if f.lower {
				y = best / value
			}
			pt := At(float64(x), y)
			pt.Label, pt.MostlyBackup, pt.LowerBound = stats.Number(value), scores[i].MostlyBackup, x == 0 && scores[i].LowerBound
			s.Points = append(s.Points, pt)
		}
		p.Series = append(p.Series, s)
	}
	return p
}
