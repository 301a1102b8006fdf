// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// maxOpenBytes bounds the total size of the open requests' operations. Option pending_max bounds their number.
	maxOpenBytes = 256 << 20
	// extraCapacityForPeerRequests is extra capacity, in requests, that only requests propagated by other nodes may
	// use.
	extraCapacityForPeerRequests = 16 * clientWindow
)

// intakeState is the admission control for requests that come directly from clients.
//
// Invariant: the timer runs whenever requests are parked and the intake is not throttled.
type intakeState struct {
	maxOpenRequests    int // option pending_max
	targetOpenRequests int // twice the number of requests that an instance can order concurrently
	// throttled is set while execution lags behind ordering.
	throttled      bool
	parkedRequests *smr.Pending // requests that arrived while the intake was throttled or the link was busy
	congested      bool         // the link had a backlog at sampledAt
	sampledAt      protocols.Time
	timer          protocols.TimerID
	busyBudget     probe.Budget
}

// onRequest handles a request that the client itself has sent (step 2).
func (x *propagation) onRequest(r *protocols.Request) {
	id := ident(r, x.env.Auth())
	q := x.pool.get(id)
	switch {
	case x.pool.executedRequests.has(r.Key()):
		x.onProbe(r.Key(), 0)
	case q != nil && q.body != nil:
		// This node has already propagated the request. resendHave recovers from any lost PROPAGATE messages.
	case q == nil && (x.intake.throttled || x.intake.parkedRequests.Len() > 0 || x.linkBusy()):
		if !x.intake.parkedRequests.Add(r, x.env.Now()) && x.intake.parkedRequests.Get(r.Key()) == nil {
			x.intake.busyBudget.Refuse(x.env, r)
		}
		x.armAdmissionTimer()
	default:
		x.admit(id, q, r)
	}
}

// admit propagates a client's request, or refuses it if the node is full.
func (x *propagation) admit(id Ident, q *poolEntry, r *protocols.Request) {
	if q == nil && x.isFullFor(r.Client) {
		x.pruneSuperseded()
	}
	if q == nil && x.isFullFor(r.Client) {
		// The request is not necessarily lost: other nodes with spare capacity still propagate it.
		x.intake.busyBudget.Refuse(x.env, r)
		return
	}
	x.storeVerifiedRequest(id, q, r)
}

// isFullFor reports whether the node must refuse a new request that comes directly from the client.
func (x *propagation) isFullFor(client protocols.NodeID) bool {
	return x.pool.openCount >= x.intake.maxOpenRequests || x.pool.openBytes >= maxOpenBytes ||
		x.pool.openByClient[client] >= clientWindow
}

// intakeInterval returns the interval at which a loaded node measures its send queues and admits parked requests.
func (x *propagation) intakeInterval() time.Duration { return x.resendInterval / 8 }

// linkBusy reports whether the instances' pipelines are full and the link has a backlog. Another PROPAGATE would then
// only delay the votes that are queued after it.
func (x *propagation) linkBusy() bool {
	if x.pool.openCount < x.intake.targetOpenRequests {
		return false
	}
	if now := x.env.Now(); now.Sub(x.intake.sampledAt) >= x.intakeInterval() {
		x.intake.sampledAt, x.intake.congested = now, sendQueueDelay(x.env, x.cfg) >= x.intakeInterval()
	}
	return x.intake.congested
}

// admitParked admits parked client requests, oldest first. It admits enough to fill the instances' pipelines. If that
// takes fewer than quota requests and the link has spare capacity, it admits more, up to quota in total.
func (x *propagation) admitParked(quota int) {
	for !x.intake.throttled && x.intake.parkedRequests.Len() > 0 &&
		(x.pool.openCount < x.intake.targetOpenRequests || quota > 0 && !x.linkBusy()) {
		r := x.intake.parkedRequests.Oldest()
		x.intake.parkedRequests.Remove(r.Key())
		id := ident(r, x.env.Auth())
		if q := x.pool.get(id); !x.pool.executedRequests.has(r.Key()) && (q == nil || q.body == nil) {
			// Admit the request only if it is still new. A peer may have propagated it while it was parked.
			x.admit(id, q, r)
			quota--
		}
	}
	x.armAdmissionTimer()
}

// armAdmissionTimer sets the timer that admits parked client requests. Without the timer, a request would be admitted
// only when the master completes another one. A slow master would then slow the backups too, and go undetected.
func (x *propagation) armAdmissionTimer() {
	if x.intake.timer == 0 && x.intake.parkedRequests.Len() > 0 && !x.intake.throttled {
		x.intake.timer = x.env.SetTimer(x.intakeInterval(), timerIntake, 0)
	}
}

// hasCapacity reports whether the node can store another of the client's requests that a peer has propagated. The
// limits are much higher than for direct requests, because other nodes may already have admitted the request.
func (x *propagation) hasCapacity(client protocols.NodeID) bool {
	return x.pool.openCount < 2*x.intake.maxOpenRequests+extraCapacityForPeerRequests &&
		x.pool.openBytes < 2*maxOpenBytes &&
		x.pool.openByClient[client] < 2*clientWindow
}

// onProbe handles PROBE, with which a client asks about an open request.
//
// If the request was executed, the node sends the reply again, unless the first reply is still in the send queue. If
// the node holds the request, it answers that no retransmission is needed. This is true even if the master has stalled,
// because the node itself propagates the request and checks that the master orders it.
func (x *propagation) onProbe(k protocols.RequestKey, round uint32) {
	held, executed := x.intake.parkedRequests.Get(k) != nil, x.pool.doneRequests.has(k)
	for q := x.pool.entries[k]; q != nil; q = q.next {
		held = held || q.body != nil
		executed = executed || q.executedSlot > 0 && !stillQueued(x.env, k.Client, q.sentAt)
	}
	if executed {
		x.env.Post(laneExecution, &resendReplyPost{k})
		return
	}
	x.env.Send(k.Client, &probe.Busy{Timestamp: k.Timestamp, Round: round, Held: held, Final: held, Stalled: !held})
}

// backpressure is the part of the monitor that pauses the intake of client requests while execution lags. Slow
// operations then slow all instances equally. Otherwise they would slow only the master, whose checkpoints need the
// application state.
//
// Invariant: throttled is set exactly while orderedSlot exceeds executedSlot by more than maxLagSlots.
type backpressure struct {
	orderedSlot, executedSlot uint64
	maxLagSlots               uint64
	throttled                 bool
}

// update stops the intake while too many ordered slots wait to be executed.
func (b *backpressure) update(env protocols.Env) {
	if on := b.orderedSlot > b.executedSlot+b.maxLagSlots; on != b.throttled {
		b.throttled = on
		env.Post(lanePropagation, &throttlePost{on})
	}
}
