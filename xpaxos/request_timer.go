// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"container/list"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// ticksPerTimeout is how many times per timer_req a replica checks its waiting requests.
	ticksPerTimeout = 4
	// A request that has waited slowPrimaryFactor times timer_req ends the view if the primary is slow. After
	// maxWaitFactor times timer_req, it ends the view in any case.
	slowPrimaryFactor, maxWaitFactor = 3, 48
	// maxGracePeriodFactor bounds, in multiples of timer_req, how much longer a replica waits because of its own
	// queues.
	maxGracePeriodFactor = 8
)

// requestTimer implements timer_req for all re-sent requests with a single host timer.
//
// Invariant: a request is in waitingRequests exactly if its timerElem is set. The body of such a request is always
// stored.
type requestTimer struct {
	waitingRequests list.List // holds *resentRequest values, longest wait first
	timer           protocols.TimerID
	deadline        protocols.Time // when the timer should fire
	// lateness is the accumulated delay between the timer's deadlines and the times at which it fired. It decays while
	// the view makes progress.
	lateness time.Duration
	// refusedRequests holds the requests that did not fit into the primary's queue, oldest first.
	refusedRequests []*resentRequest
}

// relayState records whether a follower has offered or forwarded a request to the primary.
type relayState uint8

const (
	relayNone relayState = iota
	relayOffered
	relayForwarded
)

// startRequestTimer starts timer_req for a request, or restarts it.
func (x *Replica) startRequestTimer(q *resentRequest) {
	w := &x.requestTimer
	q.waitingSince = x.env.Now()
	if q.timerElem != nil {
		w.waitingRequests.MoveToBack(q.timerElem)
		return
	}
	q.timerElem, q.relay = w.waitingRequests.PushBack(q), relayNone
	if w.timer == 0 {
		w.lateness = 0
		x.armRequestTimer(x.timeoutFor(q) / ticksPerTimeout)
	}
}

func (x *Replica) armRequestTimer(d time.Duration) {
	x.requestTimer.timer, x.requestTimer.deadline = x.env.SetTimer(d, timerRequest, 0), x.env.Now().Add(d)
}

// onEcho handles ECHO, and restarts the timer if it was set for a slower network.
func (x *Replica) onEcho(from protocols.NodeID, m *probe.Echo) {
	if x.timing.roundTripMeter.OnEcho(from, m) && x.requestTimer.timer != 0 {
		x.env.CancelTimer(x.requestTimer.timer)
		x.armRequestTimer(0)
	}
}

// stopAll stops timer_req for all requests, so that each view gets a full timeout to serve them.
func (t *requestTimer) stopAll() {
	for l := &t.waitingRequests; l.Len() > 0; {
		t.stop(l.Front().Value.(*resentRequest))
	}
}

func (t *requestTimer) stop(q *resentRequest) {
	if q.timerElem != nil {
		t.waitingRequests.Remove(q.timerElem)
		q.timerElem = nil
	}
}

// gracePeriod returns how much longer to wait before suspecting the view, because this replica's own queues explain the
// stall.
//
// If its timer fires late, the replica is busy verifying a burst of requests. So are the other active replicas, which
// delays their PREPAREs and COMMITs. At the primary, the delay of the send queues is added, because followers cannot
// answer a PREPARE that is still queued.
func (x *Replica) gracePeriod(timeout time.Duration) time.Duration {
	d := 2 * x.requestTimer.lateness
	if x.isPrimary() {
		d += backoff.Congestion(x.env, x.group.Followers, 0, timeout/8)
	}
	return min(d, maxGracePeriodFactor*timeout)
}

