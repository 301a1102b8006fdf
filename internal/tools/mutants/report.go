// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// survivorsFile lists the known survivors of a package: the key of a mutant on one line, and the reason on the
	// following lines, indented.
	survivorsFile = "testdata/survivors.txt"
	// untestedPrefix begins a survivor's reason if the mutant survives because of a gap in the package's quick tests. All
	// other known survivors are harmless.
	untestedPrefix   = "Untested: "
	unexplainedLabel = "SURVIVED"
)

// readSurvivorReasons reads each package's survivorsFile, and stores the reason of each entry in the mutant that the
// entry names. An entry without a mutant or without a reason is an error.
func readSurvivorReasons(root string, all []*mutant) error {
	for i, first := range all {
		if i > 0 && all[i-1].dir == first.dir {
			continue
		}
		path := filepath.Join(root, first.dir, survivorsFile)
		text, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for entry := range strings.Lines(strings.NewReplacer("\r", "", "\n\t", "\t", "\n ", "\t").Replace(string(text))) {
			key, reason, _ := strings.Cut(strings.TrimSpace(entry), "\t")
			if key == "" || key[0] == '#' {
				continue
			}
			at := slices.IndexFunc(all, func(m *mutant) bool { return m.dir == first.dir && m.key == key })
			if at < 0 {
				return fmt.Errorf("%s: there is no mutant %q; update or remove the entry", path, key)
			}
			if all[at].survivalReason = strings.Join(strings.Fields(reason), " "); reason == "" {
				return fmt.Errorf("%s: %q has no reason; add it on the next line, indented", path, key)
			}
		}
	}
	return nil
}

type result struct {
	*mutant
	killingJob             string // the job that failed; empty for a survivor
	reached, killedByCheck bool
	ranOtherPackageTests   bool // the tests came from a package other than the mutant's
}

func (r result) isUntested() bool { return strings.HasPrefix(r.survivalReason, untestedPrefix) }

// hasObsoleteEntry reports whether a known survivor was killed, which makes its entry in survivorsFile obsolete. An
// "Untested" entry stays valid if the mutant was killed by another package's test or by a fault schedule of "edgebft
// check". A schedule may not kill the mutant again later, because every change to the schedule generator yields
// different schedules.
func (r result) hasObsoleteEntry() bool {
	if r.isUntested() && (r.killedByCheck || r.ranOtherPackageTests) {
		return false
	}
	return r.survivalReason != "" && r.killingJob != ""
}

func (r result) String() string {
	verdict := unexplainedLabel
	switch {
	case r.hasObsoleteEntry():
		verdict = "GONE: known survivor killed by " + r.killingJob
	case r.killingJob != "":
		verdict = "killed by " + r.killingJob
	case r.isUntested():
		verdict = "untested: " + strings.TrimPrefix(r.survivalReason, untestedPrefix)
	case r.survivalReason != "":
		verdict = "harmless: " + r.survivalReason
	case !r.reached:
		verdict += " (no test reaches it)"
	}
	return r.mutant.String() + "\t" + verdict
}

// score counts mutants by outcome. Known survivors lower the mutation score just as new survivors do.
type score struct{ mutants, killedByTests, killedByCheck, harmless, untested, unexplained, obsoleteEntries int }

func (s *score) add(r result) {
	s.mutants++
	if r.hasObsoleteEntry() {
		s.obsoleteEntries++
	}
	switch {
	case r.killedByCheck:
		s.killedByCheck++
	case r.killingJob != "":
		s.killedByTests++
	case r.isUntested():
		s.untested++
	case r.survivalReason != "":
		s.harmless++
	default:
		s.unexplained++
	}
}

func (s score) print(w io.Writer, name string) {
	fmt.Fprintf(w, "| %s | %d | %d | %d | %d | %d | %d | %.1f %% |\n", name, s.mutants, s.killedByTests, s.killedByCheck, s.harmless,
		s.untested, s.unexplained, 100*float64(s.killedByTests+s.killedByCheck)/float64(max(s.mutants, 1)))
}

// report prints the scores as a Markdown table. The results must be sorted by package.
func report(w io.Writer, results []result) error {
	fmt.Fprint(w, "\n| package | mutants | killed by tests | by check | harmless | untested | new | score |\n",
		"|---|--:|--:|--:|--:|--:|--:|--:|\n")
	var current, total score
	for i, r := range results {
		current.add(r)
		total.add(r)
		if i+1 == len(results) || results[i+1].dir != r.dir {
			current.print(w, "`"+r.dir+"`")
			current = score{}
		}
	}
	total.print(w, "all")
	var failures []error
	if total.unexplained > 0 {
		failures = append(failures, fmt.Errorf("%d mutants survived; add a test for each, or give the reason in %s of its package",
			total.unexplained, survivorsFile))
	}
	if total.obsoleteEntries > 0 {
		failures = append(failures, fmt.Errorf("%d known survivors were killed; remove them from %s", total.obsoleteEntries, survivorsFile))
	}
	return errors.Join(failures...)
}
