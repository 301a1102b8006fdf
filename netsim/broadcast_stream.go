// SPDX-License-Identifier: Apache-2.0

package netsim

// broadcastStream represents the remaining copies of a broadcast to one place. It takes a single queue entry, and
// yields the copies in departure order.
type broadcastStream struct {
	payloadRef              uint32
	recipients              groupIter
	nic                     nic // private copy of the sender's NIC state, to compute departure times
	workDoneAt, offsetPicos int64
	copyPicos               int64
	// sentCopies counts the copies of the broadcast, to any place, that precede this stream's next copy.
	sentCopies      int64
	notBefore       int64
	dst             int32
	remainingCopies int
	departureTime   int64
	jittered        bool
}

// streamBroadcast queues a broadcast as one stream per destination place. It returns false if the copies need
// individual handling: they have no serialisation time to order them, some have invalid seals, or the send queue may
// overflow.
func (s *Sim) streamBroadcast(o *output, pl *payload, h *host, it groupIter, notBefore int64) bool {
	if pl.txTime == 0 || pl.txTime > 1<<40 || pl.hasBadSeal != nil { // the upper limit prevents overflow below
		return false
	}
	first := max(o.workDoneAt+ceilNanos(o.offsetPicos+o.copyPicos), notBefore)
	if span := int64(pl.txTime+1) * int64(o.recipientCount); max(h.tx.busyUntil-first, 0)+span > h.maxTxBacklog {
		return false
	}
	n := h.tx
	k := int64(0)
	for {
		m := it.membersLeft
		seg := &it.group.segments[it.segment]
		ownEndpoints := 0
		if it.group.has(it.sender) || it.group.members.Index(it.sender) >= 0 {
			for _, ep := range s.directory.lookup(it.sender) {
				if s.endpoints[ep].proc.host.place == seg.place {
					ownEndpoints++
				}
			}
		}
		if m -= ownEndpoints; m > 0 {
			ref, st := s.slabs.streams.take()
			*st = broadcastStream{
				payloadRef: o.ref, recipients: it, nic: n, workDoneAt: o.workDoneAt, offsetPicos: o.offsetPicos,
				copyPicos: o.copyPicos, sentCopies: k, notBefore: notBefore, remainingCopies: m,
			}
			st.jittered = s.paths.initialPaths[h.place*s.paths.placeCount+seg.place].Jitter != nil
			s.advanceStream(ref)
			if o.copyPicos == 0 {
				n.serve(first, pl.txTime, pl.txRemainder)
				for i := 1; i < m; i++ {
					n.serve(n.busyUntil, pl.txTime, pl.txRemainder)
				}
			} else {
				for i := range int64(m) {
					n.serve(max(o.workDoneAt+ceilNanos(o.offsetPicos+(k+i+1)*o.copyPicos), notBefore), pl.txTime,
						pl.txRemainder)
				}
			}
			k += int64(m)
		}
		if !it.nextSegment(s) {
			break
		}
	}
	h.tx = n
	return true
}

// advanceStream schedules the next copy of a stream.
func (s *Sim) advanceStream(ref uint32) {
	st := s.slabs.streams.get(ref)
	pl := s.slabs.payloads.get(st.payloadRef)
	st.dst = st.recipients.nextMember()
	for s.endpoints[st.dst].id == st.recipients.sender {
		st.dst = st.recipients.nextMember()
	}
	st.sentCopies++
	st.remainingCopies--
	st.departureTime = st.nic.serve(max(st.workDoneAt+ceilNanos(st.offsetPicos+st.sentCopies*st.copyPicos),
		st.notBefore),
		pl.txTime, pl.txRemainder)
	at := st.departureTime - pl.firstToLastPacketTime + s.path(pl.src, st.dst).Floor
	salt := saltArrive + uint64(pl.msgType.Class)
	if st.jittered {
		at--
		salt = saltPropagate + uint64(pl.msgType.Class)
	}
	s.push(s.endpoints[pl.src].host, event{
		at: at, key: s.tieKey(pl.src, st.dst, salt, at, pl.seq), src: pl.src, dst: st.dst, kind: evBroadcastStream,
		ref: ref,
	})
}

// onBroadcastStream yields one copy of a stream.
func (s *Sim) onBroadcastStream(e *event) {
	st := s.slabs.streams.get(e.ref)
	ref, dst, jittered := st.payloadRef, st.dst, st.jittered
	if st.remainingCopies > 0 {
		s.advanceStream(e.ref)
	} else {
		s.slabs.streams.put(e.ref)
	}
	if jittered {
		pl := s.slabs.payloads.get(ref)
		s.propagate(ref, pl, dst, s.path(pl.src, dst), e.at+1, 0, pl.seq)
		return
	}
	s.onArrive(ref, e.src, dst, e.key, 0)
}
