// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/summary"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

const (
	// The summary's maximum height and width. On a 40-line screen, four lines remain for the progress, a note on stale
	// results, the report's path and an error.
	maxSummaryLines, maxSummaryWidth = 36, 80
	// minTableLines is the space reserved for a long table, however many sentences follow.
	minTableLines = 18
	// maxSentenceLines is the maximum height of one sentence, and maxCellWidth is the maximum width of one table cell.
	maxSentenceLines, maxCellWidth = 5, 40
	// maxHeadingLines is the maximum height of a table's title, of its header, and of a sentence on the state of the runs.
	maxHeadingLines = 3
)

// WriteSummary prints the main results of a suite on one screen: a table, a few sentences and the state of the runs. It
// notes how much did not fit; WriteResults prints everything.
func WriteSummary(w io.Writer, c *scenario.Catalog, s *suite.Suite, rep *Report) error {
	table, sentences := summary.Overview(c, s, rep.Groups)
	if l := chooseLayout(table.Header, table.Rows); l.gap < usualGap || len(l.widths) < len(table.Header) {
		table, sentences = summary.WithoutOutcomes(table, sentences)
	}
	if rep.Interrupted || rep.Halted {
		sentences = nil
	}
	if _, note := stats.SideBySide(rep.Groups, rep.Simulated); note != "" {
		table.Title = "Real processes. " + table.Title
		at := len(sentences)
		if stats.SimulatorError(rep.Groups, rep.Simulated) != "" { // put it first, so that it is not cut off
			at = 0
		}
		sentences = slices.Insert(sentences, at, "The report and --details compare each run with its simulation. "+note)
	}
	head := wrapParagraph(cmp.Or(s.Question, s.Doc, s.Name), "", 2)
	foot := []string{""}
	for _, text := range rep.verdictSentences() {
		foot = append(foot, wrapParagraph(text, "  ", maxHeadingLines)...)
	}
	room := maxSummaryLines - len(head) - len(foot)
	body := bulletLines(sentences, room-len(tableLines(table, min(minTableLines, room)))-1) // a table reserves a line for its note
	_, err := fmt.Fprintln(w, strings.Join(slices.Concat(head, tableLines(table, room-len(body)), body, foot), "\n"))
	return err
}

// verdictSentences returns sentences on the cells, claims, thresholds and published numbers.
func (r *Report) verdictSentences() []string {
	var states, claims, published, out []string
	var example *CellReport
	for i, c := range r.Cells {
		if states = append(states, string(c.State)); c.Stopped {
			states[i] = "stopped at the CPU limit"
		}
		failed := c.Code != exit.OK
		if (failed || c.State != result.OK) && (example == nil || failed && example.Code == exit.OK || c.State == result.Violated) {
			example = &r.Cells[i]
		}
	}
	states = append(states, slices.Repeat([]string{"not run"}, max(r.Total-len(r.Cells), 0))...)
	for _, c := range r.Claims {
		word := "undecided"
		switch c.Verdict {
		case stats.Holds:
			word = "held"
		case stats.Fails:
			word = "failed"
		case stats.FailsAsKnown:
			word = "failed as known"
		}
		claims = append(claims, word)
	}
	for _, b := range r.Compared {
		published = append(published, string(b.Agreement))
	}
	if example != nil {
		out = append(out, fmt.Sprintf("%s: %s: %s", example.State, example.Label, example.Reason))
	}
	out = append(out, summary.Alerts(r.Groups, r.Claims, r.Breaches)...)
	if r.omittedNote != "" {
		out = append(out, r.omittedNote)
	}
	var notes []string
	for _, g := range stats.Distinct(r.Groups) {
		for note := range strings.SplitSeq(g.Notes(), ", ") {
			if slices.Contains([]string{
				"not steady", "no outcome", "generator-limited", "busy machine", "not deployable", "unvalidated radios",
			}, note) {
				notes = append(notes, note)
			}
		}
	}
	return append(out, formatCounts("Cells", states)+formatCounts("Notes", notes)+formatCounts("Claims", claims)+
		formatCounts("Published numbers", published)+"--details prints all tables.")
}

// formatCounts counts how often each word occurs, and formats the counts as in "Cells: 1 failed, 7 ok. ". It returns ""
// for no words.
func formatCounts(subject string, words []string) string {
	if len(words) == 0 {
		return ""
	}
	counts := map[string]int{}
	for _, word := range words {
		counts[word]++
	}
	parts := slices.Sorted(maps.Keys(counts))
	for i, word := range parts {
		parts[i] = fmt.Sprintf("%d %s", counts[word], word)
	}
	return subject + ": " + strings.Join(parts, ", ") + ". "
}

// clip shortens a text to a width.
func clip(text string, width int) string {
	if utf8.RuneCountInString(text) <= width {
		return text
	}
	return string([]rune(text)[:width-1]) + "…"
}

