// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/pag/disclosure"
)

// disclosureTarget is the privacy figure of the PAG paper. It is calculated instead of simulated.
var disclosureTarget = calculatedTarget{
	"disclosure", "interactions that a coalition of members finds out about", "PAG (ICDCS 2016), data of its figure on privacy", compareDisclosure,
}

// compareDisclosure estimates the share of gossip interactions that a coalition of PAG members can uncover, and
// compares it with the published curves.
func compareDisclosure() ([]stats.Beside, error) {
	const interactions = 100_000
	var out []stats.Beside
	for _, x := range []struct {
		monitors int
		model    disclosure.Model
		known    map[float64]float64 // our known deviating results, by coalition size in % of the members
		reason   string
	}{
		{3, disclosure.Faithful, map[float64]float64{10: 28.5, 20: 58.1, 30: 79.3}, "two monitors find all secrets as common divisors of what they hold, and a successor with one monitor can test guesses; the published curve has neither"},
		{5, disclosure.Faithful, map[float64]float64{10: 38, 20: 72, 30: 89.6}, "the same; with more monitors two are in the coalition sooner"},
		{3, disclosure.Proof, nil, "calculated only: a proof that a member forwards takes the place of what monitors hold, so a coalition finds out less than was published"},
	} {
		for _, c := range disclosure.Published(x.monitors) {
			if c.Coalition != 10 && c.Coalition != 20 && c.Coalition != 30 {
				continue // larger coalitions learn everything in every model
			}
			found, err := disclosure.Estimate(disclosure.Neighbourhood{Successors: x.monitors, Monitors: x.monitors}, int(c.Coalition)*10, interactions, rand.New(rand.NewPCG(1, uint64(c.Coalition))))
			if err != nil {
				return nil, err
			}
			b := stats.Beside{
				Text: fmt.Sprintf("interactions found out, %d monitors, %v", x.monitors, x.model), Of: fmt.Sprintf("%.0f %% of the members", c.Coalition), Unit: "%",
				Here: math.Round(1000*float64(found[x.model])/interactions) / 10, Published: c.Found, Reason: x.reason,
			}
			if known, ok := x.known[c.Coalition]; ok {
				b.Known = &known
			}
			notComparable := ""
			if x.model == disclosure.Proof {
				notComparable = x.reason
			}
			b.Judge(50_000, notComparable)
			out = append(out, b)
		}
	}
	return out, nil
}
