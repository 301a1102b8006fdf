// SPDX-License-Identifier: Apache-2.0

// Package replay reads request traces. A trace is a CSV file whose first line names its columns:
//
//	t_ms,client,class,key,size
//	0,0,put,17,
//	12.5,3,get,17,
//	12.5,,get,4,
//
// Columns may be in any order, and only t_ms is required: milliseconds from the start of the load, ascending, rounded
// to a nanosecond. The column "client" holds a number from 0; requests without a client are assigned round-robin. The
// column "class" holds the name of one of the application's operation classes, and defaults to the first class. The
// columns "key" (from 0) and "size" (in bytes) apply if the application supports them. Empty fields and missing columns
// count as unset.
//
// A column of timestamps may replace t_ms: dates with times, Unix times, or numbers whose unit is the suffix of the
// column's name (time_s). The timestamps are sorted, and the load starts with the earliest. A file that holds only
// timestamps needs no header. Dates may be in a separate column. If the order of day, month and year is ambiguous, the
// column's name must state that order (date_dmy, timestamp_mdy). Clients may have names instead of numbers, and their
// column may also be called client_id.
//
// CSV files saved by spreadsheets and data frame libraries are accepted; package csvtable defines the rules.
package replay

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/protocols"
)

// Bounds of a trace.
const (
	MaxEvents = 1 << 24
	MaxTime   = 10 * 365 * 24 * time.Hour
	MaxClient = 1_000_000
)

// Left marks a numeric field that the trace leaves unset.
const Left = -1

// Event is a request of a trace.
type Event struct {
	At     time.Duration
	Client int // Left if unset
	Class  string
	Key    int // Left if unset
	Size   int // Left if unset
	Line   int // the line number in the file
}

// Trace is a recorded load.
type Trace struct {
	File   string
	Events []Event
	// Notes lists ignored columns that the user may have meant as one of the known columns.
	Notes []string
}

// The columns of a trace.
const (
	timeColumn = iota
	clientColumn
	classColumn
	keyColumn
	sizeColumn
	dateColumn // only in a log with separate date and time columns
)

var columns = [...]csvtable.Column{timeColumn: {Name: "t_ms", Number: true}, clientColumn: {Name: "client", Number: true}, classColumn: {Name: "class"}, keyColumn: {Name: "key", Number: true}, sizeColumn: {Name: "size", Number: true}}

// Parse reads a trace. Errors include the file name and the line number.
func Parse(file string, data []byte) (*Trace, error) {
	r, own, err := openTable(file, data)
	if err != nil {
		return nil, err
	}
	t := &Trace{File: file, Notes: r.Notes()}
	names := assignClientNumbers(r, own[clientColumn])
	var format timeFormat
	for r.Next() {
		e := Event{Key: Left, Size: Left, Line: r.Line()}
		if csvtable.Blank(r.Text(timeColumn)) {
			r.Failf(timeColumn, "is empty; every request needs its time")
		}
		if len(t.Events) == 0 {
			format = detectTimeFormat(r, own)
		}
		e.At, e.Client = format.read(r), readClient(r, names)
		for _, x := range []struct {
			column int
			v      *int
			limit  int64
		}{{keyColumn, &e.Key, 1 << 30}, {sizeColumn, &e.Size, protocols.MaxOperation}} {
			if v, ok := r.Number(x.column, 0, x.limit); ok {
				*x.v = int(v)
			}
		}
		if text := r.Text(classColumn); !csvtable.Blank(text) {
			e.Class = strings.Clone(text)
		}
		switch n := len(t.Events); {
		case format.isRelative && n > 0 && e.At < t.Events[n-1].At:
			r.Failf(timeColumn, "is %s, earlier than the previous row; sort the trace by time", r.Text(timeColumn))
		case n == MaxEvents:
			r.Failf(timeColumn, "exceeds the line limit: a trace has at most %d requests", MaxEvents)
		}
		t.Events = append(t.Events, e)
	}
	switch {
	case r.Err() != nil:
		return nil, r.Err()
	case len(t.Events) == 0:
		return nil, fmt.Errorf("%s:%d: the trace has no requests", file, r.Line())
	case format.dates != nil:
		if err := format.dates.addDates(t); err != nil {
			return nil, err
		}
	}
	if !format.isRelative {
		if err := t.sortAndRebase(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// Compress speeds up the trace by dividing all times by speedMilli/1000. speedMilli must be at least 1000.
func (t *Trace) Compress(speedMilli int64) {
	speed := time.Duration(max(speedMilli, 1000))
	for i := range t.Events {
		e := &t.Events[i]
		e.At = e.At/speed*1000 + e.At%speed*1000/speed
	}
}

// Clients returns the highest client number in the trace plus one, or 0 if the trace names no clients.
func (t *Trace) Clients() int {
	highest := Left
	for i := range t.Events {
		highest = max(highest, t.Events[i].Client)
	}
	return highest + 1
}

// Length returns the duration of the trace: the first whole second after its last request.
func (t *Trace) Length() time.Duration {
	return t.Events[len(t.Events)-1].At.Truncate(time.Second) + time.Second
}

// Between returns the number of requests in [from, to).
func (t *Trace) Between(from, to time.Duration) int {
	first := func(at time.Duration) int {
		return sort.Search(len(t.Events), func(i int) bool { return t.Events[i].At >= at })
	}
	return max(first(to)-first(from), 0)
}

// Peak returns the highest number of requests in any period of the given positive length.
func (t *Trace) Peak(period time.Duration) (peak int) {
	first := 0
	for i := range t.Events {
		for first < i && t.Events[i].At-t.Events[first].At >= period {
			first++
		}
		peak = max(peak, i+1-first)
	}
	return peak
}

// Errorf returns an error about an event, prefixed with its file and line.
func (t *Trace) Errorf(e *Event, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", t.File, e.Line, fmt.Sprintf(format, args...))
}
