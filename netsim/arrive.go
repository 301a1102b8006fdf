// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/protocols"
)

func (s *Sim) pushArrive(ref uint32, pl *payload, dst int32, at int64, flags, seq uint32) {
	if s.cfg.Transport == Datagram { // what was sent at different times may arrive at one
		seq = uint32(pl.counter)
	}
	key := s.tie(pl.src, dst, saltArrive+uint64(pl.mt.Class), at, seq)
	if s.scheduler != nil && flags&flagLoop == 0 {
		s.hold(event{key: key, src: pl.src, dst: dst, kind: evArrive | flags, ref: ref}, pl)
		return
	}
	if s.strict {
		s.eps[dst].proc.coming++
	}
	if s.strict && flags&flagLoop == 0 && s.cfg.Transport != TCP { // from onDepart, which begins anew each time
		s.pushed = append(s.pushed, abortKey{key, pl.src, dst})
	}
	s.push(s.eps[dst].host, event{at: at, key: key, src: pl.src, dst: dst, kind: evArrive | flags, ref: ref})
}

// arrive takes a copy whose first packet reaches the receiver's NIC now.
func (s *Sim) arrive(ref uint32, src, dst int32, key uint64, flags uint32) {
	pl := s.payloads.get(ref)
	to := &s.eps[dst]
	h := to.host
	if s.strict {
		s.came(to.proc, flags)
		if flags&(flagLoop|flagLate) == flagLoop && !s.passLoop(ref, pl, dst, key, &flags) {
			return
		}
		if !s.mayArrive(ref, pl, src, dst, key, flags) {
			return
		}
	}
	rx, begin := s.now, s.now
	if flags&flagLoop == 0 && s.cfg.Transport != TCP { // with TCP, its packets have passed the link
		if h.rx.rate > 0 {
			if h.rx.busy-s.now > h.rxLimit {
				s.dropCopy(ref, pl, dst, DropRecvQueue)
				return
			}
			if pl.downFor != h.rx.rate {
				pl.downFor = h.rx.rate
				pl.downQ, pl.downR = serial(pl.wire, h.rx.rate)
			}
			begin = max(begin, h.rx.busy)
			rx = h.rx.serve(s.now, pl.downQ, pl.downR)
		}
		if pl.gap > 0 {
			q, _ := serial(min(pl.wire, h.packet), h.rx.rate)
			if last := min(s.now+pl.gap+int64(q), endOfTime); last > rx {
				rx = last
				if h.rx.rate > 0 {
					h.rx.busy, h.rx.rem = rx, 0
				}
			}
		}
	}
	if s.sinkOn && flags&flagLoop == 0 && h.rx.rate > 0 && s.cfg.Transport != TCP {
		s.rec = Record{Kind: RecordReceive, At: protocols.Time(begin), End: protocols.Time(rx), Ready: protocols.Time(s.now), Process: int(to.proc.id), Node: to.id, Peer: pl.from, Type: pl.mt, Path: pl.path, Size: int(pl.size), Key: key, Message: messageID(pl.src, pl.counter), Content: pl.trace}
		s.sink()
	}
	if h.parallel && rx > s.now {
		// Which core admits it is decided when it is here: until then the cores are
		// free for others.
		if s.strict {
			to.proc.coming++
		}
		s.push(h, event{at: rx, key: key, src: src, dst: dst, kind: evEnter | flags, ref: ref})
		return
	}
	s.enter(ref, pl, src, dst, key, flags, rx)
}

// handlesClear reports, in runs with faults, whether a message that is complete at rx
// may be handled ahead of its time, at start: no fault comes before, nothing is lost
// meanwhile that the process would be told of, and it is not about to wake anyway.
func (s *Sim) handlesClear(l *lane, rx, start int64) bool {
	p := l.proc
	return start < s.clear && !p.paused && !p.diskBroken && p.waiting == 0 &&
		(s.cfg.Transport == Datagram || s.lossless && s.stale == 0 && len(s.gaps) == 0 && len(s.aborted) == 0) &&
		(rx > s.now || len(l.wakes) == 0 || rx < l.wakes[len(l.wakes)-1])
}

// came counts a copy that is no longer on its way to a process.
func (s *Sim) came(p *proc, flags uint32) {
	if p.inc&0xff == flags>>16&0xff {
		p.coming--
	} else {
		s.stale--
	}
}

// onEnter continues arrive when the whole message is here.
func (s *Sim) onEnter(e *event) {
	pl := s.payloads.get(e.ref)
	flags := e.kind &^ 0xff
	if s.strict {
		s.came(s.eps[e.dst].proc, flags)
	}
	if !s.strict || s.mayArrive(e.ref, pl, e.src, e.dst, e.key, flags) {
		s.enter(e.ref, pl, e.src, e.dst, e.key, flags, s.now)
	}
}

