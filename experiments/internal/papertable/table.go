// SPDX-License-Identifier: Apache-2.0

// Package papertable exports the results of a suite as CSV files and LaTeX tables.
package papertable

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/safecsv"
)

// File is the content of a CSV file and of the LaTeX file with the same name.
type File struct {
	Name       string // without an extension
	CSV, LaTeX []byte
}

// table is a table of texts and numbers. The title distinguishes it from the other tables of its file.
type table struct {
	title, caption string
	header         []string
	rows           [][]cell
	// wide is set if the table spans both columns of a page.
	wide bool
}

// cell holds a text, or a number if number is not nil.
type cell struct {
	text   string
	number *number
	// missing marks a number that was not measured.
	missing bool
}

// number is a value with its interval, which is valid if hasInterval is set.
type number struct {
	value, low, high float64
	hasInterval      bool
	marks            []mark
}

// mark is a caveat on a number. LaTeX shows the symbol, and CSV the meaning.
type mark struct{ symbol, meaning string }

// textTables converts sections to wide tables. The captions begin with the subject, and the first ends with the note.
func textTables(subject, note string, sections ...stats.Section) []table {
	var out []table
	for _, s := range sections {
		if len(s.Rows) == 0 {
			continue
		}
		t := table{title: s.Title, header: s.Header, wide: true}
		t.caption = strings.TrimSuffix(subject+": "+s.Title, ": ") + "."
		if len(out) == 0 {
			t.caption = strings.TrimSpace(t.caption + " " + note)
		}
		for _, row := range s.Rows {
			t.rows = append(t.rows, textCells(row))
		}
		out = append(out, t)
	}
	return out
}

func textCells(texts []string) []cell {
	cells := make([]cell, len(texts))
	for i, text := range texts {
		cells[i].text = text
	}
	return cells
}

// field is the value of a row in a named CSV column.
type field struct{ column, value string }

// fields returns the CSV fields of a cell: one for a text, and separate fields for a number, its bounds and its marks.
func (c cell) fields(column string) []field {
	n := c.number
	if n == nil {
		return []field{{column, c.text}}
	}
	format := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	out := []field{{column, format(n.value)}, {column + " low", ""}, {column + " high", ""}}
	if n.hasInterval {
		out[1].value, out[2].value = format(n.low), format(n.high)
	}
	var meanings []string
	for _, m := range n.marks {
		meanings = append(meanings, m.meaning)
	}
	if meanings != nil {
		out = append(out, field{column + " notes", strings.Join(meanings, ", ")})
	}
	return out
}

// encodeCSV returns the rows of all tables under one header. The first column holds the tables' titles, if any.
func encodeCSV(tables []table) ([]byte, error) {
	var header []string
	var records []map[string]string
	titled := slices.ContainsFunc(tables, func(t table) bool { return t.title != "" })
	for _, t := range tables {
		for _, row := range t.rows {
			var fields []field
			if titled {
				fields = append(fields, field{"table", t.title})
			}
			for i, c := range row {
				fields = append(fields, c.fields(t.header[i])...)
			}
			record := map[string]string{}
			var columns []string
			for _, f := range fields {
				column := unusedName(columns, f.column)
				record[column] = f.value
				columns = append(columns, column)
			}
			header = mergeInOrder(header, columns)
			records = append(records, record)
		}
	}
	var buf bytes.Buffer
	w := safecsv.NewWriter(&buf)
	if err := w.Write(header); err != nil {
		return nil, err
	}
	row := make([]string, len(header))
	for _, record := range records {
		for i, column := range header {
			row[i] = record[column]
		}
		if err := w.Write(row); err != nil {
			return nil, err
		}
	}
	w.Flush()
	return buf.Bytes(), w.Error()
}

// unusedName returns the name, with a number appended if the name is in used.
func unusedName(used []string, name string) string {
	out := name
	for i := 2; slices.Contains(used, out); i++ {
		out = name + " (" + strconv.Itoa(i) + ")"
	}
	return out
}

// mergeInOrder inserts the names that list lacks, each after its predecessor in names.
func mergeInOrder(list, names []string) []string {
	next := 0
	for _, name := range names {
		at := slices.Index(list, name)
		if at < 0 {
			at = next
			list = slices.Insert(list, at, name)
		}
		next = at + 1
	}
	return list
}
