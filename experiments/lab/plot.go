// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/codediff"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// DrawOptions are the flags of edgebft plot.
type DrawOptions struct {
	Store string
	// Figure limits drawing to one figure.
	Figure  string
	Formats []string
	Style   string
	// Mixed allows one figure to combine results from several revisions of the program.
	Mixed bool
	// Set overrides keys of the suite's figure definitions. Each entry has the form key=value.
	Set []string
}

// openResultsDir opens a directory of results with the suite that is recorded there.
func openResultsDir(w IO, path string) (*openedSuite, error) {
	x, err := openRecorded(w.catalog(), discoverEnvironment(w.catalog()), path)
	if err == nil {
		warnOfOtherModelVersions(w, x.store)
	}
	return x, err
}

// openRecorded is like openResultsDir, but takes a catalog, to which it adds the suite's recorded files.
func openRecorded(c *scenario.Catalog, env *store.Environment, path string) (*openedSuite, error) {
	st, err := store.OpenExisting(path)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	data, err := st.ReadSuite()
	if err != nil {
		return nil, err
	}
	if data == nil {
		return nil, exit.Errorf(exit.Usage, "%s holds no suite.resolved.yaml; pass a suite's results directory, for example results/quickstart", path)
	}
	x := &openedSuite{catalog: c, store: st, env: env}
	x.catalog.Files, x.recordedIDs = data.Files, data.Cells
	if x.suite, err = suite.Parse(filepath.Join(st.Dir, "suite.resolved.yaml"), data.Text, ""); err != nil {
		return nil, err
	}
	x.suite.ResolvedWith(data.Profile)
	if x.cells, err = x.suite.Expand(x.catalog); err != nil && x.recordedIDs == nil {
		return nil, err
	}
	x.expandErr = err
	if data.ModelVersion != scenario.ModelVersion && slices.ContainsFunc(x.cells, usesModel) {
		x.otherModelVersion = data.ModelVersion
	}
	return x, nil
}

// readGroups reads the recorded cells that belong to the suite.
func (x *openedSuite) readGroups() ([]*store.Record, []*stats.Group, error) {
	all, err := x.store.Records()
	if err != nil {
		return nil, nil, err
	}
	all, _ = x.store.SplitByModel(all)
	var positions map[string][]scenario.Position
	if x.otherModelVersion == 0 {
		positions, err = sweep.Positions(x.cells, x.store)
	} else {
		x.otherModelStatuses, positions, err = sweep.Counterparts(x.cells, x.store, x.env, x.catalog, all, x.recordedIDs)
	}
	if err != nil {
		return nil, nil, err
	}
	// Select the cells that were actually run, because a later release may expand the suite to different cells. As an
	// exception, include all records if the id of a cell that searches for the peak load has changed, because the trial
	// runs of that cell can no longer be identified.
	mine := map[string]bool{}
	for _, id := range x.recordedIDs {
		mine[id] = true
	}
	other := false
	for _, c := range x.cells {
		other = other || x.otherModelVersion == 0 && c.Auto != nil && x.recordedIDs != nil &&
			!slices.Contains(x.recordedIDs, c.ID)
	}
	var records []*store.Record
	for _, r := range all {
		if other || mine[r.Manifest.Cell] || positions[r.Manifest.Cell] != nil {
			records = append(records, r)
		}
	}
	groups, err := stats.GroupsAt(records, positions)
	return records, groups, err
}

func distinctRevisions(records []*store.Record) []string {
	var seen []string
	for _, r := range records {
		s := r.Manifest.Revision.String()
		known := false
		for _, t := range seen {
			known = known || s == t
		}
		if !known {
			seen = append(seen, s)
		}
	}
	return seen
}

// drawFigures writes the figures and the tables, and returns the figures with the names of their files.
func drawFigures(x *openedSuite, o DrawOptions) ([]*figure.Rendered, []string, error) {
	records, groups, err := x.readGroups()
	if err != nil {
		return nil, nil, err
	}
	rendered, err := renderFigures(x, records, groups, o)
	if err != nil {
		return nil, nil, err
	}
	dir := filepath.Join(x.store.Dir, "figures")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, nil, err
	}
	for _, r := range rendered {
		if err := checkFigureOverwrite(dir, r); err != nil {
			return nil, nil, err
		}
	}
	var written []string
	for _, r := range rendered {
		names, err := r.Write(dir, store.Replace)
		if err != nil {
			return nil, nil, err
		}
		written = append(written, names...)
	}
	return rendered, written, x.writeTables(rendered, groups, o.Figure == "")
}

