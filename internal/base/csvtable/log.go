// SPDX-License-Identifier: Apache-2.0

package csvtable

import "slices"

// NewLogReader is like [NewReader], but more tolerant, for a table that another program exported. A column whose name
// merely contains a known name, such as device_class, is reported by [Reader.Notes] instead of causing an error. The
// table may also repeat its header between blocks of rows.
func NewLogReader(file string, data []byte, columns ...Column) (*Reader, error) {
	return newReader(&Reader{file: file, columns: columns, isLog: true}, data)
}

// Notes describes each ignored column whose name contains a known column name. Only a reader from [NewLogReader] has
// notes.
func (r *Reader) Notes() []string { return r.notes }

// isBlockSeparator reports whether the current row is an InfluxDB annotation or a repeated header, rather than data. A
// repeated header must have the known columns at their original positions. Its cells replace r.headerNames.
func (r *Reader) isBlockSeparator() bool {
	if slices.Contains([]string{"#group", "#datatype", "#default"}, r.cells[0]) {
		return true
	}
	for column, at := range r.columnPositions {
		if at >= 0 && r.Text(column) != r.headerNames[at] {
			return false
		}
	}
	r.headerNames = slices.Clone(r.cells)
	return true
}
