// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"slices"

	"gonum.org/v1/plot/vg"
)

// Markers that are closer than markerOverlapDistance would hide each other, so they are shifted apart by at most
// maxOverlapShift. Both constants are in marker radii.
const markerOverlapDistance, maxOverlapShift = 1.9, 2.2

// overlapShifts returns the horizontal shifts that put overlapping markers side by side. It shifts markers only on an
// axis with a tick at each data value, because only there is the true value of a shifted marker still obvious.
func (d *panelPainter) overlapShifts(at func(x, y float64) vg.Point) map[*Point]vg.Length {
	if d.panel.X.Scale != Log2 {
		return nil
	}
	columns, series := map[float64][]*Point{}, map[*Point]int{}
	for i, s := range d.panel.Series {
		for j := range s.Points {
			if p := &s.Points[j]; s.Markers {
				columns[p.X], series[p] = append(columns[p.X], p), i
			}
		}
	}
	shifts, distance := map[*Point]vg.Length{}, markerOverlapDistance*d.style.Marker
	for x, column := range columns {
		room := maxOverlapShift * d.style.Marker
		for other := range columns {
			if gap := at(other, 1).X - at(x, 1).X; other != x {
				room = min(room, max(gap, -gap)/4)
			}
		}
		slices.SortStableFunc(column, func(a, b *Point) int { return cmp.Compare(b.Y, a.Y) })
		for len(column) > 0 {
			n := 1
			for n < len(column) && at(x, column[0].Y).Y-at(x, column[n].Y).Y < distance {
				n++
			}
			slices.SortStableFunc(column[:n], func(a, b *Point) int { return series[a] - series[b] })
			step := min(distance, 2*room/vg.Length(max(n-1, 1)))
			for i, p := range column[:n] {
				shifts[p] = step * vg.Length(2*i-n+1) / 2
			}
			column = column[n:]
		}
	}
	return shifts
}
