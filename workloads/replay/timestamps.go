// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/format/csvtable"
)

// units lists the unit suffixes of a time column's name. Each unit is a thousandth of the previous unit.
var units = []string{"_s", "_ms", "_us", "_ns"}

// timeFormat is the format of a trace's times, as detected from the first row.
type timeFormat struct {
	offsets  bool      // t_ms: from the start of the load, ascending
	calendar *calendar // nil for numeric times
	unit     int       // the unit of numeric times, as an index into units
}

func detectFormat(r *csvtable.Reader, own []csvtable.Column) (f timeFormat) {
	cell, column := r.Text(at), own[at].Name
	if f.calendar = newCalendar(r, own); f.calendar != nil {
		return f
	}
	named := slices.IndexFunc(units, func(unit string) bool { return strings.HasSuffix(column, unit) })
	unix := unixUnit(cell)
	switch {
	case named >= 0:
		f.unit, f.offsets = named, column == columns[at].Name && unix != named
	case unix >= 0:
		f.unit = unix
	default:
		r.Failf(at, "is %q, which is neither a date and time such as 2025-03-01 14:05:09.250 nor a Unix time; "+
			"for elapsed times, name the unit in the header: t_s, t_ms, t_us or t_ns", cell)
	}
	return f
}

// unixUnit returns the unit in which a cell is a Unix time between 2001 and 2096, or -1.
func unixUnit(cell string) int {
	v, ok := new(big.Float).SetString(strings.Replace(cell, ",", ".", 1))
	if !ok {
		return -1
	}
	n, _ := v.Int64()
	for unit := range units {
		if n >= 1e9 && n < 4e9 {
			return unit
		}
		n /= 1000
	}
	return -1
}

// read returns the time of the current row.
func (f timeFormat) read(r *csvtable.Reader) time.Duration {
	if f.calendar != nil {
		return f.calendar.read(r)
	}
	limit := int64(math.MaxInt64)
	if f.offsets {
		limit = int64(MaxTime)
	}
	ns, _ := r.Number(at, 9-3*f.unit, limit)
	return time.Duration(ns)
}

// rebase sorts the events, and counts their times from the earliest.
func (t *Trace) rebase() error {
	slices.SortStableFunc(t.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	first, last := t.Events[0], &t.Events[len(t.Events)-1]
	if last.At-first.At > MaxTime {
		return t.Errorf(last, "the time is more than ten years after the time in line %d; correct one of them", first.Line)
	}
	for i := range t.Events {
		t.Events[i].At -= first.At
	}
	return nil
}
