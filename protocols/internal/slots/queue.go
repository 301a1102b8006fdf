// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism pooled buffers are always written before they are read

package slots

import (
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// queue holds the undecided requests.
type queue struct {
	pending *smr.Pending
	// The oldest request at the last tick, the time at which it became the oldest, and the delay from then until the next
	// REMINDER.
	oldestRequest protocols.RequestKey
	oldestSince   protocols.Time
	reminderDelay time.Duration
}

// Submit implements smr.Orderer.
func (b *Base) Submit(r *protocols.Request) {
	if (r.Signed || b.Requests != Signed) && b.Plain([]protocols.Request{*r}) && b.pending.Add(r, b.Env.Now()) {
		b.Step()
	}
}

// Pending implements smr.Orderer.
func (b *Base) Pending(k protocols.RequestKey) *protocols.Request { return b.pending.Get(k) }

// Holds reports whether a request is in the queue. The caller uses the result to notify a client whose request did not
// fit into the queue.
func (b *Base) Holds(k protocols.RequestKey) bool { return b.pending.Get(k) != nil }

// Recheck implements smr.Orderer. It does nothing, because votes never wait for a request to arrive from its client.
func (*Base) Recheck() {}

// Backlog implements protocols.Queued.
func (b *Base) Backlog() int { return b.pending.Len() }

// EachPending calls f for every request that waits to be delivered.
func (b *Base) EachPending(f func(*protocols.Request)) {
	b.pending.Each(func(r *protocols.Request) bool {
		f(r)
		return true
	})
}

// Wanted reports whether a decision is needed, because a request is pending or another replica is waiting.
func (b *Base) Wanted() bool { return b.pending.Len() > 0 || b.peerWaiting }

// Urged reports whether another replica waits for a decision.
func (b *Base) Urged() bool { return b.peerWaiting }

// Take returns the oldest queued requests as the next batch, without removing them from the queue. It skips requests
// for which the callback underWay returns true. The batch is empty while [Base.Room] allows no requests.
func (b *Base) Take(underWay func(protocols.RequestKey) bool) (batch []protocols.Request) {
	if !b.Room(true) {
		return nil
	}
	size := 0
	b.pending.Each(func(r *protocols.Request) bool {
		switch k := r.Key(); {
		case underWay != nil && underWay(k):
		case b.shell.Done(k):
			b.pending.Remove(k)
		case len(batch) > 0 && size+requestSize(r) > b.BatchBytes:
			return false
		default:
			if batch == nil {
				batch = make([]protocols.Request, 0, min(b.pending.Len(), b.BatchMax))
			}
			batch, size = append(batch, *r), size+requestSize(r)
		}
		return len(batch) < b.BatchMax
	})
	return batch
}

func requestSize(r *protocols.Request) int { return len(r.Op) + len(r.Auth) }

// Plain reports whether all requests of a batch have the form in which clients send them: a client ID, an empty
// Request.Ident, and an authenticator of bounded size. Without this check, an oversized request could pass for a valid
// request with the same digest.
func (b *Base) Plain(batch []protocols.Request) bool {
	maxAuth := protocols.SignatureSize
	if b.Requests == MACs {
		maxAuth = max(maxAuth, b.N*protocols.MACSize)
	}
	for i := range batch {
		if len(batch[i].Ident) != 0 || len(batch[i].Auth) > maxAuth || !batch[i].Client.IsClient() {
			return false
		}
	}
	return true
}

// Fits reports whether a batch is well formed and within the size limits that Take applies.
func (b *Base) Fits(batch []protocols.Request) bool {
	size := 0
	for i := range batch {
		size += requestSize(&batch[i])
	}
	return b.Plain(batch) && (len(batch) <= 1 || len(batch) <= b.BatchMax && size <= b.BatchBytes)
}

// Authentic reports whether each request of a batch was issued by its client. Requests already received from their
// clients are not verified again.
func (b *Base) Authentic(batch []protocols.Request) bool { return b.allAuthentic(batch, false) }

// Admitted is like [Base.Authentic], but for a batch whose signatures the host has already verified on receipt.
func (b *Base) Admitted(batch []protocols.Request) bool { return b.allAuthentic(batch, true) }

func (b *Base) allAuthentic(batch []protocols.Request, admitted bool) bool {
	if b.Requests == Unchecked {
		return true
	}
	for i := range batch {
		if r := &batch[i]; (!admitted || !r.Signed) && !b.shell.Ready(r, false) && !b.isAuthentic(r) {
			return false
		}
	}
	return true
}

func (b *Base) isAuthentic(r *protocols.Request) bool {
	if b.Requests == Unchecked {
		return true
	}
	auth := b.Env.Auth()
	p := r.Part(auth, protocols.OuterPath(b.Env.Path()))
	return (r.Signed || b.Requests == MACs) && auth.VerifyPart(&p, int(b.Self), b.N)
}

// Expect announces a batch that will probably be decided, so that its execution can be prepared. The digest must be the
// same as in the later call to Decide.
func (b *Base) Expect(digest protocols.Digest, batch []protocols.Request) {
	if len(batch) > 0 {
		b.shell.Accepted(b.decided+b.Window, digest, batch)
	}
}

// BatchDigest hashes the requests of a batch without their authenticators. The batch must satisfy Plain. The digest of
// an empty batch is zero.
func BatchDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return batchDigest(h, batch, (*protocols.Request).Digest)
}

