// SPDX-License-Identifier: Apache-2.0

// Package bench runs comparative benchmarks on this machine, such as PBFT versus Raft, each with a target ratio.
// [Contests] lists them.
//
// A machine's performance drifts from minute to minute, so the two sides alternate (A B, B A, A B ...). Two
// consecutive measurements form a pair, and the result is the median of the pairs' ratios.
//
// Each benchmark is an entry in benchmarks.go: two scenarios, each with a measurement function from runners.go. Most
// functions run real processes with TLS on loopback; the others simulate the scenario or measure a bound that no
// protocol can exceed. large_state.go adds benchmarks that also report pauses, and release.go compares two binaries
// through their command lines.
//
// Every run of a scenario is recorded under the benchmark's name, in the same kind of store as the cells of a sweep.
package bench
