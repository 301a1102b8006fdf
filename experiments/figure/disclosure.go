// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/pag/disclosure"
)

// plotDisclosure draws the share of gossip interactions that a coalition of colluding members can discover. The share
// is calculated, and needs no runs.
func (b *builder) plotDisclosure() ([]Panel, error) {
	const interactions = 100_000
	p := Panel{X: Axis{Label: "Members of the coalition (%)", FromZero: true}, Y: Axis{Label: "Interactions found out (%)", FromZero: true}}
	for m := range disclosure.NumModels {
		p.Series = append(p.Series, Series{Name: m.String(), Line: true, Points: []Point{At(0, 0)}})
	}
	for percent := 5; percent <= 60; percent += 5 {
		found, err := disclosure.Estimate(disclosure.Neighbourhood{Successors: 3, Monitors: 3}, percent*10, interactions, rand.New(rand.NewPCG(1, uint64(percent))))
		if err != nil {
			return nil, err
		}
		for m, n := range found {
			p.Series[m].Points = append(p.Series[m].Points, At(float64(percent), 100*float64(n)/interactions))
		}
	}
	claimed := Series{Name: "faithful", Line: true, Thin: true}
	for _, c := range disclosure.Published(3) {
		claimed.Points = append(claimed.Points, At(c.Coalition, c.Found))
	}
	p.Series = append(p.Series, claimed)
	b.notes = append(b.notes, "Calculated, with three successors and three monitors; 100,000 interactions per point. Thin line: published for the faithful protocol.")
	return []Panel{p}, nil
}
