// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"math"

	"github.com/edgebft/edgebft/protocols"
)

// lane is one single-threaded server: an event loop of a process.
type lane struct {
	id       int32
	index    int // position among the lanes of the process
	endpoint int32
	proc     *proc
	host     *host
	node     protocols.Node
	env      protocols.Env

	boundedNode           protocols.Bounded // the node, if its memory bounds are checked; otherwise nil
	stepsSinceBoundsCheck int

	busyUntil      int64
	inbox          inbox
	earlyStepCount int // steps executed early since the lane was last found idle
	// earlySteps lets dropStepsAfterStop undo early steps. It is maintained only if an observer can stop the run.
	earlySteps earlyStepRing
	timers     timerHeap
	wakeTimes  []int64 // times of the pending evWake events, latest first

	// outputSeq numbers the lane's outputs, to order those that leave at the same time. The numbering restarts when a
	// step begins after lastOutputAt. Once the lane has logged a record or restarted, outputs of earlier steps may
	// still be waiting, so neverResetOutputSeq is set and the numbering never restarts again.
	outputSeq           uint32
	lastOutputAt        int64
	neverResetOutputSeq bool

	heldOutputs heldOutputs
	flushes     flushTable
	turn        turn
	log         laneLog
}

// belowEarlyStepLimit reports whether the lane may handle another message ahead of time. Such messages bypass the inbox
// and its limit, so they have their own limit: Config.Inbox messages between two idle periods of the lane.
func (l *lane) belowEarlyStepLimit(s *Sim) bool {
	if l.busyUntil <= s.now {
		l.earlyStepCount = 0
	}
	return l.earlyStepCount < s.cfg.Inbox
}

// earlyStep is a step that was executed before the simulation reached its start time.
type earlyStep struct {
	start      int64
	hashBefore uint64 // value of the process's hash chain before the step
}

// earlyStepRing holds, in order, the early steps whose start time is still in the future. If an observer stops the run,
// dropStepsAfterStop uses it to remove these steps from the trace.
type earlyStepRing struct {
	ring  []earlyStep // the length is a power of two
	head  int
	count int
}

func (r *earlyStepRing) nth(i int) *earlyStep { return &r.ring[(r.head+i)&(len(r.ring)-1)] }

func (r *earlyStepRing) push(x earlyStep, now int64) {
	for r.count > 0 && r.nth(0).start <= now {
		r.head = (r.head + 1) & (len(r.ring) - 1)
		r.count--
	}
	if r.count == len(r.ring) {
		bigger := make([]earlyStep, max(8, 2*len(r.ring)))
		for i := range r.count {
			bigger[i] = *r.nth(i)
		}
		r.ring, r.head = bigger, 0
	}
	*r.nth(r.count) = x
	r.count++
}

func (s *Sim) newLane(p *proc, idx int) *lane {
	l := &lane{id: int32(len(s.lanes)), index: idx, proc: p, host: p.host}
	s.lanes = append(s.lanes, l)
	p.host.laneCount++
	return l
}

// scheduleWake schedules an evWake for the lane, unless one is already pending for the same or an earlier time.
func (s *Sim) scheduleWake(l *lane, at int64) {
	if n := len(l.wakeTimes); n > 0 && l.wakeTimes[n-1] <= at {
		return
	}
	l.wakeTimes = append(l.wakeTimes, at)
	s.push(l.host, event{at: at, key: s.tieKey(l.id, 0, saltWake, at, 0), src: l.id, dst: l.id, kind: evWake})
}

// runLane runs the steps that the lane can start now, and schedules a wake-up for its remaining work.
func (s *Sim) runLane(l *lane) {
	if l.proc.pause.active || l.proc.down {
		return
	}
	if l.host.sched.enabled {
		s.requestCore(l)
		return
	}
	for s.hasDueItem(l) {
		start, core := s.now, -1
		if h := l.host; h.profile != nil && len(h.cpu.busyUntil) > 0 {
			core = h.cpu.leastBusyCore()
			start = max(start, h.cpu.busyUntil[core])
			l.proc.stats.CoreWait += start - s.now
		}
		it := l.inbox.popFront()
		s.step(l, &it, start, core)
		if s.status.stopped {
			return
		}
	}
	s.scheduleNextWake(l)
}

// hasDueItem reports whether the first item in the inbox can start now. It first enqueues expired timers and discards
// cancelled ones.
func (s *Sim) hasDueItem(l *lane) bool {
	for !l.blockedOnDisk(s) {
		for l.timers.len() > 0 && l.timers.earliestDeadline() <= s.now {
			s.enqueueExpiredTimer(l)
		}
		if l.inbox.count == 0 {
			break
		}
		f := l.inbox.front()
		if s.earliestStart(l, f) > s.now {
			break
		}
		if (f.kind == itemTimer || f.kind == itemLoadTimer) && !l.timers.isLive(f.ref, f.generation) {
			l.inbox.popFront() // the timer was cancelled while it waited in the inbox
			continue
		}
		return true
	}
	return false
}

// scheduleNextWake schedules a wake-up for the lane's next timer or inbox item.
func (s *Sim) scheduleNextWake(l *lane) {
	if l.blockedOnDisk(s) {
		// markDurable wakes the lane when the sync completes. Scheduling a wake-up for an expired timer here would wake
		// the blocked lane endlessly at this instant.
		return
	}
	next := int64(math.MaxInt64)
	if l.timers.len() > 0 {
		next = l.timers.earliestDeadline()
	}
	if l.inbox.count > 0 {
		next = min(next, s.earliestStart(l, l.inbox.front()))
	}
	if next != math.MaxInt64 {
		s.scheduleWake(l, max(next, s.now))
	}
}

// onWake handles a wake event.
func (s *Sim) onWake(l *lane) {
	l.wakeTimes = l.wakeTimes[:len(l.wakeTimes)-1]
	s.runLane(l)
}
