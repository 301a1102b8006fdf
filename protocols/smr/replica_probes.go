// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// requestHolder is implemented by an Orderer whose Pending leaves out the requests that it has proposed.
type requestHolder interface {
	// Holds reports whether a request waits to be ordered, proposed or not.
	Holds(k protocols.RequestKey) bool
}

// progressWatcher is implemented by an Orderer that suspects its leader after a time without progress.
type progressWatcher interface {
	// ProgressTimeout returns how long the orderer waits for progress before it suspects its leader.
	ProgressTimeout() time.Duration
}

// activityReporter is implemented by an Orderer that can distinguish a long round from a stall.
type activityReporter interface {
	// Working reports whether a slow decision is in progress and not yet overdue.
	Working() bool
}

// holdsRequest reports whether this replica has a request that is not executed yet.
func (x *Replica) holdsRequest(k protocols.RequestKey) bool {
	if h, ok := x.orderer.(requestHolder); ok && h.Holds(k) {
		return true
	}
	return x.orderer.Pending(k) != nil || x.queue.requestCounts[k] > 0
}

// isSoleProposer reports whether this replica is the primary of a protocol in which only the primary proposes.
func (x *Replica) isSoleProposer() bool { return !x.opt.NoRelay && x.orderer.Primary() == x.env.Self() }

// rejectedAsFull reports whether the orderer dropped a request that was just submitted. It always returns false unless
// the orderer is a requestHolder.
func (x *Replica) rejectedAsFull(k protocols.RequestKey) bool {
	_, known := x.orderer.(requestHolder)
	return known && (x.opt.NoRelay || x.isSoleProposer()) && !x.holdsRequest(k) && !x.Done(k)
}

// Starved reports whether a request that has waited so long is being ignored: the wait has reached the option
// client_timeout_max, and is much longer than the waits of the requests that are being executed.
func (x *Replica) Starved(waited time.Duration) bool { return x.progress.Starved(waited) }

// onProbe handles PROBE. If the request is executed, it resends the reply. Otherwise it sends BUSY, which reports
// whether the replica is making progress.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	_, _, done := x.exec.Lookup(k)
	// Resend the reply only if the send queue to the client is empty. Otherwise the first reply may still be in it.
	if done && protocols.QueueDelay(x.env, client) == 0 {
		x.Repeat(k)
		return
	}
	if x.epochEnded && !done {
		x.reconfig.Late(client)
		return
	}
	timeout := time.Duration(math.MaxInt64)
	if w, ok := x.orderer.(progressWatcher); ok {
		timeout = w.ProgressTimeout()
	}
	r, held := x.orderer.Pending(k), x.holdsRequest(k)
	final := held && (r == nil || r.Signed || x.opt.Trusting)
	b := &probe.Busy{
		Timestamp: m.Timestamp, Round: m.Round, Held: done || held, Leads: x.isSoleProposer(), Final: final,
		Stalled: x.progress.OnProbe(x.env.Now(), client, m, timeout),
	}
	if w, ok := x.orderer.(activityReporter); ok && w.Working() {
		// Do not report a stall while a slow decision is in progress. Even if that decision never completes, the client
		// will retransmit, because it defers retransmission only for a bounded time.
		b.Stalled = false
	}
	if !x.opt.NoRelay { // otherwise there is no single leader to invite the request later
		x.busyBudget.Limit(client, m, b, x.progress.ClientMax)
	}
	x.env.Send(client, b)
}

// noteServed records the execution of a new request for the answers to probes.
func (x *Replica) noteServed(r *protocols.Request) {
	x.progress.Served(x.env.Now(), r.Key(), len(r.Op))
	if x.isSoleProposer() {
		x.busyBudget.Invite(x.env, func(k protocols.RequestKey) bool { return x.holdsRequest(k) || x.Done(k) })
	} else {
		x.busyBudget.Reset()
	}
}
