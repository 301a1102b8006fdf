// SPDX-License-Identifier: Apache-2.0

// Package nines computes the probabilities that a replicated system is consistent and available, given the reliability
// of one replica. It covers three fault models, each with the fewest replicas that tolerate t faults:
//
//   - CFT, crash fault tolerance (Paxos): 2t+1 replicas;
//   - XFT, cross fault tolerance (XPaxos): 2t+1 replicas;
//   - BFT, asynchronous Byzantine fault tolerance (PBFT): 3t+1 replicas.
//
// It follows section 6 of Liu, Viotti, Cachin, Quéma and Vukolić, XFT: Practical Fault
// Tolerance beyond Crashes, OSDI 2016; the tables of its long version (arXiv, November
// 2016) are tests here. Reliability is counted in nines: 9of(p) is the largest whole k
// with 10^-k >= 1-p, so 0.999 has 3.
//
// # Model
//
// Replica faults are independent and identically distributed. A replica is benign (correct or crashed) with probability
// B, and available with probability A, the product of the probabilities of being correct and of being synchronous. The
// system requires at least:
//
//	               consistent                     available
//	CFT, n=2t+1    all benign                     t+1 available, and the others benign
//	XFT, n=2t+1    all benign, or t+1 available   t+1 available
//	BFT, n=3t+1    2t+1 benign                    2t+1 available
//
// The paper writes XFT's consistency as a sum over the numbers of Byzantine, crashed and partitioned replicas. It is
// the probability of the union of "no replica is Byzantine" and "a majority is available". Their intersection is CFT's
// availability, hence
//
//	consistent(XFT) = consistent(CFT) + available(XFT) - available(CFT)
//
// A test compares this with the sum. Arithmetic is exact, because binary floating point cannot represent 1-10^-22 and
// yields two nines for 0.999.
//
// # Corrections to the paper
//
// Two cells of the long version's consistency table for t=2 are misprinted. For (benign, correct, synchronous) nines of
// (7, 3, 3), XFT has 10 nines, not 19; for (8, 5, 4) it has 14, not 13. The formula for BFT's advantage over XFT at t=2
// lacks a condition in its first case: replicas must have more than one nine of correctness. The tests use the
// corrected values.
//
// # Limits
//
// Correlated faults (a shared software bug or power supply, or an attacker who corrupts one replica and delays another)
// make these numbers too optimistic. The package measures nothing; use the simulator to observe a protocol under
// faults.
package nines
