// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
)

// tickDensity limits the labelled ticks of an axis to those that fit.
type tickDensity struct {
	// stepCount is the number of intervals on a linear axis. labelCount is the number of labels on a logarithmic axis.
	stepCount, labelCount int
	// minLabelGap is the minimum distance between labelled data values, as a fraction of the axis.
	minLabelGap float64
}

// densityFor returns the tick density of an axis. The parameters "length" and "label" are the sizes of the axis and of
// one label, in multiples of the font size.
func densityFor(length, label float64, maxSteps int) tickDensity {
	length = max(length, label)
	steps := min(max(int(length/(label+0.9)), 3), maxSteps)
	return tickDensity{steps, min(max(int(length/(label+0.3)), 3), steps+3), label * 0.8 / length}
}

// xValues returns the values that the horizontal axis of a stack must show.
func (l *layout) xValues(s stackRange) (xs []float64) {
	for _, p := range l.f.Panels[s.first : s.last+1] {
		for _, s := range p.Series {
			for _, pt := range s.Points {
				xs = append(xs, pt.X, pt.XLo, pt.XHi)
			}
		}
		for _, m := range p.Marks {
			if m.Label == channelLimitLabel {
				xs = append(xs, m.X)
			}
		}
		if p.X.Scale == Linear || p.X.Scale == "" {
			for _, s := range p.Shades {
				xs = append(xs, s.From, s.To)
			}
		}
	}
	return xs
}

// yValues returns the values that the vertical axis of a panel must show.
func (p *Panel) yValues() (ys []float64) {
	for _, s := range p.Series {
		for _, pt := range s.Points {
			ys = append(ys, pt.Y)
			if !s.Thin {
				ys = append(ys, pt.YLo, pt.YHi)
			}
			if pt.LowerBound || pt.hasCaveat() && len(p.Categories) > 0 { // room for the mark above it
				ys = append(ys, pt.Y*1.08)
			}
		}
	}
	for _, g := range p.Guides {
		near := func(pt [2]float64) bool { return len(ys) > 0 && slices.Max(ys) >= minChannelLimitShare*pt[1] }
		if i := slices.IndexFunc(g.Points, near); i >= 0 && g.Label == channelLimitLabel {
			ys = append(ys, g.Points[i][1])
		}
	}
	if p.Reference != nil && len(ys) > 0 {
		ys = append(ys, *p.Reference)
	}
	return ys
}

// sharedValues returns the values that an axis of one grid cell must cover. If all cells can share the axis range, it
// returns the values of all cells. Logarithmic axes are always shared. Linear axes are shared if each cell's data spans
// at least half of the axis.
func (l *layout) sharedValues(own stackRange, of func(stackRange) (*Axis, []float64)) []float64 {
	a, mine := of(own)
	var all []float64
	shortest := math.Inf(1)
	extent := func(values []float64) float64 {
		if a.FromZero {
			return slices.Max(values)
		}
		return slices.Max(values) - slices.Min(values)
	}
	for _, s := range l.stacks {
		if l.showDifferentQuantities(s, own) {
			continue
		}
		if s.last-s.first != own.last-own.first {
			return mine
		}
		b, values := of(s)
		if b.Scale != a.Scale {
			return mine
		}
		if all = append(all, values...); len(values) > 0 {
			shortest = min(shortest, extent(values))
		}
	}
	if len(all) > 0 && (a.Scale == Log || a.Scale == Log2 || 2*shortest >= extent(all)) {
		return all
	}
	return mine
}

