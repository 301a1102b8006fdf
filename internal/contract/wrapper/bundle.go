// SPDX-License-Identifier: Apache-2.0

package wrapper

import (
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
)

// isBundle reports whether op is a marketplace bundle or an HTTP gateway's batch, which has the same limits.
func isBundle(op []byte) bool { return bundle.Is(op) || opbatch.Is(op) }

// BundleSize returns the encoded length of op if it is a bundle, and otherwise 0. One bundle holds up to 1,024
// transactions, so code that limits the number of requests must also limit this size.
func BundleSize(op []byte) int {
	if !isBundle(op) {
		return 0
	}
	return len(op)
}

// bytesPerTransaction is about the size of a small marketplace transaction.
const bytesPerTransaction = 128

// LogWeight returns an operation's weight in the log, in the unit of the option snapshot_every (requests). A plain
// operation weighs 1. A bundle weighs roughly its number of transactions, because a restart has to replay each
// transaction.
func LogWeight(op []byte) uint64 {
	if !isBundle(op) {
		return 1
	}
	return uint64((min(PlainSize(op), bundle.MaxBytes) + bytesPerTransaction - 1) / bytesPerTransaction)
}

// ProjectedWeight estimates the total [LogWeight] that the log will have at the next checkpoint. A replica uses the
// estimate to decide whether to take a snapshot now. logged is the log's current weight. lastBundles is the weight of
// the bundles in the last checkpoint interval, which is assumed to recur.
//
// The bundles of one checkpoint interval can weigh as much as snapshot_every. Waiting until the log reaches that weight
// could therefore double the replay after a restart.
func ProjectedWeight(logged, lastBundles uint64) uint64 { return logged + min(logged, lastBundles) }
