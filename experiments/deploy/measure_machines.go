// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"

	"github.com/edgebft/edgebft/experiments/node"
)

// Machines is a set of remote hosts that runs the replicas for scenarios with "mode: cluster", one cluster at a time.
// Package experiments/remote implements this interface.
type Machines interface {
	// Addresses returns listen addresses (host:port) for n replicas. The next port on each host is also free, as are two
	// further ports for a gateway.
	Addresses(n int) ([]string, error)
	// Up installs and starts the replicas of a cluster, and returns when all are ready. Gateway i runs on the machine of
	// replica i, and every fault of that replica affects the gateway too.
	Up(ctx context.Context, c *node.Cluster) error
	// About describes the replicas' machines, and returns the type (as in statfs) of the file systems that hold the
	// replicas' logs. The type is 0 if it is unknown or differs between machines.
	About() (what string, logs int64)
	// Fault applies Kill, Pause, Resume or Start to a replica, or Wipe to a stopped replica.
	Fault(kind string, replica int) error
	// Logs returns the tail of each replica's log, limited to the given number of bytes.
	Logs(most int) ([][]byte, error)
	// Down stops the replicas and removes the installed files, even after an error.
	Down() error
}

// Wipe is the kind of fault that empties the disk of a replica.
const Wipe = "wipe"
