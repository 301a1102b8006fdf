// SPDX-License-Identifier: Apache-2.0

package edge

// DefersPartialBatch reports whether the primary of n replicas, with so many slots in flight, proposes only full
// batches. It is for protocols whose votes per slot grow with the square of n. In a large cluster these votes take more
// airtime than a small batch, and two slots keep the channel busy.
func DefersPartialBatch(n, inFlight int) bool { return n >= 10 && inFlight >= 2 }
