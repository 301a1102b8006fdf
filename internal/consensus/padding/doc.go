// SPDX-License-Identifier: Apache-2.0

// Package padding defines how a node that reads blocks (a reader) completes an unfinished block with no-ops, so that
// the replicas certify the block.
//
// The reader sends FETCH-BLOCK with its field After set to [Query]. If the unfinished block should be completed, a
// replica answers with a BLOCK that has no certificate, and whose field From is the number of missing operations.
// Replicas of earlier releases do not answer.
package padding

import "time"

const (
	// NoOp is ordered like any other operation, and every application rejects it.
	NoOp = "\x00edgebft/noop"
	// Query is the value of After in a FETCH-BLOCK that asks how many no-ops are missing. No ledger reaches this
	// position.
	Query = 1<<64 - 1
	// MaxBlock is the maximum number of operations in a block that is completed with no-ops.
	MaxBlock = 4096
)

// Delay returns how long a reader waits for a block before it completes that block. The argument is the number of
// readers that take precedence.
func Delay(rank int) time.Duration { return time.Duration(2+5*rank) * time.Second }
