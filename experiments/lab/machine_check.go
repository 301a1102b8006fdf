// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/suite"
)

// sshOptionsForCells returns the options for connecting to the machines that run the cells. The controller needs a port
// for each replica and gateway, and another for its metrics.
func (w IO) sshOptionsForCells(o remote.Options, cells []*suite.Cell) remote.Options {
	o.Ports = 2
	if slices.ContainsFunc(cells, func(c *suite.Cell) bool { return c.Scenario.Gateways.Options().Count > 0 }) {
		o.Ports = 4
	}
	return w.completeSSHOptions(o)
}

// checkMachinesOrWarn checks the machines during a dry run that prints a plan. Problems only cause a warning, so that
// scripts can still obtain the plan while the machines are off.
func (w IO) checkMachinesOrWarn(ctx context.Context, check func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := check(ctx); ctx.Err() != nil {
		return exit.Errorf(exit.Interrupted, "interrupted; nothing was changed")
	} else if err != nil {
		fmt.Fprintln(w.Err, "warning: without --dry-run, the command would fail:", err)
	}
	return nil
}

// checkMachinesForDryRun checks the machines that the cells would run on, if the options name any.
func (w IO) checkMachinesForDryRun(ctx context.Context, o *MachineOptions, cells ...*suite.Cell) error {
	if !o.hasMachines() || machinesNeeded(cells) == 0 {
		return nil
	}
	return w.checkMachinesOrWarn(ctx, func(ctx context.Context) error {
		c, err := o.openCluster(ctx, w)
		if err != nil {
			return err
		}
		return remote.CheckBench(ctx, c, machinesNeeded(cells), w.sshOptionsForCells(o.Options, cells))
	})
}

// checkNewHostsForDryRun checks the machines of new members, if the command would install them.
func (w IO) checkNewHostsForDryRun(ctx context.Context, c *deploy.Cluster, o remote.Options, hosts []string) error {
	if !usesSSH(&o) || len(hosts) == 0 || slices.Contains(hosts, "") {
		return nil
	}
	return w.checkMachinesOrWarn(ctx, func(ctx context.Context) error {
		return remote.CheckNewHosts(ctx, c.Cluster, w.completeSSHOptions(o), hosts)
	})
}

// unusedStoreCleanup returns a function that removes the results directory and its parents if they were created after
// this call and are still empty. Thus a sweep leaves nothing behind if its machines fail their checks.
func (x *openedSuite) unusedStoreCleanup() func() {
	var missing []string
	for dir := x.store.Dir; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); err != nil {
			missing = append(missing, dir)
		}
	}
	return func() {
		if missing == nil {
			return
		}
		if x.machineLock != nil {
			_ = os.Remove(filepath.Join(x.store.Dir, machinesLockFile))
		}
		for _, dir := range slices.Insert(missing, 0, x.store.CellDir("")) {
			_ = os.Remove(dir) // fails unless it is empty
		}
	}
}

// prefetchStatus starts querying the replicas' status in the background, and returns a function that waits for the
// result. Meanwhile the caller updates the cluster directory, which also contacts the replicas. The two timeouts for an
// unreachable member thus overlap instead of adding up. The returned function repeats the query if it failed or if the
// membership has changed.
func prefetchStatus(ctx context.Context, w IO, dir string) func(*deploy.Cluster) ([]deploy.Status, error) {
	old, err := deploy.Open(dir, w.catalog())
	var list []deploy.Status
	var query sync.WaitGroup
	if err == nil {
		query.Go(func() { list, err = old.Status(ctx) })
	}
	return func(c *deploy.Cluster) ([]deploy.Status, error) {
		if query.Wait(); err != nil || c.Record().Epoch != old.Record().Epoch || !slices.Equal(c.Replicas, old.Replicas) {
			return c.Status(ctx)
		}
		return list, nil
	}
}
