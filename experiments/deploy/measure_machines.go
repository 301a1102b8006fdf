// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"

	"github.com/edgebft/edgebft/experiments/node"
)

// Machines run the replicas of one cluster at a time for scenarios of mode cluster. Package experiments/remote has them.
type Machines interface {
	// Addresses returns where so many replicas can listen, host:port; the next port is free, too.
	Addresses(n int) ([]string, error)
	// Up brings the replicas of a cluster to the machines, starts them, and returns when all are ready.
	Up(ctx context.Context, c *node.Cluster) error
	// About says what machines have a replica, and the number of the file system of their logs, 0 if it is not known or not the same.
	About() (what string, logs int64)
	// Fault strikes a replica: Kill, Pause, Resume, Start, or Wipe for one that is down.
	Fault(kind string, replica int) error
	// Logs returns the ends of the logs of the replicas, of so many bytes at most.
	Logs(most int) ([][]byte, error)
	// Down ends the replicas and removes what Up brought, also after an error.
	Down() error
}

// Wipe empties the disk of a replica.
const Wipe = "wipe"
