// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"
	"slices"
)

// Lookahead windows. A host cannot affect another host sooner than the minimum delay of all paths, so the hosts can be
// simulated in sequence, each for a window of that length. This more than halves the run time of large clusters: a
// replica's state stays in the CPU caches during its window, and events pass through small queues. The steps of each
// host, and their order, do not change.
//
// Windows require a run without faults, because a fault needs all hosts to be at the same time. They also require at
// most one client process, because client samples must be recorded in time order. Emitted events are deferred until all
// hosts have reached their time.

// minHostsForWindows is the smallest number of hosts for which a run is simulated in lookahead windows.
const minHostsForWindows = 64

// minLookahead is the shortest lookahead window, in ns, that still speeds up the simulation.
const minLookahead = 10_000

// windowQueues holds one event queue per host. Invariant: all events before the current window have been processed, and
// no host schedules an event inside the window for another host.
type windowQueues struct {
	enabled     bool
	lookahead   int64     // minimum delay between two hosts
	end         int64     // end of the current window, exclusive
	start       int64     // start of the current window
	currentHost int32     // host being simulated, or -1 between windows
	count       int       // pending events of all hosts
	nextEventAt []int64   // time of each host's earliest event
	heaps       [][]event // pending events of each host
	// next is the earliest event of the current host, if hasNext is set. Most events are already the earliest when they
	// are pushed, and bypass the heap this way.
	next    event
	hasNext bool
	// stopAt and stopReason describe the earliest Stop call in the window, if any.
	stopAt     int64
	stopReason string
}

const noEventTime = math.MaxInt64

// planLookaheadWindows decides whether hosts are simulated in windows, before anything is queued.
func (s *Sim) planLookaheadWindows() {
	if s.cfg.windows == windowsNever || s.trackInFlight || s.cfg.Transport != Stream || s.cfg.Sink != nil ||
		s.paths.phases != nil ||
		s.cfg.Mode != Auto || s.cfg.Streams != StreamsAuto || s.queue.len() > 0 ||
		!s.conns.lastArrival.isDense() { // the hashed connTable would need an entry for every copy of a broadcast
		return
	}
	lookahead, pools := int64(noEventTime), 0
	for _, p := range s.procs {
		if p.pool != nil {
			pools++
		}
	}
	if pools > 1 && s.cfg.windows == windowsAuto {
		return
	}
	for _, a := range s.hosts {
		// Windows could reorder events that observers must see in causal order, because processes on one host can
		// affect each other in zero time.
		if len(a.procs) > 1 && len(s.cfg.Observers) > 0 {
			return
		}
		// If an observer stops the run within a window, dropStepsAfterStop must undo the later steps. It can do so only
		// if each process has one lane.
		if s.observers.canStop && a.laneCount > len(a.procs) {
			return
		}
		for _, p := range s.paths.initialPaths[a.place*s.paths.placeCount:][:s.paths.placeCount] {
			lookahead = min(lookahead, p.Floor)
		}
	}
	if s.cfg.windows == windowsAuto && (len(s.hosts) < minHostsForWindows || lookahead < minLookahead) {
		return
	}
	s.useBroadcastStreams = false // copies go directly into the queues of their receivers
	s.windows = windowQueues{
		enabled: true, lookahead: lookahead, currentHost: -1,
		nextEventAt: slices.Repeat([]int64{noEventTime}, len(s.hosts)),
		heaps:       make([][]event, len(s.hosts)),
	}
}

// push queues an event of a host.
func (s *Sim) push(h *host, e event) {
	a := &s.windows
	if !a.enabled {
		s.queue.push(e)
		return
	}
	if h.id != a.currentHost && e.at < a.end || e.at < s.now && h.id == a.currentHost {
		panic(fmt.Sprintf("netsim: event at %d ns for host %d, which is already past that time: %+v", e.at, h.id, e))
	}
	a.count++
	heap := &a.heaps[h.id]
	if h.id == a.currentHost {
		if a.hasNext && eventPrecedes(&e, &a.next) {
			e, a.next = a.next, e
		} else if !a.hasNext && (len(*heap) == 0 || eventPrecedes(&e, &(*heap)[0])) {
			a.next, a.hasNext = e, true
			return
		}
	}
	*heap = heapPush(*heap, e)
	a.nextEventAt[h.id] = min(a.nextEventAt[h.id], e.at)
}

// lossNoticeTime returns when host h is notified of a message that is lost now. With lookahead windows, hosts other
// than the current one may already have been simulated to the end of the window, so their notices are delayed by the
// length of a window.
func (s *Sim) lossNoticeTime(h *host, now int64) int64 {
	if a := &s.windows; a.enabled && h.id != a.currentHost {
		return saturatingAdd(now, a.lookahead)
	}
	return now
}

// deferStop postpones a stop request until the current lookahead window ends. It returns false if no window is being
// simulated. The stop must wait because other hosts still have earlier events to process, which may stop the run
// sooner.
func (a *windowQueues) deferStop(at int64, reason string) bool {
	if !a.enabled || a.currentHost < 0 {
		return false
	}
	if a.stopReason == "" || at < a.stopAt {
		a.stopAt, a.stopReason = at, reason
	}
	return true
}

// globalTime returns the time that all hosts have reached. No future event is earlier.
func (s *Sim) globalTime() int64 {
	if s.windows.enabled {
		return s.windows.start
	}
	return s.now
}

// loopInWindows is the event loop of runs with lookahead windows.
func (s *Sim) loopInWindows() {
	a := &s.windows
	for s.status.err == nil {
		at := slices.Min(a.nextEventAt)
		more := at < s.runUntil
		a.currentHost, a.end = -1, 0
		if len(s.deferredEvents.heap) > 0 {
			next := s.runUntil - 1
			if more {
				next = at
			}
			s.now = max(a.start, min(next, s.deferredEvents.heap[0].at))
			if s.reportDeferredEvents(next) {
				continue
			}
		}
		if !more || s.status.stopped && at > s.status.stopAt {
			s.now = a.start
			return
		}
		a.start, a.end = at, min(saturatingAdd(at, a.lookahead), s.runUntil)
		if s.status.stopped {
			a.end = min(a.end, s.status.stopAt+1)
		}
		for h := range a.nextEventAt {
			if a.nextEventAt[h] < a.end {
				s.runWindow(int32(h))
			}
		}
		s.now, a.currentHost = a.start, -1
		if a.stopReason != "" && !s.status.stopped {
			s.status.stopped, s.status.stopAt, s.status.stopReason = true, a.stopAt, a.stopReason
		}
		s.pollIfDue()
	}
}

// runWindow processes the events of one host in the current window.
func (s *Sim) runWindow(h int32) {
	a := &s.windows
	a.currentHost = h
	for s.status.err == nil {
		heap := a.heaps[h]
		var e event
		switch {
		case a.hasNext && a.next.at < a.end:
			e, a.hasNext = a.next, false
		case a.hasNext:
			a.hasNext = false
			a.heaps[h] = heapPush(heap, a.next)
			a.nextEventAt[h] = a.next.at
			return
		case len(heap) == 0:
			a.nextEventAt[h] = noEventTime
			return
		case heap[0].at >= a.end:
			a.nextEventAt[h] = heap[0].at
			return
		default:
			e, a.heaps[h] = heapPop(heap)
		}
		a.count--
		s.now = e.at
		s.counts.events++
		s.dispatch(&e)
	}
}
