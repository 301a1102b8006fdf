// SPDX-License-Identifier: Apache-2.0

package csvtable

import (
	"fmt"
	"slices"
	"strings"
)

// separators lists the possible cell separators, the most likely first.
const separators = ",;\t|"

// maxTitleLines is the maximum number of lines that may precede the header.
const maxTitleLines = 20

// tableStart is a candidate for a table's header line and cell separator.
type tableStart struct {
	// text is the file's content with the lines above the header left blank, which preserves the line numbers.
	text      string
	separator rune
}

// findTableStart returns the line and separator with the highest score, and that score. The earliest candidate wins a
// tie. The scoring function receives the text starting at the candidate line. If all scores are 0, the table starts at
// the top, with the separator that splits its first line into the most cells.
func findTableStart(text string, score func(tableStart) int) (best tableStart, highest int) {
	possible := separators
	line, rest, _ := strings.Cut(text, "\n")
	if mark, ok := strings.CutPrefix(strings.ToLower(strings.Trim(line, `" `)), "sep="); ok {
		possible = string([]rune(mark + ",")[0])
		text = "\n" + rest
	}
	line, _, _ = strings.Cut(strings.TrimLeft(text, "\n \t"), "\n")
	best = tableStart{text, []rune(possible)[0]}
	for _, s := range possible {
		if strings.Count(line, string(s)) > strings.Count(line, string(best.separator)) {
			best.separator = s
		}
	}
	skipped := 0
	rest = text
	for above, tried := 0, 0; rest != "" && tried <= maxTitleLines; above++ {
		line, after, _ := strings.Cut(rest, "\n")
		if strings.Trim(line, separators+" ") != "" {
			tried++
			for _, s := range possible {
				if n := score(tableStart{rest, s}); n > highest {
					best, highest, skipped = tableStart{rest, s}, n, above
				}
			}
		}
		rest = after
	}
	best.text = strings.Repeat("\n", skipped) + best.text
	return best, highest
}

// knownColumnScorer returns a scoring function for findTableStart. The function counts the known column names in a
// candidate header line.
func knownColumnScorer(known []string) func(tableStart) int {
	return func(s tableStart) (n int) {
		line, _, _ := strings.Cut(s.text, "\n")
		cells := strings.Split(line, string(s.separator))
		for i, cell := range cells {
			cells[i] = normalizeName(strings.Trim(cell, "\" \t"))
		}
		for _, k := range known {
			if slices.Contains(cells, k) {
				n++
			}
		}
		return n
	}
}

// CountColumns returns how many of the given column names the header of a table has.
func CountColumns(data []byte, names ...string) int {
	text, _, err := decodeText(data)
	if err != nil {
		return 0
	}
	_, n := findTableStart(text, knownColumnScorer(names))
	return n
}

// FindColumns returns the subset of names that appear in the header of a table.
func FindColumns(data []byte, names ...string) []string {
	header := Header(data, names...)
	return slices.DeleteFunc(slices.Clone(names), func(known string) bool { return !slices.Contains(header, known) })
}

// Header returns the cells of the line that contains the most of the given column names. The cells are normalized: "RTT
// (ms)" becomes rtt_ms.
func Header(data []byte, names ...string) (header []string) {
	r := &Reader{}
	if _, err := r.open(data, knownColumnScorer(names)); err != nil {
		return nil
	}
	for _, cell := range r.cells {
		header = append(header, normalizeName(cell))
	}
	return header
}

// Spelling returns the name of a column as it is written in the file, or "" if the table lacks the column.
func (r *Reader) Spelling(column int) string {
	if at := r.columnPositions[column]; at >= 0 {
		return r.headerNames[at]
	}
	return ""
}

// normalizeName returns a column name in lower case with underscores between its words: "RTT (ms)" is rtt_ms.
func normalizeName(s string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(s), func(c rune) bool { return strings.ContainsRune(" _-\u00a0()[]", c) }), "_")
}

// parseHeader finds the positions of the known columns. Other named columns are ignored.
func (r *Reader) parseHeader() error {
	known := r.knownNames()
	r.columnPositions = slices.Repeat([]int{-1}, len(known))
	r.headerNames = slices.Clone(r.cells)
	for at, cell := range r.cells {
		is := normalizeName(cell)
		switch i := slices.Index(known, is); {
		case is == "":
			if r.headerNames[at] = ""; at == 0 {
				r.rowNumberColumn = 0
			}
		case i < 0:
		case r.columnPositions[i] >= 0:
			return r.errorf("column %q appears twice", cell)
		default:
			r.columnPositions[i] = at
		}
	}
	for at, cell := range r.cells {
		for i, k := range known {
			switch {
			case r.columnPositions[i] >= 0 || slices.Contains(r.columnPositions, at) || !resembles(normalizeName(cell), k):
			case r.isLog && strings.Contains(normalizeName(cell), "_"):
				r.notes = append(r.notes, fmt.Sprintf("column %q is ignored; to use it, rename it to %s", cell, k))
			default:
				return r.errorf("unknown column %q; did you mean %q? Rename it to that, or to an unrelated name to have it ignored", cell, k)
			}
		}
	}
	if r.columnPositions[0] < 0 {
		return r.errorf("the column %s is missing; there are: %s", known[0], strings.Join(r.cells, ", "))
	}
	return nil
}

// resembles reports whether a column name in the file (got) was probably meant to be the expected name (known). The
// name in the file may be misspelled (clinet), have more words (client_id), or have a different or missing unit (at_ms
// for at_s).
func resembles(got, known string) bool {
	if got == "site" || got == "side" { // ordinary words, not misspellings of size
		return false
	}
	words := strings.Split(got, "_")
	if stem, _, hasUnit := strings.Cut(known, "_"); hasUnit && words[0] == stem || slices.Contains(words, known) {
		return true
	}
	a, b := []rune(got), []rune(known)
	if len(b) < 6 {
		return WithinEdits(a, b, 1)
	}
	return WithinEdits(a, b, 2)
}

// WithinEdits reports whether at most n insertions, deletions, substitutions or swaps of neighbours turn a into b.
func WithinEdits(a, b []rune, n int) bool {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	switch {
	case len(a) == 0 || len(b) == 0:
		return len(a)+len(b) <= n
	case n == 0:
		return false
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0]
	return WithinEdits(a[1:], b, n-1) || WithinEdits(a, b[1:], n-1) || WithinEdits(a[1:], b[1:], n-1) ||
		swapped && WithinEdits(a[2:], b[2:], n-1)
}
