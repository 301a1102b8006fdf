// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/disk"
)

func TestLockIsWritableAndExcludesEarlierReleases(t *testing.T) {
	c := &Cluster{Cluster: &node.Cluster{Dir: t.TempDir()}}
	require.NoError(t, os.WriteFile(c.Path(node.ClusterFile), nil, 0o644))
	f, err := c.openLockFile()
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.Truncate(0), "NFS needs a writable descriptor")
	release, err := c.Reserve()
	require.NoError(t, err)
	defer release()
	earlier, err := os.Open(c.Path(node.ClusterFile))
	require.NoError(t, err)
	defer earlier.Close()
	require.ErrorIs(t, disk.TryLock(earlier), disk.ErrLocked)
}
