// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"

	"github.com/edgebft/edgebft/internal/measure/jitter"
	"github.com/edgebft/edgebft/netsim/internal/tcp"
	"github.com/edgebft/edgebft/protocols"
)

// effects is what the active faults do to one message.
type effects struct {
	blocked   bool
	late      bool  // the message departs later than it would
	until     int64 // clogged until then
	end       int64 // of the last fault that holds messages back
	delayed   bool
	jitter    int64 // of all delays
	loss      int64
	duplicate int64
	reorder   int64
	corrupt   int64
	window    int64
	slow      bool // some link of limited capacity is on the way
}

// linkEffects sums up the active faults of links for a message between two
// processes.
func (s *Sim) linkEffects(src, dst *proc, mt *protocols.MessageType) (fx effects) {
	for _, x := range s.active {
		if !x.hits(src, dst) || len(x.Messages) > 0 && !slices.Contains(x.Messages, mt.Name) {
			continue
		}
		if x.Kind.ordered() {
			fx.end = max(fx.end, x.over())
		}
		switch x.Kind {
		case FaultPartition:
			fx.blocked = true
		case FaultDelay:
			fx.delayed = true
			fx.jitter = later(fx.jitter, int64(x.Jitter))
		case FaultLoss:
			fx.loss = min(fx.loss+x.PPM, 1_000_000)
		case FaultDuplicate:
			fx.duplicate = min(fx.duplicate+x.PPM, 1_000_000)
			fx.window = max(fx.window, int64(x.Jitter))
		case FaultReorder:
			fx.reorder = min(fx.reorder+x.PPM, 1_000_000)
			fx.window = max(fx.window, int64(x.Jitter))
		case FaultCorrupt:
			fx.corrupt = min(fx.corrupt+x.PPM, 1_000_000)
		case FaultClog:
			fx.until = max(fx.until, x.end)
		case FaultCapacity:
			fx.slow = true
		}
	}
	return fx
}

// hits reports whether a fault of links concerns what travels from src to dst.
func (x *faultState) hits(src, dst *proc) bool {
	if x.group != nil {
		a, b := x.group[src.id], x.group[dst.id]
		return a != 0 && b != 0 && a != b
	}
	return x.from[src.id] && x.to[dst.id] || !x.OneWay && x.from[dst.id] && x.to[src.id]
}

// over is when a fault ends, the end of time if it is for good.
func (x *faultState) over() int64 {
	if x.For == 0 {
		return endOfTime
	}
	return x.end
}

// squeeze passes a copy through the links of limited capacity on its way, one
// after the other, and returns when it is through; false if a queue is full. What
// still waits when a limit ends goes on then.
func (s *Sim) squeeze(pl *payload, dst int32, at int64) (int64, bool) {
	src := s.eps[pl.src].proc
	for _, x := range s.active {
		if x.Kind != FaultCapacity || at >= x.over() || !x.hits(src, s.eps[dst].proc) {
			continue
		}
		line := &x.lines[src.id]
		line.rate = uint64(x.Rate)
		if line.busy-at > limit(src.host.link.Queue, line.rate) {
			return 0, false
		}
		q, r := serial(pl.wire, line.rate)
		at = min(line.serve(at, q, r), x.over())
	}
	return at, true
}

// transmission is the copy of several packets that is leaving a NIC.
type transmission struct {
	src, dst int32
	dep      int64       // last packet
	copies   [2]abortKey // none if it is lost on the way, two if it is doubled
	n        int
}

// abortKey names a copy that is in the queue.
type abortKey struct {
	key      uint64
	src, dst int32
}

// onDepart lets the first packet of a copy leave, in runs with faults.
func (s *Sim) onDepart(e *event) {
	pl := s.payloads.get(e.ref)
	flags := e.kind &^ 0xff
	src, dst := s.eps[e.src].proc, s.eps[e.dst].proc
	src.host.departs--
	if src.inc&0xff != flags>>24 {
		s.stale--
		s.dropCopy(e.ref, pl, e.dst, DropCrash)
		return
	}
	if dst.down && s.cfg.Transport != Datagram { // the connection is gone
		s.dropCopy(e.ref, pl, e.dst, DropDown)
		return
	}
	if fx, at, ok := s.meetFaults(e.ref, pl, e.dst, &flags); ok {
		s.depart(e.ref, pl, e.dst, fx, s.now, at, flags, src.host.seqOf(pl, e))
	}
}

// departsClear lets a copy depart at a time that is still to come, if all that happens
// to it then is known: no fault comes before, nothing else of the host is about to
// depart, and it does not end there.
func (s *Sim) departsClear(ref uint32, pl *payload, dst int32, dep int64, flags, seq uint32) bool {
	src, to := s.eps[pl.src].proc, s.eps[dst].proc
	if dep >= s.clear || src.host.departs > 0 || to.down || s.scheduler != nil || s.cfg.Sink != nil || s.cfg.Mode != Auto {
		return false
	}
	if s.tracing != nil && s.cfg.Transport == Datagram { // records say when one was lost
		return false
	}
	var fx effects
	at := dep
	if len(s.active) > 0 {
		if fx = s.linkEffects(src, to, pl.mt); fx.blocked || fx.slow {
			return false
		}
		at = s.delayAndDamage(&fx, pl, dst, dep, &flags)
	}
	s.depart(ref, pl, dst, fx, dep, at, flags, seq)
	return true
}

