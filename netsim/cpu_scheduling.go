// SPDX-License-Identifier: Apache-2.0

package netsim

import "slices"

// If the profile defines wake-up costs (profile.Wake), an idle process sleeps, and a woken process reads all input that
// has arrived.
//
// On a host with enough cores, input wakes its process directly: earliestStart gives the time and wakeCost the cost.
// Otherwise the cores are time-sliced: a runnable process waits in a FIFO run queue, and keeps its core until it is
// idle or its slice expires.

// coreScheduler time-slices the cores of a host. Invariant: a process is in running if its state is procRunning, in
// runQueue if it is procRunnable, and otherwise in neither.
type coreScheduler struct {
	enabled  bool
	running  []*proc // process on each core; nil for a free core
	runQueue []*proc
}

// Scheduling states of a process.
const (
	procSleeping uint8 = iota
	procRunnable
	procRunning
)

// schedState is the CPU scheduling state of a process.
type schedState struct {
	state          uint8
	core           int
	sliceStart     int64
	ranStepInSlice bool // the process has run a step in this time slice
	// unpaidWakeCost is the CPU time, in picoseconds, of waking the process. The first step of the time slice pays it.
	unpaidWakeCost int64
	// generation numbers the latest evRunProcess event. A crash increments it, which invalidates the pending event.
	generation uint32
	awakeUntil int64 // end of the process's latest CPU work
	// lastReads holds the latest read from each peer, indexed by the peer's process id modulo peerTableSlots.
	lastReads []socketRead
}

// socketRead records when a process last read from a peer process.
type socketRead struct {
	from int32 // the peer's process id plus 1; 0 marks an empty slot
	at   int64
}

// earliestStart returns the earliest time at which a lane can handle its first item, including any wake-up latency.
func (s *Sim) earliestStart(l *lane, it *inboxItem) int64 {
	if w := l.host.wakeCosts; w != nil && !l.host.sched.enabled && l.proc.sched.awakeUntil < it.readyAt {
		return saturatingAdd(it.readyAt, ceilNanos(w.Late(it.readyAt-l.proc.sched.awakeUntil)))
	}
	return max(it.readyAt, l.busyUntil)
}

// wakeCost returns the CPU time, in picoseconds before the host's scale factor, of waking the process for an input.
// ready is the input's arrival time. The cost is 0 if the process is awake.
func (p *proc) wakeCost(ready int64) int64 {
	t := &p.sched
	if p.host.sched.enabled {
		debt := t.unpaidWakeCost
		t.unpaidWakeCost = 0
		return debt
	}
	if t.awakeUntil < ready {
		p.stats.CPU += ceilNanos(scaleByPermille(p.host.wakeCosts.After, p.host.cpu.scalePermille))
		return p.host.wakeCosts.Work + p.host.wakeCosts.Idle
	}
	return 0
}

// needsRead reports whether data from a peer needs a new socket read. One read takes all data that has arrived, so a
// new one is needed if the data's arrival time (ready) is after the last read. In that case, at becomes the time of the
// last read.
func (p *proc) needsRead(from int32, ready, at int64) bool {
	t := &p.sched
	if t.lastReads == nil {
		t.lastReads = make([]socketRead, peerTableSlots)
	}
	r := &t.lastReads[from&(peerTableSlots-1)]
	if r.from == from+1 && ready <= r.at {
		return false
	}
	*r = socketRead{from: from + 1, at: at}
	return true
}

// requestCore puts a sleeping, time-sliced process into the run queue if the lane has a due item. Otherwise it
// schedules the lane's next wake-up.
func (s *Sim) requestCore(l *lane) {
	p := l.proc
	if p.sched.state != procSleeping {
		return // the process checks all its lanes before it sleeps
	}
	if !s.hasDueItem(l) {
		s.scheduleNextWake(l)
		return
	}
	p.sched.state = procRunnable
	p.host.sched.runQueue = append(p.host.sched.runQueue, p)
	s.assignCores(p.host)
}

