// SPDX-License-Identifier: Apache-2.0

// Package pings builds topologies from measured round trips in two common formats: a table with a row and a column for
// each site, or a list with the columns from, to and rtt_ms.
//
// Round trips are in milliseconds. A matrix needs only one direction per pair; if both are given, their mean is used. A
// diagonal cell is the round trip between two hosts of that site; if it is empty or 0, a default is assumed. A list may
// have several pings per pair, of which the median is used. The list may also have a column at_s: the time, in seconds
// since the start of the run, from which the value applies.
//
// Site names are compared without regard to letter case and Unicode normalization. Package csvtable documents how title
// lines, the order of columns and extra columns are handled.
//
// Properties that pings do not measure get defaults: rates are unlimited, there is no loss, and replicas and clients
// are assigned to the sites in order. The generated file is meant to be edited.
package pings

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/internal/base/strict"
)

const (
	maxSites = 64
	// rttUnit is the optional suffix of the numbers in a matrix.
	rttUnit = "ms"
	// maxRTTMillis is the longest accepted round trip. The shortest is 0.002 ms, or one microsecond each way.
	maxRTTMillis = 600_000
	// defaultLocalRTT is the round trip within a site, if it was not measured.
	defaultLocalRTT = 300 * time.Microsecond
	// maxAsymmetryRatio is the largest accepted ratio between the pings in the two directions of a path.
	maxAsymmetryRatio = 4
	// minSamplesForP99 is the number of pings needed to estimate a 99th percentile.
	minSamplesForP99 = 100
	// maxP99Ratio is the largest ratio of the 99th percentile to the median that a topology allows.
	maxP99Ratio = 22
)

// sitePair identifies a path by the indexes of its two sites, with a <= b.
type sitePair struct{ a, b int }

func newPair(a, b int) sitePair { return sitePair{min(a, b), max(a, b)} }

// rttSamples maps each pair of sites to its measured round trips, in microseconds. All samples in one map take effect
// at the same time.
type rttSamples map[sitePair][]int64

// Topology converts a table of round trips to a topology file. file is used in error messages. If the list "wanted" is
// not empty, the topology has only the listed sites, and the values of other sites are not checked. [Find] describes
// how site names are matched.
func Topology(file string, data []byte, wanted ...string) (source []byte, err error) {
	switch columns := pingListColumns(data); {
	case columns != nil:
		source, err = convertList(file, data, columns, wanted)
	case len(wanted) > 0:
		source, err = convertSubmatrix(file, data, wanted)
	default:
		source, err = convertMatrix(file, data)
	}
	if err != nil && len(wanted) == 0 {
		err = fmt.Errorf("%w (to use only a part of the table, select sites with --sites A,B,C or the key sites)", err)
	}
	return source, err
}

// pingListColumns returns the columns of a list of pings, or nil for any other table.
func pingListColumns(data []byte) []csvtable.Column {
	from, to, rtt := "from", "to", "rtt_ms"
	if csvtable.CountColumns(data, from, to, rtt) < 2 {
		from, to = "source", "destination"
		header := csvtable.Header(data, from, to)
		if !slices.Contains(header, from) || !slices.Contains(header, to) {
			return nil
		} else if !slices.Contains(header, rtt) && slices.Contains(header, "avg") { // as in ping's summary line
			rtt = "avg"
		}
	}
	return []csvtable.Column{{Name: from}, {Name: to}, {Name: rtt, Number: true}, {Name: "at_s", Number: true}}
}

