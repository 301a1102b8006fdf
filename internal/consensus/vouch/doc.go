// SPDX-License-Identifier: Apache-2.0

// Package vouch lets a replica state how far the ledger may have advanced, so that followers can prove the age of their
// state (see package follow).
//
// A reader sends CHALLENGE with a nonce. The replica waits until it has executed every request that it had helped to
// commit by then, and answers with VOUCH: its signature over the nonce, its epoch and its position. Nothing is logged or
// ordered.
package vouch
