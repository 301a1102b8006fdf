// SPDX-License-Identifier: Apache-2.0

package netsim

// connection returns the cell of a copy's connection in a table.
func (s *Sim) connection(t *connTable, pl *payload, dst int32) *int64 {
	return t.at(s.eps[pl.src].proc.id, s.eps[dst].proc.id, pl.mt.Class, s.past())
}

// connectionKey names the connection of a copy.
func (s *Sim) connectionKey(pl *payload, dst int32) uint64 {
	return flowKey(s.eps[pl.src].proc, s.eps[dst].proc, pl.mt.Class)
}

// stream is the rest of a broadcast to one place: one queue entry that yields
// the copies in the order of departure.
type stream struct {
	ref      uint32
	it       groupIter
	nic      nic
	at, acc  int64
	c        int64
	k        int64 // copies of the whole broadcast before the next one
	notyet   int64
	dst      int32
	left     int
	dep      int64
	jittered bool
}

// stream turns a broadcast into one entry per destination place. It declines
// where single copies need a look: no serialisation time to tell copies apart,
// or a send queue that may overflow.
func (s *Sim) stream(o *output, pl *payload, h *host, it groupIter, notyet int64) bool {
	if pl.upQ == 0 || pl.upQ > 1<<40 || pl.bad != nil { // a third of an hour per copy: whatever follows must not overflow
		return false
	}
	first := max(o.at+nanos(o.acc+o.c), notyet)
	if span := int64(pl.upQ+1) * int64(o.n); max(h.tx.busy-first, 0)+span > h.txLimit {
		return false
	}
	n := h.tx
	k := int64(0)
	for {
		m := it.left
		seg := &it.gi.segs[it.seg]
		mine := 0
		if it.gi.has(it.self) || it.gi.group.Index(it.self) >= 0 {
			for _, ep := range s.lookup(it.self) {
				if s.eps[ep].proc.host.place == seg.place {
					mine++
				}
			}
		}
		if m -= mine; m > 0 {
			ref, st := s.streamsSlab.take()
			*st = stream{ref: o.ref, it: it, nic: n, at: o.at, acc: o.acc, c: o.c, k: k, notyet: notyet, left: m}
			st.jittered = s.paths[h.place*s.places+seg.place].Jitter != nil
			s.advance(ref)
			if o.c == 0 {
				n.serve(first, pl.upQ, pl.upR)
				for i := 1; i < m; i++ {
					n.serve(n.busy, pl.upQ, pl.upR)
				}
			} else {
				for i := range int64(m) {
					n.serve(max(o.at+nanos(o.acc+(k+i+1)*o.c), notyet), pl.upQ, pl.upR)
				}
			}
			k += int64(m)
		}
		if !it.turn(s) {
			break
		}
	}
	h.tx = n
	return true
}

// advance schedules the next copy of a stream.
func (s *Sim) advance(ref uint32) {
	st := s.streamsSlab.get(ref)
	pl := s.payloads.get(st.ref)
	st.dst = st.it.member()
	for s.eps[st.dst].id == st.it.self {
		st.dst = st.it.member()
	}
	st.k++
	st.left--
	st.dep = st.nic.serve(max(st.at+nanos(st.acc+st.k*st.c), st.notyet), pl.upQ, pl.upR)
	at := st.dep - pl.gap + s.path(pl.src, st.dst).Floor
	salt := saltArrive + uint64(pl.mt.Class)
	if st.jittered {
		at--
		salt = saltYield + uint64(pl.mt.Class)
	}
	s.push(s.eps[pl.src].host, event{at: at, key: s.tie(pl.src, st.dst, salt, at, pl.seq), src: pl.src, dst: st.dst, kind: evStream, ref: ref})
}

// onStream yields one copy of a stream.
func (s *Sim) onStream(e *event) {
	st := s.streamsSlab.get(e.ref)
	ref, dst, jittered := st.ref, st.dst, st.jittered
	if st.left > 0 {
		s.advance(e.ref)
	} else {
		s.streamsSlab.put(e.ref)
	}
	if jittered {
		pl := s.payloads.get(ref)
		s.travel(ref, pl, dst, s.path(pl.src, dst), e.at+1, 0, pl.seq)
		return
	}
	s.arrive(ref, e.src, dst, e.key, 0)
}
