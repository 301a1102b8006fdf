// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// Multiples of the round trip. The first two are the ratio of the defaults of options resend and round_timeout.
const (
	periodTrips   = 2
	timeoutTrips  = 8
	minTimeoutCap = 3 // round_timeout_max bounds the timeout only above this multiple
)

// roundTrips estimates how long a message and its answer take, queues included. See the package comment.
type roundTrips struct {
	probes []probe       // by replica
	trip   time.Duration // the (f+1)th highest of their estimates

	// began is when the replica last decided a slot or stopped being idle.
	began protocols.Time
	idle  bool
	// turns holds the longest wait for a slot in each recent leader's turn, for at most n-f turns. counted is the number
	// of slots in the last turn so far.
	turns   []time.Duration
	counted int
}

// probe times the STATUS messages to one replica. An answer does not identify its query, so the time until the first
// answer counts only once all queries are answered. Otherwise message loss would be mistaken for delay.
type probe struct {
	estimate        time.Duration
	firstAt, lastAt protocols.Time
	first           time.Duration
	sent, answered  int
	helpedAt        protocols.Time // the time of the last retransmission to the replica
	stuckAt         uint64         // the decided slot that it last reported, and since when
	stuckSince      protocols.Time
}

// RoundTrip returns a recent round-trip time to a correct replica, or 0 before the first measurement.
func (b *Base) RoundTrip() time.Duration { return b.trip }

// Measured raises the estimate of the round trip to a replica.
func (b *Base) Measured(to protocols.NodeID, trip time.Duration) {
	if p := &b.probes[to]; trip > p.estimate {
		if p.estimate = trip; trip > b.trip {
			b.updateRoundTrip()
		}
	}
}

func (b *Base) updateRoundTrip() {
	all := make([]uint64, b.N)
	for i := range b.probes {
		all[i] = uint64(b.probes[i].estimate)
	}
	b.trip = time.Duration(Reached(all, b.F+1))
}

// measureQueues takes the wait in each send queue as a lower bound of the round trip.
func (b *Base) measureQueues() {
	for _, to := range b.Replicas {
		if to != b.Self {
			b.Measured(to, protocols.QueueDelay(b.Env, to))
		}
	}
}

// mayProbe reports whether a STATUS may be sent to a replica, and if so counts it as sent. It returns false while the
// previous STATUS is still queued.
func (b *Base) mayProbe(to protocols.NodeID) bool {
	p, now := &b.probes[to], b.Env.Now()
	if p.sent > p.answered && b.queued(to, p.lastAt) {
		return false
	}
	if p.sent == 0 || p.answered > 0 {
		p.firstAt, p.sent, p.answered = now, 0, 0
	}
	p.sent, p.lastAt = p.sent+1, now
	return true
}

// probeAnswered counts an answer to STATUS.
func (b *Base) probeAnswered(from protocols.NodeID) {
	p := &b.probes[from]
	if p.answered == p.sent {
		return
	}
	if p.answered++; p.answered == 1 {
		p.first = b.Env.Now().Sub(p.firstAt)
	}
	if p.answered == p.sent {
		b.Measured(from, p.first)
	}
}

// probeLost discards the estimate for a replica after an outage, whose length says nothing about the link.
func (b *Base) probeLost(peer protocols.NodeID) {
	if b.Member(peer) {
		b.probes[peer] = probe{}
		b.updateRoundTrip()
	}
}

// queued reports whether a message that was sent to a replica at the given time is still in the send queue.
func (b *Base) queued(to protocols.NodeID, sent protocols.Time) bool {
	delay := protocols.QueueDelay(b.Env, to)
	return delay > 0 && delay >= b.Env.Now().Sub(sent)
}

