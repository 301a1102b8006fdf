// SPDX-License-Identifier: Apache-2.0

package csvtable

import "slices"

// NewListReader reads a file with one value per line, and presents the values as columns[0]. The first line counts as a
// value if it begins with a digit or satisfies isValue, which may be nil. Otherwise that line is a header, and may have
// any name. ok is false unless the first line has exactly one cell.
func NewListReader(file string, data []byte, isValue func(string) bool, columns ...Column) (r *Reader, ok bool) {
	r = &Reader{file: file, columns: columns, line: 1, rowNumberColumn: -1, decimalMark: '.'}
	s, err := r.open(data, func(tableStart) int { return 0 })
	if err != nil || len(r.cells) != 1 {
		return nil, false
	}
	r.columnPositions, r.headerNames = slices.Repeat([]int{-1}, len(columns)), slices.Clone(r.cells)
	if r.columnPositions[0] = 0; isDigits(r.cells[0][:1]) || isValue != nil && isValue(r.cells[0]) {
		r.csv, r.headerNames[0] = newParser(s.text, s.separator), columns[0].Name
	}
	return r, true
}
