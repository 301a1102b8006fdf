// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"
	"slices"
)

// Nothing that a host does reaches another one before the least delay of all paths has passed. So hosts may be simulated
// one after the other, each for as long as that: a window. Large clusters take less than half of the time then, because the
// state of a replica stays in the caches while it handles the messages of a window, and because an event passes a small
// queue instead of a large one. What a host does, and in which order, is the same.
//
// That is for runs without faults, which look at everything at their time, and with one process of clients at most, since those
// who count what clients do want to hear of it in order. Observers hear of events when their time has come.

// windowsFrom is how many hosts there are at least when they are simulated in windows.
const windowsFrom = 64

// shortestWindow is the least delay that is worth it, in ns.
const shortestWindow = 10_000

// agendas hold what is to happen, by host.
type agendas struct {
	on    bool
	reach int64 // least delay between two hosts
	end   int64 // of the window that is going on
	now   int64 // its beginning: everybody has come so far
	host  int32 // whose turn it is
	count int
	first []int64   // by host, when its first event is due
	todo  [][]event // by host, a heap
	// next is the first event of the host whose turn it is, if soon says so: most events are the next one already when they
	// are queued, and then they need no heap.
	next event
	soon bool
	// stopAt and reason are those of the earliest stop in the window, if there was one.
	stopAt int64
	reason string
}

const never = math.MaxInt64

// planWindows decides whether hosts are simulated in windows, before anything is queued.
func (s *Sim) planWindows() {
	if s.cfg.windows == windowsNever || s.strict || s.cfg.Transport != Stream || s.cfg.Sink != nil || s.phases != nil ||
		s.cfg.Mode != Auto || s.cfg.Streams != StreamsAuto || s.q.len() > 0 ||
		len(s.procs) > denseConns { // the copies of a whole broadcast are under way at once, and too many for a table of those
		return
	}
	reach, pools := int64(never), 0
	for _, p := range s.procs {
		if p.pool != nil {
			pools++
		}
	}
	if pools > 1 && s.cfg.windows == windowsAuto {
		return
	}
	for _, a := range s.hosts {
		// What one process causes at another one may take no time there, and observers hear of the cause first.
		if len(a.procs) > 1 && len(s.cfg.Observers) > 0 {
			return
		}
		// A run that is stopped is taken back to that time, process by process.
		if s.stoppable && a.lanes > len(a.procs) {
			return
		}
		for _, p := range s.paths[a.place*s.places:][:s.places] {
			reach = min(reach, p.Floor)
		}
	}
	if s.cfg.windows == windowsAuto && (len(s.hosts) < windowsFrom || reach < shortestWindow) {
		return
	}
	s.streams = false // copies go to the agendas of their receivers at once
	s.agendas = agendas{on: true, reach: reach, host: -1, first: slices.Repeat([]int64{never}, len(s.hosts)), todo: make([][]event, len(s.hosts))}
}

// push queues an event of a host.
func (s *Sim) push(h *host, e event) {
	a := &s.agendas
	if !a.on {
		s.q.push(e)
		return
	}
	if h.id != a.host && e.at < a.end || e.at < s.now && h.id == a.host {
		panic(fmt.Sprintf("netsim: event at %d ns for host %d, which is already past that time: %+v", e.at, h.id, e))
	}
	a.count++
	todo := &a.todo[h.id]
	if h.id == a.host {
		if a.soon && earlier(&e, &a.next) {
			e, a.next = a.next, e
		} else if !a.soon && (len(*todo) == 0 || earlier(&e, &(*todo)[0])) {
			a.next, a.soon = e, true
			return
		}
	}
	*todo = heapPush(*todo, e)
	a.first[h.id] = min(a.first[h.id], e.at)
}

// elsewhere returns when a host hears of a message that is lost now, of which it would hear at once without windows: it may have
// gone on already by as much as the least delay.
func (s *Sim) elsewhere(h *host, now int64) int64 {
	if a := &s.agendas; a.on && h.id != a.host {
		return later(now, a.reach)
	}
	return now
}

// stopLater notes that the run is to be stopped, and reports whether that has to wait: during a window other hosts still have to
// do what comes before, and perhaps find an earlier reason.
func (a *agendas) stopLater(at int64, reason string) bool {
	if !a.on || a.host < 0 {
		return false
	}
	if a.reason == "" || at < a.stopAt {
		a.stopAt, a.reason = at, reason
	}
	return true
}

// past is a time that nobody will come back to.
func (s *Sim) past() int64 {
	if s.agendas.on {
		return s.agendas.now
	}
	return s.now
}

// loopInWindows is loop for agendas.
func (s *Sim) loopInWindows() {
	a := &s.agendas
	for s.err == nil {
		at := slices.Min(a.first)
		more := at < s.until
		a.host, a.end = -1, 0
		if len(s.emitted) > 0 {
			next := s.until - 1
			if more {
				next = at
			}
			s.now = max(a.now, min(next, s.emitted[0].at))
			if s.flushEmitted(next) {
				continue
			}
		}
		if !more || s.stopped && at > s.stopAt {
			s.now = a.now
			return
		}
		a.now, a.end = at, min(later(at, a.reach), s.until)
		if s.stopped {
			a.end = min(a.end, s.stopAt+1)
		}
		for h := range a.first {
			if a.first[h] < a.end {
				s.runWindow(int32(h))
			}
		}
		s.now, a.host = a.now, -1
		if a.reason != "" && !s.stopped {
			s.stopped, s.stopAt, s.reason = true, a.stopAt, a.reason
		}
	}
}

// runWindow lets a host do what is due in the window.
func (s *Sim) runWindow(h int32) {
	a := &s.agendas
	a.host = h
	for s.err == nil {
		todo := a.todo[h]
		var e event
		switch {
		case a.soon && a.next.at < a.end:
			e, a.soon = a.next, false
		case a.soon:
			a.soon = false
			a.todo[h] = heapPush(todo, a.next)
			a.first[h] = a.next.at
			return
		case len(todo) == 0:
			a.first[h] = never
			return
		case todo[0].at >= a.end:
			a.first[h] = todo[0].at
			return
		default:
			e, a.todo[h] = heapPop(todo)
		}
		a.count--
		s.now = e.at
		s.events++
		s.dispatch(&e)
	}
}
