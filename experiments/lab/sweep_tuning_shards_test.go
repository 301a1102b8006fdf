// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestShardLeavesLockedTuningRunsToTheirOwner(t *testing.T) {
	testenv.Slow(t)
	o := tunedSuite(t)
	o.Shard = "0/2"
	runs := store.At(filepath.Join(o.Results, "small-tuning"))
	require.NoError(t, os.MkdirAll(filepath.Join(runs.Dir, "locks"), 0o755))
	lock, err := disk.Lock(filepath.Join(runs.Dir, "locks", "0-of-2"))
	require.NoError(t, err)
	defer lock.Close()

	w, _ := newCapturingIO()
	x, err := openSuite(w, o)
	require.NoError(t, err)
	var rep *tune.Report
	var shard errgroup.Group
	shard.Go(func() (err error) {
		rep, err = x.tune(t.Context(), w, o, nil)
		return err
	})
	// Wait for the index, which is written when the shard has finished one partition of the cells.
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(runs.Dir, "index.csv"))
		return err == nil
	}, time.Minute, time.Millisecond)
	for _, r := range runs.Readable() {
		require.True(t, suite.Shard{I: 1, N: 2}.Has(r.Manifest.Cell))
	}

	require.NoError(t, lock.Close()) // its owner has died
	require.NoError(t, shard.Wait())
	require.Zero(t, rep.PendingRuns)
	require.Len(t, rep.Results, 1)
}
