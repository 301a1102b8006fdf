// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/netsim/internal/arith"
)

// Flags of events and items that carry a copy of a message.
const (
	flagLoop    = 1 << (8 + iota) // between two processes of one host: no NIC
	flagBad                       // the seal of this copy does not verify
	flagCorrupt                   // damaged on the way
	flagTwice                     // the second of a duplicate
	flagLate                      // a flagLoop copy that a fault held up
)

// job is a set of copies that enter the NIC by events of their own, each when
// its CPU work is done.
type job struct {
	output
	it     groupIter
	k      int64
	lane   int32
	notyet int64 // not before this time
	dst    int32
	fair   bool // all copies at once: see share
}

// leave lets an output leave its lane now that nothing holds it back.
func (s *Sim) leave(l *lane, o *output) {
	switch o.kind {
	case outLocal:
		s.arriveLocal(l, o, max(o.at+nanos(o.acc), s.cur.start))
	case outUnicast, outGroup:
		s.leaveNet(l, o, 0)
	}
}

// leaveNet sends the copies of an output, none before the given time.
func (s *Sim) leaveNet(l *lane, o *output, notyet int64) {
	pl := s.payloads.get(o.ref)
	if len(s.listeners) > 0 && (pl.mt.Once != nil || pl.mt.Evidence != nil) {
		s.said(pl, o.at)
	}
	h := l.host
	last := max(o.at+nanos(o.acc+o.c*int64(o.n)), notyet)
	fair := o.kind == outGroup && s.cfg.Sched == Fair && pl.gap > 0
	ready := last
	if fair { // the copies leave together, from when the first is ready
		ready = max(o.at+nanos(o.acc+o.c), notyet)
	}
	// What a paused process had waiting for its disk leaves after the pause, behind
	// what the pause holds back already.
	if (s.strict || h.shared) && (ready > s.now || l.proc.paused) && !s.leavesClear(l, last) {
		h.jobs++
		ref, j := s.jobs.take()
		*j = job{output: *o, lane: l.id, notyet: notyet, dst: o.to, fair: fair}
		if o.kind == outGroup {
			j.it = s.iterate(o.gi, pl)
			all := j.it
			j.dst, _ = j.it.next(s)
			if fair {
				j.it = all
			}
		}
		s.runJob(ref)
		return
	}
	class := pl.mt.Class
	s.noteDeparture(l.proc, pl, o.gi)
	if o.kind == outUnicast {
		s.transmit(o.ref, pl, o.to, last)
		l.proc.lastDep[class] = h.tx.busy
		return
	}
	it := s.iterate(o.gi, pl)
	if fair {
		s.share(o, pl, h, it, notyet)
		l.proc.lastDep[class] = h.tx.busy
		return
	}
	if s.streams && !h.shared && len(h.procs) == 1 && s.stream(o, pl, h, it, notyet) {
		l.proc.lastDep[class] = h.tx.busy
		return
	}
	defer func() { l.proc.lastDep[class] = h.tx.busy }()
	for k := int64(1); ; k++ {
		ep, ok := it.next(s)
		if !ok {
			return
		}
		s.transmit(o.ref, pl, ep, max(o.at+nanos(o.acc+k*o.c), notyet))
	}
}

// leavesClear reports whether what a lane sends may be handed to the NIC ahead of its
// time, the last copy at a given one: no fault comes before, and nothing else is about
// to enter the NIC. Without a rate copies depart in the instant in which they enter it,
// and word of one that is lost then comes behind that.
func (s *Sim) leavesClear(l *lane, last int64) bool {
	h := l.host
	return h.ahead && h.jobs == 0 && last < s.clear && !l.proc.paused &&
		(h.tx.rate > 0 || s.lossless || s.cfg.Transport == Datagram)
}