// enter brings a copy that is complete at rx to its lane, by way of admission.
func (s *Sim) enter(ref uint32, pl *payload, src, dst int32, key uint64, flags uint32, rx int64) {
	to := &s.eps[dst]
	p, h := to.proc, to.host
	if p.paused && h.parallel { // verifying is work of the process, too
		if len(p.asleep) >= s.cfg.Inbox {
			s.dropCopy(ref, pl, dst, DropInbox)
			return
		}
		p.coming++
		p.asleep = append(p.asleep, event{key: key, src: src, dst: dst, kind: evEnter | flags, ref: ref})
		return
	}
	var l *lane
	if pl.mt.Lane == nil || p.pool != nil {
		l = p.lanes[0]
	} else {
		s.envelope2 = protocols.Envelope{From: pl.from, To: to.id, Path: pl.path, Type: pl.mt, Size: int(pl.size)}
		i := pl.mt.Lane(&s.envelope2, pl.msg)
		if i < 0 || i >= len(p.lanes) {
			s.dropCopy(ref, pl, dst, DropLane)
			return
		}
		l = p.lanes[i]
	}
	if l.count >= s.cfg.Inbox {
		s.dropCopy(ref, pl, dst, DropInbox)
		return
	}
	if s.cfg.Wire {
		ref = s.rewire(ref, dst, flags)
		if s.stopped {
			return
		}
		pl = s.payloads.get(ref)
	}
	if pl.edges != nil {
		pl.edges[dst].Arrived = rx
	}
	it := item{ready: rx, key: key, kind: itemMessage, flags: flags, ep: dst, src: src, ref: ref}
	if h.parallel {
		if !s.admitAside(&it, pl, p, h) {
			return
		}
	} else if h.ahead && l.count == 0 && l.pending == 0 && l.mayRunAhead(s) && !l.full(s) {
		// At a NIC without a rate, what comes later may be complete before.
		if (rx == s.now || h.rx.rate > 0) && (l.timers.len() == 0 || l.timers.min() > rx) {
			if start := s.begins(l, &it); start < s.until && (h.fast || s.handlesClear(l, rx, start)) {
				core := -1
				if h.prof != nil {
					core = 0
				}
				l.inFront++
				if s.stoppable && start > s.now && !s.agendas.on {
					l.ahead.push(aheadStep{start: start, chain: p.chain.h}, s.now)
				}
				s.step(l, &it, start, core)
				if l.count > 0 {
					s.pump(l)
				} else if l.timers.len() > 0 {
					s.wake(l, max(l.timers.min(), s.now))
				}
				return
			}
		}
	}
	l.insert(it)
	if len(l.wakes) == 0 || it.ready < l.wakes[len(l.wakes)-1] {
		if it.ready <= s.now {
			s.pump(l)
		} else {
			s.wake(l, max(it.ready, l.busy))
		}
	}
}

// arriveLocal puts a local message into the inbox of its lane.
func (s *Sim) arriveLocal(from *lane, o *output, at int64) {
	l := s.lanes[o.to]
	l.insert(item{ready: at, key: s.tie(from.id, l.id, saltLocal, at, o.seq), kind: itemLocal, ep: s.locals.get(o.ref).ep, src: -1, ref: o.ref})
	if l != s.cur.lane || !s.cur.active {
		s.wake(l, max(at, l.busy, s.now))
	}
}

// dropCopy ends the way of a copy. Both ends are told, except of datagrams.
func (s *Sim) dropCopy(ref uint32, pl *payload, dst int32, why DropReason) {
	src := pl.src
	s.drop(src, dst, why, 1)
	if s.cfg.Transport != Datagram {
		s.notice(src, s.eps[dst].id, protocols.Lost)
		s.gap(src, dst)
	}
	if s.tracing != nil {
		s.tracing.add(RecordDrop, int(pl.lane), s.now, s.now, s.eps[dst].id, pl.from, pl.typ, pl.size, why)
	}
	if s.sinkOn {
		now := protocols.Time(s.now)
		s.rec = Record{Kind: RecordDrop, At: now, End: now, Ready: now, Process: int(s.eps[dst].proc.id), Node: s.eps[dst].id, Peer: pl.from, Type: pl.mt, Path: pl.path, Size: int(pl.size), Drop: why, Message: messageID(pl.src, pl.counter), Content: pl.trace}
		s.sink()
	}
	s.release(ref)
}

func (s *Sim) drop(src, dst int32, why DropReason, n uint64) {
	p := s.eps[dst].proc
	if why == DropSendQueue || why == DropCrash {
		p = s.eps[src].proc
	}
	p.stats.Drops[why] += n
}
