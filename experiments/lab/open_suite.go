// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// openedSuite is a suite with its store and its cells.
type openedSuite struct {
	catalog *scenario.Catalog
	suite   *suite.Suite
	store   *store.Store
	cells   []*suite.Cell
	env     *store.Environment
	// cellFilter selects the cells to run. nil selects all cells.
	cellFilter func(*suite.Cell) bool
	// recordedIDs lists the suite's cells according to the results directory, or is nil if no list was recorded.
	recordedIDs []string
	// otherModelVersion is the model version of a recorded suite if it differs from this program's version, and
	// otherwise 0.
	otherModelVersion int
	// otherModelStatuses holds the statuses of the cells under the recorded model version. It is set by readGroups.
	otherModelStatuses []store.CellStatus
	// expandErr is set if this program cannot expand a recorded suite. The results can still be plotted.
	expandErr error
	// bench is the connection to the machines for mode "cluster", or nil if no connection is open.
	bench       *remote.Bench
	machineLock *os.File // see lockMachines
	// cellLimitFlag is SweepOptions.CellLimit.
	cellLimitFlag *time.Duration
}

// cellLimit returns the CPU time that a cell may use, or 0 if it is unlimited.
func (x *openedSuite) cellLimit() time.Duration {
	if x.cellLimitFlag != nil {
		return *x.cellLimitFlag
	}
	return x.suite.CellLimit.Std()
}

// openSuite reads a suite and opens its store. The directory is created only when the first cell is written.
func openSuite(w IO, o SweepOptions) (*openedSuite, error) {
	if o.suiteIsResultsDir() {
		return openForRerun(w, o)
	}
	x := &openedSuite{catalog: w.catalog(), env: discoverEnvironment(w.catalog())}
	var err error
	if x.suite, err = loadSuite(w, o); err != nil {
		return nil, err
	}
	if x.cells, err = x.suite.Expand(x.catalog); err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	lacksEdge := func(c *suite.Cell) bool { return !c.Scenario.Edge() }
	if set := scenario.EdgeKey + "=true"; slices.Contains(o.Set, set) && len(o.Where) == 0 &&
		slices.ContainsFunc(x.cells, lacksEdge) {
		fmt.Fprintf(w.Err, "protocols without the option edge run unchanged; --where %s skips them\n", set)
	}
	x.store = store.At(filepath.Join(o.Results, x.suite.Name))
	if err = x.selectCells(o.Only, o.Where); err != nil && o.hasLegacyClientsFilter() {
		o.Set = append(slices.Clip(o.Set), loadSearchOverride)
		if searched, again := openSuite(w, o); again == nil {
			fmt.Fprintf(w.Err, "no fixed load matches --where, so the loads are searched, as with --set %s\n", loadSearchOverride)
			return searched, nil
		}
	}
	return x, err
}

const loadSearchOverride = "clients=auto"

// hasLegacyClientsFilter reports whether the options filter the suite "marketplace" with --where clients=, but do not
// set the number of clients. Such options may come from a script for an earlier release. In that release, the suite
// searched for the number of clients, and the filter matched "auto" and every power of two.
func (o *SweepOptions) hasLegacyClientsFilter() bool {
	isLoad := func(s string) bool { return strings.HasPrefix(s, "clients=") }
	return o.Suite == "marketplace" && slices.ContainsFunc(o.Where, isLoad) && !slices.ContainsFunc(o.Set, isLoad)
}

// suiteIsResultsDir reports whether the options name a directory of results instead of a suite.
func (o *SweepOptions) suiteIsResultsDir() bool {
	info, err := os.Stat(o.Suite)
	return err == nil && info.IsDir() && !slices.Contains(suite.Names(), o.Suite)
}

// openToInspect is like openSuite, but for commands that run nothing. If o.Suite is a results directory, that directory
// is normally opened in place. If --results points to another location, the suite's results at that location are opened
// instead.
func openToInspect(w IO, o SweepOptions) (*openedSuite, error) {
	if o.suiteIsResultsDir() && (o.Results == "results" || samePath(o.Results, filepath.Dir(filepath.Clean(o.Suite)))) {
		return openResults(w, o)
	}
	return openSuite(w, o)
}