// KnownDigest is like [BatchDigest], but for requests that this replica has hashed before.
func KnownDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return batchDigest(h, batch, (*protocols.Request).Known)
}

// digestBuffers pools scratch buffers for the request digests of a batch. Decoders bound the number of requests.
var digestBuffers = sync.Pool{New: func() any { return new([]byte) }}

func batchDigest(h protocols.Hasher, batch []protocols.Request, of func(*protocols.Request, protocols.Hasher) protocols.Digest) protocols.Digest {
	if len(batch) == 0 {
		return protocols.Digest{}
	}
	buffer := digestBuffers.Get().(*[]byte)
	defer digestBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], len(batch)*protocols.DigestSize)
	all := *buffer
	for i := range batch {
		d := of(&batch[i], h)
		all = append(all, d[:]...)
	}
	return h.Digest(all)
}

// pruneOrdered drops the queued requests that no longer need ordering. Unless its argument is true, it stops at the
// first request that still needs ordering.
func (b *Base) pruneOrdered(all bool) {
	b.pending.Each(func(r *protocols.Request) bool {
		done := b.shell.Done(r.Key())
		if done {
			b.pending.Remove(r.Key())
		}
		return done || all
	})
}

// sendReminderIfDue broadcasts the oldest request once it has been at the head of the queue for half a round timeout,
// and repeats the broadcast with exponential backoff. An unsigned request is dropped instead, because its MACs may not
// verify at other replicas. The client then resends it with a signature.
func (b *Base) sendReminderIfDue() {
	b.pruneOrdered(false)
	r := b.pending.Oldest()
	switch {
	case r == nil:
		b.oldestRequest = protocols.RequestKey{}
	case r.Key() != b.oldestRequest:
		b.oldestRequest, b.oldestSince, b.reminderDelay = r.Key(), b.Env.Now(), b.Patience/2
	case b.Starved() < max(b.reminderDelay, roundTripsPerTimeout*b.roundTrip):
		// Wait longer. The delay grows with the round trip, because a broadcast is costly on a slow link.
	case b.Requests == MACs && !r.Signed:
		b.pending.Remove(b.oldestRequest)
	default:
		b.reminderDelay = b.Starved() + min(b.Starved(), b.MaxRoundTimeout())
		b.Env.Multicast(b.Replicas, &Reminder{Request: *r})
	}
}

// Starved returns how long the oldest request has been at the head of the queue. The head is sampled once per tick.
func (b *Base) Starved() time.Duration {
	if r := b.pending.Oldest(); r == nil || r.Key() != b.oldestRequest {
		return 0
	}
	return b.Env.Now().Sub(b.oldestSince)
}

// onReminder handles REMINDER.
func (b *Base) onReminder(r *protocols.Request) {
	if k := r.Key(); b.Plain([]protocols.Request{*r}) && b.pending.Get(k) == nil && !b.shell.Done(k) &&
		b.isAuthentic(r) {
		b.pending.Add(r, b.Env.Now())
	}
}
