// SPDX-License-Identifier: Apache-2.0

// Package order submits transactions to the cluster, one at a time per account and in nonce order, and waits until the
// local ledger copy has applied them from a certified block.
package order

import (
	"context"
	"errors"

	"github.com/edgebft/edgebft/portal/internal/ledger"
)

// Cluster has operations ordered.
type Cluster interface {
	// Submit returns the result that f+1 replicas agree on. When ctx ends first the operation may be ordered all the same.
	Submit(ctx context.Context, op []byte) (result []byte, err error)
	// Up is how many replicas are connected.
	Up() int
}

// ErrPending says that nothing is known yet of a transaction that was sent on; it may still be ordered.
var ErrPending = errors.New("the transaction is pending; poll for its result")

// ErrNoQuorum says that too few replicas are connected. The transaction was not sent.
var ErrNoQuorum = errors.New("too few validators can be reached; nothing was sent")

// ErrNotSent marks an error of Cluster.Submit after which the operation will not be ordered.
var ErrNotSent = errors.New("the transaction was not sent")

// Sender is what the portal's other parts see of a Queue.
type Sender interface {
	// Send has a transaction ordered, and waits for its receipt until ctx ends, then with ErrPending. The transaction goes
	// on meanwhile: whoever comes again with the same bytes gets the same receipt.
	Send(ctx context.Context, tx []byte) (ledger.Receipt, error)
}
