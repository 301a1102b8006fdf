// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// Timer durations, in multiples of the measured round trip. The round timeout is four times the retransmission period,
// as with the defaults of the options "round_timeout" and "resend".
const (
	roundTripsPerPeriod     = 2
	roundTripsPerTimeout    = 8
	minTimeoutCapRoundTrips = 3 // round_timeout_max never caps the timeout below this multiple
)

// roundTrips estimates how long a message and its answer take, queues included. See the package comment.
type roundTrips struct {
	probes    []probe       // by replica
	roundTrip time.Duration // the (f+1)th highest of the per-replica estimates

	// waitStartedAt is when the replica last decided a slot or stopped being idle.
	waitStartedAt protocols.Time
	idle          bool
	// longestWaitByTurn holds, for each recent leader turn, the longest time that a slot took to decide. It covers at
	// most n-f turns. slotsInLastTurn counts the slots decided so far in the latest turn.
	longestWaitByTurn []time.Duration
	slotsInLastTurn   int
}

// probe measures the round trip to one replica by timing STATUS queries. An answer does not identify its query, so a
// lost query would look like a long delay. The delay of the first answer is therefore used as a sample only once all
// queries have been answered.
type probe struct {
	estimate                  time.Duration
	firstQueryAt, lastQueryAt protocols.Time
	firstAnswerDelay          time.Duration
	sentCount, answeredCount  int
	retransmittedAt           protocols.Time // the time of the last retransmission to the replica
	reportedSlot              uint64         // the decided slot that the replica has been reporting since stuckSince
	stuckSince                protocols.Time
}

// RoundTrip returns a recent round-trip time to a correct replica, or 0 before the first measurement.
func (b *Base) RoundTrip() time.Duration { return b.roundTrip }

// Measured records a round trip to a replica. It raises the estimate for that replica, but never lowers it.
func (b *Base) Measured(to protocols.NodeID, trip time.Duration) {
	if p := &b.probes[to]; trip > p.estimate {
		if p.estimate = trip; trip > b.roundTrip {
			b.updateRoundTrip()
		}
	}
}

func (b *Base) updateRoundTrip() {
	all := make([]uint64, b.N)
	for i := range b.probes {
		all[i] = uint64(b.probes[i].estimate)
	}
	b.roundTrip = time.Duration(Reached(all, b.F+1))
}

// measureQueues takes the wait in each send queue as a lower bound of the round trip.
func (b *Base) measureQueues() {
	for _, to := range b.Replicas {
		if to != b.Self {
			b.Measured(to, protocols.QueueDelay(b.Env, to))
		}
	}
}

// tryStartProbe reports whether a STATUS may be sent to a replica, and if so counts it as sent. It returns false while
// the previous STATUS is still queued.
func (b *Base) tryStartProbe(to protocols.NodeID) bool {
	p, now := &b.probes[to], b.Env.Now()
	if p.sentCount > p.answeredCount && b.isStillQueued(to, p.lastQueryAt) {
		return false
	}
	if p.sentCount == 0 || p.answeredCount > 0 {
		p.firstQueryAt, p.sentCount, p.answeredCount = now, 0, 0
	}
	p.sentCount, p.lastQueryAt = p.sentCount+1, now
	return true
}

// recordProbeAnswer counts an answer to STATUS.
func (b *Base) recordProbeAnswer(from protocols.NodeID) {
	p := &b.probes[from]
	if p.answeredCount == p.sentCount {
		return
	}
	if p.answeredCount++; p.answeredCount == 1 {
		p.firstAnswerDelay = b.Env.Now().Sub(p.firstQueryAt)
	}
	if p.answeredCount == p.sentCount {
		b.Measured(from, p.firstAnswerDelay)
	}
}

// discardEstimate discards the round-trip estimate for a replica after an outage, because the length of an outage is
// unrelated to the link's latency.
func (b *Base) discardEstimate(peer protocols.NodeID) {
	if b.Member(peer) {
		b.probes[peer] = probe{}
		b.updateRoundTrip()
	}
}

// isStillQueued reports whether a message that was sent to a replica at the given time is still in the send queue.
func (b *Base) isStillQueued(to protocols.NodeID, sent protocols.Time) bool {
	delay := protocols.QueueDelay(b.Env, to)
	return delay > 0 && delay >= b.Env.Now().Sub(sent)
}