// wrapParagraph wraps a text into at most maxLines lines.
func wrapParagraph(text, indent string, maxLines int) []string {
	lines := strings.Split(wrap(text, maxSummaryWidth, indent), "\n")
	if len(lines) > maxLines {
		lines = lines[:maxLines]
		lines[maxLines-1] += " …"
	}
	for i := range lines {
		lines[i] = clip(lines[i], maxSummaryWidth)
	}
	return lines
}

// bulletLines formats the sentences as a bulleted list, preceded by an empty line. If they need more than maxLines
// lines, the last line counts the omitted sentences.
func bulletLines(sentences []string, maxLines int) []string {
	if len(sentences) == 0 {
		return nil
	}
	lines := []string{""}
	for i, sentence := range sentences {
		next, rest := wrapParagraph("- "+sentence, "  ", maxSentenceLines), len(sentences)-i
		if len(lines)+len(next)+min(rest-1, 1) > maxLines {
			return append(lines, fmt.Sprintf("- … and %d more in the report.", rest))
		}
		lines = append(lines, next...)
	}
	return lines
}

// tableLines formats as many rows and columns of a table as fit, preceded by an empty line. It uses at most maxLines
// lines.
func tableLines(t stats.Section, maxLines int) []string {
	if len(t.Rows) == 0 {
		return nil
	}
	title := append([]string{""}, wrapParagraph(t.Title, "", maxHeadingLines)...)
	shown := min(len(t.Rows), maxLines-len(title)-2) // the header and the note need a line each
	layout := chooseLayout(t.Header, t.Rows[:max(shown, 0)])
	lines := layout.headerLines(t.Header)
	shown = min(shown, maxLines-len(title)-len(lines)-1)
	if shown < 1 {
		return []string{"", "The table is in the report."}
	}
	for _, row := range t.Rows[:shown] {
		lines = append(lines, layout.line(row))
	}
	if columns := len(layout.widths); shown < len(t.Rows) || columns < len(t.Header) {
		lines = append(lines, fmt.Sprintf("… %d of %d rows and %d of %d columns; the report has all.",
			shown, len(t.Rows), columns, len(t.Header)))
	}
	return append(title, lines...)
}

// usualGap is the number of blanks between two columns, unless the table is too wide.
const usualGap = 2

// tableLayout holds the widths of the columns that the summary shows, and the gap between them.
type tableLayout struct {
	widths []int
	gap    int
}

// chooseLayout returns the most legible layout that fits the screen. It wraps the header, then narrows the gaps, and
// omits the last columns only if the table is still too wide.
func chooseLayout(header []string, rows [][]string) tableLayout {
	whole, wrapped := make([]int, len(header)), make([]int, len(header))
	for i, name := range header {
		width := 1
		for _, row := range rows {
			width = max(width, utf8.RuneCountInString(row[i]))
		}
		whole[i] = min(max(width, utf8.RuneCountInString(name)), maxCellWidth)
		for width < maxCellWidth && !fitsHeader(name, width) {
			width++
		}
		wrapped[i] = min(width, maxCellWidth)
	}
	for _, l := range []tableLayout{{whole, usualGap}, {wrapped, usualGap}, {wrapped, 1}} {
		if l.fits() {
			return l
		}
	}
	l := tableLayout{wrapped, usualGap}
	for !l.fits() {
		l.widths = l.widths[:len(l.widths)-1]
	}
	return l
}

// fitsHeader reports whether the name of a column can be wrapped to the width without being cut.
func fitsHeader(name string, width int) bool {
	lines := strings.Split(wrap(name, width, ""), "\n")
	tooLong := func(line string) bool { return utf8.RuneCountInString(line) > width }
	return len(lines) <= maxHeadingLines && !slices.ContainsFunc(lines, tooLong)
}

func (l tableLayout) fits() bool {
	total := -l.gap
	for _, width := range l.widths {
		total += l.gap + width
	}
	return total <= maxSummaryWidth
}

// headerLines wraps the names of the columns, so that all names end on the last line.
func (l tableLayout) headerLines(header []string) []string {
	names, height := make([][]string, len(l.widths)), 0
	for i, width := range l.widths {
		names[i] = strings.Split(wrap(header[i], width, ""), "\n")
		height = max(height, len(names[i]))
	}
	var lines []string
	for remaining := height; remaining > 0; remaining-- {
		row := make([]string, len(names))
		for i, name := range names {
			if remaining <= len(name) {
				row[i] = name[len(name)-remaining]
			}
		}
		lines = append(lines, l.line(row))
	}
	return lines
}

// line formats a row, with the first cell aligned left and the other cells aligned right.
func (l tableLayout) line(row []string) string {
	line := fmt.Sprintf("%-*s", l.widths[0], clip(row[0], l.widths[0]))
	for i := 1; i < len(l.widths); i++ {
		line += fmt.Sprintf("%*s", l.gap+l.widths[i], clip(row[i], l.widths[i]))
	}
	return strings.TrimRight(line, " ")
}
