// SPDX-License-Identifier: Apache-2.0

// Package kvstore turns one function over an ordered key-value store into a protocols.Application. Call [App] to describe
// it as a workload; programs do that through edgebft.NewStoreApplication.
//
// The state has four parts:
//
//	index    a copy-on-write B-tree of pages with the keys and values; an immutable view of it costs O(1)
//	devices  a second index, with the sessions of package device; it is empty until the first enrolment
//	tree     a Merkle tree over both, which gives the root and the proofs
//	undo     the previous values of the keys that each unreleased operation wrote
//
// An operation writes to the index through a [Tx]. The writes reach the tree once the operation has succeeded. Apply,
// Rollback and Root cost O(log n) per written key; only Snapshot and Restore visit all n keys. A batch (see package
// opbatch) counts as one version, and each of its operations has its own Tx.
//
// A cluster may give the store a budget. An operation that leaves the state both larger than before and above the
// budget is rolled back. The counted size estimates the memory, and depends only on the contents of the two indexes.
package kvstore
