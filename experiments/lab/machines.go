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

// MachineOptions select the machines for scenarios in mode "cluster".
type MachineOptions struct {
	// Cluster is the directory of a cluster whose machines are used. If it is empty, Machines lists them.
	Cluster string
	remote.Options

	cachedCluster *node.Cluster // cached, because opening a cluster waits for its unreachable replicas
}

// hasMachines reports whether the options specify any machines.
func (o *MachineOptions) hasMachines() bool { return o.Cluster != "" || len(o.Machines) > 0 }

// openBench connects to the machines for the cells in mode "cluster". The parameter due lists the cells that still have
// to run, and openBench returns nil if none of them is in that mode. The caller must close the returned Bench.
func (w IO) openBench(ctx context.Context, o *MachineOptions, cells, due []*suite.Cell) (*remote.Bench, error) {
	isRemote := func(c *suite.Cell) bool { return c.Scenario.Mode == scenario.Cluster }
	if o.hasMachines() && !slices.ContainsFunc(cells, isRemote) {
		return nil, exit.Errorf(exit.Usage, "remote machines are specified but this mode does not use them; add --mode %s", scenario.Cluster)
	}
	need := machinesNeeded(due)
	if need == 0 {
		return nil, nil
	}
	c, err := o.openCluster(ctx, w)
	if err != nil {
		return nil, err
	}
	return remote.OpenBench(ctx, c, need, w.sshOptionsForCells(o.Options, due))
}

// machinesNeeded returns the largest number of replicas among the cells in mode "cluster".
func machinesNeeded(cells []*suite.Cell) (need int) {
	for _, c := range cells {
		if c.Scenario.Mode == scenario.Cluster {
			need = max(need, c.Scenario.N)
		}
	}
	return need
}

// openCluster opens the cluster that the options name, or returns nil if they name none.
func (o *MachineOptions) openCluster(ctx context.Context, w IO) (*node.Cluster, error) {
	if o.Cluster == "" || o.cachedCluster != nil {
		return o.cachedCluster, nil
	}
	opened, _, err := openToRead(ctx, w, o.Cluster)
	if err != nil {
		return nil, err
	}
	o.cachedCluster = opened.Cluster
	return o.cachedCluster, nil
}

// completeSSHOptions adds this program's binaries and progress output to o.
func (w IO) completeSSHOptions(o remote.Options) remote.Options {
	o.Programs = remote.Programs(o.Programs, w.Own.Program() != "")
	o.Say = func(format string, args ...any) {
		if !w.Quiet {
			fmt.Fprintf(w.Err, format+"\n", args...)
		}
	}
	return o
}

// runOptions returns the options for running real processes on the machines of b, or locally if b is nil.
func runOptions(w IO, dir string, b *remote.Bench) deploy.RunOptions {
	o := deploy.RunOptions{Dir: dir, Logger: warningLogger(w.Err)}
	if b != nil {
		o.Machines = b
	}
	return o
}
