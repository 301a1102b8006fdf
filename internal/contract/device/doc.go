// SPDX-License-Identifier: Apache-2.0

// Package device defines the operations with which devices call an application that is built on package kvstore. Gateways
// and administrators encode them, and package kvstore executes them:
//
//	Change       enrols or revokes keys, with the approval of the cluster's administrators
//	Request      is an operation with a device's signature and sequence number; its result is a Reply
//	ReadRoster   lists the changes so far, from which a gateway learns the enrolled keys
//
// The replicas keep one [Session] per key. Logs, blocks and snapshots store these encodings, so they cannot change.
// Integers are big-endian.
//
// # Why each request executes at most once
//
// A request executes only if its sequence number is one more than the number stored in the session. The session then
// stores the request's number. A session is never deleted or reset: enrolling a known key has no effect, and a
// revocation is permanent. For the same reason a Change needs no nonce. Only restoring a backup rolls a session back. A
// restore assigns a new cluster id, and every signature covers the cluster id, so requests from before the restore
// cannot be replayed.
package device

import "github.com/edgebft/edgebft/protocols"

// ClusterVersion is the first cluster version with devices, and with the batches of package opbatch.
const ClusterVersion = 6

// Key is an Ed25519 public key.
type Key = [32]byte

// Authority holds the cluster id and the administrators' keys. Replicas need it to verify the signatures of device
// requests, enrolments and revocations.
type Authority struct {
	Cluster        uint64
	Administrators []protocols.Digest
	// Approvals is the number of administrators who must sign a Change.
	Approvals int
}
