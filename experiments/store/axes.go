// SPDX-License-Identifier: Apache-2.0

package store

import (
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// axisColumn is the column of index.csv for one axis of the suite.
type axisColumn struct {
	path string
	// parseNumber parses the values if they are all quantities of one kind. If parseNumber is nil, the values are copied
	// as written.
	parseNumber func(string) (float64, bool)
}

// axisColumns returns a column for each axis of the records, in order of first appearance. It skips axes that are
// already standard columns, such as protocol and seed.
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
		if c.path != "variant" { // variant names are text even if they look like quantities
			c.parseNumber = commonParser(values[c.path])
		}
	}
	return out
}

// value returns the record's value on the axis, or "" if the record does not have this axis.
func (c *axisColumn) value(r *Record) string {
	for _, a := range r.Manifest.Axes {
		if a.Path != c.path {
			continue
		}
		if c.parseNumber == nil {
			return a.Value
		}
		v, _ := c.parseNumber(a.Value)
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return ""
}

// quantityParsers convert axis values to the units of index.csv: requests per second, milliseconds, bytes, bits per
// second, and fractions of 1.
var quantityParsers = []func(string) (float64, bool){
	func(s string) (float64, bool) {
		var r strict.Rate
		err := r.ParseScalar(strings.TrimPrefix(s, "auto:")) // the prefix marks a rate that a search chose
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

// commonParser returns the first parser that accepts all values, or nil if none does.
func commonParser(values []string) func(string) (float64, bool) {
	for _, read := range quantityParsers {
		if !slices.ContainsFunc(values, func(v string) bool { _, ok := read(v); return !ok }) {
			return read
		}
	}
	return nil
}