// assignCores assigns free cores to the processes in the run queue.
func (s *Sim) assignCores(h *host) {
	t := &h.sched
	for len(t.runQueue) > 0 {
		core := -1
		for i := range t.running {
			if t.running[i] == nil && (core < 0 || h.cpu.busyUntil[i] < h.cpu.busyUntil[core]) {
				core = i
			}
		}
		if core < 0 {
			return
		}
		p := t.runQueue[0]
		t.runQueue = slices.Delete(t.runQueue, 0, 1)
		t.running[core] = p
		x, start := &p.sched, max(s.now, h.cpu.busyUntil[core])
		x.state, x.core, x.unpaidWakeCost = procRunning, core, h.wakeCosts.Work
		if h.cpu.busyUntil[core] < s.now {
			start = saturatingAdd(start, ceilNanos(h.wakeCosts.Late(s.now-h.cpu.busyUntil[core])))
			x.unpaidWakeCost += h.wakeCosts.Idle
		}
		x.sliceStart, x.ranStepInSlice, h.cpu.busyUntil[core] = start, false, start
		s.scheduleProcess(p, start)
	}
}

// scheduleProcess schedules the next evRunProcess of a process that holds a core.
func (s *Sim) scheduleProcess(p *proc, at int64) {
	p.sched.generation++
	s.push(p.host, event{
		at: at, key: s.tieKey(p.id, 0, saltRunProcess, at, p.sched.generation), src: p.id, dst: p.id,
		kind: evRunProcess, ref: p.sched.generation,
	})
}

// onRunProcess runs the next step of a process that holds a core. It releases the core if the process is idle or
// paused, or if its slice has expired and another process is waiting.
func (s *Sim) onRunProcess(p *proc, count uint32) {
	if count != p.sched.generation {
		return // the process crashed after this event was scheduled
	}
	h := p.host
	for !p.pause.active {
		l := s.nextDueLane(p)
		if l == nil {
			break
		}
		if p.sched.ranStepInSlice && len(h.sched.runQueue) > 0 &&
			s.now-p.sched.sliceStart >= ceilNanos(h.wakeCosts.Slice) {
			s.deschedule(p)
			s.requestCore(l)
			s.assignCores(h)
			return
		}
		it := l.inbox.popFront()
		p.sched.ranStepInSlice = true
		s.step(l, &it, s.now, p.sched.core)
		if s.status.stopped {
			return
		}
		if l.busyUntil > s.now {
			s.scheduleProcess(p, l.busyUntil)
			return
		}
	}
	core := p.sched.core
	s.deschedule(p)
	for _, l := range p.lanes {
		s.scheduleNextWake(l)
	}
	s.assignCores(h)
	if h.sched.running[core] == nil { // no other process needs the core, so the core sleeps too
		h.cpu.busyUntil[core] = min(s.cpuWorkEndTime(h, s.now, h.wakeCosts.After), endOfTime)
		p.stats.CPU += h.cpu.busyUntil[core] - s.now
	}
}

// nextDueLane returns the lane whose due item has waited longest, or nil if no item is due.
func (s *Sim) nextDueLane(p *proc) *lane {
	var best *lane
	for _, l := range p.lanes {
		if !s.hasDueItem(l) {
			continue
		}
		if best == nil {
			best = l
		} else if a, b := l.inbox.front(), best.inbox.front(); a.readyAt < b.readyAt ||
			a.readyAt == b.readyAt && a.key < b.key {
			best = l
		}
	}
	return best
}

// deschedule removes a process from its core or from the run queue.
func (s *Sim) deschedule(p *proc) {
	t := &p.host.sched
	switch p.sched.state {
	case procRunning:
		t.running[p.sched.core] = nil
	case procRunnable:
		t.runQueue = slices.DeleteFunc(t.runQueue, func(x *proc) bool { return x == p })
	}
	p.sched.state, p.sched.unpaidWakeCost = procSleeping, 0
	p.sched.generation++
}
