// SPDX-License-Identifier: Apache-2.0

// Package micro is the no-op application of the literature's 0/0, 1/0, 4/0 and 0/4 benchmarks (request/reply size in
// kB). It shows the cost of a protocol alone.
//
// Its state is a counter and a running 128-bit hash over all operations in their order, so that replicas that executed
// different histories show different results and roots. The hash is fast, not collision-resistant: it detects only
// accidental divergence. The observers that check a run also compare request digests.
//
// A result has the configured size, and is filled with copies of the running hash, truncated to fit, so that with 8
// bytes or more a client can tell results apart.
//
// The operations have no semantics. Use package kv for linearizability checks, or package market for a realistic
// application.
package micro