// depart sends a copy that departs at a time on its way, which begins when faults let
// it.
func (s *Sim) depart(ref uint32, pl *payload, dst int32, fx effects, dep, at int64, flags, seq uint32) {
	flags = flags&^(0xff<<16) | (s.eps[dst].proc.inc&0xff)<<16
	fx.late = at > dep
	s.fx = fx
	s.pushed = s.pushed[:0]
	src, gap := pl.src, pl.gap
	path := s.pathAt(src, dst, at)
	s.travel(ref, pl, dst, path, at+path.Floor, flags, seq)
	s.fx = effects{}
	if gap > 0 {
		h := s.eps[src].host
		h.leaving = slices.DeleteFunc(h.leaving, func(t transmission) bool { return t.dep <= s.now })
		t := transmission{src: src, dst: dst, dep: later(dep, gap)}
		t.n = copy(t.copies[:], s.pushed)
		h.leaving = append(h.leaving, t)
	}
}

// meetFaults applies the faults of links to a copy that departs now. It returns
// when it goes on, or false if it does not.
func (s *Sim) meetFaults(ref uint32, pl *payload, dst int32, flags *uint32) (fx effects, at int64, ok bool) {
	if s.cfg.Filter != nil && !s.cfg.Filter(s.transit(pl, dst)) {
		s.dropCopy(ref, pl, dst, DropPartition)
		return fx, 0, false
	}
	if len(s.active) == 0 {
		return fx, s.now, true
	}
	fx = s.linkEffects(s.eps[pl.src].proc, s.eps[dst].proc, pl.mt)
	if fx.blocked {
		s.dropCopy(ref, pl, dst, DropPartition)
		return fx, 0, false
	}
	at = s.now
	if fx.slow { // before a clog, where waiting messages do not delay others
		if at, ok = s.squeeze(pl, dst, at); !ok {
			s.dropCopy(ref, pl, dst, DropSendQueue)
			return fx, 0, false
		}
	}
	return fx, s.delayAndDamage(&fx, pl, dst, at, flags), true
}

// delayAndDamage delays and damages a copy that would go on at a time, and returns when it
// does.
func (s *Sim) delayAndDamage(fx *effects, pl *payload, dst int32, at int64, flags *uint32) int64 {
	at = max(at, fx.until)
	if fx.delayed {
		at = s.delay(fx.jitter, pl, dst, at)
	}
	if fx.corrupt > 0 && chance(s.draw(drawCorrupt, pl.src, dst, pl.counter), fx.corrupt) {
		*flags |= flagCorrupt
	}
	return at
}

// delay adds what slow links take to the time at which a copy would go on. None takes
// longer than until its fault ends. maxJitter is the sum of their jitter.
func (s *Sim) delay(maxJitter int64, pl *payload, dst int32, at int64) int64 {
	var drawn int64
	if d := jitter.Uniform(maxJitter); s.cfg.Topology.IndependentJitter {
		drawn = d.Sample(s.draw(drawDelay, pl.src, dst, pl.counter))
	} else if d > 0 {
		drawn = jitter.Delay(d, s.draw(drawDelay, s.eps[pl.src].hostID, s.eps[dst].hostID, 0), at)
	}
	for _, x := range s.active {
		if x.Kind != FaultDelay || !x.hits(s.eps[pl.src].proc, s.eps[dst].proc) {
			continue
		}
		part := min(drawn, int64(x.Jitter))
		drawn -= part
		at = max(at, min(later(later(at, int64(x.Delay)), part), x.over()))
	}
	return at
}

// passLoop does for a copy between two processes of one host what onDepart does
// for others: it departs and arrives at one time.
func (s *Sim) passLoop(ref uint32, pl *payload, dst int32, key uint64, flags *uint32) bool {
	if s.eps[pl.src].proc.inc&0xff != *flags>>24 {
		s.dropCopy(ref, pl, dst, DropCrash)
		return false
	}
	fx, at, ok := s.meetFaults(ref, pl, dst, flags)
	if !ok {
		return false
	}
	seq := uint32(key) & (1<<seqBits - 1)
	s.fx = fx
	switch {
	case s.cfg.Transport == Datagram:
		s.fly(ref, pl, dst, &within, at, *flags|flagLate, seq)
		s.fx = effects{}
		return false
	case s.cfg.Transport == TCP && chance(s.draw(drawTCP, pl.src, dst, pl.counter), fx.loss):
		at = later(at, tcp.MinRTO) // connections within a host are not modelled by packet
	}
	s.fx = effects{}
	if at > s.now || *s.connection(&s.conns, pl, dst) >= at {
		s.pushArrive(ref, pl, dst, s.inOrder(pl, dst, at), *flags|flagLate, seq)
		return false
	}
	return true
}

// mayArrive checks, in runs with faults, whether a copy still reaches its
// receiver, and takes care of it if not.
func (s *Sim) mayArrive(ref uint32, pl *payload, src, dst int32, key uint64, flags uint32) bool {
	if len(s.aborted) > 0 {
		k := abortKey{key, src, dst}
		if _, gone := s.aborted[k]; gone {
			delete(s.aborted, k)
			s.dropCopy(ref, pl, dst, DropCrash)
			return false
		}
	}
	p := s.eps[dst].proc
	if p.down || p.inc&0xff != flags>>16&0xff && s.cfg.Transport != Datagram {
		s.dropCopy(ref, pl, dst, DropDown)
		return false
	}
	if len(s.gaps) > 0 && s.cfg.Transport != Datagram {
		k := pair(src, dst)
		if n, lost := s.gaps[k]; lost {
			delete(s.gaps, k)
			s.noticeN(dst, s.eps[src].id, protocols.Lost, n)
		}
	}
	return true
}
