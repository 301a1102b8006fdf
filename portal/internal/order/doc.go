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
	// SubmitAsync submits an operation without waiting for its result. If the submission fails, it calls onError once,
	// on any goroutine; onError must not block. An operation whose ctx has ended may be dropped, or still be ordered.
	SubmitAsync(ctx context.Context, op []byte, onError func(error))
	// Up returns the number of connected replicas.
	Up() int
}

// ErrPending means that the outcome of a submitted transaction is not known yet. It may still be ordered.
var ErrPending = errors.New("the transaction is pending; poll for its result")

// ErrNoQuorum means that too few replicas are connected. The transaction was not sent.
var ErrNoQuorum = errors.New("too few validators can be reached; nothing was sent")

// ErrNotSent marks an error of a submission after which the operation will not be ordered.
var ErrNotSent = errors.New("the transaction was not sent")

// Sender is the interface through which the rest of the portal uses a Queue.
type Sender interface {
	// Send submits a transaction and waits for its receipt. If ctx ends first, it returns ErrPending and the submission
	// continues. Without a deadline in ctx, it returns when the submission times out. A retry with the same bytes
	// returns the same receipt.
	Send(ctx context.Context, tx []byte) (ledger.Receipt, error)
}
