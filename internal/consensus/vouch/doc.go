// SPDX-License-Identifier: Apache-2.0

// Package vouch lets a replica sign an upper bound on how far the ledger has advanced, so that followers can prove how
// fresh their state is (see package follow).
//
// A reader (a follower that may contact the replicas directly) sends CHALLENGE with a nonce. The replica waits until it
// has executed every request that it had helped to commit before the CHALLENGE arrived, and answers with VOUCH: its
// signature over the nonce, its epoch and its ledger position. Nothing is logged or ordered.
package vouch