// oldestWaiting returns the request that has waited longest, or nil. It drops requests that the view cannot serve.
func (x *Replica) oldestWaiting() *resentRequest {
	for e := x.requestTimer.waitingRequests.Front(); e != nil; e = x.requestTimer.waitingRequests.Front() {
		q := e.Value.(*resentRequest)
		if _, cached, done := x.exec.Lookup(q.request.Key()); done && !cached { // a later request superseded it
			x.dropResentRequest(q)
		} else if x.deferToNextEpoch(q.request) {
			x.requestTimer.stop(q)
		} else {
			return q
		}
	}
	return nil
}

// onRequestTimeout ends the view if the oldest re-sent request has waited for timer_req and a long queue does not
// explain the wait: no request was executed meanwhile, later requests overtook it, or the primary is slow.
func (x *Replica) onRequestTimeout() {
	w := &x.requestTimer
	w.timer = 0
	if x.timing.progressAt > w.deadline.Add(-x.requestTimeout()/ticksPerTimeout) {
		w.lateness -= w.lateness / 8
	}
	w.lateness += x.env.Now().Sub(w.deadline)
	q := x.oldestWaiting()
	if q == nil {
		return
	}
	x.timing.roundTripMeter.NoteRequest(len(q.request.Op))
	x.timing.roundTripMeter.Measure()
	now, timeout := x.env.Now(), x.timeoutFor(q)
	waited, grace := now.Sub(q.waitingSince), x.gracePeriod(timeout)
	overdue := min(waited, now.Sub(x.timing.progressAt)) - grace
	if x.hasAbsentMember(x.unresponsive) {
		// An active replica does not answer pings and has probably crashed. Count the timeout from the last progress,
		// even if that was before the RE-SEND arrived. The view still gets one timer tick to serve the request.
		overdue = min(waited+timeout-timeout/ticksPerTimeout, now.Sub(x.timing.progressAt)) - grace
	}
	if x.timing.progress.Overtaken(now, waited) || x.timing.progress.Starved(now.Sub(q.receivedAt)) {
		overdue = waited
	}
	slow := waited >= slowPrimaryFactor*timeout && x.timing.progress.Slow(now, timeout+grace, x.opt.batchMax)
	if overdue >= timeout || slow || waited >= maxWaitFactor*timeout {
		x.suspect("a request took too long", q.client)
		return
	}
	x.sendOffers()
	if overdue >= timeout/2 {
		// Forward the whole request before suspecting the primary. The OFFER may have been lost, and a primary of an
		// older release gets no OFFERs.
		x.forward(q)
	}
	x.armRequestTimer(min(timeout/ticksPerTimeout, timeout-overdue))
}

// sendOffers sends the primary the keys of the waiting requests that this follower has not offered yet. The primary
// normally has the bodies from the clients, and would have to verify t more copies if each follower forwarded them.
func (x *Replica) sendOffers() {
	if x.isPrimary() {
		return
	}
	var keys []probe.Key
	for e := x.requestTimer.waitingRequests.Front(); e != nil; e = e.Next() {
		if q := e.Value.(*resentRequest); q.relay == relayNone && !x.isExecuted(q.request.Key()) {
			q.relay, keys = relayOffered, append(keys, probe.Key(q.request.Key()))
		}
	}
	for some := range slices.Chunk(keys, probe.MaxKeys) {
		x.send(x.group.Primary, &probe.Offer{Keys: some})
	}
}

// forward sends a request to the primary, once per view, and reports whether it did.
func (x *Replica) forward(q *resentRequest) bool {
	if q.relay == relayForwarded || x.isPrimary() || x.isExecuted(q.request.Key()) {
		return false
	}
	q.relay = relayForwarded
	x.send(x.group.Primary, q.request)
	return true
}

