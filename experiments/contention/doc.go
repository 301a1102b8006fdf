// SPDX-License-Identifier: Apache-2.0

// Package contention measures how the requests of different clients interfere. There are three kinds of
// interference, and a protocol may suffer from one and not from the others:
//
//   - overlap: requests of several clients are in flight at once ([Meter]);
//   - order divergence: two replicas get two of them in different orders ([Order]). This ends an instance
//     of Quorum, whatever the requests do;
//   - semantic conflict: the effects of two of them do not commute ([Meter]).
//
// The first and the last are seen by the clients, in the simulator and on real processes.
// Only the simulator sees in which order requests get to replicas.
//
// [Divergence] calculates the expected order divergence. Two requests are sent a time d apart, and each link delays
// each of them independently. A replica gets the later one first with the probability q that its delay is shorter by
// more than d; n replicas all agree with the probability q^n + (1-q)^n. With normal jitter of deviation s, q is
// Q(d/(s*sqrt 2)).
package contention
