// SPDX-License-Identifier: Apache-2.0

// Package followhost connects a follow.Follower to a real machine. The daemon restores the state with [LoadState] and
// keeps it on disk with a [Store], holds states in transfer in a [Scratch], serves reads and transactions with an [API],
// and gives a relay an [Orderer]. Leaves in one process share [Signatures].
//
// A follower runs on one event loop, its lane. Other goroutines reach it only through a [Lane].
package followhost

// Lane runs f on the follower's event loop and waits for it. It returns false if the host stops first; f may then still
// be running.
type Lane func(f func()) bool
