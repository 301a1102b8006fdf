// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"os"

	"github.com/edgebft/edgebft/experiments/node"
)

// openLockFile opens the cluster file, which the commands of all releases use as their lock. It prefers write access,
// because NFS grants an exclusive lock only on a file that is open for writing. On a local file system, read access
// suffices.
func (c *Cluster) openLockFile() (*os.File, error) {
	if f, err := os.OpenFile(c.Path(node.ClusterFile), os.O_RDWR, 0); err == nil {
		return f, nil
	}
	return os.Open(c.Path(node.ClusterFile))
}
