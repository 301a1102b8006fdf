// SPDX-License-Identifier: Apache-2.0

// Package followhost provides the disk storage and the HTTP API that a follow.Follower needs in a real process:
//
//   - [Store] keeps the follower's state on disk, and [LoadState] reads it at startup.
//   - [Scratch] provides temporary storage for state transfers.
//   - [API] serves reads and transactions.
//   - [Orderer] submits a relay's transactions to the replicas.
//   - [Signatures] caches verified signatures for all leaf followers in one process.
//
// A follower runs on one event loop. Other goroutines must call it through a [Lane].
package followhost

// Lane runs f on the follower's event loop and waits for it. It returns false if the host stops first; f may then still
// be running.
type Lane func(f func()) bool
