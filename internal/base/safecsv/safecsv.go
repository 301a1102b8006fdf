// SPDX-License-Identifier: Apache-2.0

// Package safecsv writes CSV that a spreadsheet does not evaluate.
//
// Text that begins with =, +, - or @ gets a leading apostrophe; numbers are unchanged. The same applies after a
// semicolon, tab or line break, because a spreadsheet that expects another separator starts a new cell there. If the
// original text looks as if it were escaped, it gets a further apostrophe, so Unescape restores every cell.
package safecsv

import (
	"encoding/csv"
	"io"
	"regexp"
	"strings"
)

// Keep escapedPattern in sync with its copies in python/edgebft.py and experiments/figure/script.py.
var (
	segmentPattern = regexp.MustCompile(`[^;\t\r\n]+`)
	formulaPattern = regexp.MustCompile(`^['"\x00-\x20]*[=+@-]`)
	numberPattern  = regexp.MustCompile(`^ *[+-]((\d+\.?\d*|\.\d+)([eE][+-]?\d+)?|Inf)? *$`)
	escapedPattern = regexp.MustCompile(`(^|[;\t\r\n])'(['"\x00-\x08\v\f\x0e-\x20]*[=+@-])`)
)

func escape(cell string) string {
	if !strings.ContainsAny(cell, "=+@-") {
		return cell
	}
	return segmentPattern.ReplaceAllStringFunc(cell, func(s string) string {
		if formulaPattern.MatchString(s) && !numberPattern.MatchString(s) {
			return "'" + s
		}
		return s
	})
}

// Unescape returns the original text of a cell that this package wrote.
func Unescape(cell string) string {
	if !strings.Contains(cell, "'") {
		return cell
	}
	return escapedPattern.ReplaceAllString(cell, "$1$2")
}

// Cell escapes and quotes text, for callers that format rows of mostly numbers themselves.
func Cell(text string) string {
	if text = escape(text); strings.ContainsAny(text, ",\"\r\n") {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}

// Writer is a buffered CSV writer that escapes formulas.
type Writer struct {
	csv *csv.Writer
	row []string
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{csv: csv.NewWriter(w)} }

// Write writes a row, which it does not modify.
func (w *Writer) Write(row []string) error {
	w.row = w.row[:0]
	for _, cell := range row {
		w.row = append(w.row, escape(cell))
	}
	return w.csv.Write(w.row)
}

// Flush writes the buffered rows.
func (w *Writer) Flush() { w.csv.Flush() }

// Error returns the error of an earlier Write or Flush.
func (w *Writer) Error() error { return w.csv.Error() }
