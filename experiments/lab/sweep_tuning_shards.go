// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/disk"
)

// shardPollInterval is the pause between two checks for the tuning runs of other shards.
const shardPollInterval = 250 * time.Millisecond

var errTuningInterrupted = exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")

// runStage runs one stage of the tuning, and returns when all of t.cells are recorded. The N shards of a sweep split
// the cells into N parts. A file lock assigns each part to the first shard that is free, so no shard waits for another
// shard that is still queued or has died.
func (t *tuningRuns) runStage(ctx context.Context, w IO, o SweepOptions, shard suite.Shard) error {
	if shard.N <= 1 {
		return t.runPart(ctx, w, o, shard)
	}
	var parts []suite.Shard
	for i := range shard.N {
		parts = append(parts, suite.Shard{I: (shard.I + i) % shard.N, N: shard.N})
	}
	for {
		var locked []suite.Shard
		for _, part := range parts {
			if err := t.lockAndRunPart(ctx, w, o, part); errors.Is(err, disk.ErrLocked) {
				locked = append(locked, part)
			} else if err != nil {
				return err
			}
		}
		if parts = locked; len(parts) == 0 {
			return nil
		}
		if ctx.Err() != nil || o.Stop != nil && o.Stop.IsSet() {
			return errTuningInterrupted
		}
		time.Sleep(shardPollInterval)
	}
}

// lockAndRunPart runs the pending tuning cells that belong to the given part of a stage (see runStage). It returns
// disk.ErrLocked if another shard of the sweep is running that part.
func (t *tuningRuns) lockAndRunPart(ctx context.Context, w IO, o SweepOptions, part suite.Shard) error {
	if !slices.ContainsFunc(t.cells, func(c *suite.Cell) bool { return part.Has(c.ID) && t.isPending(c) }) {
		return nil
	}
	dir := filepath.Join(t.store.Dir, "locks")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	switch lock, err := disk.Lock(filepath.Join(dir, fmt.Sprintf("%d-of-%d", part.I, part.N))); {
	case err == nil:
		defer lock.Close()
	case errors.Is(err, disk.ErrLocked):
		return err
	default: // some cluster file systems have no locks
		fmt.Fprintf(w.Err, "warning: other shards may repeat these tuning runs: cannot lock %v\n", err)
	}
	return t.runPart(ctx, w, o, part)
}

func (t *tuningRuns) isPending(c *suite.Cell) bool {
	_, err := t.lookup(c)
	return errors.Is(err, tune.ErrPending)
}

func (t *tuningRuns) runPart(ctx context.Context, w IO, o SweepOptions, part suite.Shard) error {
	swept, err := runSuite(ctx, w, &t.openedSuite, o, part, t.rerunStatuses)
	if err == nil && swept.Interrupted {
		return errTuningInterrupted
	}
	return err
}
