// SPDX-License-Identifier: Apache-2.0

// Package sessionsim simulates devices with signed sessions, for the command "edgebft check". The replicas run [App] on
// the production store, which executes enrolments, revocations, signed requests and batches. Create a [Fleet] for each
// run, and the nodes with [Fleet.NewDevice] and [Fleet.NewGateways].
//
// A gateway runs the batcher and the batch format of the HTTP gateway. It leaves out HTTP, rate limits and the
// gateway's own signature check, so that every bad request reaches the replicas. It also carries the administrators'
// changes, which lets a hostile gateway ([HostileAttack]) withhold, reorder and replay them.
//
// # Invariants
//
// The Fleet records all that devices and administrators sign. [Fleet.Check] replays the agreed order against a model
// that knows only this record: the model verifies no signature, and calls no decoder of the packages under test. It
// reads what has executed from the application's state, rather than from the replies.
//
//	authorisation   nothing executes or reveals a result unless an enrolled, unrevoked device has signed it, and no
//	                change takes effect without enough approvals
//	at-most-once    a signed request executes at most once, and so does a sequence number
//	stored-result   a retry of a session's last request gets the stored result
//	session         requests execute in sequence, the next request is not refused, and an invalid batch has no effect
//
// Rollbacks and state transfers are covered because the caller compares the replicas' replies and state roots with
// those of the replay. A hostile gateway invents no answers, because a device can detect those only on a follower.
package sessionsim
