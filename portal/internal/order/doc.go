// SPDX-License-Identifier: Apache-2.0

// Package order submits transactions to the cluster, one at a time per account and in nonce order, and waits until the
// local ledger copy has applied them from a certified block.
package order

import (
	"context"
	"errors"

	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// Cluster orders operations.
type Cluster interface {
	// Submit returns the result that f+1 replicas agree on. If ctx ends first, the operation may still be ordered.
	Submit(ctx context.Context, op []byte) (result []byte, err error)
	// Up returns the number of connected replicas.
	Up() int
}

// ErrPending means that the outcome of a submitted transaction is not known yet. It may still be ordered.
var ErrPending = errors.New("the transaction is pending; poll for its result")

// ErrNoQuorum means that too few replicas are connected. The transaction was not sent.
var ErrNoQuorum = errors.New("too few validators can be reached; nothing was sent")

// ErrNotSent marks an error of Cluster.Submit after which the operation will not be ordered.
var ErrNotSent = errors.New("the transaction was not sent")

// Sender is the interface through which the rest of the portal uses a Queue.
type Sender interface {
	// Send submits a transaction and waits for its receipt. If ctx ends first, it returns ErrPending and the submission
	// continues. A retry with the same bytes returns the same receipt.
	Send(ctx context.Context, tx []byte) (ledger.Receipt, error)
}
