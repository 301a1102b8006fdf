// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// printCellsToRun prints the cells that a sweep would run.
func printCellsToRun(w IO, x *openedSuite, shard suite.Shard, rerun map[store.Status]bool) error {
	due, why, total, err := x.cellsToRun(shard, rerun)
	if err != nil {
		return err
	}
	if err := x.explainReruns(w, due, why); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(cellStatusRows(due, why))
	}
	if len(due) == 0 {
		fmt.Fprintf(w.Out, "nothing to run: %d of %d cells are recorded; --rerun runs recorded ones again\n", total, total)
		return nil
	}
	return sweep.WriteStatuses(w.Out, due, why)
}

// cellsToRun returns the cells that a sweep would run, their statuses, and the total number of selected cells.
func (x *openedSuite) cellsToRun(shard suite.Shard, rerun map[store.Status]bool) (due []*suite.Cell, why []store.CellStatus, total int, err error) {
	var cells []*suite.Cell
	for _, c := range x.cells {
		if shard.Has(c.ID) && (x.cellFilter == nil || x.cellFilter(c)) {
			cells = append(cells, c)
		}
	}
	list, err := sweep.Statuses(cells, x.store, x.env)
	for i, st := range list {
		if needsRun(st, rerun) || st.Record.StoppedBelow(x.cellLimit()) {
			due, why = append(due, cells[i]), append(why, st)
		}
	}
	return due, why, len(list), err
}

func needsRun(st store.CellStatus, rerun map[store.Status]bool) bool {
	return st.Status == store.Missing || rerun[st.Status] || st.Stale && rerun[store.Stale]
}

// warnOfOtherWriters reports other processes that write to the store, and unfinished cells of processes on other hosts,
// which may have died.
func warnOfOtherWriters(w IO, st *store.Store) error {
	left, err := st.Leftovers()
	if err != nil {
		return err
	}
	reported := map[int]bool{}
	for _, l := range left {
		switch {
		case l.Foreign:
			fmt.Fprintf(w.Err, "%s is being written by process %d on %s; remove it if that process is gone\n", l.Dir, l.PID, l.Host)
		case l.Alive && !reported[l.PID]:
			reported[l.PID] = true
			fmt.Fprintf(w.Err, "process %d is also writing to %s; if both run a cell, the first record is kept\n", l.PID, st.Dir)
		}
	}
	return nil
}

// cellStatusRow is one line in the output of edgebft sweep status --json.
type cellStatusRow struct {
	Cell   string       `json:"cell"`
	What   string       `json:"what"`
	Shared []string     `json:"shared,omitempty"`
	Status store.Status `json:"status"`
	Stale  bool         `json:"stale"`
	Reason string       `json:"reason,omitempty"`
}

func cellStatusRows(cells []*suite.Cell, list []store.CellStatus) []cellStatusRow {
	out := make([]cellStatusRow, len(list))
	for i, c := range list {
		out[i] = cellStatusRow{c.ID, cells[i].Label(), cells[i].SharedLabels(), c.Status, c.Stale, c.Reason}
	}
	return out
}

// applyRecordedSettings applies the calibration and tuning that earlier sweeps have recorded.
func (x *openedSuite) applyRecordedSettings(w IO) error {
	ctx, o := context.Background(), SweepOptions{DryRun: true}
	if err := x.adaptToMachines(ctx, w, o, suite.Shard{}, nil); err != nil {
		return err
	}
	_, err := x.tune(ctx, w, o, nil)
	return err
}

// SweepStatus prints the status of a suite's cells. o.Suite names an embedded suite, a file, a results directory, or a
// suite recorded under o.Results.
func SweepStatus(w IO, o SweepOptions) error {
	x, err := openToInspect(w, o)
	if err != nil {
		named, e := openResultsDir(w, filepath.Join(o.Results, o.Suite))
		if e != nil || named.expandErr != nil || o.Profile != "" || len(o.Set) > 0 || strings.ContainsAny(o.Suite, `/\.`) {
			return err
		}
		x = named
	}
	if err := x.applyRecordedSettings(w); err != nil {
		return err
	}
	list, err := sweep.Statuses(x.cells, x.store, x.env)
	if x.otherModelVersion != 0 && o.suiteIsResultsDir() {
		_, _, err = x.readGroups()
		list = x.otherModelStatuses
	}
	if err != nil {
		return err
	}
	if err := x.explainReruns(w, x.cells, list); err != nil {
		return err
	}
	if err := warnOfOtherWriters(w, x.store); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(cellStatusRows(x.cells, list))
	}
	return sweep.WriteStatuses(w.Out, x.cells, list)
}

// SweepExpand prints the cells of a suite as data.
func SweepExpand(w IO, o SweepOptions) error {
	x, err := openToInspect(w, o)
	if err != nil {
		return err
	}
	if err := x.applyRecordedSettings(w); err != nil {
		return err
	}
	b, err := x.suite.ExpandJSON(x.cells)
	if err != nil {
		return err
	}
	_, err = w.Out.Write(b)
	return err
}

// SweepIndex rebuilds the indexes of a store.
func SweepIndex(w IO, path string) error {
	st, err := store.OpenExisting(path)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	records, err := st.WriteIndex()
	if err != nil {
		return err
	}
	warnOfOtherModelVersions(w, st)
	index := filepath.Join(st.Dir, "index.csv")
	if w.JSON {
		return w.printJSON(struct {
			Cells int    `json:"cells"`
			Index string `json:"index"`
		}{len(records), index})
	}
	fmt.Fprintf(w.Out, "%d cells in %s\n", len(records), index)
	return nil
}