// ranges returns the ranges of both axes of panel i, which belongs to the stack s.
func (l *layout) ranges(s stackRange, i int) (x, y axisRange) {
	p, font := &l.f.Panels[i], l.style.Font
	xs := l.sharedValues(s, func(o stackRange) (*Axis, []float64) { return &l.f.Panels[o.first].X, l.xValues(o) })
	ys := l.sharedValues(s, func(o stackRange) (*Axis, []float64) {
		q := &l.f.Panels[o.first+i-s.first]
		return &q.Y, q.yValues()
	})
	// The exact size of the data area depends on the ticks, so the ticks are chosen for an estimated size.
	wide := l.cellWidth()/font - 3.5
	high := ((l.height-l.headerHeight())/vg.Length(l.numRows())/font - 4) * p.relativeHeight() / l.stackWeight(s)
	x, y = axisFor(p.X, xs, densityFor(float64(wide), 1.8, 6)), axisFor(p.Y, ys, densityFor(float64(high), 1.1, 5))
	if len(l.stacks) > 1 || p.hasChannelLimit() {
		x.trim(&p.X, xs)
		y.trim(&p.Y, ys)
	}
	if p.Y.Max != nil { // an axis with a fixed maximum is not extended
		return x, y
	}
	// Leave space above the data for the labels of faults and marks.
	if i == s.first && slices.ContainsFunc(p.Shades, func(s Shade) bool { return s.Label != "" }) {
		y.extend(p.Y.Scale, 0.12)
	}
	if slices.ContainsFunc(p.Marks, func(m Mark) bool { return m.Top }) {
		y.extend(p.Y.Scale, 0.12)
	}
	return x, y
}

func axisFor(a Axis, values []float64, n tickDensity) axisRange {
	if len(values) == 0 {
		if a.Scale == Log || a.Scale == Log2 {
			return axisRange{min: 1, max: 10, ticks: []plot.Tick{{Value: 1, Label: "1"}, {Value: 10, Label: "10"}}}
		}
		return axisRange{min: 0, max: 1, ticks: []plot.Tick{{Value: 0, Label: "0"}, {Value: 1, Label: "1"}}}
	}
	if a.Min != nil || a.Max != nil {
		return boundedAxis(a, values, n)
	}
	lo, hi := slices.Min(values), slices.Max(values)
	switch a.Scale {
	case Log:
		return enclosingLogAxis(lo, hi, n.labelCount)
	case Log2:
		return axisWithTicksAtValues(values, n.minLabelGap)
	}
	r := linearAxis(lo, hi, a.FromZero, a.Whole, n.stepCount)
	if a.Tight && lo < hi {
		r.max = hi
		if !a.FromZero {
			r.min = lo
		}
		kept := r.ticks[:0]
		for _, t := range r.ticks {
			if t.Value >= r.min && t.Value <= r.max {
				kept = append(kept, t)
			}
		}
		r.ticks = kept
	}
	return r
}

// trim ends a linear axis shortly after the data instead of at the next tick. A small panel has few ticks, so extending
// the axis to the next tick could leave a third of the panel empty.
func (r *axisRange) trim(a *Axis, values []float64) {
	if a.Scale == Log || a.Scale == Log2 || a.Max != nil || a.Whole || len(values) == 0 || len(r.ticks) < 4 {
		return
	}
	hi := slices.Max(values)
	if end := hi + 0.05*(hi-r.min); end > r.min && end < r.max-0.1*(r.max-r.min) {
		r.max = end
	}
}

// extend adds space above the data, as a fraction of the axis length.
func (r *axisRange) extend(s Scale, share float64) {
	if s == Log || s == Log2 {
		r.max *= math.Pow(r.max/r.min, share)
		return
	}
	r.max += (r.max - r.min) * share
}

// boundedAxis returns an axis with one or both ends fixed. A free end is fitted to the values within the limits.
func boundedAxis(a Axis, values []float64, n tickDensity) axisRange {
	var inside []float64
	for _, v := range values {
		if !a.outOfRange(v) {
			inside = append(inside, v)
		}
	}
	for _, end := range []*float64{a.Min, a.Max} {
		if end != nil && a.Scale.canShow(*end) {
			inside = append(inside, *end)
		}
	}
	free := a
	free.Min, free.Max, free.Tight = nil, nil, false
	free.FromZero = a.FromZero && a.Min == nil
	if len(inside) == 0 {
		return axisFor(free, values, n)
	}
	r := axisFor(free, inside, n)
	if a.Min != nil && a.Scale.canShow(*a.Min) && *a.Min < r.max {
		r.min = *a.Min
	}
	if a.Max != nil && a.Scale.canShow(*a.Max) && *a.Max > r.min {
		r.max = *a.Max
	}
	r.ticks = slices.DeleteFunc(r.ticks, func(t plot.Tick) bool { return t.Value < r.min || t.Value > r.max })
	return r
}
