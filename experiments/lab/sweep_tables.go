// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/papertable"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

func (x *openedSuite) tablesDir() string { return filepath.Join(x.store.Dir, "tables") }

// writeTables writes the data of the figures as CSV and LaTeX tables. If withResults is set, it also writes the tables
// that a sweep prints.
func (x *openedSuite) writeTables(figures []*figure.Rendered, groups []*stats.Group, withResults bool) error {
	var files []papertable.File
	if withResults {
		_, simulated, err := x.readTwinResults()
		if err != nil {
			return err
		}
		if files, err = papertable.OfResults(x.catalog, x.suite, groups, simulated); err != nil {
			return err
		}
	}
	for _, r := range figures {
		file, err := papertable.OfFigure(r.Figure, r.Caption())
		if err != nil {
			return err
		}
		if file != nil {
			files = append(files, *file)
		}
	}
	if err := os.MkdirAll(x.tablesDir(), 0o755); err != nil {
		return err
	}
	for _, f := range files {
		base := filepath.Join(x.tablesDir(), f.Name)
		if err := store.Replace(base+".csv", f.CSV); err != nil {
			return err
		}
		if err := store.Replace(base+".tex", f.LaTeX); err != nil {
			return err
		}
	}
	return nil
}