// share sends the copies of a broadcast of several packets in turns: first the
// first packet of each, and so on.
func (s *Sim) share(o *output, pl *payload, h *host, it groupIter, notyet int64) {
	q, r := serial(h.packet, h.tx.rate)
	// All packets but the first ones follow them; every copy lasts that long.
	rest := int64(min(arith.MulDiv(uint64(pl.gap), uint64(o.n), 1), uint64(endOfTime)))
	pl.gap = rest
	for k := int64(1); ; k++ {
		dst, ok := it.next(s)
		if !ok {
			break
		}
		ready := max(o.at+nanos(o.acc+k*o.c), notyet)
		if h.tx.busy-ready > h.txLimit {
			s.dropCopy(o.ref, pl, dst, DropSendQueue)
			continue
		}
		s.launch(o.ref, pl, dst, h.tx.serve(ready, q, r)+rest, s.flagsOf(pl, dst), pl.seq)
	}
	h.tx.busy = later(h.tx.busy, rest)
}

// runJob transmits the copies of a job that are ready and waits for the rest.
func (s *Sim) runJob(ref uint32) {
	j := s.jobs.get(ref)
	l := s.lanes[j.lane]
	p := l.proc
	for {
		if p.inc != j.inc || p.down { // crashed before they left
			pl := s.payloads.get(j.ref)
			n := j.n - int32(j.k)
			p.stats.Drops[DropCrash] += uint64(n)
			pl.refs -= n - 1
			s.release(j.ref)
			s.jobs.put(ref)
			l.host.jobs--
			return
		}
		ready := max(j.at+nanos(j.acc+(j.k+1)*j.c), j.notyet)
		if ready > s.now { // before the pause is looked at: what is stalled keeps its order
			pl := s.payloads.get(j.ref)
			s.push(l.host, event{at: ready, key: s.tie(l.id, 0, saltReady, ready, pl.seq), src: pl.src, dst: j.dst, kind: evReady, ref: ref})
			return
		}
		if p.paused && ready > p.pausedAt {
			p.stalled = append(p.stalled, ref)
			return
		}
		pl := s.payloads.get(j.ref)
		if j.fair {
			s.share(&j.output, pl, l.host, j.it, j.notyet)
			s.jobs.put(ref)
			l.host.jobs--
			return
		}
		s.transmit(j.ref, pl, j.dst, s.now)
		j = s.jobs.get(ref)
		j.k++
		if j.k == int64(j.n) {
			s.jobs.put(ref)
			l.host.jobs--
			return
		}
		j.dst, _ = j.it.next(s)
	}
}

// transmit hands one copy to the NIC.
func (s *Sim) transmit(ref uint32, pl *payload, dst int32, ready int64) {
	h := s.eps[pl.src].host
	flags := s.flagsOf(pl, dst)
	if s.eps[dst].host == h {
		at, seq := max(ready, s.now), s.entry(h, pl)
		if s.cfg.Transport == Datagram && !s.strict { // else passLoop does it
			s.fly(ref, pl, dst, &within, at, flags|flagLoop, seq)
			return
		}
		s.pushArrive(ref, pl, dst, at, flags|flagLoop, seq)
		return
	}
	if s.cfg.Transport == TCP {
		s.write(ref, pl, dst, flags)
		return
	}
	if h.tx.busy-ready > h.txLimit {
		s.dropCopy(ref, pl, dst, DropSendQueue)
		return
	}
	s.launch(ref, pl, dst, h.tx.serve(ready, pl.upQ, pl.upR), flags, s.entry(h, pl))
}

// flagsOf returns what a copy carries from the start: the lives of both ends, and
// whether its seal is bad.
func (s *Sim) flagsOf(pl *payload, dst int32) uint32 {
	flags := (s.eps[dst].proc.inc&0xff)<<16 | (s.eps[pl.src].proc.inc&0xff)<<24
	if pl.bad != nil && pl.bad(s.eps[dst].id) {
		flags |= flagBad
	}
	return flags
}

// entry numbers a copy among those that leave at one time on one connection. On
// a host of one lane the lane's own order says it; where several lanes feed the
// NIC, the order in which the copies reached it.
func (s *Sim) entry(h *host, pl *payload) uint32 {
	if !h.shared {
		return pl.seq
	}
	h.entries++
	return h.entries
}

