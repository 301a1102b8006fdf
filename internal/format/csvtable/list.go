// SPDX-License-Identifier: Apache-2.0

package csvtable

import "slices"

// NewListReader reads a file with one value per line as the first of columns. The first line is a header with any name,
// unless it begins with a digit or satisfies isValue, which may be nil. ok is false if the file does not begin with a
// single cell.
func NewListReader(file string, data []byte, isValue func(string) bool, columns ...Column) (r *Reader, ok bool) {
	r = &Reader{file: file, columns: columns, line: 1, rowNumberColumn: -1, decimal: '.'}
	s, err := r.open(data, func(start) int { return 0 })
	if err != nil || len(r.cells) != 1 {
		return nil, false
	}
	r.positions, r.names = slices.Repeat([]int{-1}, len(columns)), slices.Clone(r.cells)
	if r.positions[0] = 0; digits(r.cells[0][:1]) || isValue != nil && isValue(r.cells[0]) {
		r.csv, r.names[0] = parser(s.text, s.separator), columns[0].Name
	}
	return r, true
}
