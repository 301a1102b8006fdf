// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/report"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// Report writes a self-contained HTML report for a results directory.
func Report(w IO, path, out string, noJS bool) error {
	x, err := openResultsDir(w, path)
	if err != nil {
		return err
	}
	if x.expandErr != nil { // the missing cells cannot be determined
		return x.expandErr
	}
	own := filepath.Join(x.store.Dir, "report.html")
	if out == "" || samePath(out, own) {
		out = own
	} else if _, err := os.Lstat(out); err == nil {
		return exit.Errorf(exit.Usage, "%s exists, and only DIR/report.html is ever overwritten; remove it or choose another name", out)
	}
	if err := writeReport(x, out, nil, noJS); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(struct {
			Report string `json:"report"`
		}{out})
	}
	fmt.Fprintln(w.Out, out)
	return nil
}

// samePath reports whether two paths are equal once they are made absolute.
func samePath(a, b string) bool {
	x, err := filepath.Abs(a)
	y, err2 := filepath.Abs(b)
	return err == nil && err2 == nil && x == y
}

// recordedCommands returns the distinct commands in the cells' manifests, followed by the commands that regenerate the
// figures and the report.
func recordedCommands(dir string, records []*store.Record) []string {
	const maxCommands = 10
	var out []string
	seen := map[string]bool{}
	for _, r := range records {
		words := []string{"edgebft"}
		for i, arg := range r.Manifest.Command {
			if i > 0 { // the first word is the path of the program
				words = append(words, shellQuote(arg))
			}
		}
		if line := strings.Join(words, " "); !seen[line] {
			seen[line] = true
			out = append(out, line)
		}
	}
	sort.Strings(out)
	if len(out) > maxCommands {
		out = append(out[:maxCommands], fmt.Sprintf("# and %d more; see the manifests", len(out)-maxCommands))
	}
	return append(out, "edgebft plot "+shellQuote(dir), "edgebft report "+shellQuote(dir))
}

// rerunFlagPattern matches the --rerun flag, which sweepCommand removes from a recorded command.
var rerunFlagPattern = regexp.MustCompile(` --rerun[ =]\S+`)

// sweepCommand returns the command that reruns a suite: a recorded command, or else the command for an embedded suite.
// It returns "" if neither exists.
func sweepCommand(s *suite.Suite, commands []string) string {
	for _, c := range commands {
		if strings.HasPrefix(c, "edgebft sweep ") {
			return rerunFlagPattern.ReplaceAllLiteralString(c, "")
		}
	}
	switch {
	case !slices.Contains(suite.Names(), s.Name):
		return ""
	case s.Profile() != "":
		return "edgebft sweep " + s.Name + " --profile " + s.Profile()
	}
	return "edgebft sweep " + s.Name
}

// shellQuote quotes a word for a shell if that is necessary.
func shellQuote(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// writeReport writes the HTML report. The given figures must be in SVG format. If the parameter figures is nil,
// writeReport renders them first.
func writeReport(x *openedSuite, out string, figures []*figure.Rendered, noJS bool) error {
	in, err := x.reportInput(figures)
	if err != nil {
		return err
	}
	in.NoJS = noJS
	page, err := report.HTML(*in)
	if err != nil {
		return err
	}
	return store.Replace(out, []byte(Called(string(page), x.catalog.Program)))
}

// reportInput collects the data for the report and the artifact page. It renders the figures if figures is nil.
func (x *openedSuite) reportInput(figures []*figure.Rendered) (*report.Input, error) {
	records, groups, err := x.readGroups()
	if err != nil {
		return nil, err
	}
	statuses := x.otherModelStatuses
	if x.otherModelVersion == 0 {
		if statuses, err = sweep.Statuses(x.cells, x.store, x.env); err != nil {
			return nil, err
		}
	}
	claims, breaches, err := stats.Evaluate(x.suite, groups)
	if err != nil {
		return nil, err
	}
	stats.ReopenClaims(claims, stats.Absences(x.cells, records, groups))
	beside, err := stats.Compared(x.suite, groups)
	if err != nil {
		return nil, err
	}
	if figures == nil {
		if figures, err = renderFigures(x, records, groups, DrawOptions{Style: figure.StyleNames()[0], Formats: []string{"svg"}, Mixed: true}); err != nil {
			return nil, err
		}
	}
	_, simulated, err := x.readTwinResults()
	if err != nil {
		return nil, err
	}
	lines := recordedCommands(x.store.Dir, records)
	return &report.Input{
		Suite: x.suite, Cells: x.cells, Statuses: statuses, Records: records, Groups: groups, Claims: claims, Breaches: breaches, Compared: beside,
		FaultNote: stats.FaultNote(x.catalog, groups, nil), Catalog: x.catalog, Simulated: simulated,
		Figures: figures, Commands: lines, Dir: shellQuote(x.store.Dir), Sweep: sweepCommand(x.suite, lines),
	}, nil
}
