// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/format/csvtable"
)

// units lists the suffixes of a time column's name, each a thousandth of the one before.
var units = []string{"_s", "_ms", "_us", "_ns"}

// timeColumns returns the names that a column of timestamps may have.
func timeColumns() (names []string) {
	for _, stem := range []string{
		"timestamp", "@timestamp", "time", "datetime", "date_time", "ts", "t", "arrival", "arrival_time", "created_at", "received_at",
	} {
		names = append(names, stem, stem+"_utc")
		for _, unit := range units {
			names = append(names, stem+unit)
		}
	}
	return names
}

// open returns a reader whose first column has the times, and the name of that column.
func open(file string, data []byte) (*csvtable.Reader, string, error) {
	own := columns
	if csvtable.CountColumns(data, own[at].Name) == 0 {
		own[at].Name = "timestamp"
		switch found := csvtable.FindColumns(data, timeColumns()...); len(found) {
		case 0:
			if r, ok := csvtable.NewListReader(file, data, own[:]...); ok {
				return r, own[at].Name, nil
			}
			_, err := csvtable.NewReader(file, data, columns[:]...)
			if err != nil {
				return nil, "", fmt.Errorf("%w (a trace is a list of timestamps, or a table whose header has t_ms or timestamp)", err)
			}
			own = columns
		case 1:
			own[at].Name = found[0]
		default:
			return nil, "", fmt.Errorf("%s: the columns %s may each hold the arrival times; rename all but one", file, strings.Join(found, " and "))
		}
	}
	r, err := csvtable.NewReader(file, data, own[:]...)
	return r, own[at].Name, err
}

// timeFormat is the form of a trace's times. The first row decides it.
type timeFormat struct {
	offsets      bool // t_ms: from the start of the load, ascending
	dates, zoned bool
	unit         int // of numbers, as an index into units
}

func detectFormat(r *csvtable.Reader, column string) (f timeFormat) {
	cell := r.Text(at)
	if _, f.zoned, f.dates = parseDate(cell); f.dates {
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
		r.Failf(at, "is %q, which is neither a date such as 2025-03-01 14:05:09.250 nor a Unix time; "+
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

// parseDate reads an ISO 8601 date and time, also with a space for the T, slashes in the date, or a trailing UTC.
func parseDate(cell string) (t time.Time, zoned, ok bool) {
	const date = len(time.DateOnly)
	if len(cell) <= date || cell[date] != 'T' && cell[date] != ' ' {
		return t, false, false
	}
	clock, utc := strings.CutSuffix(strings.ReplaceAll(cell[date+1:], " ", ""), "UTC")
	cell = strings.ReplaceAll(cell[:date], "/", "-") + " " + clock
	for _, zone := range []string{"Z07:00", "", "Z0700", "Z07"} {
		if t, err := time.Parse(time.DateTime+zone, cell); err == nil {
			return t, utc || zone != "", t.Year() >= 1970 && t.Year() < 2200
		}
	}
	return t, false, false
}

// read returns the time of the current row.
func (f timeFormat) read(r *csvtable.Reader) time.Duration {
	if !f.dates {
		limit := int64(math.MaxInt64)
		if f.offsets {
			limit = int64(MaxTime)
		}
		ns, _ := r.Number(at, 9-3*f.unit, limit)
		return time.Duration(ns)
	}
	t, zoned, ok := parseDate(r.Text(at))
	if !ok {
		r.Failf(at, "is %q; a date and time as in the first row is needed", r.Text(at))
	} else if zoned != f.zoned {
		r.Failf(at, "is %q; either all rows or none must state a time zone", r.Text(at))
	}
	return time.Duration(t.UnixNano())
}

// rebase sorts the events, and counts their times from the earliest.
func (t *Trace) rebase() error {
	slices.SortStableFunc(t.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	first, last := t.Events[0], &t.Events[len(t.Events)-1]
	if last.At-first.At > MaxTime {
		return t.Errorf(last, "the time is more than ten years after that in line %d; correct one of them", first.Line)
	}
	for i := range t.Events {
		t.Events[i].At -= first.At
	}
	return nil
}
