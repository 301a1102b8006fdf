// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// withMachineInfo wraps run so that cells in mode "cluster" also record their machines. b may be nil.
func withMachineInfo(b *remote.Bench, run sweep.Run) sweep.Run {
	return func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		if b == nil || c.Scenario.Mode != scenario.Cluster {
			return run(ctx, c)
		}
		return b.Observe(ctx, c.Scenario.N, func() (*result.Outcome, error) { return run(ctx, c) })
	}
}

// sweepOnMachines runs a sweep that stops when a machine of b is lost. The cell in progress is not recorded. b may be
// nil.
func sweepOnMachines(ctx context.Context, b *remote.Bench, cfg sweep.Config) (rep *sweep.Report, err error) {
	if b == nil {
		return sweep.Sweep(ctx, cfg)
	}
	if lost := b.Guard(ctx, func(ctx context.Context) error {
		rep, err = sweep.Sweep(ctx, cfg)
		return nil
	}); lost != nil {
		return nil, fmt.Errorf("%w\nThe finished cells are kept in %s; run the same command again to resume", lost, cfg.Store.Dir)
	}
	return rep, err
}

// selectStore selects the first of the directories SUITE, SUITE.2, SUITE.3 and so on that has no results of other
// machines.
func (x *openedSuite) selectStore(ctx context.Context, w IO, o SweepOptions) error {
	need := machinesNeeded(x.cells)
	if need == 0 || !o.Machines.hasMachines() || !store.IsStore(x.store.Dir) && calibratedMachines(x.store) == nil {
		return nil
	}
	c, err := o.Machines.openCluster(ctx, w)
	if err != nil {
		return err
	}
	o.Machines.Look = o.DryRun
	machines, err := remote.Identify(ctx, c, need, o.Machines.Options)
	if err != nil {
		return err
	}
	// A suite that calibrates its machines skips the clusters that are too large. Keep only as many machines as the
	// largest remaining cluster needs.
	if x.suite.Calibrates() {
		fitting := slices.DeleteFunc(slices.Clone(x.cells), func(c *suite.Cell) bool { return c.Scenario.N > len(machines) })
		if machines = machines[:machinesNeeded(fitting)]; len(machines) == 0 {
			return nil
		}
	}
	first := x.store.Dir
	other, unknown := describeMachineDifference(x.store, machines)
	for i := 2; other != ""; i++ {
		next := store.At(fmt.Sprintf("%s.%d", first, i))
		fmt.Fprintf(w.Err, "%s has results of other machines (%s); continuing in %s\n", x.store.Dir, other, next.Dir)
		x.store = next
		other, unknown = describeMachineDifference(x.store, machines)
	}
	if unknown {
		fmt.Fprintf(w.Err, "%s has results that do not record their machines; if these machines are different, "+
			"pass another --results directory\n", x.store.Dir)
	}
	return nil
}

// describeMachineDifference describes how the given machines differ from the machines recorded in a store, or returns
// "". The result "unknown" is true if some cells do not record their machines.
func describeMachineDifference(s *store.Store, machines []result.Machine) (difference string, unknown bool) {
	if n := len(calibratedMachines(s)); n > 0 && n != len(machines) {
		return fmt.Sprintf("%d were calibrated, not %d", n, len(machines)), false
	}
	recorded, unknown := recordedMachines(s)
	for i := range min(len(recorded), len(machines)) {
		switch was, is := recorded[i], machines[i]; {
		case !strings.EqualFold(was.Host, is.Host):
			return fmt.Sprintf("replica %d ran on %s, not %s", i, was.Host, is.Host), false
		case was.Model != is.Model && was.Model != "" && is.Model != "":
			return fmt.Sprintf("%s was a %s and is now a %s", is.Host, was.Model, is.Model), false
		}
	}
	return "", unknown
}

// recordedMachines returns the longest list of machines that a store has recorded, either in its calibration or in one
// of its cells. Unreadable files are skipped, because the sweep reports them.
func recordedMachines(s *store.Store) (list []result.Machine, unknown bool) {
	list = calibratedMachines(s)
	cells, _ := os.ReadDir(s.CellDir(""))
	for _, cell := range cells {
		m, err := store.ReadManifest(filepath.Join(s.CellDir(cell.Name()), store.ManifestFile))
		// The last condition skips unfinished cells, whose directories are not yet named after the cell.
		if err != nil || m.Mode != scenario.Cluster || m.Cell != cell.Name() {
			continue
		}
		if unknown = unknown || len(m.Machines) == 0; len(m.Machines) > len(list) {
			list = m.Machines
		}
	}
	return list, unknown
}

// mergeCalibration refuses to merge the results of different machines or calibrations, and copies a calibration that
// dst lacks.
func mergeCalibration(dst, src *store.Store) error {
	machines, _ := recordedMachines(src)
	if other, _ := describeMachineDifference(dst, machines); other != "" && len(machines) > 0 {
		return exit.Errorf(exit.Usage, "%s has results of other machines than %s (%s); edgebft compare shows their "+
			"difference", dst.Dir, src.Dir, other)
	}
	to, from := filepath.Join(dst.Dir, calibrationDir), filepath.Join(src.Dir, calibrationDir)
	if calibratedMachines(src) == nil {
		return nil
	}
	if calibratedMachines(dst) == nil {
		if err := os.RemoveAll(to); err != nil { // remove the remains of an interrupted calibration
			return err
		}
		return os.CopyFS(to, os.DirFS(from))
	}
	ours, _ := os.ReadFile(filepath.Join(to, topologyFile))
	if theirs, _ := os.ReadFile(filepath.Join(from, topologyFile)); !bytes.Equal(ours, theirs) {
		return exit.Errorf(exit.Usage, "%s and %s have different calibrations, and so different cells; keep them apart",
			dst.Dir, src.Dir)
	}
	return nil
}
