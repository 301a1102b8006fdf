// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// unitSuffixes lists the unit suffixes of a time column's name. Each unit is a thousandth of the previous unit.
var unitSuffixes = []string{"_s", "_ms", "_us", "_ns"}

// timeFormat is the format of a trace's times, as detected from the first row.
type timeFormat struct {
	isRelative bool        // t_ms: from the start of the load, ascending
	dates      *dateParser // nil for numeric times
	unitIndex  int         // the unit of numeric times, as an index into unitSuffixes
}

func detectTimeFormat(r *csvtable.Reader, own []csvtable.Column) (f timeFormat) {
	cell, column := r.Text(timeColumn), own[timeColumn].Name
	if f.dates = newDateParser(r, own); f.dates != nil {
		return f
	}
	named := slices.IndexFunc(unitSuffixes, func(unit string) bool { return strings.HasSuffix(column, unit) })
	unix := guessUnixTimeUnit(cell)
	switch {
	case named >= 0:
		f.unitIndex, f.isRelative = named, column == columns[timeColumn].Name && unix != named
	case unix >= 0:
		f.unitIndex = unix
	default:
		r.Failf(timeColumn, "is %q, which is neither a date and time such as 2025-03-01 14:05:09.250 nor a Unix time; "+
			"for elapsed times, name the unit in the header: t_s, t_ms, t_us or t_ns", cell)
	}
	return f
}

// guessUnixTimeUnit returns the index of the unit that makes a cell a Unix time between 2001 and 2096, or -1 if there
// is none.
func guessUnixTimeUnit(cell string) int {
	v, ok := new(big.Float).SetString(strings.Replace(cell, ",", ".", 1))
	if !ok {
		return -1
	}
	n, _ := v.Int64()
	for unit := range unitSuffixes {
		if n >= 1e9 && n < 4e9 {
			return unit
		}
		n /= 1000
	}
	return -1
}

// read returns the time of the current row.
func (f timeFormat) read(r *csvtable.Reader) time.Duration {
	if f.dates != nil {
		return f.dates.readTimeOfDay(r)
	}
	limit := int64(math.MaxInt64)
	if f.isRelative {
		limit = int64(MaxTime)
	}
	ns, _ := r.Number(timeColumn, 9-3*f.unitIndex, limit)
	return time.Duration(ns)
}

// sortAndRebase sorts the events, and counts their times from the earliest.
func (t *Trace) sortAndRebase() error {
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
