// SPDX-License-Identifier: Apache-2.0

// Package ratetrace reads recordings of a link's capacity.
//
// [Parse] accepts two formats. In a Mahimahi trace, each line is a timestamp in milliseconds at which the link can
// deliver 1,500 bytes. A CSV table has a column of times and a column of rates; each rate applies until the time in the
// next row. The last row lasts as long as the row before it. [Encode] and [Decode] convert the result to and from one
// line of text.
package ratetrace

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// Step is a period of constant capacity: the link carries Bytes in Millis.
type Step struct{ Millis, Bytes int64 }

// Limits of a trace.
const (
	maxFileBytes      = 64 << 20 // bytes
	MaxRate           = 40e9     // bit/s
	maxDurationMillis = 1000 * 3_600_000
)

// mahimahiPacketBytes is the number of IP bytes that one line of a Mahimahi trace stands for.
const mahimahiPacketBytes = 1500

// Read reads the file of a trace; see Parse.
func Read(path, direction string) ([]Step, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("give a rate such as 12Mbit/s, or the file of a trace: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxFileBytes:
		return nil, fmt.Errorf("%s is larger than %d bytes; shorten the trace", path, maxFileBytes)
	}
	return Parse(path, data, direction)
}

// Parse reads a trace. The parameter direction is "up" or "down". It selects the rate column if a table has a column
// for each direction.
func Parse(file string, data []byte, direction string) ([]Step, error) {
	var steps []Step
	var err error
	r, oneColumn := csvtable.NewListReader(file, data, nil, csvtable.Column{Name: "time_ms", Number: true})
	if _, rateColumn := findColumns(data, direction); oneColumn && rateColumn.name == "" {
		steps, err = parseMahimahi(r)
	} else {
		steps, err = parseTable(file, data, direction)
	}
	if err != nil {
		return nil, err
	}
	if err := Check(steps); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return steps, nil
}

// Check returns an error if the steps exceed a limit of a trace, or if their total capacity is zero.
func Check(steps []Step) error {
	var millis, bytes int64
	for _, s := range steps {
		if s.Millis < 1 || s.Millis > maxDurationMillis-millis {
			return fmt.Errorf("a step lasts %d ms; each must last at least 1 ms, and the trace at most 1000h", s.Millis)
		}
		if s.Bytes < 0 || s.Bytes > s.Millis*(MaxRate/8000) {
			return fmt.Errorf("the rate after %d ms is outside the range of 0 to 40Gbit/s; check the unit", millis)
		}
		millis, bytes = millis+s.Millis, bytes+s.Bytes
	}
	if bytes == 0 || 8*bytes < millis {
		return fmt.Errorf("the trace carries %d bytes in %d ms; its mean rate must be at least 1kbit/s", bytes, millis)
	}
	return nil
}

// parseMahimahi reads a Mahimahi trace. Each packet adds capacity to the millisecond before its timestamp. The trace
// loops, so packets at time 0 are counted together with the packets at the last timestamp.
func parseMahimahi(r *csvtable.Reader) (steps []Step, _ error) {
	const format = "a file with one column is a Mahimahi trace, which lists ascending times in milliseconds"
	var last, atZero int64
	for r.Next() {
		at, ok := r.Number(0, 0, maxDurationMillis)
		switch {
		case !ok:
		case at < last:
			r.Failf(0, "%d follows %d", at, last)
		case at == 0:
			atZero += mahimahiPacketBytes
		case at == last:
			steps[len(steps)-1].Bytes += mahimahiPacketBytes
		default:
			if at > last+1 {
				steps = append(steps, Step{Millis: at - last - 1})
			}
			steps, last = append(steps, Step{1, mahimahiPacketBytes}), at
		}
	}
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("%w (%s)", err, format)
	}
	if len(steps) > 0 {
		steps[len(steps)-1].Bytes += atZero
	}
	return steps, nil
}

// unit is a unit of measurement that can be the suffix of a column name. The field names holds the unit's spellings,
// separated by spaces. Multiplying a value in this unit by 10^decimals converts it to ms or bit/s.
type unit struct {
	names    string
	decimals int
}

var (
	timeUnits = []unit{{"s sec seconds", 3}, {"ms", 0}}
	rateUnits = []unit{{"mbit mbit/s mbps", 6}, {"kbit kbit/s kbps", 3}, {"bit/s bps bits_per_second", 0}}
)

// column is a possible name of a column, with the decimals of its unit.
type column struct {
	name     string
	decimals int
}

// possibleColumns lists each of the words followed by a unit, and then each unit alone.
func possibleColumns(words string, units []unit) (columns []column) {
	for _, word := range append(strings.Fields(words), "") {
		for _, u := range units {
			for _, suffix := range strings.Fields(u.names) {
				columns = append(columns, column{strings.TrimPrefix(word+"_"+suffix, "_"), u.decimals})
			}
		}
	}
	return columns
}

// findColumns returns the time and rate columns of a table. A missing column has an empty name. Both come from the same
// line, so that a title such as "Rate (Mbps)" is not mistaken for the header.
func findColumns(data []byte, direction string) (time, rate column) {
	words := "up uplink upload ul"
	if direction == "down" {
		words = "down downlink download dl"
	}
	times := possibleColumns("time timestamp at t elapsed", timeUnits)
	rates := possibleColumns(words+" rate throughput bandwidth bitrate capacity", rateUnits)
	var names []string
	for _, c := range slices.Concat(times, rates) {
		names = append(names, c.name)
	}
	found := csvtable.FindColumns(data, names...)
	first := func(columns []column) column {
		for _, c := range columns {
			if slices.Contains(found, c.name) {
				return c
			}
		}
		return column{}
	}
	return first(times), first(rates)
}

func parseTable(file string, data []byte, direction string) (steps []Step, _ error) {
	timeColumn, rateColumn := findColumns(data, direction)
	if timeColumn.name == "" || rateColumn.name == "" {
		return nil, fmt.Errorf("%s: not a rate trace; give a Mahimahi trace, or a table whose header names the time and "+
			"the rate with their units: time_s or time_ms, and rate_mbit, rate_kbit or %s_mbit", file, direction)
	}
	r, err := csvtable.NewReader(file, data,
		csvtable.Column{Name: timeColumn.name, Number: true}, csvtable.Column{Name: rateColumn.name, Number: true})
	if err != nil {
		return nil, err
	}
	if name := r.Spelling(1); strings.Contains(name, "Bps") {
		return nil, fmt.Errorf("%s: column %q is in bytes per second; multiply it by 8, and write bps for Bps", file, name)
	}
	// millibits is the capacity left over from the previous steps, in thousandths of a bit. It is less than one byte.
	last, rate, millis, millibits := int64(-1), int64(0), int64(1000), int64(0)
	closeStep := func() {
		millibits += rate % 8000 * millis
		steps = append(steps, Step{millis, rate/8000*millis + millibits/8000})
		millibits %= 8000
	}
	for r.Next() {
		at, hasTime := r.Number(0, timeColumn.decimals, 1e14)
		next, hasRate := r.Number(1, rateColumn.decimals, MaxRate)
		switch {
		case !hasTime:
			r.Failf(0, "is missing")
		case !hasRate:
			r.Failf(1, "is missing; write 0 for an outage, or remove the row")
		case at <= last:
			r.Failf(0, "is %s; each row must be at least 1 ms later than the row before it", r.Text(0))
		case last >= 0:
			millis = at - last
			closeStep()
		}
		last, rate = at, next
	}
	closeStep()
	return steps, r.Err()
}
