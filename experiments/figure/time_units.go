// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strconv"
	"strings"
)

const (
	millisecondSuffix = "(ms)"
	// secondsThresholdMS is the smallest value, in ms, for which a time axis is labelled in seconds. The data stay in ms.
	secondsThresholdMS = 5000
)

// axisLabel returns the label that is drawn for an axis, which may change the unit from milliseconds to seconds. Panels
// can share a drawn label, so all axes with the same label get the same unit.
func (l *layout) axisLabel(a *Axis) string {
	long := func(b *Axis, v float64) bool { return b.Label == a.Label && v > secondsThresholdMS && !b.outOfRange(v) }
	for _, p := range l.f.Panels {
		for _, s := range p.Series {
			if slices.ContainsFunc(s.Points, func(pt Point) bool { return long(&p.X, pt.X) || long(&p.Y, pt.Y) }) {
				return strings.Replace(a.Label, millisecondSuffix, "(s)", 1)
			}
		}
	}
	return a.Label
}

// labelTimes relabels the ticks of a millisecond axis in the unit that axisLabel chose, without a prefix such as k.
func (l *layout) labelTimes(a *Axis, r *axisRange) {
	if !strings.Contains(a.Label, millisecondSuffix) {
		return
	}
	unit := 1.0
	if l.axisLabel(a) != a.Label {
		unit = 1000
	}
	for i, t := range r.ticks {
		if t.Label != "" && (unit > 1 || t.Value >= 1000) {
			r.ticks[i].Label = strconv.FormatFloat(t.Value/unit, 'g', 9, 64)
		}
	}
}
