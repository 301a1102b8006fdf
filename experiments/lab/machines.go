// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

// MachineOptions say where scenarios of mode cluster run.
type MachineOptions struct {
	// Cluster is the directory of a cluster whose machines these are; "" takes Machines.
	Cluster string
	remote.Options

	opened *node.Cluster // opening waits for unreachable replicas, so it is done once
}

// named reports whether there are any.
func (o *MachineOptions) named() bool { return o.Cluster != "" || len(o.Machines) > 0 }

// bench connects to machines for those of the cells that are due and have mode cluster, or returns nil if there are none. The caller closes it.
func (w IO) bench(ctx context.Context, o *MachineOptions, cells, due []*suite.Cell) (*remote.Bench, error) {
	away := func(c *suite.Cell) bool { return c.Scenario.Mode == scenario.Cluster }
	if o.named() && !slices.ContainsFunc(cells, away) {
		return nil, exit.Errorf(exit.Usage, "remote machines are specified but this mode does not use them; add --mode %s", scenario.Cluster)
	}
	need := machinesNeeded(due)
	if need == 0 {
		return nil, nil
	}
	c, err := o.cluster(ctx, w)
	if err != nil {
		return nil, err
	}
	return remote.OpenBench(ctx, c, need, w.sshForCells(o.Options, due))
}

// machinesNeeded returns the largest number of replicas among the cells of mode cluster.
func machinesNeeded(cells []*suite.Cell) (need int) {
	for _, c := range cells {
		if c.Scenario.Mode == scenario.Cluster {
			need = max(need, c.Scenario.N)
		}
	}
	return need
}

// cluster opens the cluster that the options name, or returns nil if they name none.
func (o *MachineOptions) cluster(ctx context.Context, w IO) (*node.Cluster, error) {
	if o.Cluster == "" || o.opened != nil {
		return o.opened, nil
	}
	opened, _, err := openToRead(ctx, w, o.Cluster)
	if err != nil {
		return nil, err
	}
	o.opened = opened.Cluster
	return o.opened, nil
}

// ssh completes the options of package remote.
func (w IO) ssh(o remote.Options) remote.Options {
	o.Programs = remote.Programs(o.Programs, w.Own.Program() != "")
	o.Say = func(format string, args ...any) {
		if !w.Quiet {
			fmt.Fprintf(w.Err, format+"\n", args...)
		}
	}
	return o
}

// runOptions returns the options for real processes, here or on a bench, which may be nil.
func runOptions(w IO, dir string, b *remote.Bench) deploy.RunOptions {
	o := deploy.RunOptions{Dir: dir, Logger: warnings(w.Err)}
	if b != nil {
		o.Machines = b
	}
	return o
}
