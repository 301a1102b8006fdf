// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
)

// axisRange is the range of an axis, with its ticks.
type axisRange struct {
	min, max float64
	ticks    []plot.Tick
}

// linearAxis returns a linear axis that begins and ends at round numbers, with about n labelled ticks.
func linearAxis(lo, hi float64, fromZero, whole bool, n int) axisRange {
	if fromZero {
		lo, hi = math.Min(lo, 0), math.Max(hi, 0)
	}
	if lo == hi {
		pad := math.Abs(lo) * 0.1
		if pad == 0 {
			pad = 1
		}
		if !fromZero || lo < 0 {
			lo -= pad
		}
		if !fromZero || hi >= 0 {
			hi += pad
		}
	}
	raw := (hi - lo) / float64(n)
	step := math.Pow(10, math.Floor(math.Log10(raw)))
	for _, m := range []float64{1, 2, 2.5, 5, 10} {
		if step*m >= raw*(1-1e-9) {
			step *= m
			break
		}
	}
	if whole {
		step = math.Max(1, math.Round(step))
	}
	first, last := math.Floor(lo/step+1e-9), math.Ceil(hi/step-1e-9)
	a := axisRange{min: first * step, max: last * step}
	for i := first; i <= last; i++ {
		v := i * step
		a.ticks = append(a.ticks, plot.Tick{Value: v, Label: tickLabel(v, step)})
		if len(a.ticks) > 100 {
			break
		}
	}
	return a
}

// logAxis chooses the bounds and ticks of a logarithmic axis. It labels the powers of ten. If the range is short, it
// also labels 2 and 5 times each power. At most about n ticks are labelled.
func logAxis(lo, hi float64, n int) axisRange {
	if lo == hi {
		lo, hi = lo/2, hi*2
	}
	l0, l1 := math.Log10(lo), math.Log10(hi)
	pad := math.Max((l1-l0)*0.04, 0.01)
	a := axisRange{min: math.Pow(10, l0-pad), max: math.Pow(10, l1+pad)}
	decades := l1 - l0
	var labelled []float64
	switch {
	case decades <= 0.75:
		// The range is too short for ticks at 1, 2 and 5, so try the ticks of a linear axis, which are denser.
		for _, n := range []int{min(4, n), 8} {
			a.ticks = nil
			for _, t := range linearAxis(lo, hi, false, false, n).ticks {
				if t.Value >= a.min && t.Value <= a.max && t.Value > 0 {
					a.ticks = append(a.ticks, t)
				}
			}
			if len(a.ticks) >= 3 {
				return a
			}
		}
		labelled = []float64{1, 1.5, 2, 3, 5, 7}
	case decades*3 <= float64(n)+1:
		labelled = []float64{1, 2, 5}
	case decades < 2.2 && decades*2 <= float64(n)+1:
		labelled = []float64{1, 3}
	default:
		labelled = []float64{1}
	}
	a.ticks = nil
	every := int(math.Ceil(decades / float64(max(n-1, 1))))
	for e := math.Floor(l0 - pad); e <= math.Ceil(l1+pad); e++ {
		decade := math.Pow(10, e)
		for m := 1; m <= 9; m++ {
			v := float64(m) * decade
			if v >= a.min && v <= a.max {
				a.ticks = append(a.ticks, plot.Tick{Value: v})
			}
		}
		for _, m := range labelled {
			v := m * decade
			if v < a.min || v > a.max || every > 1 && int(math.Abs(e))%every != 0 {
				continue
			}
			a.ticks = append(a.ticks, plot.Tick{Value: v, Label: tickLabel(v, v)})
		}
	}
	return a
}

