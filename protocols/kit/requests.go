// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// HasWork reports whether another slot should be decided, because a request is queued or [Replica.PeerWaiting] is true.
// If both HasWork and Protocol.Busy are false, the protocol should stop its timers, so that an idle cluster is silent.
func (r *Replica) HasWork() bool { return r.base().Wanted() }

// Backlog returns the number of queued requests.
func (r *Replica) Backlog() int { return r.base().Backlog() }

// PeerWaiting reports whether a stalled or recovering peer has asked for another decision. A leader must then propose
// even if its batch is empty.
func (r *Replica) PeerWaiting() bool { return r.base().Urged() }

// NextBatch returns the oldest queued requests, up to the limits of the options "batch_max" and "batch_bytes". It omits
// the requests for which the callback returns true. The callback may be nil. Requests stay queued until they are
// decided, so an abandoned proposal needs no cleanup. The batch is empty unless [Replica.InWindow] allows requests.
func (r *Replica) NextBatch(inFlight func(protocols.RequestKey) bool) []protocols.Request {
	return r.base().Take(inFlight)
}

// WellFormed reports whether a batch is within the size limits and its requests have the form that clients send. Check
// every received batch, even a certified batch: a malformed batch can have the [BatchDigest] of a valid batch.
func (r *Replica) WellFormed(batch []protocols.Request) bool { return r.base().Fits(batch) }

// Authentic reports whether every request of a batch is authenticated by its client. Call it before voting for the
// batch.
func (r *Replica) Authentic(batch []protocols.Request) bool { return r.base().Authentic(batch) }

// Preverify starts the application's signature checks for a batch that will probably be decided with this digest. It
// is optional, and shortens execution.
func (r *Replica) Preverify(digest protocols.Digest, batch []protocols.Request) {
	r.base().Expect(digest, batch)
}

// BatchDigest hashes the requests of a well-formed batch, without their authenticators. It is zero for an empty batch.
func BatchDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return slots.BatchDigest(h, batch)
}
