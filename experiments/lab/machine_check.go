// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/suite"
)

// sshForCells returns the options of a bench for the cells. The controller connects to each replica and gateway, and
// to their metrics.
func (w IO) sshForCells(o remote.Options, cells []*suite.Cell) remote.Options {
	o.Ports = 2
	if slices.ContainsFunc(cells, func(c *suite.Cell) bool { return c.Scenario.Gateways.Options().Count > 0 }) {
		o.Ports = 4
	}
	return w.ssh(o)
}

// previewCheck runs a check of machines for a dry run that prints a plan. Problems are only a warning, so that scripts
// can still obtain the plan while the machines are off.
func (w IO) previewCheck(ctx context.Context, check func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := check(ctx); ctx.Err() != nil {
		return exit.Errorf(exit.Interrupted, "interrupted; nothing was changed")
	} else if err != nil {
		fmt.Fprintln(w.Err, "warning: without --dry-run, the command would fail:", err)
	}
	return nil
}

// previewBench checks the machines that the cells would run on, if the options name any.
func (w IO) previewBench(ctx context.Context, o *MachineOptions, cells ...*suite.Cell) error {
	if !o.named() || machinesNeeded(cells) == 0 {
		return nil
	}
	return w.previewCheck(ctx, func(ctx context.Context) error {
		c, err := o.cluster(ctx, w)
		if err != nil {
			return err
		}
		return remote.CheckBench(ctx, c, machinesNeeded(cells), w.sshForCells(o.Options, cells))
	})
}

// previewNewHosts checks the machines of new members, if the command would install them.
func (w IO) previewNewHosts(ctx context.Context, c *deploy.Cluster, o remote.Options, hosts []string) error {
	if !usesSSH(&o) || len(hosts) == 0 || slices.Contains(hosts, "") {
		return nil
	}
	return w.previewCheck(ctx, func(ctx context.Context) error {
		return remote.CheckNewHosts(ctx, c.Cluster, w.ssh(o), hosts)
	})
}
