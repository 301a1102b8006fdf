// SPDX-License-Identifier: Apache-2.0

package store

import (
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/format/strict"
)

// axisColumn is a column of index.csv that an axis of the suite has to itself.
type axisColumn struct {
	path string
	// number reads the values where all of them are quantities of one kind; nil keeps them as they are written.
	number func(string) (float64, bool)
}

// axisColumns returns the columns of the axes that records vary in, in the order in which they come up. Axes
// that are columns of every index, such as protocol and seed, have no second one.
func axisColumns(sorted []*Record) []axisColumn {
	var out []axisColumn
	values := map[string][]string{}
	for _, r := range sorted {
		for _, a := range r.Manifest.Axes {
			if slices.ContainsFunc(indexColumns, func(c indexColumn) bool { return c.name == a.Path }) {
				continue
			}
			if values[a.Path] == nil {
				out = append(out, axisColumn{path: a.Path})
			}
			values[a.Path] = append(values[a.Path], a.Value)
		}
	}
	for i := range out {
		c := &out[i]
		if c.path != "variant" { // whose values are names, whatever they look like
			c.number = kindOf(values[c.path])
		}
	}
	return out
}

// value is what a record has on the axis, "" if it does not vary there.
func (c *axisColumn) value(r *Record) string {
	for _, a := range r.Manifest.Axes {
		if a.Path != c.path {
			continue
		}
		if c.number == nil {
			return a.Value
		}
		v, _ := c.number(a.Value)
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}

// quantities are the kinds of number that axes have, in the units of index.csv: requests per second,
// milliseconds, bytes, bits per second, shares of 1, and plain numbers.
var quantities = []func(string) (float64, bool){
	func(s string) (float64, bool) {
		var r strict.Rate
		err := r.ParseScalar(strings.TrimPrefix(s, "auto:")) // a rate that a search came by
		return float64(r) / 1e6, err == nil
	},
	func(s string) (float64, bool) {
		var d strict.Duration
		err := d.ParseScalar(s)
		return float64(d) / 1e6, err == nil
	},
	func(s string) (float64, bool) {
		var b strict.Bytes
		err := b.ParseScalar(s)
		return float64(b), err == nil
	},
	func(s string) (float64, bool) {
		var b strict.BitRate
		err := b.ParseScalar(s)
		return float64(b), err == nil
	},
	func(s string) (float64, bool) {
		var p strict.PPM
		err := p.ParseScalar(s)
		return float64(p) / 1e6, err == nil
	},
}

// kindOf returns how to read values that are all quantities of one kind, nil if they are not.
func kindOf(values []string) func(string) (float64, bool) {
	for _, read := range quantities {
		if !slices.ContainsFunc(values, func(v string) bool { _, ok := read(v); return !ok }) {
			return read
		}
	}
	return nil
}