// checkFigureOverwrite returns an error if an empty figure would replace a figure with data points.
func checkFigureOverwrite(dir string, r *figure.Rendered) error {
	path := filepath.Join(dir, r.Figure.Name+".csv")
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	table, err := r.CSV()
	if err != nil {
		return err
	}
	if bytes.Count(table, []byte("\n")) <= 1 && bytes.Count(old, []byte("\n")) > 1 {
		return exit.Errorf(exit.Usage, "no result matches figure %s any more, but %s still holds points; remove or rename that figure's files to draw it empty", r.Figure.Name, path)
	}
	return nil
}

// discoverEnvironment describes this program and host. The function in the result's field Same detects results that are
// unaffected by later code changes.
func discoverEnvironment(c *scenario.Catalog) *store.Environment {
	env := store.Discover("")
	env.Same = codediff.New(env.Revision, c).Same
	return env
}

// countStaleRecords counts the records that depend on code that has changed.
func countStaleRecords(records []*store.Record, env *store.Environment) int {
	n := 0
	for _, r := range records {
		if !env.Current(r.Manifest) {
			n++
		}
	}
	return n
}

// countMissingCells counts the suite's cells that have no record. It ignores cells that search for the peak load, and
// cells that were not part of the suite when the results were recorded.
func (x *openedSuite) countMissingCells(records []*store.Record) int {
	have := map[string]bool{}
	for _, r := range records {
		have[r.Manifest.Cell] = true
	}
	n := 0
	for i, c := range x.cells {
		absent := !have[c.ID] && (x.recordedIDs == nil || slices.Contains(x.recordedIDs, c.ID))
		if x.otherModelVersion != 0 {
			absent = x.otherModelStatuses[i].Record == nil
		}
		if c.Auto == nil && absent {
			n++
		}
	}
	return n
}

func renderFigures(
	x *openedSuite, records []*store.Record, groups []*stats.Group, o DrawOptions,
) ([]*figure.Rendered, error) {
	style, err := figure.FindStyle(o.Style)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	for _, format := range o.Formats {
		if !slices.Contains(figure.Formats(), format) {
			return nil, exit.Errorf(exit.Usage, "unknown format %q%s", format, strict.Suggest(format, figure.Formats()))
		}
	}
	var warnings []string
	old := countStaleRecords(records, x.env)
	if old > 0 {
		warnings = append(warnings, x.staleWarning(records, old))
	}
	if revs := distinctRevisions(records); len(revs) > 1 && old > 0 {
		if !o.Mixed {
			return nil, exit.Errorf(exit.Usage, "the results were made by %d revisions (%s); run sweep --rerun stale, or draw with --mixed-revisions", len(revs), strings.Join(revs, ", "))
		}
		warnings = append(warnings, "results of several revisions: "+strings.Join(revs, ", "))
	}
	if n := x.countMissingCells(records); n > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d cells are missing: sweep runs them.", n, len(x.cells)))
	}
	if names := figure.Names(x.suite); o.Figure != "" && !slices.Contains(names, o.Figure) {
		return nil, exit.Errorf(exit.Usage, "the suite has no figure %q; it has: %s", o.Figure, strings.Join(names, ", "))
	}
	drawn := x.suite
	if len(o.Set) > 0 {
		if drawn, o.Figure, err = applyFigureOverrides(x.suite, o); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
	}
	data := figure.NewData(drawn, groups, warnings...)
	data.Catalog, data.SameCode = x.catalog, old == 0
	data.Absent = stats.Absences(x.knownCells(records), records, groups)
	if _, data.Simulated, err = x.readTwinResults(); err != nil {
		return nil, err
	}
	if o.Figure == "" {
		return figure.RenderAll(data, style, o.Formats...)
	}
	r, err := figure.RenderOne(data, o.Figure, style, o.Formats...)
	return []*figure.Rendered{r}, err
}

// applyFigureOverrides returns the suite with the overrides of the options applied to its figures, and the name of the
// figure to draw.
func applyFigureOverrides(s *suite.Suite, o DrawOptions) (*suite.Suite, string, error) {
	var more []suite.Figure
	if len(s.Figures) == 0 {
		more = figure.DefaultFigures()
	}
	known := func(f suite.Figure) bool { return f.FigureName() == o.Figure }
	if o.Figure != "" && !slices.ContainsFunc(slices.Concat(s.Figures, more), known) {
		more = append(more, stats.ScoreFigure(s))
	}
	return s.Restyle(o.Figure, more, o.Set)
}

// Plot draws figures from recorded results.
func Plot(w IO, o DrawOptions) error {
	x, err := openResultsDir(w, o.Store)
	if err != nil {
		return err
	}
	rendered, written, err := drawFigures(x, o)
	if err != nil {
		return err
	}
	for _, r := range rendered {
		for _, note := range r.Figure.Notes {
			if !w.Quiet {
				fmt.Fprintf(w.Err, "%s: %s\n", r.Figure.Name, note)
			}
		}
	}
	if w.JSON {
		return w.printJSON(written)
	}
	for _, f := range written {
		fmt.Fprintln(w.Out, f)
	}
	return nil
}
