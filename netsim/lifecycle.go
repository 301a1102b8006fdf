// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// gap remembers that the receiver missed something; it learns of it when
// something comes through again.
func (s *Sim) gap(src, dst int32) {
	if s.strict {
		s.gaps[pair(src, dst)]++
		return
	}
	s.notice(dst, s.eps[src].id, protocols.Lost)
}

// crash kills a process; torn leaves part of what was being written on its disk.
func (s *Sim) crash(p *proc, torn bool) {
	if p.down {
		return
	}
	p.down, p.paused, p.crashed = true, false, s.now
	p.diskBroken, p.diskStopped = false, false
	p.inc++
	s.tellLife(protocols.SystemCrash, p)
	h := p.host
	if h.turns.on {
		if p.turn.state == running {
			h.cores[p.turn.core] = min(h.cores[p.turn.core], s.now)
		}
		s.rest(p)
		s.assign(h)
	}
	p.turn.awake, p.turn.reads = min(p.turn.awake, s.now), nil
	s.stale += p.coming + h.departs
	p.coming = 0
	left := uint64(0) // of the records that were being written, the last one on the disk
	if torn && len(p.lanes) > 1 {
		left = s.tear(p)
	}
	for _, l := range p.lanes {
		for l.count > 0 {
			it := l.popFront()
			switch it.kind {
			case itemMessage:
				s.drop(it.src, it.ep, DropDown, 1)
				s.release(it.ref)
				s.takeVerdicts(it.gen)
			case itemLocal:
				*s.locals.get(it.ref) = local{}
				s.locals.put(it.ref)
			case itemCheck:
				*s.checks.get(it.ref) = check{}
				s.checks.put(it.ref)
			}
		}
		for i := l.heldAt; i < len(l.held); i++ {
			o := &l.held[i]
			if o.kind == outLocal {
				*s.locals.get(o.ref) = local{}
				s.locals.put(o.ref)
				continue
			}
			p.stats.Drops[DropCrash] += uint64(o.n)
			s.releaseN(o.ref, o.n)
		}
		clear(l.held)
		l.held, l.heldAt, l.pending = l.held[:0], 0, 0
		l.timers.clear()
		survives := l.log.durable
		switch pending := l.log.appended - l.log.durable; {
		case !torn || l.log.appended <= l.log.durable:
		case len(p.lanes) > 1:
			survives = l.log.last(left)
			p.wiped = p.wiped && survives == l.log.durable
		default:
			survives += below(s.draw(drawTorn, p.id, int32(l.idx), uint64(p.inc)), pending+1)
			p.wiped = p.wiped && survives == l.log.durable
		}
		l.log.crash(survives, false)
		l.busy, l.lastOut = s.now, s.now
		l.node, l.env, l.bounded = nil, nil, nil
	}
	stalled := p.stalled
	p.stalled = nil
	for _, ref := range stalled {
		s.runJob(ref) // finds the process down and drops the rest
	}
	for i := range p.asleep {
		switch e := &p.asleep[i]; e.kind & 0xff {
		case evEnter:
			s.stale-- // is lost already
			s.drop(e.src, e.dst, DropDown, 1)
			s.release(e.ref)
		case evCheck:
			*s.checks.get(e.ref) = check{}
			s.checks.put(e.ref)
		}
	}
	p.asleep = nil
	p.notices, p.noticeList, p.waiting = nil, nil, 0
	s.disconnect(p)
	if p.pool != nil {
		p.pool.crash()
	}
	p.pauses = nil
	for i := range h.leaving {
		t := &h.leaving[i]
		if t.dep > s.now && s.eps[t.src].proc == p {
			for _, c := range t.copies[:t.n] {
				s.abort(c)
			}
			t.n = 0
		}
	}
	p.uplink = uplink{}
	if len(h.procs) == 1 {
		if s.cfg.Transport != TCP { // whose queues are those of the connections
			h.tx.busy, h.tx.rem = min(h.tx.busy, s.now), 0
		}
		for i := range h.cores {
			h.cores[i] = min(h.cores[i], s.now)
		}
	}
}

// disconnect ends the connections of a process: what a new life sends or is sent
// waits for nothing of the old one.
func (s *Sim) disconnect(p *proc) {
	s.conns.forget(p.id)
	s.admitted.forget(p.id)
	s.closeFlows(p)
}

// abort takes back a copy that was cut off in the middle: its arrival is either
// still in the queue or, cut through, waits in an inbox for its last packet.
func (s *Sim) abort(c abortKey) {
	for _, l := range s.eps[c.dst].proc.lanes {
		for i := range l.count {
			it := l.nth(i)
			if it.kind != itemMessage || it.key != c.key || it.ep != c.dst {
				continue
			}
			gone := *it
			l.removeNth(i)
			s.takeVerdicts(gone.gen)
			s.dropCopy(gone.ref, s.payloads.get(gone.ref), c.dst, DropCrash)
			return
		}
	}
	s.aborted[c] = struct{}{}
}

// recoverProc starts a process that is down; one that was wiped may forget that it
// ever ran.
func (s *Sim) recoverProc(p *proc, wipe, forgot bool) {
	if !p.down {
		return
	}
	if r := p.damaged(); r != nil && !wipe {
		wipe = true
		s.tellFault(p.node, fmt.Sprintf("node %d finds its record %s %s and starts without its log", p.node, s.typeName(r), r.state))
	}
	p.down, p.diskStopped = false, false
	p.wiped = p.wiped || wipe // until something is durable again: see settleLog
	p.lost = p.wiped
	if wipe {
		p.forgot = forgot
	}
	for _, l := range p.lanes {
		if wipe {
			l.log.crash(0, true)
		}
		l.logs = true // numbers of outputs go on from the life before
	}
	if p.pool != nil {
		p.pool.populate()
		s.boot(p)
		return
	}
	nodes := p.spec.New()
	if len(nodes) != len(p.lanes) {
		s.fail(fmt.Errorf("netsim: node %d restarted with %d lanes; it had %d", p.node, len(nodes), len(p.lanes)))
		return
	}
	s.install(p, nodes)
	s.restarted(p.node)
	s.tellLife(protocols.SystemRestart, p)
	s.boot(p)
}

// pause stops a process for the time of a fault.
func (s *Sim) pause(p *proc, fault uint32) {
	if p.down {
		return
	}
	p.pauses = append(p.pauses, fault)
	if !p.paused {
		p.paused, p.pausedAt = true, s.now
	}
}

// unpause ends the part of a fault in the pause of a process, which goes on with
// the last of them.
func (s *Sim) unpause(p *proc, fault uint32) {
	if i := slices.Index(p.pauses, fault); i >= 0 {
		if p.pauses = slices.Delete(p.pauses, i, i+1); len(p.pauses) == 0 {
			s.resume(p)
		}
	}
}

// resume lets a process go on, whatever paused it.
func (s *Sim) resume(p *proc) {
	p.pauses = nil
	if !p.paused {
		return
	}
	p.paused = false
	stalled := p.stalled
	p.stalled = nil
	for _, ref := range stalled {
		s.jobs.get(ref).notyet = s.now
		s.runJob(ref)
	}
	for _, l := range p.lanes {
		l.busy = max(l.busy, s.now)
		l.run++ // it was idle, so nothing joins a flush of before
	}
	asleep := p.asleep
	p.asleep = nil
	for i := range asleep {
		s.dispatch(&asleep[i])
	}
	for _, l := range p.lanes {
		s.pump(l)
	}
}

func (s *Sim) releaseN(ref uint32, n int32) {
	pl := s.payloads.get(ref)
	pl.refs -= n - 1
	s.release(ref)
}
