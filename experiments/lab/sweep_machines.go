// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/measure/survey"
)

// The calibration of the machines is stored in the results directory. The cells' ids depend on the calibration, so a
// resumed sweep must reuse it.
const (
	calibrationDir   = "calibration"
	machinesFile     = "machines.json"
	machinesLockFile = ".machines.lock"
)

// Overheads in the expected duration of a sweep. setupTime covers copying the daemon and calibrating the machines.
// overheadPerCell covers starting, checking and simulating one cell.
const (
	setupTime       = 2 * time.Minute
	overheadPerCell = 5 * time.Second
)

// calibratedMachines returns the machines of a store's calibration, or nil if it has none.
func calibratedMachines(s *store.Store) (list []result.Machine) {
	data, err := os.ReadFile(filepath.Join(s.Dir, calibrationDir, machinesFile))
	if err != nil || json.Unmarshal(data, &list) != nil {
		return nil
	}
	return list
}

// adaptToMachines adapts the suite's cells to the machines in o.Machines. It applies only to suites that are compared
// with their simulation. It also calibrates the machines, unless a calibration is recorded, the suite names a topology
// file, or o.DryRun is set. The caller must call closeBench.
func (x *openedSuite) adaptToMachines(ctx context.Context, w IO, o SweepOptions, shard suite.Shard, rerun map[store.Status]bool) error {
	if !x.suite.Calibrates() {
		return nil
	}
	cluster, err := o.Machines.openCluster(ctx, w)
	if err != nil {
		return err
	}
	if o.Machines.hasMachines() && !o.DryRun && shard.N <= 1 {
		if err := x.lockMachines(); err != nil {
			return err
		}
	}
	recorded, count := calibratedMachines(x.store), len(o.Machines.Machines)
	switch {
	case cluster != nil:
		count = len(cluster.Present())
	case count == 0 && recorded != nil:
		count = len(recorded)
	case count == 0: // the lack of machines is reported later, when a cell runs
		count, o.DryRun = math.MaxInt, true
	}
	original, all, dir := x.suite, x.cells, filepath.Join(x.store.Dir, calibrationDir)
	fit := func(calibrated bool) (err error) {
		var topology, costs string
		if calibrated {
			topology, costs = filepath.Join(dir, topologyFile), filepath.Join(dir, profileFile)
		}
		if x.suite, err = original.OnMachines(x.catalog, count, topology, costs); err == nil {
			x.cells, err = x.suite.Expand(x.catalog)
		}
		return exit.Wrap(exit.Usage, err)
	}
	if recorded != nil && o.Machines.hasMachines() && x.shouldRecalibrate(w, shard, rerun) {
		recorded = nil
	}
	pending := recorded == nil && all[0].Scenario.TopologyFile == nil
	if err := fit(recorded != nil); err != nil {
		return err
	}
	if _, err := parallelJobCount(x.cells, o.Jobs); err != nil || !o.Machines.hasMachines() {
		return err
	}
	if err := checkOverridesAgainstCalibration(o.Set, all[0].Scenario); err != nil {
		return err
	}
	if why := whyCannotCalibrate(x.cells, shard); pending && why != "" {
		pending = false
		fmt.Fprintf(w.Err, "warning: the machines are not calibrated, because %s; timeouts and the simulation assume "+
			"servers on a LAN unless --topology and --costs name the files of edgebft calibrate --machines\n", why)
	}
	due, _, _, err := x.cellsToRun(shard, rerun)
	if err != nil {
		return err
	}
	larger := slices.DeleteFunc(all, func(c *suite.Cell) bool { return c.Scenario.N <= count || x.cellFilter != nil && !x.cellFilter(c) })
	announceMachineTime(w, due, len(larger), pending)
	if !pending || o.DryRun {
		return nil
	}
	ssh := w.sshOptionsForCells(o.Machines.Options, x.cells)
	if x.bench, err = remote.OpenBench(ctx, cluster, machinesNeeded(x.cells), ssh); err != nil {
		return err
	}
	if err := x.bench.Guard(ctx, func(ctx context.Context) error { return x.calibrate(ctx, w, dir) }); err != nil {
		return err
	}
	return fit(true)
}

// shouldRecalibrate reports whether --rerun all replaces the recorded calibration. A new calibration changes the id of
// every cell, so a sweep that runs only some of the cells keeps the old calibration.
func (x *openedSuite) shouldRecalibrate(w IO, shard suite.Shard, rerun map[store.Status]bool) bool {
	all, partial := rerun[store.Status(result.OK)], shard.N > 1 || x.cellFilter != nil
	if all && partial {
		fmt.Fprintln(w.Err, "keeping the calibration, which the other cells use; to repeat it, omit --only, --where and --shard")
	}
	return all && !partial
}

