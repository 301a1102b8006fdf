// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/renderer"
	"github.com/olekukonko/tablewriter/tw"
	"golang.org/x/term"
)

// WriteTable prints a human-readable table. If w is a terminal that is too narrow, the last column is wrapped.
func WriteTable(w io.Writer, header []string, rows [][]string) error {
	if width := terminalWidth(w); width > 0 {
		return writeFittedTable(w, header, rows, width)
	}
	return writePaddedTable(w, header, rows)
}

// writeFittedTable prints a table for a terminal with the given number of columns.
func writeFittedTable(w io.Writer, header []string, rows [][]string, width int) error {
	var padded, fitted strings.Builder
	if err := writePaddedTable(&padded, header, wrapLastColumn(header, rows, width)); err != nil {
		return err
	}
	for line := range strings.Lines(padded.String()) {
		fitted.WriteString(fitLine(strings.TrimRight(line, " \n"), width) + "\n")
	}
	_, err := io.WriteString(w, fitted.String())
	return err
}

// fitLine shortens a table's rule to the width. It moves a long last word, such as a hash, left into the padding
// before it, because a word that is broken across lines cannot be copied.
func fitLine(line string, width int) string {
	excess := utf8.RuneCountInString(line) - width
	if excess <= 0 {
		return line
	}
	if strings.Trim(line, "─") == "" {
		return strings.Repeat("─", width)
	}
	lastWord := strings.LastIndexByte(line, ' ') + 1
	if !strings.HasSuffix(line[:lastWord], strings.Repeat(" ", excess+2)) {
		return line
	}
	return line[:lastWord-excess] + line[lastWord:]
}

// writePaddedTable prints a table whose lines all have the same length.
func writePaddedTable(w io.Writer, header []string, rows [][]string) error {
	t := tablewriter.NewTable(w,
		tablewriter.WithHeaderAutoFormat(tw.Off),
		tablewriter.WithHeaderAlignment(tw.AlignLeft),
		tablewriter.WithRowAlignment(tw.AlignLeft),
		tablewriter.WithRowAutoWrap(tw.WrapNone),
		tablewriter.WithHeaderAutoWrap(tw.WrapNone),
		tablewriter.WithRenderer(renderer.NewBlueprint(tw.Rendition{
			Borders: tw.BorderNone,
			Settings: tw.Settings{
				Separators: tw.Separators{BetweenColumns: tw.Off, BetweenRows: tw.Off},
				Lines:      tw.Lines{ShowHeaderLine: tw.On},
			},
		})),
	)
	t.Header(header)
	for _, row := range rows {
		if err := t.Append(row); err != nil {
			return err
		}
	}
	return t.Render()
}

// terminalWidth returns the number of columns of w, or 0 if it is not a terminal.
func terminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return width
		}
	}
	return 0
}

// minLastColumnWidth is the narrowest width to which the last column is wrapped.
const minLastColumnWidth = 24

// wrapLastColumn wraps the last column between words, so that the table fits in width characters.
func wrapLastColumn(header []string, rows [][]string, width int) [][]string {
	if len(header) == 0 {
		return rows
	}
	last := len(header) - 1
	room := width - 2 // the spaces around the last column
	for col := range last {
		widest := utf8.RuneCountInString(header[col])
		for _, r := range rows {
			widest = max(widest, utf8.RuneCountInString(r[col]))
		}
		room -= widest + 2
	}
	room = max(room, minLastColumnWidth)
	out := make([][]string, len(rows))
	for i, r := range rows {
		out[i] = slices.Clone(r)
		out[i][last] = wrap(r[last], room, "")
	}
	return out
}

// wrap breaks a text between words into lines of at most width characters, and indents all lines but the first.
func wrap(text string, width int, indent string) string {
	var lines []string
	line := ""
	// Do not break a line between a number and its percent sign, or around the slash in "1 / 2".
	for _, word := range strings.Fields(strings.NewReplacer(" %", "\x00%", " / ", "\x00/\x00").Replace(text)) {
		switch {
		case line == "":
			line = word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width:
			lines, line = append(lines, line), indent+word
		default:
			line += " " + word
		}
	}
	return strings.ReplaceAll(strings.Join(append(lines, line), "\n"), "\x00", " ")
}

// WriteStatuses prints the status of every cell and the counts.
func WriteStatuses(w io.Writer, cells []*suite.Cell, list []store.CellStatus) error {
	rows := make([][]string, len(list))
	shared := 0
	for i, c := range list {
		what := append([]string{cells[i].Label()}, cells[i].SharedLabels()...)
		rows[i] = []string{c.ID, strings.Join(what, "\n"), string(c.Status), c.Reason}
		shared += min(len(cells[i].Shared), 1)
	}
	if err := WriteTable(w, []string{"cell", "configuration", "status", "reason"}, rows); err != nil {
		return err
	}
	counts := Counts(list)
	if shared > 0 {
		counts += fmt.Sprintf("; %d shared by several runs or variants, and run once for all of them", shared)
	}
	fmt.Fprintln(w, counts)
	return nil
}
