// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism the pool holds room for bytes that are written before they are read

package slots

import (
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// queue has the requests that are not decided.
type queue struct {
	pending *smr.Pending
	// The oldest one at the last tick, since when it has been that, and after how long it is shown to the others next.
	oldest protocols.RequestKey
	since  protocols.Time
	due    time.Duration
}

// Submit implements smr.Orderer.
func (b *Base) Submit(r *protocols.Request) {
	if (r.Signed || b.Requests != Signed) && b.Plain([]protocols.Request{*r}) && b.pending.Add(r, b.Env.Now()) {
		b.Step()
	}
}

// Pending implements smr.Orderer.
func (b *Base) Pending(k protocols.RequestKey) *protocols.Request { return b.pending.Get(k) }

// Holds reports whether a request waits to be decided, so that the shell can tell a client that the queue is full.
func (b *Base) Holds(k protocols.RequestKey) bool { return b.pending.Get(k) != nil }

// Recheck implements smr.Orderer. No vote waits for a request to come from its client.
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

// Wanted reports whether a decision is wanted: a request waits, or another replica does.
func (b *Base) Wanted() bool { return b.pending.Len() > 0 || b.urged }

// Urged reports whether another replica waits for a decision.
func (b *Base) Urged() bool { return b.urged }

// Take returns the next batch: the oldest requests but those that are under way. They stay in the queue. It is empty while there is no room.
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
		case len(batch) > 0 && size+weight(r) > b.BatchBytes:
			return false
		default:
			if batch == nil {
				batch = make([]protocols.Request, 0, min(b.pending.Len(), b.BatchMax))
			}
			batch, size = append(batch, *r), size+weight(r)
		}
		return len(batch) < b.BatchMax
	})
	return batch
}

func weight(r *protocols.Request) int { return len(r.Op) + len(r.Auth) }

// Plain reports whether all requests of a batch have the form in which clients send them. Others may have the digest of one that has, and any size.
func (b *Base) Plain(batch []protocols.Request) bool {
	most := protocols.SignatureSize
	if b.Requests == MACs {
		most = max(most, b.N*protocols.MACSize)
	}
	for i := range batch {
		if len(batch[i].Ident) != 0 || len(batch[i].Auth) > most || !batch[i].Client.IsClient() {
			return false
		}
	}
	return true
}

// Fits reports whether a batch is one that Take may return.
func (b *Base) Fits(batch []protocols.Request) bool {
	size := 0
	for i := range batch {
		size += weight(&batch[i])
	}
	return b.Plain(batch) && (len(batch) <= 1 || len(batch) <= b.BatchMax && size <= b.BatchBytes)
}

// Authentic reports whether the clients of a batch have asked for it. Requests that came from them before are not checked again.
func (b *Base) Authentic(batch []protocols.Request) bool { return b.allAuthentic(batch, false) }

// Admitted is Authentic for a batch whose signed requests have passed admission.
func (b *Base) Admitted(batch []protocols.Request) bool { return b.allAuthentic(batch, true) }

func (b *Base) allAuthentic(batch []protocols.Request, admitted bool) bool {
	if b.Requests == Unchecked {
		return true
	}
	for i := range batch {
		if r := &batch[i]; (!admitted || !r.Signed) && !b.shell.Ready(r, false) && !b.authentic(r) {
			return false
		}
	}
	return true
}

func (b *Base) authentic(r *protocols.Request) bool {
	if b.Requests == Unchecked {
		return true
	}
	auth := b.Env.Auth()
	p := r.Part(auth, protocols.OuterPath(b.Env.Path()))
	return (r.Signed || b.Requests == MACs) && auth.VerifyPart(&p, int(b.Self), b.N)
}

// Expect tells the shell of a batch that will probably be decided, with the digest that Decide will get.
func (b *Base) Expect(digest protocols.Digest, batch []protocols.Request) {
	if len(batch) > 0 {
		b.shell.Accepted(b.decided+b.Window, digest, batch)
	}
}

// BatchDigest covers the requests of a batch that is Plain, and not their authenticators. It is zero for an empty one.
func BatchDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return batchDigest(h, batch, (*protocols.Request).Digest)
}

// KnownDigest is BatchDigest for requests that this replica has hashed before.
func KnownDigest(h protocols.Hasher, batch []protocols.Request) protocols.Digest {
	return batchDigest(h, batch, (*protocols.Request).Known)
}

// spare is room for the digests of a batch; decoders bound their number.
var spare = sync.Pool{New: func() any { return new([]byte) }}

func batchDigest(h protocols.Hasher, batch []protocols.Request, of func(*protocols.Request, protocols.Hasher) protocols.Digest) protocols.Digest {
	if len(batch) == 0 {
		return protocols.Digest{}
	}
	room := spare.Get().(*[]byte)
	defer spare.Put(room)
	*room = slices.Grow((*room)[:0], len(batch)*protocols.DigestSize)
	all := *room
	for i := range batch {
		d := of(&batch[i], h)
		all = append(all, d[:]...)
	}
	return h.Digest(all)
}

// forgetDone drops the requests that need no ordering any more.
func (b *Base) forgetDone(all bool) {
	b.pending.Each(func(r *protocols.Request) bool {
		done := b.shell.Done(r.Key())
		if done {
			b.pending.Remove(r.Key())
		}
		return done || all
	})
}

// remind shows the others a request that has been the oldest one for half of a time-out, and again after waits that double. One that only
// this replica may find authentic is dropped instead; its client sends it again, signed.
func (b *Base) remind() {
	b.forgetDone(false)
	r := b.pending.Oldest()
	switch {
	case r == nil:
		b.oldest = protocols.RequestKey{}
	case r.Key() != b.oldest:
		b.oldest, b.since, b.due = r.Key(), b.Env.Now(), b.Patience/2
	case b.Starved() < max(b.due, timeoutTrips*b.trip): // on a slow link a copy for each replica is costly
	case b.Requests == MACs && !r.Signed:
		b.pending.Remove(b.oldest)
	default:
		b.due = b.Starved() + min(b.Starved(), b.MaxRoundTimeout())
		b.Env.Multicast(b.Replicas, &Reminder{Request: *r})
	}
}

// Starved returns for how long one request has been the oldest, as of the last ticks.
func (b *Base) Starved() time.Duration {
	if r := b.pending.Oldest(); r == nil || r.Key() != b.oldest {
		return 0
	}
	return b.Env.Now().Sub(b.since)
}

// onReminder handles REMINDER.
func (b *Base) onReminder(r *protocols.Request) {
	if k := r.Key(); b.Plain([]protocols.Request{*r}) && b.pending.Get(k) == nil && !b.shell.Done(k) && b.authentic(r) {
		b.pending.Add(r, b.Env.Now())
	}
}
