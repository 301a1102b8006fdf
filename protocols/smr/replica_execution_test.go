// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExecutionQueueIsCompactedOnceHalfOfItIsExecuted(t *testing.T) {
	for _, half := range []int{queueCompactionThreshold, 2 * queueCompactionThreshold} {
		var q executionQueue
		for slot := range uint64(2 * half) {
			q.batches = append(q.batches, deliveredBatch{slot: slot})
		}
		for range half {
			require.Len(t, q.batches, 2*half)
			q.pop()
		}
		require.Len(t, q.batches, half)
		require.EqualValues(t, half, q.batches[q.head].slot)
	}
}
