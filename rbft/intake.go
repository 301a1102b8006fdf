// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// intakeBytes bounds the operations of the open requests, as option pending_max bounds their number.
	intakeBytes = 256 << 20
	// handedMax requests of other nodes find room where those of clients find none.
	handedMax = 16 * window
)

// onAccepted handles a request that the client itself has sent (step 2).
func (x *propagation) onAccepted(r *protocols.Request) {
	id := ident(r, x.env.Auth())
	q := x.get(id)
	switch {
	case x.done.has(r.Key()) || q != nil && q.executed > 0:
		x.onProbe(r.Key(), 0)
	case q != nil && q.body != nil: // remind asks for the missing copies
	case q == nil && (x.throttled || x.parked.Len() > 0 || x.linkBusy()):
		if !x.parked.Add(r, x.env.Now()) && x.parked.Get(r.Key()) == nil {
			x.refuse(r)
		}
		x.admitLater()
	default:
		x.admit(id, q, r)
	}
}

// admit propagates a request of a client, if there is room for it.
func (x *propagation) admit(id Ident, q *request, r *protocols.Request) {
	if q == nil && (x.open >= x.most || x.bytes >= intakeBytes || x.clients[r.Client] >= window) {
		x.refuse(r) // others hand it on if they have room
		return
	}
	x.verified(id, q, r)
}

// intakeTick is the period at which a node with many open requests samples its link.
func (x *propagation) intakeTick() time.Duration { return x.resend / 8 }

// linkBusy reports whether another PROPAGATE would only delay the votes behind it: the instances have enough to order,
// and the link has a backlog.
func (x *propagation) linkBusy() bool {
	if x.open < x.enough {
		return false
	}
	if now := x.env.Now(); now.Sub(x.sampled) >= x.intakeTick() {
		x.sampled, x.congested = now, congestion(x.env, x.cfg) >= x.intakeTick()
	}
	return x.congested
}

// admitParked admits parked requests until the instances have enough to order, and at most so many more.
func (x *propagation) admitParked(more int) {
	for !x.throttled && x.parked.Len() > 0 && (x.open < x.enough || more > 0 && !x.linkBusy()) {
		r := x.parked.Oldest()
		x.parked.Remove(r.Key())
		id := ident(r, x.env.Auth())
		if q := x.get(id); !x.done.has(r.Key()) && (q == nil || q.body == nil) { // not handed on by others meanwhile
			x.admit(id, q, r)
			more--
		}
	}
	x.admitLater()
}

// admitLater sets the timer for parked requests. They must not depend on the master's progress alone, or the backups
// could not show that they are faster.
func (x *propagation) admitLater() {
	if x.intake == 0 && x.parked.Len() > 0 && !x.throttled {
		x.intake = x.env.SetTimer(x.intakeTick(), timerIntake, 0)
	}
}

// refuse tells a client that the queue is full, so that it backs off.
func (x *propagation) refuse(r *protocols.Request) {
	x.env.Send(r.Client, &probe.Busy{Timestamp: r.Timestamp, Full: true})
}

// room reports whether the node takes another request that others hand on. Others may have taken
// it: there is much more room than for what clients send here.
func (x *propagation) room(client protocols.NodeID) bool {
	return x.open < 2*x.most+handedMax && x.bytes < 2*intakeBytes && x.clients[client] < 2*window
}

// onProbe handles PROBE. A node that holds a request propagates it and monitors the master for it, so another copy would
// change nothing, whether or not the master makes progress. The reply to an executed request is repeated, unless the
// first one is still queued.
func (x *propagation) onProbe(k protocols.RequestKey, round uint32) {
	held, executed := x.parked.Get(k) != nil, x.done.has(k)
	for q := x.requests[k]; q != nil; q = q.other {
		held = held || q.body != nil
		executed = executed || q.executed > 0 && !stillQueued(x.env, k.Client, q.sent)
	}
	if executed {
		x.env.Post(laneExecution, &repeat{k})
		return
	}
	x.env.Send(k.Client, &probe.Busy{Timestamp: k.Timestamp, Round: round, Held: held, Final: held, Stalled: !held})
}