// onOffer handles OFFER and WANT. The primary answers OFFER with a WANT for the requests that it lacks, and the
// follower answers WANT by forwarding them.
func (x *Replica) onOffer(from protocols.NodeID, m *probe.Offer) {
	switch {
	case !m.Want && x.isPrimary() && x.group.Has(from):
		var keys []probe.Key
		for _, key := range m.Keys {
			if k := protocols.RequestKey(key); !x.normal.contains(k) && !x.isExecuted(k) {
				keys = append(keys, key)
			}
		}
		if len(keys) > 0 {
			x.send(from, &probe.Offer{Want: true, Keys: keys})
		}
	case m.Want && x.active() && from == x.group.Primary:
		for _, k := range m.Keys {
			if q := x.resends.byClient[k.Client]; q != nil && q.timerElem != nil && q.timestamp == k.Timestamp &&
				x.forward(q) {
				x.startRequestTimer(q) // restart the wait: the request joins the primary's queue only now
			}
		}
	}
}

// enqueueResentRequest queues a re-sent request at the primary. If the queue is full, the request gets the next free
// place, because the view would end if newer requests overtook it.
func (x *Replica) enqueueResentRequest(q *resentRequest) {
	k := q.request.Key()
	x.submit(q.request)
	if !q.awaitsQueueSpace && !x.normal.contains(k) && !x.isExecuted(k) &&
		len(x.requestTimer.refusedRequests) < maxResends {
		q.awaitsQueueSpace, x.requestTimer.refusedRequests = true, append(x.requestTimer.refusedRequests, q)
	}
}

// enqueueRefusedRequests moves refused requests into the primary's queue while it has space.
func (x *Replica) enqueueRefusedRequests() {
	for w := &x.requestTimer; len(w.refusedRequests) > 0; w.refusedRequests = w.refusedRequests[1:] {
		q := w.refusedRequests[0]
		if r := q.request; q.timerElem != nil && !x.normal.contains(r.Key()) && !x.normal.pending.Add(r, x.env.Now()) &&
			x.normal.pending.Len() > 0 {
			return
		}
		q.awaitsQueueSpace, w.refusedRequests[0] = false, nil
	}
}

// onProbe handles PROBE. The answer reports whether requests are being served and whether a RE-SEND to this replica
// would help. If the request is executed, its REPLY is repeated unless the first copy may still be queued. Passive
// replicas answer too, because lazy replication shows them the progress.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() || x.epoch.ended {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	result, _, done := x.exec.Lookup(k)
	if done && protocols.QueueDelay(x.env, client) == 0 && x.budget.AllowReply(k, result) {
		// The send queue is empty, so the first REPLY has been transmitted and may have been lost.
		x.repeatReply(k)
	}
	watched := x.resends.contains(k)
	held := done || watched || x.isPrimary() && x.normal.contains(k)
	// A passive replica wants only overdue requests. If the primary ignores them, the next group then has them at once.
	wanted := x.mayServeSoon() || !done && time.Duration(m.Waited) >= x.opt.maxClientTimeout
	final := !wanted || watched && !done
	now, timeout := x.env.Now(), x.requestTimeout()
	b := &probe.Busy{
		Timestamp: m.Timestamp, Round: m.Round, Held: held, Leads: x.isPrimary(), Final: final,
		Stalled: x.timing.progress.OnProbe(now, client, m, timeout),
	}
	// Report a slow primary as stalled. Otherwise the client's adaptive timeout would tolerate a primary that slows
	// down gradually.
	b.Stalled = b.Stalled || time.Duration(m.Waited) >= timeout && x.timing.progress.Slow(now, timeout, x.opt.batchMax)
	x.timing.busyBudget.Limit(client, m, b, x.opt.maxClientTimeout)
	x.send(client, b)
	if b.Stalled {
		x.ping()
	}
}

// noteServed records the execution of a new request for the answers to probes.
func (x *Replica) noteServed(r *protocols.Request) {
	x.timing.progress.Served(x.env.Now(), r.Key(), len(r.Op))
	if x.isPrimary() {
		x.timing.busyBudget.Invite(x.env, func(k protocols.RequestKey) bool {
			return x.normal.contains(k) || x.resends.contains(k) || x.isExecuted(k)
		})
	} else {
		x.timing.busyBudget.Reset()
	}
}
