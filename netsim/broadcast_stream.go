// SPDX-License-Identifier: Apache-2.0

package netsim

// broadcastStream is the part of a broadcast that has yet to reach the recipients at one place. It takes a single entry
// in the event queue, and visits the recipients in order of departure.
type broadcastStream struct {
	payloadRef              uint32
	recipients              groupIter
	nic                     nic // private copy of the sender's NIC state, to compute departure times
	workDoneAt, offsetPicos int64
	picosPerRecipient       int64
	// sentCopies counts the recipients of the whole broadcast, at any place, that precede this stream's next recipient.
	sentCopies      int64
	notBefore       int64
	dst             int32
	remainingCopies int
	departureTime   int64
	jittered        bool
}

// queueBroadcastStreams queues a broadcast as one broadcastStream per destination place. It returns false if each
// recipient needs its own event, which is the case if:
//
//   - transmission takes no time, so that departure times do not order the recipients;
//   - some recipients get an invalid MAC or signature; or
//   - the send queue may overflow.
func (s *Sim) queueBroadcastStreams(o *output, pl *payload, h *host, it groupIter, notBefore int64) bool {
	if pl.txTime == 0 || pl.txTime > 1<<40 || pl.hasBadSeal != nil { // the limit on txTime keeps span from overflowing
		return false
	}
	first := max(o.workDoneAt+ceilNanos(o.offsetPicos+o.picosPerRecipient), notBefore)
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
		m -= ownEndpoints
		if m > 0 {
			ref, st := s.slabs.streams.take()
			*st = broadcastStream{
				payloadRef: o.ref, recipients: it, nic: n, workDoneAt: o.workDoneAt, offsetPicos: o.offsetPicos,
				picosPerRecipient: o.picosPerRecipient, sentCopies: k, notBefore: notBefore, remainingCopies: m,
			}
			st.jittered = s.paths.initialPaths[h.place*s.paths.placeCount+seg.place].Jitter != nil
			s.advanceBroadcastStream(ref)
			if o.picosPerRecipient == 0 {
				n.serve(first, pl.txTime, pl.txRemainder)
				for i := 1; i < m; i++ {
					n.serve(n.busyUntil, pl.txTime, pl.txRemainder)
				}
			} else {
				for i := range int64(m) {
					n.serve(max(o.workDoneAt+ceilNanos(o.offsetPicos+(k+i+1)*o.picosPerRecipient), notBefore), pl.txTime,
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

// advanceBroadcastStream schedules the event for the next recipient of a broadcastStream.
func (s *Sim) advanceBroadcastStream(ref uint32) {
	st := s.slabs.streams.get(ref)
	pl := s.slabs.payloads.get(st.payloadRef)
	st.dst = st.recipients.nextMember()
	for s.endpoints[st.dst].id == st.recipients.sender {
		st.dst = st.recipients.nextMember()
	}
	st.sentCopies++
	st.remainingCopies--
	st.departureTime = st.nic.serve(max(st.workDoneAt+ceilNanos(st.offsetPicos+st.sentCopies*st.picosPerRecipient),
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

// onBroadcastStream sends a broadcastStream's message on to its current recipient, and schedules the next recipient.
func (s *Sim) onBroadcastStream(e *event) {
	st := s.slabs.streams.get(e.ref)
	ref, dst, jittered := st.payloadRef, st.dst, st.jittered
	if st.remainingCopies > 0 {
		s.advanceBroadcastStream(e.ref)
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
