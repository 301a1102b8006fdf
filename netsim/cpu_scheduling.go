// SPDX-License-Identifier: Apache-2.0

package netsim

import "slices"

// Where a profile knows what it takes to wake a process (profile.Wake), a process sleeps when
// it has nothing to do, and reads everything that is there when it is awake.
//
// Processes that have cores enough are woken by what comes for them: begins and woken say when
// and at what price. Processes that outnumber the cores of their host take turns: one that has
// something to do waits for a core behind those that did before, and keeps it until it has
// nothing more to do.

// turns tells which process has which core of a host, and which ones wait.
type turns struct {
	on     bool
	holder []*proc // by core, nil where nobody has it
	line   []*proc
}

// Where a process is.
const (
	asleep uint8 = iota
	inLine
	running
)

// turn is the part of a process in this.
type turn struct {
	state  uint8
	core   int
	began  int64
	worked bool   // had a step
	debt   int64  // price of being woken, until the first step pays it
	count  uint32 // tells its events from those of a turn that a crash ended
	awake  int64  // nothing to do from then on
	reads  []read // direct-mapped by sender
}

// read is when a process read last what another one sent.
type read struct {
	from int32
	at   int64
}

// begins returns when a lane may begin with an item that waits at its front.
func (s *Sim) begins(l *lane, it *item) int64 {
	if w := l.host.wake; w != nil && !l.host.turns.on && l.proc.turn.awake < it.ready {
		return later(it.ready, nanos(w.Late(it.ready-l.proc.turn.awake)))
	}
	return max(it.ready, l.busy)
}

// woken returns what it costs that a process goes on with what is ready at a time, unscaled.
func (p *proc) woken(ready int64) int64 {
	t := &p.turn
	if p.host.turns.on {
		debt := t.debt
		t.debt = 0
		return debt
	}
	if t.awake < ready {
		p.stats.CPU += nanos(scaled(p.host.wake.After, p.host.scale))
		return p.host.wake.Work + p.host.wake.Idle
	}
	return 0
}

// reads reports whether a message of a flush takes a read, at a time: one takes everything
// that has come from a process.
func (p *proc) reads(from int32, ready, at int64) bool {
	t := &p.turn
	if t.reads == nil {
		t.reads = make([]read, flushSlots)
	}
	r := &t.reads[from&(flushSlots-1)]
	if r.from == from+1 && ready <= r.at {
		return false
	}
	*r = read{from: from + 1, at: at}
	return true
}

// call tells a process that takes turns of what a lane has to do, or will have.
func (s *Sim) call(l *lane) {
	p := l.proc
	if p.turn.state != asleep {
		return // it looks for more before it sleeps
	}
	if !s.due(l) {
		s.rearm(l)
		return
	}
	p.turn.state = inLine
	p.host.turns.line = append(p.host.turns.line, p)
	s.assign(p.host)
}

// assign gives free cores to the processes that wait.
func (s *Sim) assign(h *host) {
	t := &h.turns
	for len(t.line) > 0 {
		core := -1
		for i := range t.holder {
			if t.holder[i] == nil && (core < 0 || h.cores[i] < h.cores[core]) {
				core = i
			}
		}
		if core < 0 {
			return
		}
		p := t.line[0]
		t.line = slices.Delete(t.line, 0, 1)
		t.holder[core] = p
		x, start := &p.turn, max(s.now, h.cores[core])
		x.state, x.core, x.debt = running, core, h.wake.Work
		if h.cores[core] < s.now {
			start = later(start, nanos(h.wake.Late(s.now-h.cores[core])))
			x.debt += h.wake.Idle
		}
		x.began, x.worked, h.cores[core] = start, false, start
		s.goOn(p, start)
	}
}

// goOn lets a process look for work at a time.
func (s *Sim) goOn(p *proc, at int64) {
	p.turn.count++
	s.push(p.host, event{at: at, key: s.tie(p.id, 0, saltTurn, at, p.turn.count), src: p.id, dst: p.id, kind: evTurn, ref: p.turn.count})
}

// onTurn is when a process that has a core has done its last step.
func (s *Sim) onTurn(p *proc, count uint32) {
	if count != p.turn.count {
		return // it crashed
	}
	h := p.host
	for !p.paused {
		l := s.first(p)
		if l == nil {
			break
		}
		if p.turn.worked && len(h.turns.line) > 0 && s.now-p.turn.began >= nanos(h.wake.Slice) {
			s.rest(p)
			s.call(l)
			s.assign(h)
			return
		}
		it := l.popFront()
		p.turn.worked = true
		s.step(l, &it, s.now, p.turn.core)
		if s.stopped {
			return
		}
		if l.busy > s.now {
			s.goOn(p, l.busy)
			return
		}
	}
	core := p.turn.core
	s.rest(p)
	for _, l := range p.lanes {
		s.rearm(l)
	}
	if s.assign(h); h.turns.holder[core] == nil { // it sleeps, too
		h.cores[core] = min(s.works(h, s.now, h.wake.After), endOfTime)
		p.stats.CPU += h.cores[core] - s.now
	}
}

// first returns the lane that has waited longest for a process to go on, nil if none has.
func (s *Sim) first(p *proc) *lane {
	var best *lane
	for _, l := range p.lanes {
		if !s.due(l) {
			continue
		}
		if best == nil {
			best = l
		} else if a, b := l.front(), best.front(); a.ready < b.ready || a.ready == b.ready && a.key < b.key {
			best = l
		}
	}
	return best
}

// rest takes the core or the place in the line from a process.
func (s *Sim) rest(p *proc) {
	t := &p.host.turns
	switch p.turn.state {
	case running:
		t.holder[p.turn.core] = nil
	case inLine:
		t.line = slices.DeleteFunc(t.line, func(x *proc) bool { return x == p })
	}
	p.turn.state, p.turn.debt = asleep, 0
	p.turn.count++
}
