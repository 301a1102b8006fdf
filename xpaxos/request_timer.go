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
	// ticks is how often per timer_req a replica looks at the requests that it watches.
	ticks = 4
	// slowAfter is after how many timer_req the primary has to justify a wait by its pace, and maxWait after how many
	// nothing does.
	slowAfter, maxWait = 3, 48
	// maxGrace bounds, in multiples of timer_req, how much longer a replica waits because of its own queues.
	maxGrace = 8
)

// watchList holds the requests for which timer_req runs: at most one for each entry of resends.
type watchList struct {
	waiting list.List // of *resend, ascending since
	timer   protocols.TimerID
	due     protocols.Time // of the timer
	late    time.Duration  // by how much it has fired late in total; decays while there is progress
	refused []*resend      // at the primary: those that found its queue full, oldest first
}

// relayState is how far a follower has gone to make a request known to the primary.
type relayState uint8

const (
	unoffered relayState = iota
	offered
	forwarded
)

// watch starts timer_req for a request, or restarts it.
func (x *Replica) watch(q *resend) {
	w := &x.watched
	if q.since = x.env.Now(); q.place != nil {
		w.waiting.MoveToBack(q.place)
		return
	}
	q.place, q.relay = w.waiting.PushBack(q), unoffered
	if w.timer == 0 {
		w.late = 0
		x.armWatch(x.requestTimeout() / ticks)
	}
}

func (x *Replica) armWatch(d time.Duration) {
	x.watched.timer, x.watched.due = x.env.SetTimer(d, timerRequest, 0), x.env.Now().Add(d)
}

// onEcho handles ECHO, and restarts the timer if it was set for a slower network.
func (x *Replica) onEcho(from protocols.NodeID, m *probe.Echo) {
	if x.meter.OnEcho(from, m) && x.watched.timer != 0 {
		x.env.CancelTimer(x.watched.timer)
		x.armWatch(0)
	}
}

// unwatchAll stops timer_req for all requests: each view has its own chance to serve them.
func (x *Replica) unwatchAll() {
	for l := &x.watched.waiting; l.Len() > 0; {
		x.unwatch(l.Front().Value.(*resend))
	}
}

func (x *Replica) unwatch(q *resend) {
	if q.place != nil {
		x.watched.waiting.Remove(q.place)
		q.place = nil
	}
}

// grace returns how much of a time without progress this replica's own queues explain. If its timer fires late, it is
// verifying a burst of requests, and so are the other active replicas, with PREPAREs and COMMITs waiting behind. And no
// follower can have answered a PREPARE that has not left.
func (x *Replica) grace(timeout time.Duration) time.Duration {
	d := 2 * x.watched.late
	if x.leads() {
		d += backoff.Congestion(x.env, x.group.Followers, 0, timeout/8)
	}
	return min(d, maxGrace*timeout)
}

// oldestWatched returns the request that has waited longest, or nil. It drops those that the view cannot serve.
func (x *Replica) oldestWatched() *resend {
	for e := x.watched.waiting.Front(); e != nil; e = x.watched.waiting.Front() {
		q := e.Value.(*resend)
		if _, cached, done := x.exec.Lookup(q.request.Key()); done && !cached { // its client is past it
			x.drop(q)
		} else if x.tooLate(q.request) {
			x.unwatch(q)
		} else {
			return q
		}
	}
	return nil
}

// onRequestTime ends the view if the oldest request that was sent again has waited for timer_req and a long queue does
// not explain that: nothing was executed in that time, a later request was preferred, or the primary is slow.
func (x *Replica) onRequestTime() {
	w := &x.watched
	w.timer = 0
	if x.progressAt > w.due.Add(-x.requestTimeout()/ticks) {
		w.late -= w.late / 8
	}
	w.late += x.env.Now().Sub(w.due)
	q := x.oldestWatched()
	if q == nil {
		return
	}
	x.meter.NoteRequest(len(q.request.Op))
	x.meter.Measure()
	now, timeout := x.env.Now(), x.requestTimeout()
	waited, grace := now.Sub(q.since), x.grace(timeout)
	overdue := min(waited, now.Sub(x.progressAt)) - grace
	if x.lacksMember(x.unresponsive) { // the time before RE-SEND counts too, but the view gets one tick to react
		overdue = min(waited+timeout-timeout/ticks, now.Sub(x.progressAt)) - grace
	}
	if x.progress.Overtaken(now, waited) {
		overdue = waited
	}
	slow := waited >= slowAfter*timeout && x.progress.Slow(now, timeout+grace, x.opt.batchMax)
	if overdue >= timeout || slow || waited >= maxWait*timeout {
		x.suspect("a request took too long", q.client)
		return
	}
	x.offer()
	if overdue >= timeout/2 { // OFFER may be lost, and a primary of an older release does not get it
		x.forward(q)
	}
	x.armWatch(min(timeout/ticks, timeout-overdue))
}

