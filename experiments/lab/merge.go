// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"path/filepath"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// mergePair describes one pair of directories in the output of edgebft sweep merge --json.
type mergePair struct {
	Into string `json:"into"`
	From string `json:"from"`
	*store.MergeReport
}

// SweepMerge copies recorded cells from the source directories (from) to the target directory (into). Each directory
// holds either one suite or, like results/, several suites. Nothing is overwritten. Identical runs must have the same
// outcome, so two different results for one cell cause the error exit.Invalid.
func SweepMerge(w IO, into string, from []string) error {
	pairs, err := planMergePairs(into, from)
	if err != nil {
		return err
	}
	all := []mergePair{}
	conflicts := 0
	for i, p := range pairs {
		dst, err := store.Open(p.Into)
		if err != nil {
			return err
		}
		src, err := store.OpenExisting(p.From)
		if err != nil {
			return exit.Wrap(exit.Usage, err)
		}
		if err := mergeCalibration(dst, src); err != nil {
			return err
		}
		if p.MergeReport, err = dst.Merge(src); err != nil {
			return err
		}
		conflicts += len(p.Conflicts)
		all = append(all, p)
		if i+1 == len(pairs) || pairs[i+1].Into != p.Into {
			if _, err := dst.WriteIndex(); err != nil {
				return err
			}
			warnOfOtherModelVersions(w, dst)
		}
	}
	if w.JSON {
		err = w.printJSON(all)
	} else {
		err = writeMergeSummary(w, all)
	}
	if err == nil && conflicts > 0 {
		err = exit.Errorf(exit.Invalid, "%d cells are recorded with different outcomes; both records are kept where they were", conflicts)
	}
	return err
}

// planMergePairs pairs the directories to merge with their targets, in the order of the targets. It creates
// nothing.
func planMergePairs(into string, from []string) ([]mergePair, error) {
	var pairs []mergePair
	for _, path := range from {
		if store.IsStore(path) {
			if names, err := store.Below(into); err == nil && len(names) > 0 && !store.IsStore(into) {
				return nil, exit.Errorf(exit.Usage, "%s holds one suite, but %s holds several (%s); name the directory that it belongs to, for example %s", path, into, strings.Join(names, ", "), filepath.Join(into, filepath.Base(path)))
			}
			pairs = append(pairs, mergePair{Into: into, From: path})
			continue
		}
		names, err := store.Below(path)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		switch {
		case len(names) == 0:
			return nil, exit.Errorf(exit.Usage, "%s holds no results; name the directory of a suite, for example results/quickstart, or one that holds such directories", path)
		case store.IsStore(into):
			return nil, exit.Errorf(exit.Usage, "%s holds one suite, but %s holds several (%s); name one of them", into, path, strings.Join(names, ", "))
		}
		for _, name := range names {
			pairs = append(pairs, mergePair{Into: filepath.Join(into, name), From: filepath.Join(path, name)})
		}
	}
	sort.SliceStable(pairs, func(i, j int) bool { return pairs[i].Into < pairs[j].Into })
	return pairs, nil
}

func writeMergeSummary(w IO, all []mergePair) error {
	var rows [][]string
	for _, m := range all {
		note := ""
		if m.SuitesDiffer {
			note = "made from another version of the suite"
		}
		rows = append(rows, []string{m.Into, m.From, fmt.Sprint(len(m.Added)), fmt.Sprint(len(m.Same)), fmt.Sprint(len(m.Conflicts)), note})
	}
	if err := sweep.WriteTable(w.Out, []string{"into", "from", "added", "identical", "conflicts", "note"}, rows); err != nil {
		return err
	}
	for _, m := range all {
		for _, c := range m.Conflicts {
			fmt.Fprintf(w.Out, "conflict  cell %s: %s (%s and %s)\n", c.Cell, c.Reason, c.Here, c.There)
		}
	}
	return nil
}