// lockMachines takes a file lock, so that a second sweep with the same results directory cannot disturb the
// measurements. closeBench releases the lock.
func (x *openedSuite) lockMachines() (err error) {
	if err := os.MkdirAll(x.store.Dir, 0o755); err != nil {
		return err
	}
	if x.machineLock, err = disk.Lock(filepath.Join(x.store.Dir, machinesLockFile)); errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("another sweep is measuring the machines of %s; wait until it has ended", x.store.Dir)
	}
	return nil // some file systems have no locks
}

// checkOverridesAgainstCalibration rejects overrides of those scenario keys that are set by the calibration of the
// machines. The keys topology and costs may be overridden only together, with the two files of an earlier calibration.
func checkOverridesAgainstCalibration(overrides []string, s *scenario.Scenario) error {
	for _, o := range overrides {
		switch key, _, _ := strings.Cut(o, "="); {
		case key == "placement":
			return exit.Errorf(exit.Usage, "%s: on real machines all clients run on this one; omit it", o)
		case (key == "topology" || key == "costs") && (s.TopologyFile == nil || s.CostsFile == nil):
			return exit.Errorf(exit.Usage, "%s: the sweep measures the topology and the costs of the machines; omit it, or "+
				"name both files of an earlier calibration with --topology and --costs", o)
		}
	}
	return nil
}

// whyCannotCalibrate returns what prevents the calibration of a sweep, or "".
func whyCannotCalibrate(cells []*suite.Cell, shard suite.Shard) string {
	switch n := machinesNeeded(cells); {
	case shard.N > 1:
		return "each shard would get different cells"
	case n < survey.MinBoards || n > survey.MaxBoards:
		return fmt.Sprintf("that needs %d to %d machines", survey.MinBoards, survey.MaxBoards)
	case slices.ContainsFunc(cells[0].Axes, func(a scenario.Axis) bool { return a.Path == "topology" || a.Path == "costs" }):
		return "the suite has the topology or the costs as an axis"
	}
	return ""
}

// calibrate measures the machines into dir. It writes machinesFile last, which marks the calibration as complete.
func (x *openedSuite) calibrate(ctx context.Context, w IO, dir string) error {
	machines, err := observeCalibration(ctx, w, x.bench, dir, func() error { return calibrateBench(ctx, w, x.bench, dir) })
	if err != nil {
		return err
	}
	data, err := json.MarshalIndent(machines, "", "  ")
	if err != nil {
		return err
	}
	return store.Replace(filepath.Join(dir, machinesFile), append(data, '\n'))
}

// announceMachineTime prints how long the pending cells are expected to take on real machines.
func announceMachineTime(w IO, due []*suite.Cell, onlySimulated int, calibrates bool) {
	if w.Quiet || len(due) == 0 {
		return
	}
	total, bound, first := time.Duration(onlySimulated)*overheadPerCell/2, "about", ""
	if calibrates {
		total, first = total+setupTime, "calibration, "
	}
	for _, c := range due {
		total += c.Scenario.Window.Total() + overheadPerCell
	}
	if slices.ContainsFunc(due, func(c *suite.Cell) bool { return c.Auto != nil || c.Scenario.Window.Precision > 0 }) {
		bound = "at least"
	}
	fmt.Fprintf(w.Err, "%s %s min: %s%d runs on %d machines and their simulation\n",
		bound, formatMinutes(max(total, time.Minute)), first, len(due), machinesNeeded(due))
	if onlySimulated > 0 {
		fmt.Fprintf(w.Err, "%d further cells have more replicas than there are machines, and are only simulated\n", onlySimulated)
	}
}

// closeBench cleans up the remote machines and releases the lock of lockMachines. It is idempotent.
func (x *openedSuite) closeBench() error {
	if x.machineLock != nil {
		defer x.machineLock.Close()
	}
	b := x.bench
	if x.bench, x.machineLock = nil, nil; b == nil {
		return nil
	}
	return b.Close()
}

// runInterruptibly calls f with a context that o.Stop cancels.
func (o *SweepOptions) runInterruptibly(ctx context.Context, f func(context.Context) error) error {
	if o.Stop == nil {
		return f(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-o.Stop.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	err := f(ctx)
	if err != nil && o.Stop.IsSet() {
		return exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")
	}
	return err
}
