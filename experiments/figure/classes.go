// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/strict"
)

const answeredAxisLabel = "Answered requests (ops/s)"

// maxBins limits the number of time bins. It is exceeded only if the bins are already a day wide.
const maxBins = 300

// plotRequestClasses draws the answered requests of one run over time, with one stacked layer per class of request.
func (b *builder) plotRequestClasses() ([]Panel, error) {
	if len(b.groups) == 0 || len(b.groups[0].Records) == 0 {
		return []Panel{stackClasses(nil, 0, 0, 1, 1)}, nil
	}
	g := b.groups[0]
	rows, err := g.Records[0].Load()
	if err != nil {
		return nil, err
	}
	if len(b.groups) > 1 || len(g.Records) > 1 {
		b.notes = append(b.notes, fmt.Sprintf("Shown is the first run of %s.", g.Label()))
	}
	b.leaveOut(reasonOnlyOneRun, b.groups[1:]...)
	b.groups = b.groups[:1]
	if g.MostlyBackup() {
		b.notes = append(b.notes, "The Backup served most requests.")
	}
	from, to, unit := 0, int(g.Scenario.Window.Total().Seconds()), 1
	if to >= 2*3600 {
		unit = 3600
	}
	// Choose the bin width for the visible range.
	if l := b.spec.XMax; l != nil {
		to = int(min(max(float64(*l)*float64(unit), 0), float64(to)))
	}
	if l := b.spec.XMin; l != nil {
		from = int(min(max(float64(*l)*float64(unit), 0), float64(to)))
	}
	var bin int
	for _, bin = range []int{1, 5, 15, 60, 300, 900, 3600, 86_400} {
		if to-from <= maxBins*bin {
			break
		}
	}
	b.notes = append(b.notes, fmt.Sprintf("Bins of %s; the steadiest class is the lowest.", strict.Duration(time.Duration(bin)*time.Second)))
	panels := []Panel{stackClasses(rows, from, to, bin, unit)}
	b.shadeDisturbances(panels, float64(unit), g)
	return panels, nil
}

// stackClasses returns a panel with the complete time bins in [from, to). "bin" is the width of a bin, and "unit" is
// the unit of the horizontal axis. All four values are in seconds.
func stackClasses(rows []result.LoadRow, from, to, bin, unit int) Panel {
	p := Panel{X: Axis{Label: "Time (s)", FromZero: from == 0, Tight: true}, Y: Axis{Label: answeredAxisLabel, FromZero: true}, Stacked: true}
	if unit == 3600 {
		p.X.Label = "Time (h)"
	}
	type layer struct {
		name      string
		counts    []float64
		roughness float64 // the sum of the squared differences between neighbours
	}
	var layers []layer
	bins := (to - from) / bin
	for _, row := range rows {
		if row.Class == "" || row.Committed == 0 || row.Second < from || row.Second >= from+bins*bin {
			continue
		}
		i := slices.IndexFunc(layers, func(l layer) bool { return l.name == row.Class })
		if i < 0 {
			i, layers = len(layers), append(layers, layer{name: row.Class, counts: make([]float64, bins)})
		}
		layers[i].counts[(row.Second-from)/bin] += float64(row.Committed)
	}
	for i := range layers {
		l := &layers[i]
		for k := 1; k < bins; k++ {
			d := l.counts[k] - l.counts[k-1]
			l.roughness += float64(d * d)
		}
	}
	// Put the smoothest class at the bottom, because a layer's fluctuations distort all layers above it.
	slices.SortStableFunc(layers, func(x, y layer) int { return cmp.Compare(x.roughness, y.roughness) })
	below := make([]float64, bins)
	for _, l := range layers {
		s := Series{Name: l.name, Band: true}
		for k, n := range l.counts {
			pt := At(float64(2*from+(2*k+1)*bin)/float64(2*unit), (below[k]+n)/float64(bin))
			pt.YLo, pt.Label = below[k]/float64(bin), fmt.Sprintf("%s: %.0f requests", l.name, n)
			below[k] += n
			s.Points = append(s.Points, pt)
		}
		p.Series = append(p.Series, s)
	}
	return p
}