func convertMatrix(file string, data []byte) ([]byte, error) {
	r, names, err := csvtable.NewMatrix(file, data, siteKey, rttUnit)
	if err != nil {
		return nil, err
	}
	header := r.Line()
	s := sites{indexByKey: map[string]int{}}
	var columns []int
	for i, name := range names[1:] {
		columns = append(columns, i+1)
		if _, twice := s.indexByKey[siteKey(name)]; twice {
			return nil, fmt.Errorf("%s:%d: two columns are called %s; rename or remove one", file, header, name)
		}
		if _, err := s.add(name); err != nil {
			return nil, fmt.Errorf("%s:%d: column %d: %w", file, header, r.Position(i+1), err)
		}
	}
	if len(s.names) < 2 {
		return nil, fmt.Errorf("%s:%d: the header names %d sites; two or more are needed, each with a column and a row, separated by commas, semicolons or tabs", file, header, len(s.names))
	}
	measured, rows, err := readRows(r, &s, columns)
	if err != nil {
		return nil, err
	}
	twoWay := 0
	for _, both := range measured {
		if len(both) == 2 {
			twoWay++
		}
	}
	// Every column needs a matching row, except that a triangular matrix may omit one row. Reject any other column
	// without a row, because it could be either a site or unrelated data.
	full := twoWay > 0 && twoWay == len(rows)*(len(rows)-1)/2
	for at := range s.names {
		if !rows[at] && (full || len(rows) < len(s.names)-1) {
			return nil, fmt.Errorf("%s:%d: %q (column %d) has no row; if it is a site, add its row, which may have empty cells; otherwise remove the column", file, header, names[at+1], r.Position(at+1))
		}
	}
	return formatTopology(file, &s, []int64{0}, map[int64]rttSamples{0: measured})
}

// readRows returns the round trips of a matrix, and the set of sites that have a row. The parameter columns holds each
// site's column index, or 0 if the site has no column. Both directions of a path are stored as samples, so their median
// later yields their mean.
func readRows(r *csvtable.Reader, s *sites, columns []int) (measured rttSamples, rows map[int]bool, err error) {
	measured, rows = rttSamples{}, map[int]bool{}
	for r.Next() {
		from, known := s.indexByKey[siteKey(r.Text(0))]
		switch {
		case !known && s.isSubset:
			continue
		case !known:
			r.Failf(0, "is %q, which matches no column; spell each site the same in its row and in the header", r.Text(0))
		case rows[from]:
			r.Failf(0, "is %q, which has a row already", r.Text(0))
		}
		rows[from] = true
		for to, column := range columns {
			if column == 0 {
				continue
			}
			us, given := r.Number(column, 3, maxRTTMillis*1000)
			if given && us < 2 && (from != to && !s.isSubset || us > 0) {
				r.Failf(column, "is %s ms from %s; no ping between two sites is that short", r.Text(column), r.Text(0))
			}
			if !given || us == 0 {
				continue
			}
			path := newPair(from, to)
			for _, other := range measured[path] {
				if us > maxAsymmetryRatio*other || other > maxAsymmetryRatio*us {
					r.Failf(column, "is %s ms from %s, and %s ms in the other direction; they differ too much for pings of one path", r.Text(column), r.Text(0), formatMillis(other))
				}
			}
			measured[path] = append(measured[path], us)
		}
	}
	return measured, rows, r.Err()
}

func convertList(file string, data []byte, columns []csvtable.Column, wanted []string) ([]byte, error) {
	const from, to, rtt, at = 0, 1, 2, 3
	r, err := csvtable.NewReader(file, data, columns...)
	if err != nil {
		return nil, err
	}
	if r.Position(rtt) == 0 {
		return nil, fmt.Errorf("%s:%d: the column rtt_ms is missing, which has round trips in milliseconds", file, r.Line())
	}
	if r.Position(to) == 0 {
		return nil, fmt.Errorf("%s:%d: the column to is missing, which names the site that was pinged", file, r.Line())
	}
	s := &sites{indexByKey: map[string]int{}}
	if len(wanted) > 0 {
		if s, err = selectSites(file, wanted, nil, r, from, to); err != nil {
			return nil, err
		}
		r.Rewind()
	}
	moments := map[int64]rttSamples{}
	for r.Next() {
		if s.isSubset && (!s.has(r.Text(from)) || !s.has(r.Text(to))) {
			continue
		}
		var ends [2]int
		for i, column := range []int{from, to} {
			if csvtable.Blank(r.Text(column)) {
				r.Failf(column, "is empty; both ends of a ping are needed")
				continue
			}
			if ends[i], err = s.add(strings.Clone(r.Text(column))); err != nil {
				r.Failf(column, "%v", err)
			}
		}
		us, given := r.Number(rtt, 3, maxRTTMillis*1000)
		if !given || us < 2 {
			r.Failf(rtt, "is %q; a round trip in milliseconds is needed, leave lost pings out", r.Text(rtt))
		}
		ms, _ := r.Number(at, 3, 3600*10_000*1000)
		if moments[ms] == nil {
			moments[ms] = rttSamples{}
		}
		path := newPair(ends[0], ends[1])
		moments[ms][path] = append(moments[ms][path], us)
	}
	if err := r.Err(); err != nil {
		return nil, err
	}
	times := make([]int64, 0, len(moments))
	for ms := range moments {
		times = append(times, ms)
	}
	slices.Sort(times)
	// The first measurement also holds for the time before it.
	first := rttSamples{}
	for _, ms := range times {
		for path, t := range moments[ms] {
			if first[path] == nil {
				first[path] = t
				delete(moments[ms], path)
			}
		}
	}
	if len(times) == 0 || times[0] > 0 {
		times = slices.Insert(times, 0, 0)
	}
	moments[0] = first
	return formatTopology(file, s, times, moments)
}