// offer names to the primary the watched requests that this follower has not named yet. Their clients have sent them to
// the primary too, which would have to receive and verify t more copies if each follower forwarded them.
func (x *Replica) offer() {
	if x.leads() {
		return
	}
	var keys []probe.Key
	for e := x.watched.waiting.Front(); e != nil; e = e.Next() {
		if q := e.Value.(*resend); q.relay == unoffered && !x.done(q.request.Key()) {
			q.relay, keys = offered, append(keys, probe.Key(q.request.Key()))
		}
	}
	for some := range slices.Chunk(keys, probe.MaxKeys) {
		x.send(x.group.Primary, &probe.Offer{Keys: some})
	}
}

// forward sends a request to the primary, once per view, and reports whether it did.
func (x *Replica) forward(q *resend) bool {
	if q.relay == forwarded || x.leads() || x.done(q.request.Key()) {
		return false
	}
	q.relay = forwarded
	x.send(x.group.Primary, q.request)
	return true
}

// onOffer handles OFFER at the primary, which asks for the requests that it lacks, and that WANT at a follower.
func (x *Replica) onOffer(from protocols.NodeID, m *probe.Offer) {
	switch {
	case !m.Want && x.leads() && x.group.Has(from):
		var keys []probe.Key
		for _, key := range m.Keys {
			if k := protocols.RequestKey(key); !x.queues(k) && !x.done(k) {
				keys = append(keys, key)
			}
		}
		if len(keys) > 0 {
			x.send(from, &probe.Offer{Want: true, Keys: keys})
		}
	case m.Want && x.active() && from == x.group.Primary:
		for _, k := range m.Keys {
			if q := x.resent.by[k.Client]; q != nil && q.place != nil && q.timestamp == k.Timestamp && x.forward(q) {
				x.watch(q) // it joins the primary's queue only now
			}
		}
	}
}

// admit queues a watched request at the primary. If the queue is full, the request gets the next free place: the view
// would end if newer requests took its turn.
func (x *Replica) admit(q *resend) {
	k := q.request.Key()
	if x.submit(q.request); !q.refused && !x.queues(k) && !x.done(k) && len(x.watched.refused) < maxResends {
		q.refused, x.watched.refused = true, append(x.watched.refused, q)
	}
}

// readmit moves refused requests to the places that have become free.
func (x *Replica) readmit() {
	for w := &x.watched; len(w.refused) > 0; w.refused = w.refused[1:] {
		q := w.refused[0]
		if r := q.request; q.place != nil && !x.queues(r.Key()) && !x.pending.Add(r, x.env.Now()) && x.pending.Len() > 0 {
			return
		}
		q.refused, w.refused[0] = false, nil
	}
}

// queues reports whether a request waits here to be proposed, or has been proposed here and is not executed.
func (x *Replica) queues(k protocols.RequestKey) bool { return x.flight[k] || x.pending.Get(k) != nil }

// onProbe handles PROBE. The client learns whether the queue moves and whether RE-SEND would change anything here, and
// gets the REPLY again if its request is executed. Passive replicas see progress too, by lazy replication.
func (x *Replica) onProbe(client protocols.NodeID, m *probe.Probe) {
	if !client.IsClient() || x.over {
		return
	}
	k := protocols.RequestKey{Client: client, Timestamp: m.Timestamp}
	result, _, done := x.exec.Lookup(k)
	if done && protocols.QueueDelay(x.env, client) == 0 && x.budget.AllowReply(k, result) { // the first one has left
		x.answerAgain(k)
	}
	watched := x.attends() && x.wasResent(k)
	held := done || watched || x.leads() && x.queues(k)
	final := !x.attends() || watched && !done
	now, timeout := x.env.Now(), x.requestTimeout()
	b := x.progress.Report(now, m, timeout, held, x.leads(), final)
	// Without this a client would get used to a primary that slows down step by step.
	b.Stalled = b.Stalled || time.Duration(m.Waited) >= timeout && x.progress.Slow(now, timeout, x.opt.batchMax)
	x.send(client, b)
	if b.Stalled {
		x.ping()
	}
}
