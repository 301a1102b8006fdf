// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"io"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/summary"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// textWidth is the column at which notes and conclusions are wrapped.
const textWidth = 120

// WriteResults prints one line for each configuration, then the failed cells, the comparison of simulated and real
// results, the scorecards, the published numbers and the verdicts on the claims. The conclusions come last, so that
// they stay on the screen.
func WriteResults(w io.Writer, rep *Report) error {
	if err := writeSections(w, stats.Sections(rep.Groups, rep.Columns...)); err != nil {
		return err
	}
	for _, note := range stats.Footnotes(rep.Groups) {
		fmt.Fprintln(w, wrap(note, textWidth, "  "))
	}
	if rep.FaultNote != "" {
		fmt.Fprintln(w, rep.FaultNote)
	}
	for _, c := range rep.Cells {
		if c.State != result.OK {
			fmt.Fprintf(w, "%s  cell %s (%s): %s\n", c.State, c.ID, c.Label, c.Reason)
		}
	}
	if tables, note := stats.SideBySide(rep.Groups, rep.Simulated); tables != nil {
		if err := writeChapter(w, "Simulated and real", tables, note); err != nil {
			return err
		}
	}
	cards := rep.Cards
	if cards == nil {
		cards = []stats.Card{{Scores: rep.Scores, SameLoads: rep.SameConditions}}
	}
	compares := slices.ContainsFunc(cards, stats.Card.Compares)
	if compares {
		if err := writeChapter(w, "Five factors", stats.ScoreSections(cards), stats.ScoreNote(cards)); err != nil {
			return err
		}
	}
	if len(rep.Compared) > 0 {
		fmt.Fprintln(w)
		header, rows := stats.ComparedTable(rep.Compared)
		if err := WriteTable(w, header, rows); err != nil {
			return err
		}
	}
	for _, c := range rep.Claims {
		fmt.Fprintf(w, "claim %s %s: %s (%s)\n", c.Claim.ID, c.Verdict, c.Claim.Text, c.Sentence)
	}
	for _, b := range rep.Breaches {
		fmt.Fprintf(w, "threshold broken: %s\n", b.Sentence)
	}
	if compares && !rep.Interrupted && !rep.Halted {
		writeConclusions(w, cards)
		unusable := slices.DeleteFunc(slices.Clone(rep.Cells), func(c CellReport) bool { return c.State != result.Invalid && c.State != result.Failed })
		if len(unusable) > 0 {
			fmt.Fprintf(w, "\nThe conclusions omit %d of %d cells, which are invalid or failed.\n", len(unusable), len(rep.Cells))
		}
	}
	if rep.omittedNote != "" {
		fmt.Fprintln(w, wrap(rep.omittedNote, textWidth, "  "))
	}
	return nil
}

func writeSections(w io.Writer, sections []stats.Section) error {
	for i, s := range sections {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if s.Title != "" {
			fmt.Fprintln(w, s.Title)
		}
		if err := WriteTable(w, s.Header, s.Rows); err != nil {
			return err
		}
	}
	return nil
}

// writeChapter prints tables between a heading and a note.
func writeChapter(w io.Writer, heading string, sections []stats.Section, note string) error {
	fmt.Fprintf(w, "\n== %s ==\n", heading)
	if err := writeSections(w, sections); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, wrap(note, textWidth, ""))
	return err
}

func writeConclusions(w io.Writer, cards []stats.Card) {
	fmt.Fprint(w, "\n== Conclusions ==")
	for i, sentences := range summary.Conclusions(cards) {
		fmt.Fprintf(w, "\n%s\n", cards[i].Title)
		for _, sentence := range sentences {
			fmt.Fprintln(w, wrap("- "+sentence, textWidth, "  "))
		}
	}
}
