// SPDX-License-Identifier: Apache-2.0

package edge

// DefersPartialBatch reports whether the primary should wait for a full batch, given n replicas and inFlight undecided
// slots. It is for protocols that send O(n²) votes per slot. In a large cluster, those votes take more airtime than a
// small batch, and two slots are enough to keep the channel busy.
func DefersPartialBatch(n, inFlight int) bool { return n >= 10 && inFlight >= 2 }
