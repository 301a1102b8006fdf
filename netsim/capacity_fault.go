// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/internal/base/arith"

// limitQueue is the queue that a FaultCapacity gives one sending process. It is served at the fault's rate until the
// fault ends, and at the rate of the host's link afterwards. The times in link assume that the fault never ends.
type limitQueue struct {
	link     nic
	end      int64  // of the fault
	hostRate uint64 // bit/s, at least link.rate; 0 is unlimited
	meter    linkMeter
}

// queueOf returns the queue of a sender.
func (s *Sim) queueOf(x *faultState, src *proc) *limitQueue {
	if x.queues == nil {
		x.queues = make([]*limitQueue, len(s.procs))
	}
	if x.queues[src.id] == nil {
		q := &limitQueue{link: nic{rate: uint64(x.Rate)}, end: x.endTime()}
		if rate := src.host.tx.rate; rate > 0 {
			q.hostRate = max(rate, q.link.rate)
		}
		x.queues[src.id] = q
	}
	return x.queues[src.id]
}

// emptyAt returns the time at which the last queued byte leaves.
func (q *limitQueue) emptyAt() int64 {
	if q.link.busyUntil <= q.end || q.hostRate == 0 {
		return min(q.link.busyUntil, q.end)
	}
	return q.end + int64(arith.MulDivSigned(uint64(q.link.busyUntil-q.end), q.link.rate, q.hostRate))
}

// backlogAt returns the number of bytes that have not left before a time.
func (q *limitQueue) backlogAt(at int64) int64 {
	if at <= q.end {
		return bytesIn(q.link.busyUntil-at, q.link.rate)
	}
	return bytesIn(q.emptyAt()-at, q.hostRate)
}

// applyCapacityLimits passes a message copy through each rate limit on its route. It returns when the copy leaves the
// last one, or false if a queue is full. The part of the copy that is still queued when a further limit begins also has
// to pass that limit, so consecutive limits act as one link with a varying rate.
func (s *Sim) applyCapacityLimits(pl *payload, dst int32) (int64, bool) {
	src, to := s.endpoints[pl.src].proc, s.endpoints[dst].proc
	var last *faultState // the limit that the copy leaves last
	at := s.now
	enqueue := func(x *faultState, ready, bytes int64) {
		queue := s.queueOf(x, src)
		q, r := serialisationTime(bytes, queue.link.rate)
		queue.link.serve(ready, q, r)
		if done := queue.emptyAt(); done >= at {
			at, last = done, x
		}
	}
	for _, x := range s.faults.activeLinkFaults {
		if x.Kind != FaultCapacity || at >= x.endTime() || !x.affectsLink(src, to) {
			continue
		}
		if link := &s.queueOf(x, src).link; link.busyUntil-at > drainTime(src.host.link.Queue, link.rate) {
			return 0, false
		}
		enqueue(x, at, pl.wireBytes)
	}
	for _, x := range s.faults.upcomingLinkFaults {
		if last == nil || x.begin > at {
			break
		}
		if x.follows(last, src, to) {
			enqueue(x, x.begin, min(pl.wireBytes, s.queueOf(last, src).backlogAt(x.begin)))
		}
	}
	s.meterLimitedCopy(limitedCopy{src, to, pl.wireBytes}, at)
	return at, true
}

// drainCapacityQueues occupies the link of each sender with the backlog of a limit that has just ended, until the next
// limit takes it over.
func (s *Sim) drainCapacityQueues(x *faultState) {
	for id, q := range x.queues {
		if q == nil {
			continue
		}
		until := q.emptyAt()
		for _, y := range s.faults.all {
			if y.queues != nil && y.queues[id] != nil && !y.ended && y.begin > x.begin {
				until = min(until, y.begin)
			}
		}
		if until > s.now {
			s.procs[id].host.tx.serve(s.now, uint64(until-s.now), 0)
		}
	}
}
