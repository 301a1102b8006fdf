// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

func usesModel(c *suite.Cell) bool { return c.Scenario.ModelVersion() > 0 }

// newestModelVersion returns the newest model version of the records, or 0 if none depends on the model.
func newestModelVersion(records []*store.Record) (version int) {
	for _, r := range records {
		version = max(version, r.Manifest.ModelVersion)
	}
	return version
}

// warnOfOtherModelVersions prints how many cells of a results directory are omitted from tables and figures because
// they were recorded with another version of the network and hardware model.
func warnOfOtherModelVersions(w IO, st *store.Store) {
	records, _ := st.Records() // the command reports a corrupt cell when it reads the results
	_, others := st.SplitByModel(records)
	for _, version := range slices.Sorted(maps.Keys(others)) {
		where := ""
		if dir := st.ModelDir(version); store.IsStore(dir) {
			where = "; plot, report or compare them as " + dir
		}
		fmt.Fprintf(w.Err, "%s: %d cells of model version %d are kept, but omitted from tables and figures%s\n",
			st.Dir, len(others[version]), version, where)
	}
}

// warnOfModelMismatch warns that the result at path, which is about to be rerun, was recorded with another version of
// the network and hardware model.
func warnOfModelMismatch(w IO, path string, version int) {
	fmt.Fprintf(w.Err, "%s was recorded with model version %d, and this program has version %d; to get the same results, "+
		"use the revision in the manifest\n", path, version, scenario.ModelVersion)
}

// explainReruns prints how many of the missing cells need a rerun because they were recorded with another model
// version. list[i] is the status of cells[i], and its Reason is set for each such cell.
func (x *openedSuite) explainReruns(w IO, cells []*suite.Cell, list []store.CellStatus) error {
	missing := 0
	for _, st := range list {
		if st.Status == store.Missing {
			missing++
		}
	}
	if missing == 0 {
		return nil
	}
	old := slices.DeleteFunc(x.store.Readable(), func(r *store.Record) bool {
		return r.Manifest.ModelVersion == 0 || r.Manifest.ModelVersion == scenario.ModelVersion
	})
	if len(old) == 0 {
		return nil
	}
	before, _, err := sweep.Counterparts(cells, x.store, x.env, x.catalog, old, nil)
	if err != nil {
		return err
	}
	reason := fmt.Sprintf("recorded with model version %d, now %d", newestModelVersion(old), scenario.ModelVersion)
	reruns := 0
	for i := range list {
		if list[i].Status == store.Missing && before[i].Status != store.Missing {
			list[i].Reason = reason
			reruns++
		}
	}
	fmt.Fprintf(w.Err, "%s: the network and hardware model has changed, so %d cells cannot be reused (%s)\n"+
		"%d cells need a rerun for that reason, and %d are new; the old cells are kept\n",
		x.store.Dir, len(old), reason, reruns, missing-reruns)
	return nil
}