// enclosingLogAxis returns the shortest logarithmic axis whose labelled ticks enclose the data. It falls back to
// logAxis if the labels do not fit, or the data would fill less than half of the axis.
func enclosingLogAxis(lo, hi float64, n int) axisRange {
	var round []float64
	for _, t := range linearAxis(lo, hi, false, false, min(4, n)).ticks {
		round = append(round, t.Value)
	}
	candidates := [][]float64{logSteps(lo, hi, 1, 2, 5), logSteps(lo, hi, 1, 3), logSteps(lo, hi, 1)}
	if len(round) > 0 && round[0] > 0 && hi < 5*lo {
		candidates = append(candidates, round)
	}
	best, shortest := logAxis(lo, hi, n), (hi/lo)*(hi/lo)
	for _, values := range candidates {
		if len(values) < 3 || len(values) > n+1 || values[len(values)-1]/values[0] >= shortest {
			continue
		}
		first, last := values[0], values[len(values)-1]
		best, shortest = logAxis(first, last, n), last/first
		best.ticks = slices.DeleteFunc(best.ticks, func(t plot.Tick) bool { return t.Label != "" })
		for _, v := range values {
			best.ticks = append(best.ticks, plot.Tick{Value: v, Label: tickLabel(v, v)})
		}
	}
	return best
}

// logSteps returns ascending values of the form m × 10^e, where m is one of the given multiples. It returns the
// shortest such list that encloses the range from lo to hi.
func logSteps(lo, hi float64, multiples ...float64) (values []float64) {
	for e := math.Floor(math.Log10(lo)) - 1; ; e++ {
		for _, m := range multiples {
			v := m * math.Pow(10, e)
			if v <= lo {
				values = nil
			}
			if values = append(values, v); v >= hi {
				return values
			}
		}
	}
}

// axisWithTicksAtValues returns a logarithmic axis with a tick at each data value. The parameter gap is the minimum
// distance between labels, as a fraction of the axis. The highest value is always labelled. Among the other values,
// those with more data points are labelled first, and lower values win ties.
func axisWithTicksAtValues(values []float64, gap float64) axisRange {
	points := map[float64]int{}
	for _, v := range values {
		points[v]++
	}
	sorted := sortedKeys(points)
	lo, hi := sorted[0], sorted[len(sorted)-1]
	points[hi] = math.MaxInt32
	a := logAxis(lo, hi, 8)
	if pad := math.Pow(hi/lo, min(gap/2, 0.1)); lo < hi { // keep markers clear of the vertical axis in a narrow panel
		a.min, a.max = min(a.min, lo/pad), max(a.max, hi*pad)
	}
	a.ticks = nil
	var labelled []float64
	for _, v := range slices.SortedStableFunc(slices.Values(sorted), func(x, y float64) int { return points[y] - points[x] }) {
		near := func(o float64) bool {
			digits := float64(len(tickLabel(v, v)) + len(tickLabel(o, o)))
			return math.Abs(math.Log(v/o)) < gap*(digits+2)/6*math.Log(a.max/a.min)
		}
		if !slices.ContainsFunc(labelled, near) {
			labelled = append(labelled, v)
		}
	}
	for _, v := range sorted {
		t := plot.Tick{Value: v}
		if slices.Contains(labelled, v) {
			t.Label = tickLabel(v, v)
		}
		a.ticks = append(a.ticks, t)
	}
	return a
}

// tickLabel formats a value with enough digits to distinguish ticks that are the given step apart. Large values get the
// suffix k, M or G.
func tickLabel(v, step float64) string {
	if v == 0 {
		return "0"
	}
	unit, suffix := 1.0, ""
	switch a := math.Abs(v); {
	case a >= 1e15 || a < 1e-4:
		return strconv.FormatFloat(v, 'g', 3, 64)
	case a >= 1e9 && step >= 1e7:
		unit, suffix = 1e9, "G"
	case a >= 1e6 && step >= 1e4:
		unit, suffix = 1e6, "M"
	case a >= 1e3 && step >= 10:
		unit, suffix = 1e3, "k"
	}
	digits := 0
	s := math.Abs(step) / unit
	for digits < 9 && math.Abs(s-math.Round(s)) > 1e-6*s {
		s *= 10
		digits++
	}
	text := strconv.FormatFloat(v/unit, 'f', digits, 64)
	if suffix != "" && digits > 0 { // drop trailing zeros, as in 800, 1k, 1.2k
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return text + suffix
}

type fixedTicks []plot.Tick

// Ticks implements plot.Ticker.
func (f fixedTicks) Ticks(lo, hi float64) []plot.Tick { return f }
