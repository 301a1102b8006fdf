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
	"github.com/edgebft/edgebft/internal/format/strict"
)

// opened is a suite with its store and its cells.
type opened struct {
	catalog *scenario.Catalog
	suite   *suite.Suite
	store   *store.Store
	cells   []*suite.Cell
	env     *store.Environment
	// only selects some of the cells to run; nil is all.
	only func(*suite.Cell) bool
	// ids are the cells that were recorded as those of the suite; nil if there is no such record.
	ids []string
	// model is the model version of a recorded suite that depends on another model than this program's, or 0.
	model int
	// counterparts are the statuses of the cells in that model version; groups sets them.
	counterparts []store.CellStatus
	// unknown is the reason why this program cannot expand a recorded suite; its results can be drawn all the
	// same.
	unknown error
	// bench is the connection to the machines of mode cluster, while it is open.
	bench *remote.Bench
	lock  *os.File // see lockMachines
	// limitFlag is SweepOptions.CellLimit.
	limitFlag *time.Duration
}

// cellLimit returns the CPU time that a cell may use, or 0 if it is unlimited.
func (x *opened) cellLimit() time.Duration {
	if x.limitFlag != nil {
		return *x.limitFlag
	}
	return x.suite.CellLimit.Std()
}

// openSuite reads a suite and opens its store; the directory is made only when the
// first cell is written.
func openSuite(w IO, o SweepOptions) (*opened, error) {
	if o.namesResults() {
		return openAgain(w, o)
	}
	x := &opened{catalog: w.catalog(), env: environment(w.catalog())}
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
	if err = x.narrow(o.Only, o.Where); err != nil && o.selectsSearchedLoad() {
		o.Set = append(slices.Clip(o.Set), searchLoads)
		if searched, again := openSuite(w, o); again == nil {
			fmt.Fprintf(w.Err, "no fixed load matches --where, so the loads are searched, as with --set %s\n", searchLoads)
			return searched, nil
		}
	}
	return x, err
}

const searchLoads = "clients=auto"

// selectsSearchedLoad reports whether the options may come from a script for a release whose benchmark searched its
// loads. There, --where clients= matched auto and every power of two.
func (o *SweepOptions) selectsSearchedLoad() bool {
	isLoad := func(s string) bool { return strings.HasPrefix(s, "clients=") }
	return o.Suite == "marketplace" && slices.ContainsFunc(o.Where, isLoad) && !slices.ContainsFunc(o.Set, isLoad)
}

// namesResults reports whether the options name a directory of results instead of a suite.
func (o *SweepOptions) namesResults() bool {
	info, err := os.Stat(o.Suite)
	return err == nil && info.IsDir() && !slices.Contains(suite.Names(), o.Suite)
}

// openToInspect is openSuite for commands that run nothing. A directory of results stands for itself, unless --results
// names another place than its parent for a repetition.
func openToInspect(w IO, o SweepOptions) (*opened, error) {
	if o.namesResults() && (o.Results == "results" || same(o.Results, filepath.Dir(filepath.Clean(o.Suite)))) {
		return openResults(w, o)
	}
	return openSuite(w, o)
}

// openResults reads the suite of a directory of results, with the files that it was run with.
func openResults(w IO, o SweepOptions) (*opened, error) {
	if o.Profile != "" || o.Mode != "" {
		return nil, exit.Errorf(exit.Usage, "%s holds results of one profile and one mode; omit --profile and --mode", o.Suite)
	}
	if len(o.Set) > 0 {
		return nil, exit.Errorf(exit.Usage, "%s holds results, which are repeated unchanged; name the suite to change it", o.Suite)
	}
	x, err := openRecorded(w.catalog(), environment(w.catalog()), o.Suite)
	if err == nil {
		err = x.unknown
	}
	return x, err
}

// openAgain is openResults for a repetition in another directory.
func openAgain(w IO, o SweepOptions) (*opened, error) {
	x, err := openResults(w, o)
	if err != nil {
		return nil, err
	}
	x.store, x.ids = store.At(filepath.Join(o.Results, x.suite.Name)), nil
	if same(x.store.Dir, o.Suite) {
		return nil, exit.Errorf(exit.Usage, "%s would be compared with itself; give another directory, for example --results again", o.Suite)
	}
	if x.model != 0 {
		noteRepeatedModel(w, o.Suite, x.model)
		if t := x.suite.Tune; t != nil && len(t.Settings) > 0 {
			fmt.Fprintf(w.Err, "its settings were tuned with model version %d; sweep the original suite to tune again\n", x.model)
		}
		x.model = 0
	}
	return x, x.narrow(o.Only, o.Where)
}

// narrow selects the cells that some claims and figures need and that meet the conditions; without either it is all.
func (x *opened) narrow(names, conditions []string) error {
	if len(names) > 0 {
		var err error
		if x.only, err = x.suite.Needed(names); err != nil {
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
	needed := x.only
	x.only = func(c *suite.Cell) bool { return where.Selects(c) && (needed == nil || needed(c)) }
	return nil
}

// loadSuite reads a suite, and applies the overrides and mode of the options. It says which cells that mode cannot run.
func loadSuite(w IO, o SweepOptions) (*suite.Suite, error) {
	s, err := suite.Load(o.Suite, o.Profile)
	if err == nil {
		s, err = s.With(o.Set)
	}
	if err == nil && o.Mode == "" && o.Machines.named() && len(s.Cells) == 0 {
		if cells, _ := s.Expand(w.catalog()); machinesNeeded(cells) == 0 { // a suite that mixes modes keeps them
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
	if err == nil { // the suite's entry for the mode may have set the same keys
		s, err = s.With(o.Set)
	}
	return s, exit.Wrap(exit.Usage, err)
}
