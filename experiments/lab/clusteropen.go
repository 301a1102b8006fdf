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

// openCurrent opens a cluster at the epoch of its running replicas, or refuses a stale directory.
func openCurrent(ctx context.Context, w IO, dir string) (*deploy.Cluster, *scenario.Catalog, error) {
	c, catalog, err := openCluster(w, dir)
	if err != nil {
		return nil, nil, err
	}
	return c, catalog, syncCluster(ctx, w, c)
}

// openToRead is openCurrent for commands that can do no harm with a stale directory. It only warns.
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
		if w.updateTargets(c.Dir); !w.Quiet {
			fmt.Fprintf(w.Err, "updated %s from epoch %d to the cluster's epoch %d\n", c.Dir, before, now)
		}
	}
	if ignored := c.IgnoredAddress(); ignored != nil {
		fmt.Fprintln(w.Err, "warning:", ignored)
	}
	return err
}

// toChange opens a cluster for a command that changes who its members are, or what they run. Two of these at once would undo each other's files.
func toChange(ctx context.Context, w IO, dir string) (*deploy.Cluster, *scenario.Catalog, func(), error) {
	c, _, err := openCurrent(ctx, w, dir)
	if err != nil {
		return nil, nil, nil, err
	}
	release, err := c.Reserve()
	if err != nil {
		return nil, nil, nil, err
	}
	c, catalog, err := openCluster(w, dir) // as the command before left it
	if err != nil {
		release()
		return nil, nil, nil, err
	}
	return c, catalog, func() {
		w.updateTargets(dir)
		release()
	}, nil
}

// updateTargets only warns of an error, because the command itself has done its work.
func (w IO) updateTargets(dir string) {
	c, _, err := openCluster(w, dir)
	if err == nil {
		err = c.WriteTargets()
	}
	if err != nil {
		fmt.Fprintln(w.Err, "warning: cannot update the Prometheus targets:", err)
	}
}
