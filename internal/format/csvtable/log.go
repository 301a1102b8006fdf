// SPDX-License-Identifier: Apache-2.0

package csvtable

import "slices"

// NewLogReader is NewReader for the export of another program. Such a table has unrelated columns such as device_class,
// which Notes reports instead of an error, and may repeat its header between blocks of rows.
func NewLogReader(file string, data []byte, columns ...Column) (*Reader, error) {
	return newReader(&Reader{file: file, columns: columns, log: true}, data)
}

// Notes describes the ignored columns of a log whose names contain a known column name.
func (r *Reader) Notes() []string { return r.notes }

// betweenBlocks reports whether the current row of a log is an annotation of InfluxDB, or a header with the known
// columns at the same positions as the first header, which it then replaces.
func (r *Reader) betweenBlocks() bool {
	if slices.Contains([]string{"#group", "#datatype", "#default"}, r.cells[0]) {
		return true
	}
	for column, at := range r.positions {
		if at >= 0 && r.Text(column) != r.names[at] {
			return false
		}
	}
	r.names = slices.Clone(r.cells)
	return true
}
