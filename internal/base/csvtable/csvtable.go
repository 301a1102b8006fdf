// SPDX-License-Identifier: Apache-2.0

// Package csvtable reads user-supplied CSV tables, in the dialects that spreadsheets, data frames and scripts write.
//
// The header line lists the column names, in any order and letter case. Title lines may precede it. Unknown columns are
// ignored. However, if an unknown name resembles a known column that is missing, the reader reports a misspelling.
//
// The text is UTF-8 or UTF-16. The cell separator is a comma, semicolon, tab or vertical bar. It is detected from the
// header, or from a line such as "sep=;". Numbers may have a decimal comma, thousands separators, an exponent or a
// redundant ".0". Placeholders such as NaN count as empty cells. Empty lines, empty columns and an unnamed first column
// of row numbers are ignored.
//
// An ambiguous value is an error that names the line, column and value. This package is not used for the tables that
// edgebft itself writes, because they have a fixed format.
package csvtable

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Column describes a column that a table may have.
type Column struct {
	Name string
	// The field Number is true if the cells are read with Reader.Number.
	Number bool
}

// IsTable reports whether a file name indicates a CSV table.
func IsTable(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, ".csv") || strings.HasSuffix(name, ".tsv")
}

// Reader reads the rows of a table in sequence. It stops at the first error.
type Reader struct {
	file            string
	columns         []Column
	csv             *csv.Reader
	cells           []string // cells of the current row
	line            int
	columnPositions []int    // index of each known column in a row, or -1 if the table lacks it
	headerNames     []string // header cells as written; "" for a column that must be empty
	rowNumberColumn int      // index of a column that only numbers the rows, or -1
	decimalMark     byte     // decimal separator, or 0 if it is ambiguous
	err             error

	start tableStart
	unit  string // optional suffix of numbers
	isLog bool   // see NewLogReader
	notes []string
}

// NewReader reads the header of a table. The first of the given columns is required. file is used in error messages.
func NewReader(file string, data []byte, columns ...Column) (*Reader, error) {
	return newReader(&Reader{file: file, columns: columns}, data)
}

func newReader(r *Reader, data []byte) (*Reader, error) {
	r.line, r.rowNumberColumn, r.decimalMark = 1, -1, '.'
	s, err := r.open(data, knownColumnScorer(r.knownNames()))
	if err != nil {
		return nil, err
	}
	if r.cells == nil {
		return nil, r.errorf("a header line must name the columns, for example %s", strings.Join(r.knownNames(), ","))
	}
	if err := r.parseHeader(); err != nil {
		return nil, err
	}
	r.findDecimalMark(s)
	return r, nil
}

// open decodes a file and reads its header into r.cells. The header is the line to which the given scoring function
// assigns the highest score. If the file is empty, r.cells stays nil.
func (r *Reader) open(data []byte, score func(tableStart) int) (tableStart, error) {
	text, line, err := decodeText(data)
	if err != nil {
		r.line = line
		return tableStart{}, r.errorf("%v", err)
	}
	s, _ := findTableStart(text, score)
	r.start = s
	r.Rewind()
	return s, r.err
}

// Rewind restarts reading at the first row after the header, and clears any error that a row caused.
func (r *Reader) Rewind() {
	r.csv, r.err = newParser(r.start.text, r.start.separator), nil
	if r.readLine() && r.isLog {
		r.headerNames = slices.Clone(r.cells)
	}
}

func (r *Reader) findDecimalMark(s tableStart) {
	if s.separator != ',' || strings.ContainsRune(s.text, '"') { // otherwise no number can contain a comma
		r.decimalMark = r.detectDecimalMark(s.text, s.separator)
	}
}

func newParser(text string, separator rune) *csv.Reader {
	c := csv.NewReader(strings.NewReader(text))
	c.Comma, c.ReuseRecord, c.FieldsPerRecord = separator, true, -1
	return c
}

func (r *Reader) knownNames() []string {
	names := make([]string, len(r.columns))
	for i, c := range r.columns {
		names[i] = c.Name
	}
	return names
}

// readLine reads the next line that is not empty.
func (r *Reader) readLine() bool {
	for r.err == nil {
		cells, err := r.csv.Read()
		if errors.Is(err, io.EOF) {
			return false
		}
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			r.line = bad.StartLine
			r.err = r.errorf("%s", describeQuoteError(bad))
			return false
		} else if err != nil { // not expected when reading from a string
			r.err = r.errorf("%v", err)
			return false
		}
		r.line, _ = r.csv.FieldPos(0)
		empty := true
		for i, c := range cells {
			cells[i] = strings.TrimSpace(c)
			empty = empty && cells[i] == ""
		}
		if !empty {
			r.cells = cells
			return true
		}
	}
	return false
}

func describeQuoteError(e *csv.ParseError) string {
	if errors.Is(e.Err, csv.ErrBareQuote) {
		return fmt.Sprintf(`a quotation mark is inside a cell, at character %d; quote the whole cell, and write " within it twice`, e.Column)
	}
	return `a cell that begins with a quotation mark does not end with one; write " within it twice`
}

// Next advances to the next row. It returns false at the end of the table or after an error; see Err.
func (r *Reader) Next() bool {
	more := r.readLine()
	for more && r.isLog && r.isBlockSeparator() {
		more = r.readLine()
	}
	if !more {
		return false
	}
	for at, cell := range r.cells {
		switch {
		case cell == "" || at < len(r.headerNames) && r.headerNames[at] != "":
		case at == r.rowNumberColumn && strings.Trim(cell, "0123456789") == "":
		case at == r.rowNumberColumn:
			r.err = r.errorf("%q is in the first column, which has no name and does not hold row numbers", cell)
		default:
			r.err = r.errorf("%q is in column %d, which has no name in the header", cell, at+1)
		}
	}
	return r.err == nil
}

// Err returns the first error, with file and line. Reaching the end of the table is not an error.
func (r *Reader) Err() error { return r.err }

// Line returns the line on which the current row begins, counted from 1.
func (r *Reader) Line() int { return r.line }

// Text returns a cell of the current row, or "" if the cell is empty or the table lacks the column. column is an index
// into the columns passed to NewReader. The result is valid until the next row.
func (r *Reader) Text(column int) string {
	at := r.columnPositions[column]
	if at < 0 || at >= len(r.cells) {
		return ""
	}
	return r.cells[at]
}

// Position returns the position of a column in the file, counted from 1; 0 if the table does not have the column.
func (r *Reader) Position(column int) int { return r.columnPositions[column] + 1 }

// Failf records an error about a cell of the current row, unless an error is already recorded.
func (r *Reader) Failf(column int, format string, args ...any) {
	if r.err != nil {
		return
	}
	where := r.columns[column].Name
	if at := r.columnPositions[column]; at >= 0 {
		where = fmt.Sprintf("%s (column %d)", r.headerNames[at], at+1)
	}
	r.err = r.errorf("%s %s", where, fmt.Sprintf(format, args...))
}

func (r *Reader) errorf(format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", r.file, r.line, fmt.Sprintf(format, args...))
}
