// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"

	"github.com/edgebft/edgebft/experiments/node"
)

// Machines runs the replicas of one cluster at a time for scenarios of mode cluster. Package experiments/remote
// implements it.
type Machines interface {
	// Addresses returns listen addresses (host:port) for n replicas. The next port on each host is also free, as are two
	// further ports for a gateway.
	Addresses(n int) ([]string, error)
	// Up installs and starts the replicas of a cluster, and returns when all are ready. Gateway i runs beside replica
	// i and shares its faults.
	Up(ctx context.Context, c *node.Cluster) error
	// About describes the replicas' machines, and returns the statfs type of their log file systems, or 0 if it is
	// unknown or differs between machines.
	About() (what string, logs int64)
	// Fault applies Kill, Pause, Resume or Start to a replica, or Wipe to a stopped replica.
	Fault(kind string, replica int) error
	// Logs returns the tail of each replica's log, limited to the given number of bytes.
	Logs(most int) ([][]byte, error)
	// Down stops the replicas and removes the installed files, even after an error.
	Down() error
}

// Wipe empties the disk of a replica.
const Wipe = "wipe"
