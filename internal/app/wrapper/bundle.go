// SPDX-License-Identifier: Apache-2.0

package wrapper

import "github.com/edgebft/edgebft/internal/app/bundle"

// BundleSize returns the length of a bundle as it is sent and stored, and 0 for any other operation. A limit that
// counts requests also needs a limit on this size, because a bundle holds up to 1,024 transactions.
func BundleSize(op []byte) int {
	if !bundle.Is(op) {
		return 0
	}
	return len(op)
}

// bytesPerTransaction is about the size of a small marketplace transaction.
const bytesPerTransaction = 128

// LogWeight returns the number of requests that an operation counts for in the option snapshot_every: 1, or for a
// bundle about the number of transactions that a restart has to replay.
func LogWeight(op []byte) uint64 {
	if !bundle.Is(op) {
		return 1
	}
	return uint64(max(min(PlainSize(op), bundle.MaxBytes)/bytesPerTransaction, 1))
}
