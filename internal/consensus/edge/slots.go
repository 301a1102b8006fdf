// SPDX-License-Identifier: Apache-2.0

package edge

// DefersPartialBatch reports whether the primary of n replicas should propose only full batches while inFlight slots
// are open. It is for protocols whose votes per slot grow with the square of n. In a large cluster these votes take
// more airtime than a small batch, and two slots keep the channel busy.
func DefersPartialBatch(n, inFlight int) bool { return n >= 10 && inFlight >= 2 }
