// SPDX-License-Identifier: Apache-2.0

// Package contention measures how the requests of different clients interfere. It distinguishes three kinds of
// interference, which affect protocols differently:
//
//   - overlap: requests of several clients are in flight at once ([Meter]);
//   - order divergence: two replicas receive two requests in different orders ([Order]). This aborts an instance of
//     Quorum, regardless of the requests' content;
//   - semantic conflict: two requests in flight do not commute ([Meter]).
//
// Overlap and semantic conflict are measured at the clients, both in the simulator and on real processes. Only the
// simulator can observe the order in which requests reach the replicas.
//
// [Divergence] calculates the expected order divergence. Two requests are sent a time d apart, and each link delays
// each request independently. Let q be the probability that a replica receives the later request first, because its
// delay is shorter by more than d. Then n replicas all agree with probability q^n + (1-q)^n. For normally distributed
// jitter with standard deviation s, q is Q(d/(s*sqrt 2)).
package contention
