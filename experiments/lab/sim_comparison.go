// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// openSimulatedTwin opens the simulated counterpart ("twin") of a suite that runs on real processes. It returns nil if
// the suite has no twin. If the simulator can run none of the cells, it prints the reason and returns nil.
func (x *openedSuite) openSimulatedTwin(w IO) *openedSuite {
	twin := &openedSuite{catalog: x.catalog, env: x.env, cellFilter: x.cellFilter, store: store.At(x.siblingDir(x.simulatedTwinDirName()))}
	var err error
	if twin.suite, err = x.suite.Twin(x.catalog); twin.suite != nil {
		twin.cells, err = twin.suite.Expand(x.catalog)
	}
	if err != nil {
		fmt.Fprintln(w.Err, "no comparison with the simulator:", err)
	}
	if len(twin.cells) == 0 {
		return nil
	}
	return twin
}

// simulatedTwinDirName returns the name of the results directory for the suite's simulated counterpart. Each set of
// machines has its own directory; see selectStore.
func (x *openedSuite) simulatedTwinDirName() string {
	if name := filepath.Base(x.store.Dir); strings.HasPrefix(name, x.suite.Name+".") {
		return name + "-" + scenario.Sim
	}
	return x.suite.TwinName()
}

// siblingDir returns the path of the named results directory next to x's directory.
func (x *openedSuite) siblingDir(name string) string { return filepath.Join(x.store.Dir, "..", name) }

// runSimulatedTwin runs the cells of twin, the simulated counterpart of the suite x. If an earlier simulator sweep has
// a current result for a cell, that result is copied instead.
func runSimulatedTwin(ctx context.Context, w IO, x, twin *openedSuite, o SweepOptions, shard suite.Shard, rerun map[store.Status]bool) (*sweep.Report, error) {
	var err error
	if twin.store, err = store.Open(twin.store.Dir); err != nil {
		return nil, err
	}
	original := store.At(x.siblingDir(strings.TrimSuffix(x.suite.Name, "-"+x.suite.Mode)))
	for _, c := range twin.cells {
		// A cell that cannot be copied is simulated below.
		if st, err := original.StatusIn(c.ID, c.Scenario.Hash(), x.env); err == nil && st.Record != nil && !st.Stale {
			if err := twin.store.Adopt(st.Record); err != nil {
				return nil, err
			}
		}
	}
	twin.cellLimitFlag = x.cellLimitFlag
	o.Jobs, o.NoFigures, o.Machines = 0, true, MachineOptions{}
	return runSuite(ctx, w, twin, o, shard, rerun)
}

// mergeTwinReport adds the cells of the simulated counterpart to rep, the report on the real processes, so that
// failures of simulated cells count too.
func mergeTwinReport(rep, twin *sweep.Report) {
	for _, c := range twin.Cells {
		c.Label = "simulated " + c.Label
		rep.Cells = append(rep.Cells, c)
	}
	rep.Total, rep.Simulated = rep.Total+twin.Total, twin.Groups
	rep.Interrupted, rep.Halted = twin.Interrupted, twin.Halted
}

// readTwinResults reads the results of the simulated counterpart ("twin") of a suite that ran on real processes, if
// such results exist.
func (x *openedSuite) readTwinResults() ([]*store.Record, []*stats.Group, error) {
	dir := x.siblingDir(x.simulatedTwinDirName())
	if parent := filepath.Dir(x.store.Dir); store.At(parent).ModelDir(x.otherModelVersion) == x.store.Dir {
		dir = filepath.Join(parent, "..", x.simulatedTwinDirName())
	}
	if !slices.ContainsFunc(x.cells, func(c *suite.Cell) bool { return c.Scenario.Mode != scenario.Sim }) || !store.IsStore(dir) {
		return nil, nil, nil
	}
	catalog := *x.catalog
	twin, err := openRecorded(&catalog, x.env, dir)
	if err == nil && twin.otherModelVersion != x.otherModelVersion && slices.ContainsFunc(x.cells, usesModel) {
		// Real runs with traffic shaping depend on the model, so compare them only with a simulation of the same model
		// version.
		if dir = twin.store.ModelDir(cmp.Or(x.otherModelVersion, scenario.ModelVersion)); !store.IsStore(dir) {
			return nil, nil, nil
		}
		twin, err = openRecorded(&catalog, x.env, dir)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("simulated results for the comparison: %w", err)
	}
	return twin.readGroups()
}