// openResults reads the suite that is recorded in a results directory, together with the input files that the suite was
// run with.
func openResults(w IO, o SweepOptions) (*openedSuite, error) {
	if o.Profile != "" || o.Mode != "" {
		return nil, exit.Errorf(exit.Usage, "%s holds results of one profile and one mode; omit --profile and --mode", o.Suite)
	}
	if len(o.Set) > 0 {
		return nil, exit.Errorf(exit.Usage, "%s holds results, which are repeated unchanged; name the suite to change it", o.Suite)
	}
	x, err := openRecorded(w.catalog(), discoverEnvironment(w.catalog()), o.Suite)
	if err == nil {
		err = x.expandErr
	}
	return x, err
}

// openForRerun is like openResults, but directs new results to another directory.
func openForRerun(w IO, o SweepOptions) (*openedSuite, error) {
	x, err := openResults(w, o)
	if err != nil {
		return nil, err
	}
	x.store, x.recordedIDs = store.At(filepath.Join(o.Results, x.suite.Name)), nil
	if samePath(x.store.Dir, o.Suite) {
		return nil, exit.Errorf(exit.Usage, "%s would be compared with itself; give another directory, for example --results again", o.Suite)
	}
	if x.otherModelVersion != 0 {
		warnOfModelMismatch(w, o.Suite, x.otherModelVersion)
		if t := x.suite.Tune; t != nil && len(t.Settings) > 0 {
			fmt.Fprintf(w.Err, "its settings were tuned with model version %d; sweep the original suite to tune again\n", x.otherModelVersion)
		}
		x.otherModelVersion = 0
	}
	return x, x.selectCells(o.Only, o.Where)
}

// selectCells selects the cells that meet the conditions and are needed by one of the claims or figures in names.
// Without names and conditions, all cells are selected.
func (x *openedSuite) selectCells(names, conditions []string) error {
	if len(names) > 0 {
		var err error
		if x.cellFilter, err = x.suite.Needed(names); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	if len(conditions) == 0 {
		return nil
	}
	where, err := suite.Where(conditions, x.cells)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	needed := x.cellFilter
	x.cellFilter = func(c *suite.Cell) bool { return where.Selects(c) && (needed == nil || needed(c)) }
	return nil
}

// loadSuite reads a suite and applies the overrides and the mode in o. It reports the cells that the mode cannot run.
func loadSuite(w IO, o SweepOptions) (*suite.Suite, error) {
	s, err := suite.Load(o.Suite, o.Profile)
	if err == nil {
		s, err = s.With(o.Set)
	}
	if err == nil && o.Mode == "" && o.Machines.hasMachines() && len(s.Cells) == 0 {
		// Default to mode "cluster", unless the suite already selects that mode for some of its cells.
		if cells, _ := s.Expand(w.catalog()); machinesNeeded(cells) == 0 {
			o.Mode = scenario.Cluster
		}
	}
	if err != nil || o.Mode == "" {
		return s, exit.Wrap(exit.Usage, err)
	}
	if modes := []string{scenario.Sim, scenario.Local, scenario.Cluster}; !slices.Contains(modes, o.Mode) {
		return nil, exit.Errorf(exit.Usage, "--mode %s: unknown mode%s", o.Mode, strict.Suggest(o.Mode, modes))
	}
	s, refused, err := s.Possible(o.Mode, w.catalog())
	for _, r := range refused {
		fmt.Fprintf(w.Err, "skipped in mode %s: %s: %v\n", o.Mode, r.Cell, r.Why)
	}
	if err == nil { // reapply the overrides, because the suite's entry for the mode may have set the same keys
		s, err = s.With(o.Set)
	}
	return s, exit.Wrap(exit.Usage, err)
}
