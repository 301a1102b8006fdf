// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/report"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/store"
)

// artifactFile is the page for the reviewers of a paper's artifact. It is stored in the results directory.
const artifactFile = "ARTIFACT.md"

// Artifact writes ARTIFACT.md into a directory of results.
func Artifact(w IO, path string) error {
	x, err := openResultsDir(w, path)
	if err == nil {
		err = x.expandErr
	}
	if err != nil {
		return err
	}
	in, err := x.reportInput(nil)
	if err != nil {
		return err
	}
	a := report.ArtifactInput{Input: *in, Dir: x.store.Dir}
	for _, c := range x.cells {
		_, memory := run.Estimate(c.Scenario)
		a.Memory = max(a.Memory, memory)
	}
	err = filepath.WalkDir(x.store.Dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			a.Disk += info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	page, err := report.Artifact(a)
	if err != nil {
		return err
	}
	out := filepath.Join(x.store.Dir, artifactFile)
	if err := store.Replace(out, []byte(Called(string(page), x.catalog.Program))); err != nil {
		return err
	}
	if w.JSON {
		return w.printJSON(struct {
			Artifact string `json:"artifact"`
		}{out})
	}
	fmt.Fprintln(w.Out, out)
	return nil
}