// formatTopology returns the topology file. The parameter times lists the times at which the round trips change, in
// milliseconds, starting with 0.
func formatTopology(file string, s *sites, times []int64, moments map[int64]rttSamples) ([]byte, error) {
	if len(s.names) < 2 {
		return nil, fmt.Errorf("%s: pings of %d sites; two or more are needed", file, len(s.names))
	}
	var b strings.Builder
	base := filepath.Base(file)
	name := asciiName(strings.TrimSuffix(base, filepath.Ext(base)))
	if !strict.IsName(name) {
		name = "pings"
	}
	fmt.Fprintf(&b, `# From a table of pings, which say nothing about rates and losses: links have up, down and queue, paths loss_ppm.
schema: 1
name: %s
doc: "%d sites with measured round trips"
links:
  access: {up: unlimited, down: unlimited}
places:
`, name, len(s.names))
	for at, n := range s.names {
		fmt.Fprintf(&b, "  - {name: %s, link: access}", n)
		if !s.isSubset && n != asciiName(s.originalNames[at]) {
			fmt.Fprintf(&b, " # %q", s.originalNames[at])
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "within: {rtt: {median: %s}} # assumed where it was not measured\npaths:\n", strict.Duration(defaultLocalRTT))
	for i, at := range times {
		if i == 1 {
			b.WriteString("changes:\n")
		}
		for x := range s.names {
			for y := x; y < len(s.names); y++ {
				measured := moments[at][sitePair{x, y}]
				switch {
				case len(measured) > 0 && i == 0:
					fmt.Fprintf(&b, "  - {between: [%s, %s], rtt: %s}\n", s.names[x], s.names[y], formatDelay(measured))
				case len(measured) > 0:
					fmt.Fprintf(&b, "  - {at: %s, between: [%s, %s], rtt: %s}\n", strict.Duration(at*int64(time.Millisecond)), s.names[x], s.names[y], formatDelay(measured))
				case i == 0 && x != y:
					return nil, fmt.Errorf("%s: there is no ping between %q and %q, in either direction", file,
						s.originalNames[x], s.originalNames[y])
				}
			}
		}
	}
	all := strings.Join(s.names, ", ")
	fmt.Fprintf(&b, "replicas: [%s] # replica 0 at the first, and so on; after the last comes the first again\nclients: [%s]\n", all, all)
	return []byte(b.String()), nil
}

// formatDelay formats the median of the pings and, given enough samples, their 99th percentile.
func formatDelay(us []int64) string {
	sorted := slices.Sorted(slices.Values(us))
	n := len(sorted)
	median := (sorted[(n-1)/2] + sorted[n/2]) / 2
	text := "{median: " + strict.Duration(median*int64(time.Microsecond)).String()
	if n >= minSamplesForP99 {
		p99 := min(sorted[(n*99+99)/100-1], maxP99Ratio*median)
		text += ", p99: " + strict.Duration(p99*int64(time.Microsecond)).String()
	}
	return text + "}"
}

func formatMillis(us int64) string { return strict.Milli(us).String() }
