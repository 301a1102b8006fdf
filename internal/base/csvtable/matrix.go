// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"slices"
	"strconv"
)

// maxMatrixRows is the maximum number of rows that are examined to find the layout of a matrix.
const maxMatrixRows = 256

// maxLabelSearchRows is the maximum number of rows that are examined if only the header and the label column are
// needed.
const maxLabelSearchRows = 32

// Titles of matrix columns that hold row numbers or row summaries instead of data.
var (
	rowNumberTitles = []string{"#", "id", "index", "no", "no.", "nr", "nr.", "row", "unnamed:_0"}
	summaryTitles   = []string{"mean", "avg", "average", "median", "min", "max", "sum", "total"}
)

// NewMatrix reads a square table with a row and a column for each item. The header holds the item name of each column.
// One column, the label column, holds the item name of each row. Two names denote the same item if the given key
// function maps them to the same string. Numbers may end with the given unit.
//
// Column 0 of the reader is the label column, and column i is the item names[i]. The items are in header order if the
// label column comes first in the file, and otherwise in row order.
//
// A column without a matching row is ignored if it holds text, row numbers or a summary such as "mean". Any other
// column without a matching row counts as an item, because a triangular matrix may omit its last row.
func NewMatrix(file string, data []byte, key func(string) string, unit string) (r *Reader, names []string, err error) {
	r = &Reader{file: file, unit: unit}
	return r.openMatrix(data, key, maxMatrixRows, func(table [][]string, label int) []int {
		r.trimUnitsFromRows(table[1:], label)
		return itemColumns(table, label, key)
	})
}

// trimUnitsFromRows removes the unit suffix from all cells outside the label column, provided that most cells with a
// value have the suffix.
func (r *Reader) trimUnitsFromRows(rows [][]string, label int) {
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

// NewLabelled is like [NewMatrix], but treats every named column as an item, in header order. It is for callers that
// select the items themselves.
func NewLabelled(file string, data []byte, key func(string) string, unit string) (*Reader, []string, error) {
	r := &Reader{file: file, unit: unit}
	return r.openMatrix(data, key, maxLabelSearchRows, func(table [][]string, label int) (items []int) {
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
	r.line, r.rowNumberColumn, r.decimalMark = 1, -1, '.'
	s, err := r.open(data, func(s tableStart) int {
		_, matches := findLabelColumn(readFirstRows(s, rows), key)
		return matches
	})
	if err != nil {
		return nil, nil, err
	}
	if r.cells == nil {
		return nil, nil, r.errorf("the table is empty; the first line must name the columns, and the first cell of each other line its row")
	}
	table := readFirstRows(s, rows)
	label, _ := findLabelColumn(table, key)
	r.headerNames = slices.Clone(r.cells)
	if r.headerNames[label] == "" { // the header cell of the label column may be empty
		r.headerNames[label] = "row"
	}
	if r.headerNames[0] == "" {
		r.rowNumberColumn = 0
	}
	r.columnPositions = append([]int{label}, items(table, label)...)
	for i, at := range r.columnPositions {
		r.columns = append(r.columns, Column{Name: r.headerNames[at], Number: i > 0})
	}
	r.findDecimalMark(s)
	return r, r.knownNames(), nil
}

// readFirstRows returns the header and the first rows of a table, up to the first line that is not valid CSV.
func readFirstRows(s tableStart, rows int) (table [][]string) {
	for r := (&Reader{csv: newParser(s.text, s.separator)}); len(table) <= rows && r.readLine(); {
		table = append(table, slices.Clone(r.cells))
	}
	return table
}

// findLabelColumn finds the column that holds the row labels: the column with the most cells that match another
// column's title. It returns the column's index and the number of matched titles.
func findLabelColumn(table [][]string, key func(string) string) (label, matches int) {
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
		} else if len(rows) == 0 || !isExtraColumn(cell, at, rows) {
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

// isExtraColumn reports whether a column without a matching row holds text, row numbers or a summary, and so is not
// part of the matrix.
func isExtraColumn(title string, at int, rows [][]string) bool {
	numbers, words, fromZero, fromOne := 0, 0, true, true
	for i, row := range rows {
		cell := ""
		if at < len(row) {
			cell = row[at]
		}
		if plain, _ := (&Reader{decimalMark: '.'}).normalizeNumber(cell, false); plain != "" {
			numbers++
		} else if !Blank(cell) {
			words++
		}
		fromZero, fromOne = fromZero && cell == strconv.Itoa(i), fromOne && cell == strconv.Itoa(i+1)
	}
	return numbers == 0 || words > numbers || slices.Contains(summaryTitles, normalizeName(title)) ||
		(fromZero || fromOne) && slices.Contains(rowNumberTitles, normalizeName(title))
}
