// SPDX-License-Identifier: Apache-2.0

package wrapper

import (
	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/internal/app/opbatch"
)

// isBundle reports whether op is a marketplace bundle or an HTTP gateway's batch, which has the same limits.
func isBundle(op []byte) bool { return bundle.Is(op) || opbatch.Is(op) }

// BundleSize returns the length of a bundle as it is sent and stored, and 0 for any other operation. A limit that
// counts requests also needs a limit on this size, because a bundle holds up to 1,024 transactions.
func BundleSize(op []byte) int {
	if !isBundle(op) {
		return 0
	}
	return len(op)
}

// bytesPerTransaction is about the size of a small marketplace transaction.
const bytesPerTransaction = 128

// LogWeight returns the number of requests that an operation counts for in the option snapshot_every: 1, or for a
// bundle about the number of transactions that a restart has to replay.
func LogWeight(op []byte) uint64 {
	if !isBundle(op) {
		return 1
	}
	return uint64((min(PlainSize(op), bundle.MaxBytes) + bytesPerTransaction - 1) / bytesPerTransaction)
}

// ProjectedWeight returns the weight that decides at a checkpoint whether to take a snapshot. It assumes that the
// bundles of the last checkpoint interval, whose weight is lastBundles, recur in the next interval. An interval of
// bundles can be as long as snapshot_every, so waiting for the log to reach that length could double the replay.
func ProjectedWeight(logged, lastBundles uint64) uint64 { return logged + min(logged, lastBundles) }
