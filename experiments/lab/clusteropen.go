// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// openCluster reads a cluster's directory, and contacts no replica.
func openCluster(w IO, dir string) (*deploy.Cluster, *scenario.Catalog, error) {
	catalog := w.catalog()
	path := filepath.Join(dir, node.ClusterFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil, exit.Errorf(exit.Usage, "%s holds no cluster; check the name, or create one with: edgebft cluster init %s", dir, dir)
	}
	c, err := deploy.Open(dir, catalog)
	return c, catalog, exit.Wrap(exit.Usage, err)
}

// openAtCurrentEpoch opens a cluster at the epoch of its running replicas, or refuses a stale directory.
func openAtCurrentEpoch(ctx context.Context, w IO, dir string) (*deploy.Cluster, *scenario.Catalog, error) {
	c, catalog, err := openCluster(w, dir)
	if err != nil {
		return nil, nil, err
	}
	return c, catalog, syncCluster(ctx, w, c)
}

// openToRead is like openAtCurrentEpoch, but only warns if the directory is stale. It is for commands that can do no
// harm with a stale directory.
func openToRead(ctx context.Context, w IO, dir string) (*deploy.Cluster, *scenario.Catalog, error) {
	c, catalog, err := openCluster(w, dir)
	if err != nil {
		return nil, nil, err
	}
	if err := syncCluster(ctx, w, c); err != nil {
		fmt.Fprintln(w.Err, "warning:", err)
	}
	return c, catalog, nil
}

func syncCluster(ctx context.Context, w IO, c *deploy.Cluster) error {
	before := c.Record().Epoch
	err := c.Sync(ctx, time.Now())
	if now := c.Record().Epoch; err == nil && now > before {
		if w.updatePrometheusTargets(c.Dir); !w.Quiet {
			fmt.Fprintf(w.Err, "updated %s from epoch %d to the cluster's epoch %d\n", c.Dir, before, now)
		}
	}
	if ignored := c.IgnoredAddress(); ignored != nil {
		fmt.Fprintln(w.Err, "warning:", ignored)
	}
	return err
}

// openToChange opens and locks a cluster for a command that changes its membership or what the members run. Two such
// commands at once would overwrite each other's files. The returned function releases the lock.
func openToChange(ctx context.Context, w IO, dir string) (*deploy.Cluster, *scenario.Catalog, func(), error) {
	c, _, err := openAtCurrentEpoch(ctx, w, dir)
	if err != nil {
		return nil, nil, nil, err
	}
	release, err := c.Reserve()
	if err != nil {
		return nil, nil, nil, err
	}
	c, catalog, err := openCluster(w, dir) // reread under the lock, to see the previous command's changes
	if err != nil {
		release()
		return nil, nil, nil, err
	}
	return c, catalog, func() {
		w.updatePrometheusTargets(dir)
		release()
	}, nil
}

// updatePrometheusTargets rewrites the Prometheus targets. An error is only a warning, because the command itself has
// succeeded.
func (w IO) updatePrometheusTargets(dir string) {
	c, _, err := openCluster(w, dir)
	if err == nil {
		err = c.WriteTargets()
	}
	if err != nil {
		fmt.Fprintln(w.Err, "warning: cannot update the Prometheus targets:", err)
	}
}
