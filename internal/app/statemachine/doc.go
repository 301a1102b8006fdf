// SPDX-License-Identifier: Apache-2.0

// Package statemachine turns a state machine with three methods into a protocols.Application. Call [App] to describe
// it as a workload; programs do that through edgebft.NewApplication.
//
// The adapter keeps a few snapshots and a log of the operations since the oldest snapshot:
//
//	Apply      runs the operation and logs it with its result
//	Root       takes a snapshot and hashes it
//	Rollback   lowers the version and leaves the machine alone
//	Release    drops the snapshots and operations that no rollback can need
//	Restore    stores the snapshot without decoding it
//
// The machine is rebuilt, by restoring a snapshot and replaying the log, only when the adapter needs it at a different
// version. This has two effects. First, if a replica rolls back to save a checkpoint and then repeats the same
// operations, their results come from the log. Second, a replica rejects a forged snapshot by its root before the
// machine's decoder reads it.
package statemachine
