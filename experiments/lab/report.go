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

// Report writes the self-contained page.
func Report(w IO, path, out string, noJS bool) error {
	x, err := recorded(w, path)
	if err != nil {
		return err
	}
	if x.unknown != nil { // then missing cells are unknown, too
		return x.unknown
	}
	own := filepath.Join(x.store.Dir, "report.html")
	if out == "" || same(out, own) {
		out = own
	} else if _, err := os.Lstat(out); err == nil {
		return exit.Errorf(exit.Usage, "%s exists, and only DIR/report.html is ever overwritten; remove it or choose another name", out)
	}
	if err := writeReport(x, out, nil, noJS); err != nil {
		return err
	}
	if w.JSON {
		return w.json(struct {
			Report string `json:"report"`
		}{out})
	}
	fmt.Fprintln(w.Out, out)
	return nil
}

// same reports whether two paths name one file, as far as the system can tell.
func same(a, b string) bool {
	x, err := filepath.Abs(a)
	y, err2 := filepath.Abs(b)
	return err == nil && err2 == nil && x == y
}

// commands returns the distinct commands that recorded the cells, as the manifests have
// them, and then those that draw the results again.
func commands(dir string, records []*store.Record) []string {
	const most = 10
	var out []string
	seen := map[string]bool{}
	for _, r := range records {
		words := []string{"edgebft"}
		for i, arg := range r.Manifest.Command {
			if i > 0 { // the first word is the path of the program
				words = append(words, shellWord(arg))
			}
		}
		if line := strings.Join(words, " "); !seen[line] {
			seen[line] = true
			out = append(out, line)
		}
	}
	sort.Strings(out)
	if len(out) > most {
		out = append(out[:most], fmt.Sprintf("# and %d more; see the manifests", len(out)-most))
	}
	return append(out, "edgebft plot "+shellWord(dir), "edgebft report "+shellWord(dir))
}

// rerun is the flag that is dropped from a recorded command when that is shown as the command to run the suite
// again.
var rerun = regexp.MustCompile(` --rerun[ =]\S+`)

// again returns the command that runs a suite again: a recorded one, or the command for an embedded suite; ""
// if neither is known.
func again(s *suite.Suite, commands []string) string {
	for _, c := range commands {
		if strings.HasPrefix(c, "edgebft sweep ") {
			return rerun.ReplaceAllLiteralString(c, "")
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

// shellWord quotes a word for a shell if that is necessary.
func shellWord(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// writeReport writes the page; it draws the figures unless they are given, as SVG.
func writeReport(x *opened, out string, figures []*figure.Rendered, noJS bool) error {
	in, err := x.report(figures)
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

// report gathers the data of the pages about the results; it draws the figures unless they are given.
func (x *opened) report(figures []*figure.Rendered) (*report.Input, error) {
	records, groups, err := x.groups()
	if err != nil {
		return nil, err
	}
	statuses := x.counterparts
	if x.model == 0 {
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
		if figures, err = render(x, records, groups, DrawOptions{Style: figure.StyleNames()[0], Formats: []string{"svg"}, Mixed: true}); err != nil {
			return nil, err
		}
	}
	_, simulated, err := x.recordedTwin()
	if err != nil {
		return nil, err
	}
	lines := commands(x.store.Dir, records)
	return &report.Input{
		Suite: x.suite, Cells: x.cells, Statuses: statuses, Records: records, Groups: groups, Claims: claims, Breaches: breaches, Compared: beside,
		FaultNote: stats.FaultNote(x.catalog, groups, nil), Catalog: x.catalog, Simulated: simulated,
		Figures: figures, Commands: lines, Dir: shellWord(x.store.Dir), Sweep: again(x.suite, lines),
	}, nil
}