// recordSlotDuration records how long a decision took, and keeps the longest duration of each leader turn. After every
// n-f turns, it lowers the round-trip estimates towards the (f+1)th longest of these durations, by at most half. The f
// longest are ignored so that slow Byzantine leaders cannot keep the estimates high.
func (b *Base) recordSlotDuration() {
	now := b.Env.Now()
	if b.idle {
		b.waitStartedAt = now
	}
	if b.slotsInLastTurn == 0 {
		b.longestWaitByTurn = append(b.longestWaitByTurn, 0)
	}
	last := &b.longestWaitByTurn[len(b.longestWaitByTurn)-1]
	*last, b.waitStartedAt, b.slotsInLastTurn = max(*last, now.Sub(b.waitStartedAt)), now, (b.slotsInLastTurn+1)%b.TurnSlots
	if b.slotsInLastTurn > 0 || len(b.longestWaitByTurn) < b.N-b.F {
		return
	}
	slices.Sort(b.longestWaitByTurn)
	usual, before := b.longestWaitByTurn[max(len(b.longestWaitByTurn)-1-b.F, 0)], b.basePeriod()
	for i := range b.probes {
		p := &b.probes[i]
		p.estimate = min(p.estimate, max(usual, p.estimate/2))
	}
	b.longestWaitByTurn = b.longestWaitByTurn[:0]
	if b.updateRoundTrip(); b.basePeriod() < before {
		b.tickTimer.Stop(b.Env)
	}
}

// Slow reports whether the network is slow, which means that two round trips take longer than the option "resend".
func (b *Base) Slow() bool { return roundTripsPerPeriod*b.roundTrip > b.Resend }

// Working reports whether the next decision is taking long but has not timed out. Clients are then told to postpone
// their retransmissions. A retransmission goes to all replicas, so the request would be verified and disseminated n
// times instead of once.
//
// If Config.Relay is set, only the leader holds the requests, so the next leader needs the retransmissions. In that
// case the method returns true only on a slow network.
func (b *Base) Working() bool {
	waited := b.Env.Now().Sub(b.waitStartedAt)
	return !b.idle && (b.Slow() || !b.Relay && waited >= b.Resend) && waited < b.RoundTimeout(0)
}

// RoundTimeout returns the round timeout after the given number of doublings. The timeout starts at the option
// "round_timeout", or at a multiple of the round trip if that is longer. The timeout is fixed if round_timeout_max does
// not exceed round_timeout.
func (b *Base) RoundTimeout(doublings uint64) time.Duration {
	limit := b.MaxRoundTimeout()
	return backoff.Doubled(min(max(b.Patience, roundTripsPerTimeout*b.roundTrip), limit), uint(min(doublings, 64)), limit)
}

// MaxRoundTimeout returns the upper limit of RoundTimeout. Unless the timeout is fixed, the limit is at least a few
// round trips, because no round could succeed in less time.
func (b *Base) MaxRoundTimeout() time.Duration {
	if b.MaxPatience == b.Patience {
		return b.Patience
	}
	return max(b.MaxPatience, minTimeoutCapRoundTrips*b.roundTrip)
}

// Extend handles the expiry of a timer whose duration adapts to the round trip. If the duration has grown since the
// timer was set, Extend restarts the timer for the difference and returns true. Otherwise it stops the timer.
func (b *Base) Extend(t *Timer, kind uint32, duration func() time.Duration) bool {
	b.measureQueues()
	t.Stop(b.Env)
	grown := duration() - t.duration
	if grown > 0 {
		t.id, t.duration = b.Env.SetTimer(grown, kind, 0), t.duration+grown
	}
	return grown > 0
}

// isProbablyInFlight reports whether the messages that a peer lacks are probably still in transit, so that
// retransmitting them would be wasteful. On a slow network this is assumed until the peer has reported the same decided
// slot for at least one round trip to that peer.
//
// Every replica could send missing decisions, so the replicas take turns. The replica with the next ID after the peer
// sends first, and the following replicas send only if the peer is still behind.
func (b *Base) isProbablyInFlight(to protocols.NodeID, s *Status) bool {
	p, now := &b.probes[to], b.Env.Now()
	if p.stuckSince == 0 || p.reportedSlot != s.Decided {
		p.reportedSlot, p.stuckSince = s.Decided, now
	}
	far := max(s.Decided, b.decided)-min(s.Decided, b.decided) > uint64(max(Burst, 2*b.TurnSlots))
	if s.Learns || far && (!b.Slow() || s.Decided > b.decided) {
		return b.isStillQueued(to, p.retransmittedAt)
	}
	trips := 1
	// The peer is behind. Allow two round trips for each decision that another replica may be sending to it.
	if s.Decided < b.decided {
		turns := min((int(b.Self-to)+b.N-1)%b.N, b.F+1)
		if p.retransmittedAt >= p.stuckSince {
			turns++
		} else if far && turns == 0 {
			return false
		}
		trips += 2 * turns * int(min(b.decided-s.Decided, Burst))
	}
	return protocols.QueueDelay(b.Env, to) >= b.Resend/8 ||
		b.Slow() && now.Sub(max(p.stuckSince, p.retransmittedAt)) < time.Duration(trips)*max(b.roundTrip, p.estimate)
}
