// SPDX-License-Identifier: Apache-2.0

package report

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

//go:embed artifact.md.tmpl
var artifactTemplate string

// ArtifactInput extends Input with the data for ARTIFACT.md, the page for artifact reviewers.
type ArtifactInput struct {
	Input
	// Dir is the results directory, as it should appear in commands.
	Dir string
	// Memory is the memory use of the largest run, and Disk the size of the results, both in bytes.
	Memory, Disk int64
}

// rerunDir is the results directory that the page's commands write to.
const rerunDir = "again"

type artifactView struct {
	Title, Question, Counts, Dir, Again string
	Simulated                           bool
	Memory, Disk, Time                  string
	Facts                               []fact
	Warnings                            []string
	Commit, Smallest, SmallestTime      string
	Claims                              []claimView
	Published                           string
	Figures                             []artifactFigure
	Named                               bool // the suite defines its own figures, so --only can select them
	Bad                                 []failedCell
	Files                               []checksum
}

type claimView struct{ ID, Verdict, Text, Time, Found string }

type artifactFigure struct{ Name, Title, Time string }

type failedCell struct{ Cell, What, Status, Reason string }

type checksum struct{ SHA256, Name string }

// Artifact returns ARTIFACT.md: for each claim and figure, the command that reproduces it, the time that this takes,
// and the expected output. Everything is derived from the suite and the recorded cells.
func Artifact(in ArtifactInput) ([]byte, error) {
	t, err := template.New("artifact").Funcs(template.FuncMap{"cell": markdownCell}).Parse(artifactTemplate)
	if err != nil {
		return nil, err
	}
	v := artifactView{
		Title: in.Suite.Name, Question: in.Suite.Question, Dir: in.Dir, Again: path.Join(rerunDir, in.Suite.Name),
		Simulated: allSimulated(in.Records), Memory: formatMB(in.Memory), Disk: formatMB(in.Disk), Time: formatTotalTime(in.Records),
		Facts: manifestFacts(in.Records), Bad: failedCells(in.Input),
	}
	if v.Question == "" {
		v.Question = in.Suite.Doc
	}
	v.Counts = fmt.Sprintf("%d of %d cells are fine", len(in.Statuses)-len(v.Bad), len(in.Statuses))
	v.setRevision(in.Records)
	v.findFastestRun(in)
	for _, c := range in.Claims {
		target := suite.Target{Claims: []suite.Claim{c.Claim}}
		var matches []suite.Match
		for _, p := range target.Parts() {
			matches = append(matches, p.Matches...)
		}
		v.Claims = append(v.Claims, claimView{c.Claim.ID, string(c.Verdict), c.Claim.Text, formatTotalTime(matchingRuns(in.Groups, matches...)), c.Sentence})
	}
	if len(in.Compared) > 0 {
		v.Published = markdownTable(stats.ComparedTable(in.Compared))
	}
	figures := in.Suite.Figures
	if v.Named = len(figures) > 0; !v.Named {
		figures = figure.DefaultFigures()
	}
	for i := range figures {
		f := &figures[i]
		var matches []suite.Match
		for _, part := range in.Suite.PartsOf(f) {
			matches = append(matches, part.Where)
		}
		shown := matchingRuns(stats.Select(in.Groups, f.Where), matches...)
		v.Figures = append(v.Figures, artifactFigure{f.FigureName(), cmp.Or(f.Title, f.Kind), formatTotalTime(shown)})
	}
	if v.Simulated { // measurements on real processes vary
		if err := v.addChecksums(in); err != nil {
			return nil, err
		}
	}
	var buf bytes.Buffer
	if err := t.Execute(&buf, v); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

// setRevision sets the commit that produced the records. It adds a warning if the records mix revisions, or if a
// reviewer may be unable to rebuild the program.
func (v *artifactView) setRevision(records []*store.Record) {
	commits := map[string]bool{}
	changed, unknown := false, false
	for _, r := range records {
		x := r.Manifest.Revision
		v.Commit = x.Commit
		commits[x.String()] = true
		changed, unknown = changed || x.Dirty, unknown || x.Commit == ""
	}
	if len(commits) > 1 {
		v.Commit = ""
		v.Warnings = append(v.Warnings, fmt.Sprintf("The results are of %d revisions; `edgebft sweep --rerun all` records them with one.", len(commits)))
	}
	if changed {
		v.Warnings = append(v.Warnings, "Some results come from a binary built with uncommitted files, so others may be unable to rebuild it: commit or remove the files that `git status` lists, rebuild, and record again with `edgebft sweep --rerun stale`.")
	}
	if unknown {
		v.Warnings = append(v.Warnings, "Some results come from a binary without commit information, so others may be unable to rebuild it: install it with `go install ./cmd/edgebft` in a clone, and record again with `edgebft sweep --rerun stale`.")
	}
}

// findFastestRun finds the simulation that took the least wall-clock time among those that passed, so that a reviewer
// can repeat it quickly.
func (v *artifactView) findFastestRun(in ArtifactInput) {
	var fastest *store.Record
	for _, r := range in.Records {
		if v.Simulated && r.State() == result.OK && (fastest == nil || r.Manifest.WallNS < fastest.Manifest.WallNS) {
			fastest = r
		}
	}
	if fastest != nil {
		v.Smallest, v.SmallestTime = path.Join(in.Dir, "cells", fastest.Manifest.Cell), formatTotalTime([]*store.Record{fastest})
	}
}

// addChecksums lists the hashes of the files that the same binary reproduces byte for byte.
func (v *artifactView) addChecksums(in ArtifactInput) error {
	add := func(name string, data []byte, err error) error {
		sum := sha256.Sum256(data)
		v.Files = append(v.Files, checksum{hex.EncodeToString(sum[:]), path.Join(v.Again, name)})
		return err
	}
	index, err := store.IndexCSV(in.Records)
	if err := add("index.csv", index, err); err != nil {
		return err
	}
	for _, f := range in.Figures {
		data, err := f.CSV()
		if err := add("figures/"+f.Figure.Name+".csv", data, err); err != nil {
			return err
		}
	}
	return nil
}

// allSimulated reports whether all runs were simulations.
func allSimulated(records []*store.Record) bool {
	return !slices.ContainsFunc(records, func(r *store.Record) bool { return r.Manifest.Mode != scenario.Sim })
}

// failedCells lists the cells that did not pass. It omits stale cells, so that the page does not depend on the revision
// of the program that generates the page.
func failedCells(in Input) []failedCell {
	var out []failedCell
	for i, s := range in.Statuses {
		if s.Status != store.Status(result.OK) && s.Status != store.Stale && i < len(in.Cells) {
			out = append(out, failedCell{s.ID, in.Cells[i].Label(), string(s.Status), s.Reason})
		}
	}
	return out
}

// matchingRuns returns the runs that at least one of the given filters selects.
func matchingRuns(groups []*stats.Group, matches ...suite.Match) []*store.Record {
	var out []*store.Record
	seen := map[string]bool{}
	for _, m := range matches {
		for _, g := range stats.Select(groups, m) {
			for _, r := range g.Records {
				if !seen[r.Manifest.Cell] {
					seen[r.Manifest.Cell] = true
					out = append(out, r)
				}
			}
		}
	}
	return out
}

// formatTotalTime formats the sum of the runs' wall-clock times.
func formatTotalTime(records []*store.Record) string {
	var sum time.Duration
	for _, r := range records {
		sum += time.Duration(r.Manifest.WallNS)
	}
	switch {
	case len(records) == 0:
		return "no runs"
	case sum < time.Second:
		return "less than a second"
	case sum < 2*time.Minute:
		return fmt.Sprintf("%.0f s", sum.Seconds())
	}
	return fmt.Sprintf("%.0f minutes", sum.Minutes())
}

// formatMB formats a size in MB, rounded up.
func formatMB(bytes int64) string { return fmt.Sprintf("%d MB", (bytes+999_999)/1_000_000) }

func markdownCell(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "|", `\|`), "\n", " ")
}

func markdownTable(header []string, rows [][]string) string {
	var b strings.Builder
	line := func(cells []string) {
		for _, c := range cells {
			b.WriteString("| " + markdownCell(c) + " ")
		}
		b.WriteString("|\n")
	}
	line(header)
	b.WriteString(strings.Repeat("|---", len(header)) + "|\n")
	for _, r := range rows {
		line(r)
	}
	return b.String()
}
