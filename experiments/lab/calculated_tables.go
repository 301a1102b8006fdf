// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/xpaxos/nines"
)

// calculatedTarget is a published table that is reproduced by calculation instead of simulation.
type calculatedTarget struct {
	id, text, source string
	calculate        func() ([]stats.Beside, error)
}

// calculatedTargets maps the name of a suite to its calculated tables.
var calculatedTargets = map[string][]calculatedTarget{
	"pag": {disclosureTarget},
	"xpaxos": append([]calculatedTarget{
		{"table3", "round trips between regions, as the topology ec2 has them", "XFT (OSDI 2016), table 3", compareRoundTrips},
	}, ninesTargets()...),
}

// ninesTargets returns the reliability tables ("nines") of the XFT paper.
func ninesTargets() []calculatedTarget {
	var out []calculatedTarget
	for _, t := range nines.Published() {
		property := "consistency"
		if t.Available {
			property = "availability"
		}
		text := fmt.Sprintf("nines of %s, t = %d", property, t.T)
		out = append(out, calculatedTarget{
			fmt.Sprintf("table%d", t.Number), text, fmt.Sprintf("XFT, long version (arXiv 2016), table %d", t.Number),
			func() ([]stats.Beside, error) { return compareNines(&t, text) },
		})
	}
	return out
}

// compareNines counts how many entries of a published table the calculation reproduces, and lists the table's
// misprints.
func compareNines(t *nines.Table, text string) ([]stats.Beside, error) {
	var out, misprints []stats.Beside
	for _, model := range ninesModels {
		b := stats.Beside{Text: text + ": equal numbers", Of: model}
		for _, c := range t.Cells {
			if c.Model != model {
				continue
			}
			got, err := t.Calculate(c)
			if err != nil {
				return nil, err
			}
			if c.Misprinted {
				x := stats.Beside{
					Text: text + ": misprinted", Of: fmt.Sprintf("%s with %d, %d and %d nines", model, c.Replica.Benign, c.Replica.Correct, c.Replica.Sync),
					Here: float64(got), Published: float64(c.Printed), Unit: "nines",
				}
				x.Judge(0, "the paper's own formula gives our number")
				misprints = append(misprints, x)
				continue
			}
			b.Published++
			if got == c.Printed {
				b.Here++
			}
		}
		b.Judge(0, "")
		out = append(out, b)
	}
	return append(out, misprints...), nil
}

// publishedRTTs holds the mean and the 99.99th percentile of the published round-trip times, in milliseconds.
var publishedRTTs = []struct {
	a, b       string
	mean, tail float64
}{
	{"va", "ca", 88, 1097},
	{"va", "eu", 92, 1112},
	{"va", "jp", 179, 1226},
	{"va", "au", 268, 1372},
	{"va", "br", 146, 1214},
	{"ca", "eu", 174, 1184},
	{"ca", "jp", 120, 1133},
	{"ca", "au", 186, 1209},
	{"ca", "br", 207, 1252},
	{"eu", "jp", 287, 1310},
	{"eu", "au", 342, 1375},
	{"eu", "br", 233, 1257},
	{"jp", "au", 137, 1149},
	{"jp", "br", 394, 2496},
	{"au", "br", 392, 1496},
}

// compareRoundTrips compares the topology ec2 with publishedRTTs. Like the simulator, it samples one delay for each
// direction.
func compareRoundTrips() ([]stats.Beside, error) {
	const draws = 200_000
	topo, err := topology.Load("ec2")
	if err != nil {
		return nil, err
	}
	place := func(name string) int {
		return slices.IndexFunc(topo.Places, func(p topology.Place) bool { return p.Name == name })
	}
	var means, tails []stats.Beside
	r := rand.New(rand.NewPCG(1, 2))
	trips := make([]int64, draws)
	for _, p := range publishedRTTs {
		there, back := &topo.Paths[place(p.a)][place(p.b)], &topo.Paths[place(p.b)][place(p.a)]
		sum := 0.0
		for i := range trips {
			trips[i] = there.Delay(r.Uint64()) + back.Delay(r.Uint64())
			sum += float64(trips[i])
		}
		slices.Sort(trips)
		ms := func(ns float64) float64 { return math.Round(ns/float64(time.Microsecond)) / 1000 }
		mean := stats.Beside{Text: "average round trip", Of: p.a + " and " + p.b, Unit: "ms", Here: ms(sum / draws), Published: p.mean}
		mean.Judge(20_000, "")
		tail := stats.Beside{Text: "99.99 % of the round trips", Of: mean.Of, Unit: "ms", Here: ms(float64(trips[draws-draws/10_000])), Published: p.tail}
		tail.Judge(50_000, "")
		mean.Calibrated = "the topology's delays are fitted to this table"
		tail.Calibrated = mean.Calibrated
		means, tails = append(means, mean), append(tails, tail)
	}
	return append(means, tails...), nil
}
