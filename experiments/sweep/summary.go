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
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

const (
	// The summary's maximum height and width. On a 40-line screen, four lines remain for the progress, a note on stale
	// results, the report's path and an error.
	maxSummaryLines, maxSummaryWidth = 36, 100
	// minTableLines is the space reserved for a long table, however many sentences follow.
	minTableLines = 18
	// maxSentenceLines is the maximum height of one sentence, and maxCellWidth is the maximum width of one table cell.
	maxSentenceLines, maxCellWidth = 4, 40
)

// WriteSummary prints the main results of a suite on one screen: a table, a few sentences and the state of the runs. It
// notes how much did not fit; WriteResults prints everything.
func WriteSummary(w io.Writer, c *scenario.Catalog, s *suite.Suite, rep *Report) error {
	table, sentences := stats.Overview(c, s, rep.Groups)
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
		foot = append(foot, wrapParagraph(text, "  ", 2)...)
	}
	room := maxSummaryLines - len(head) - len(foot)
	body := bulletLines(sentences, room-len(tableLines(table, min(minTableLines, room)))-1) // a table reserves a line for its note
	_, err := fmt.Fprintln(w, strings.Join(slices.Concat(head, tableLines(table, room-len(body)), body, foot), "\n"))
	return err
}

// verdictSentences returns sentences on the cells, claims, thresholds and published numbers.
func (r *Report) verdictSentences() []string {
	var states, claims, published, failing, known, out []string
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
			word, failing = "failed", append(failing, c.Claim.ID)
		case stats.FailsAsKnown:
			word, known = "failed as known", append(known, c.Claim.ID)
		}
		claims = append(claims, word)
	}
	for _, b := range r.Compared {
		published = append(published, string(b.Agreement))
	}
	if example != nil {
		out = append(out, fmt.Sprintf("%s: %s: %s", example.State, example.Label, example.Reason))
	}
	if len(failing) > 0 {
		out = append(out, "Failed claims: "+strings.Join(failing, ", ")+".")
	}
	if len(known) > 0 {
		out = append(out, "Claims with known failures: "+strings.Join(known, ", ")+".")
	}
	if len(r.Breaches) > 0 {
		out = append(out, fmt.Sprintf("Thresholds broken: %d. The first: %s", len(r.Breaches), r.Breaches[0].Sentence))
	}
	if r.omittedNote != "" {
		out = append(out, r.omittedNote)
	}
	var notes, warnings []string
	for _, g := range stats.Distinct(r.Groups) {
		if !g.MostlyBackup() { // otherwise the summary already covers the group's instance switches
			warnings = append(warnings, g.Records[0].Result.Warnings...)
		}
		for note := range strings.SplitSeq(g.Notes(), ", ") {
			if slices.Contains([]string{
				"not steady", "no outcome", "generator-limited", "busy machine", "not deployable", "unvalidated radios",
			}, note) {
				notes = append(notes, note)
			}
		}
	}
	if len(warnings) > 0 {
		out = append(out, fmt.Sprintf("Warnings: %d. The first: %s", len(warnings), warnings[0]))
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
	title := append([]string{""}, wrapParagraph(t.Title, "", 2)...)
	shown := min(len(t.Rows), maxLines-len(title)-2) // the header and the note need a line each
	rows := append([][]string{t.Header}, t.Rows[:shown]...)
	lines, columns := make([]string, len(rows)), 0
	for ; columns < len(t.Header); columns++ {
		width := 0
		for _, row := range rows {
			width = max(width, min(utf8.RuneCountInString(row[columns]), maxCellWidth))
		}
		if utf8.RuneCountInString(lines[0])+2+width > maxSummaryWidth {
			break
		}
		format := "  %*s"
		if columns == 0 {
			format = "%-*s"
		}
		for i, row := range rows {
			lines[i] += fmt.Sprintf(format, width, clip(row[columns], width))
		}
	}
	if shown < len(t.Rows) || columns < len(t.Header) {
		lines = append(lines, fmt.Sprintf("… %d of %d rows and %d of %d columns; the report has all.",
			shown, len(t.Rows), columns, len(t.Header)))
	}
	return append(title, lines...)
}