// recordSlotDuration records how long a decision took. Every n-f turns it lowers the round-trip estimates towards the
// (f+1)th longest turn, by at most half. Byzantine leaders had at most f of these turns, so they cannot keep the
// estimates high.
func (b *Base) recordSlotDuration() {
	now := b.Env.Now()
	if b.idle {
		b.began = now
	}
	if b.counted == 0 {
		b.turns = append(b.turns, 0)
	}
	last := &b.turns[len(b.turns)-1]
	*last, b.began, b.counted = max(*last, now.Sub(b.began)), now, (b.counted+1)%b.TurnSlots
	if b.counted > 0 || len(b.turns) < b.N-b.F {
		return
	}
	slices.Sort(b.turns)
	usual, before := b.turns[max(len(b.turns)-1-b.F, 0)], b.basePeriod()
	for i := range b.probes {
		p := &b.probes[i]
		p.estimate = min(p.estimate, max(usual, p.estimate/2))
	}
	b.turns = b.turns[:0]
	if b.updateRoundTrip(); b.basePeriod() < before {
		b.tick.Stop(b.Env)
	}
}

// Slow reports whether the round trip is too long for option resend.
func (b *Base) Slow() bool { return periodTrips*b.trip > b.Resend }

// Working reports whether a decision is slow but not overdue. The shell then tells clients to wait: if a request
// normally goes to one replica, a retransmission to all replicas would have it verified and disseminated n times. If
// only the leader holds the requests (Relay), the next leader needs the retransmissions, so they are postponed only on
// a slow network.
func (b *Base) Working() bool {
	waited := b.Env.Now().Sub(b.began)
	return !b.idle && (b.Slow() || !b.Relay && waited >= b.Resend) && waited < b.RoundTimeout(0)
}

// RoundTimeout returns the round timeout after the given number of doublings. It starts at option round_timeout, or at
// a multiple of the round trip if that is longer. The timeout is fixed if round_timeout_max does not exceed
// round_timeout.
func (b *Base) RoundTimeout(doublings uint64) time.Duration {
	limit := b.MaxRoundTimeout()
	return backoff.Doubled(min(max(b.Patience, timeoutTrips*b.trip), limit), uint(min(doublings, 64)), limit)
}

// MaxRoundTimeout returns the bound of RoundTimeout. No round could succeed within less than a few round trips.
func (b *Base) MaxRoundTimeout() time.Duration {
	if b.MaxPatience == b.Patience {
		return b.Patience
	}
	return max(b.MaxPatience, minTimeoutCap*b.trip)
}

// Extend handles the expiry of a timer whose duration follows the round trip. If the duration has grown since the timer
// was set, Extend sets the timer for the rest and returns true. Otherwise it stops the timer.
func (b *Base) Extend(t *Timer, kind uint32, duration func() time.Duration) bool {
	b.measureQueues()
	t.Stop(b.Env)
	grown := duration() - t.duration
	if grown > 0 {
		t.id, t.duration = b.Env.SetTimer(grown, kind, 0), t.duration+grown
	}
	return grown > 0
}

// inFlight reports whether the messages that a STATUS asks for are probably still on their way to its sender. On a slow
// network that is assumed until the sender has reported the same slot for a round trip, which may be longer for this
// sender than for the others. Every replica has the decisions, so the sender's successor sends them first, and the next
// replicas only if that has not helped.
func (b *Base) inFlight(to protocols.NodeID, s *Status) bool {
	p, now := &b.probes[to], b.Env.Now()
	if p.stuckSince == 0 || p.stuckAt != s.Decided {
		p.stuckAt, p.stuckSince = s.Decided, now
	}
	far := max(s.Decided, b.decided)-min(s.Decided, b.decided) > uint64(max(Burst, 2*b.TurnSlots))
	if s.Learns || far && (!b.Slow() || s.Decided > b.decided) {
		return b.queued(to, p.helpedAt)
	}
	trips := 1
	if s.Decided < b.decided { // each decision of an answer may take two round trips
		turns := min((int(b.Self-to)+b.N-1)%b.N, b.F+1)
		if p.helpedAt >= p.stuckSince {
			turns++
		} else if far && turns == 0 {
			return false
		}
		trips += 2 * turns * int(min(b.decided-s.Decided, Burst))
	}
	return protocols.QueueDelay(b.Env, to) >= b.Resend/8 ||
		b.Slow() && now.Sub(max(p.stuckSince, p.helpedAt)) < time.Duration(trips)*max(b.trip, p.estimate)
}
