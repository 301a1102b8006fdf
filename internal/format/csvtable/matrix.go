// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"slices"
	"strconv"
)

// maxMatrixRows bounds the rows that are examined to find the layout of a matrix.
const maxMatrixRows = 256

// maxLabelledRows bounds the examined rows if only the header and the label column are needed.
const maxLabelledRows = 32

// Names of columns that number the rows of a matrix, and that summarize them.
var (
	counters  = []string{"#", "id", "index", "no", "no.", "nr", "nr.", "row", "unnamed:_0"}
	summaries = []string{"mean", "avg", "average", "median", "min", "max", "sum", "total"}
)

// NewMatrix reads a square table whose header and one of whose columns, the label column, name the same items. Two
// names with the same key are the same item. Column 0 of the reader is the label column, and column i is the item
// names[i]: in the order of the header if the label column comes first, and otherwise in the order of the rows.
//
// A column without a row is ignored if it has text, numbers the rows or is a summary such as "mean". Otherwise it is an
// item, because a triangular matrix needs no last row. Numbers may end with the unit.
func NewMatrix(file string, data []byte, key func(string) string, unit string) (r *Reader, names []string, err error) {
	r = &Reader{file: file, unit: unit}
	return r.openMatrix(data, key, maxMatrixRows, func(table [][]string, label int) []int {
		r.trimUnits(table[1:], label)
		return itemColumns(table, label, key)
	})
}

// trimUnits removes the unit from all cells but the labels, if most cells with a value have it.
func (r *Reader) trimUnits(rows [][]string, label int) {
	var cells []*string
	without := 0
	for _, row := range rows {
		for at, cell := range row {
			if at != label && r.trimUnit(cell) != cell {
				cells = append(cells, &row[at])
			} else if at != label && !Blank(cell) && cell != "0" {
				without++
			}
		}
	}
	if len(cells) > without {
		for _, cell := range cells {
			*cell = r.trimUnit(*cell)
		}
	}
}

// NewLabelled is NewMatrix for a caller that selects the items itself. Every named column is an item, in header order.
func NewLabelled(file string, data []byte, key func(string) string, unit string) (*Reader, []string, error) {
	r := &Reader{file: file, unit: unit}
	return r.openMatrix(data, key, maxLabelledRows, func(table [][]string, label int) (items []int) {
		for at, cell := range table[0] {
			if at != label && cell != "" {
				items = append(items, at)
			}
		}
		return items
	})
}

func (r *Reader) openMatrix(
	data []byte, key func(string) string, rows int, items func(table [][]string, label int) []int,
) (*Reader, []string, error) {
	r.line, r.rowNumberColumn, r.decimal = 1, -1, '.'
	s, err := r.open(data, func(s start) int {
		_, matches := labelColumn(records(s, rows), key)
		return matches
	})
	if err != nil {
		return nil, nil, err
	}
	if r.cells == nil {
		return nil, nil, r.errorf("the table is empty; the first line must name the columns, and the first cell of each other line its row")
	}
	table := records(s, rows)
	label, _ := labelColumn(table, key)
	r.names = slices.Clone(r.cells)
	if r.names[label] == "" { // the corner of a table needs no name
		r.names[label] = "row"
	}
	if r.names[0] == "" {
		r.rowNumberColumn = 0
	}
	r.positions = append([]int{label}, items(table, label)...)
	for i, at := range r.positions {
		r.columns = append(r.columns, Column{Name: r.names[at], Number: i > 0})
	}
	r.findDecimalMark(s)
	return r, r.knownNames(), nil
}

// records returns the header and the first rows of a table, up to the first line that is not valid CSV.
func records(s start, rows int) (table [][]string) {
	for r := (&Reader{csv: parser(s.text, s.separator)}); len(table) <= rows && r.next(); {
		table = append(table, slices.Clone(r.cells))
	}
	return table
}

// labelColumn returns the column whose cells name the most other columns of the header, and how many they name.
func labelColumn(table [][]string, key func(string) string) (label, matches int) {
	if len(table) == 0 {
		return 0, 0
	}
	header := map[string]int{}
	for at, cell := range table[0] {
		if cell != "" {
			header[key(cell)] = at
		}
	}
	for column := range table[0] {
		named := map[int]bool{}
		for _, row := range table[1:] {
			if column >= len(row) {
				continue
			}
			if at, ok := header[key(row[column])]; ok && at != column {
				named[at] = true
			}
		}
		if len(named) > matches {
			label, matches = column, len(named)
		}
	}
	return label, matches
}

// itemColumns returns the indexes of the items' columns.
func itemColumns(table [][]string, label int, key func(string) string) (items []int) {
	header, rows := table[0], table[1:]
	rowOf := map[string]int{}
	for i, row := range rows {
		if label < len(row) {
			rowOf[key(row[label])] = i
		}
	}
	var rowless []int
	byRow := make([][]int, len(rows))
	for at, cell := range header {
		if at == label || cell == "" {
			continue
		}
		if i, ok := rowOf[key(cell)]; ok {
			byRow[i] = append(byRow[i], at)
		} else if len(rows) == 0 || !isExtra(cell, at, rows) {
			rowless = append(rowless, at)
		} else {
			continue
		}
		items = append(items, at)
	}
	if label == 0 {
		return items
	}
	return append(slices.Concat(byRow...), rowless...)
}

// isExtra reports whether a column that no row names is clearly not an item.
func isExtra(title string, at int, rows [][]string) bool {
	numbers, words, fromZero, fromOne := 0, 0, true, true
	for i, row := range rows {
		cell := ""
		if at < len(row) {
			cell = row[at]
		}
		if plain, _ := (&Reader{decimal: '.'}).normalizeNumber(cell, false); plain != "" {
			numbers++
		} else if !Blank(cell) {
			words++
		}
		fromZero, fromOne = fromZero && cell == strconv.Itoa(i), fromOne && cell == strconv.Itoa(i+1)
	}
	return numbers == 0 || words > numbers || slices.Contains(summaries, normalizeName(title)) ||
		(fromZero || fromOne) && slices.Contains(counters, normalizeName(title))
}