// turn numbers a copy among those that depart at one time by events of their own:
// they do in the order in which they reached the NIC, as without such events, for
// connections and lossy paths remember what passed before. seq is from entry.
func (h *host) turn(at int64, seq uint32) uint32 {
	if h.shared {
		return seq
	}
	if at > h.turnsAt {
		h.turnsAt, h.entries = at, 0
	}
	h.entries++
	return h.entries
}

// seqOf returns the seq of a copy whose event has a turn.
func (h *host) seqOf(pl *payload, e *event) uint32 {
	if h.shared {
		return e.seq()
	}
	return pl.seq
}

// launch sends a copy, whose last packet departs at dep, over its path.
func (s *Sim) launch(ref uint32, pl *payload, dst int32, dep int64, flags, seq uint32) {
	h := s.eps[pl.src].host
	at := dep - pl.gap
	if s.strict {
		at = max(at, s.now)
		if s.departsClear(ref, pl, dst, at, flags, seq) {
			return
		}
		h.departs++
		s.push(h, event{at: at, key: s.tie(h.id, 0, saltDepart, at, h.turn(at, seq)), src: pl.src, dst: dst, kind: evDepart | flags, ref: ref})
		return
	}
	path := s.pathAt(pl.src, dst, at)
	if s.streams && path.Jitter != nil && !h.shared {
		turn := h.turn(at, seq)
		at += path.Floor - 1
		s.push(h, event{at: at, key: s.tie(h.id, 0, saltYield, at, turn), src: pl.src, dst: dst, kind: evYield | flags, ref: ref})
		return
	}
	s.travel(ref, pl, dst, path, at+path.Floor, flags, seq)
}

// travel adds what chance adds to the minimum delay and schedules the arrival.
// at is when the first packet would arrive without it.
func (s *Sim) travel(ref uint32, pl *payload, dst int32, path *pathInfo, at int64, flags, seq uint32) {
	if s.cfg.Transport == Datagram {
		s.fly(ref, pl, dst, path, at, flags, seq)
		return
	}
	at += s.jitter(path, pl.src, dst, at-path.Floor, pl.counter)
	switch {
	case path.Jitter != nil || s.fx.late || s.phases != nil:
		at = s.inOrder(pl, dst, at)
	case s.strict && *s.connection(&s.conns, pl, dst) >= at: // behind one that a fault held up
		at = s.inOrder(pl, dst, at)
	}
	s.pushArrive(ref, pl, dst, at, flags, seq)
}

// inOrder keeps the messages of one connection from overtaking each other: the
// first packet of one arrives after the last packet of the one before. If
// everything the sender sent before in this class has arrived by then whatever
// its jitter, there is no need to look: the table is large and seldom in cache.
func (s *Sim) inOrder(pl *payload, dst int32, at int64) int64 {
	src := s.eps[pl.src].proc
	class := pl.mt.Class
	last := s.connection(&s.conns, pl, dst)
	if at <= pl.quiet || at-pl.quiet <= s.longest+src.clamps[class] {
		if at <= *last {
			at = *last + 1
			src.clamps[class]++
		}
	}
	*last = at + pl.gap
	return at
}

// noteDeparture notes on a payload that is about to leave when the last packet before
// it in its class departed. Only where departures are known at the time of
// sending, and its copies do not follow each other on one connection; elsewhere
// every copy looks.
//
// Why this bounds arrivals: the last packet of a message arrives at departure +
// floor + jitter, or, held back behind its predecessor, one nanosecond and its
// own length after it; the predecessor departed at least that length earlier. So
// by induction no arrival is later than departure + longest path + number of
// such holds.
func (s *Sim) noteDeparture(p *proc, pl *payload, gi *groupInfo) {
	class := pl.mt.Class
	if s.strict || p.host.shared || s.cfg.Transport != Stream || gi != nil && gi.pooled {
		return // as prepare left it: unknown
	}
	pl.quiet = p.lastDep[class]
	if s.now > pl.quiet && s.now-pl.quiet > s.longest+p.clamps[class] {
		p.clamps[class] = 0 // nothing is under way
	}
}

func (s *Sim) path(src, dst int32) *pathInfo {
	return &s.paths[s.eps[src].base+s.eps[dst].at]
}
