// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/internal/base/arith"

// Flags of the events and inbox items that carry a copy of a message. Bits 16 to 23 hold the receiver's incarnation,
// and bits 24 to 31 the sender's.
const (
	flagLoopback      = 1 << (8 + iota) // sent between two processes of one host, bypassing the NIC
	flagBadSeal                         // the seal of this message copy does not verify
	flagCorrupt                         // corrupted in transit
	flagDuplicate                       // the extra copy of a duplicated datagram
	flagFaultsApplied                   // a loopback message copy that has already passed the link faults
)

// egressState tracks the messages that are leaving a host. Its two counters keep messages that are processed ahead of
// time from overtaking others: a message enters the NIC early only if pendingJobs is 0, and departs early only if
// pendingDepartures is 0.
type egressState struct {
	pendingJobs       int            // unfinished send jobs
	pendingDepartures int            // scheduled evDepart events
	transmissions     []transmission // multi-packet message copies that a crash could still abort
	// seq is the counter that orders simultaneous messages. transmitSeq increments it if several lanes share the NIC;
	// otherwise departureSeq does.
	seq uint32
	// lastDepartureAt is the time of the latest departure. departureSeq restarts its numbering when that time advances.
	lastDepartureAt int64
}

// sendJob is a send in progress. It hands the message to the NIC for one recipient at a time, each in a separate event,
// when the CPU work for that recipient is done.
type sendJob struct {
	output
	recipients groupIter
	sentCopies int64 // copies transmitted so far
	lane       int32
	notBefore  int64 // earliest time at which a copy may leave
	dst        int32 // recipient of the next copy
	roundRobin bool  // all copies are sent together by transmitRoundRobin
}

// dispatchOutput sends an output that does not have to wait for the disk.
func (s *Sim) dispatchOutput(l *lane, o *output) {
	switch o.kind {
	case outLocal:
		s.deliverLocal(l, o, max(o.workDoneAt+ceilNanos(o.offsetPicos), s.current.start))
	case outUnicast, outMulticast:
		s.sendToRecipients(l, o, 0)
	}
}

// sendToRecipients sends the message copies of an output over the network, no earlier than notBefore.
func (s *Sim) sendToRecipients(l *lane, o *output, notBefore int64) {
	pl := s.slabs.payloads.get(o.ref)
	if len(s.observers.sendObservers) > 0 && (pl.msgType.Once != nil || pl.msgType.Evidence != nil) {
		s.reportSent(pl, o.workDoneAt)
	}
	h := l.host
	last := max(o.workDoneAt+ceilNanos(o.offsetPicos+o.picosPerRecipient*int64(o.recipientCount)), notBefore)
	fair := o.kind == outMulticast && s.cfg.Sched == Fair && pl.firstToLastPacketTime > 0
	ready := last
	if fair { // the copies leave together, as soon as the first is ready
		ready = max(o.workDoneAt+ceilNanos(o.offsetPicos+o.picosPerRecipient), notBefore)
	}
	// A paused process also sends through a sendJob. If a disk sync releases an output during the pause, the job holds
	// it until the pause ends, behind the outputs that are already waiting.
	if (s.trackInFlight || h.sharedNIC) && (ready > s.now || l.proc.pause.active) && !s.canTransmitEarly(l, last) {
		h.egress.pendingJobs++
		ref, j := s.slabs.sendJobs.take()
		*j = sendJob{output: *o, lane: l.id, notBefore: notBefore, dst: o.to, roundRobin: fair}
		if o.kind == outMulticast {
			j.recipients = s.iterateGroup(o.group, pl)
			all := j.recipients
			j.dst, _ = j.recipients.next(s)
			if fair {
				j.recipients = all
			}
		}
		s.runSendJob(ref)
		return
	}
	class := pl.msgType.Class
	s.recordPreviousDeparture(l.proc, pl, o.group)
	if o.kind == outUnicast {
		s.transmit(o.ref, pl, o.to, last)
		l.proc.arrivalBound.lastDeparture[class] = h.tx.busyUntil
		return
	}
	it := s.iterateGroup(o.group, pl)
	if fair {
		s.transmitRoundRobin(o, pl, h, it, notBefore)
		l.proc.arrivalBound.lastDeparture[class] = h.tx.busyUntil
		return
	}
	if s.useBroadcastStreams && !h.sharedNIC && len(h.procs) == 1 && s.queueBroadcastStreams(o, pl, h, it, notBefore) {
		l.proc.arrivalBound.lastDeparture[class] = h.tx.busyUntil
		return
	}
	defer func() { l.proc.arrivalBound.lastDeparture[class] = h.tx.busyUntil }()
	for k := int64(1); ; k++ {
		ep, ok := it.next(s)
		if !ok {
			return
		}
		s.transmit(o.ref, pl, ep, max(o.workDoneAt+ceilNanos(o.offsetPicos+k*o.picosPerRecipient), notBefore))
	}
}

// canTransmitEarly reports whether an output may be passed to the NIC now, ahead of time. last is when the output is
// ready for its last recipient. The conditions are:
//
//   - no fault begins or ends before then;
//   - no sendJob is waiting for the NIC;
//   - if the NIC has no rate limit, no loss notice is possible. On such a NIC a message enters and departs in the
//     same instant, and the notice of its loss must be ordered after its entry.
func (s *Sim) canTransmitEarly(l *lane, last int64) bool {
	h := l.host
	return h.mayRunEarly && h.egress.pendingJobs == 0 && last < s.faults.stableUntil && !l.proc.pause.active &&
		(h.tx.rate > 0 || s.faults.lossless || s.cfg.Transport == Datagram)
}

// transmitRoundRobin interleaves the copies of a multi-packet broadcast: it sends the first packet of every copy, then
// the second, and so on.
func (s *Sim) transmitRoundRobin(o *output, pl *payload, h *host, it groupIter, notBefore int64) {
	q, r := serialisationTime(h.maxPacketBytes, h.tx.rate)
	// rest is the time to send the remaining packets once every recipient's first packet has left. Because packets are
	// interleaved, it is also each recipient's time from first to last packet.
	rest := int64(min(arith.MulDivSigned(uint64(pl.firstToLastPacketTime), uint64(o.recipientCount), 1), uint64(endOfTime)))
	pl.firstToLastPacketTime = rest
	for k := int64(1); ; k++ {
		dst, ok := it.next(s)
		if !ok {
			break
		}
		ready := max(o.workDoneAt+ceilNanos(o.offsetPicos+k*o.picosPerRecipient), notBefore)
		if h.tx.busyUntil-ready > h.maxTxBacklog {
			s.dropInFlightMessage(o.ref, pl, dst, DropSendQueue)
			continue
		}
		s.scheduleDeparture(o.ref, pl, dst, h.tx.serve(ready, q, r)+rest, s.initialMessageFlags(pl, dst), pl.seq)
	}
	h.tx.busyUntil = saturatingAdd(h.tx.busyUntil, rest)
}

// runSendJob transmits the message copies of a job that are ready and waits for the rest.
func (s *Sim) runSendJob(ref uint32) {
	j := s.slabs.sendJobs.get(ref)
	l := s.lanes[j.lane]
	p := l.proc
	for {
		if p.incarnation != j.incarnation || p.down { // the sender crashed before the remaining copies left
			pl := s.slabs.payloads.get(j.ref)
			n := j.recipientCount - int32(j.sentCopies)
			p.stats.Drops[DropCrash] += uint64(n)
			pl.refCount -= n - 1
			s.releasePayload(j.ref)
			s.slabs.sendJobs.put(ref)
			l.host.egress.pendingJobs--
			return
		}
		ready := max(j.workDoneAt+ceilNanos(j.offsetPicos+(j.sentCopies+1)*j.picosPerRecipient), j.notBefore)
		// Wait for the ready time even if the process is paused, so that jobs enter pause.heldJobs in sending order.
		if ready > s.now {
			pl := s.slabs.payloads.get(j.ref)
			s.push(l.host, event{
				at: ready, key: s.tieKey(l.id, 0, saltSendReady, ready, pl.seq), src: pl.src, dst: j.dst,
				kind: evSendReady, ref: ref,
			})
			return
		}
		if p.pause.active && ready > p.pause.since {
			p.pause.heldJobs = append(p.pause.heldJobs, ref)
			return
		}
		pl := s.slabs.payloads.get(j.ref)
		if j.roundRobin {
			s.transmitRoundRobin(&j.output, pl, l.host, j.recipients, j.notBefore)
			s.slabs.sendJobs.put(ref)
			l.host.egress.pendingJobs--
			return
		}
		s.transmit(j.ref, pl, j.dst, s.now)
		j = s.slabs.sendJobs.get(ref)
		j.sentCopies++
		if j.sentCopies == int64(j.recipientCount) {
			s.slabs.sendJobs.put(ref)
			l.host.egress.pendingJobs--
			return
		}
		j.dst, _ = j.recipients.next(s)
	}
}

// transmit hands one message copy to the NIC.
func (s *Sim) transmit(ref uint32, pl *payload, dst int32, ready int64) {
	h := s.endpoints[pl.src].host
	flags := s.initialMessageFlags(pl, dst)
	if s.endpoints[dst].host == h {
		at, seq := max(ready, s.now), s.transmitSeq(h, pl)
		// With s.trackInFlight, propagateDatagram is called later, by applyLoopbackFaults.
		if s.cfg.Transport == Datagram && !s.trackInFlight {
			s.propagateDatagram(ref, pl, dst, &loopbackPath, at, flags|flagLoopback, seq)
			return
		}
		s.scheduleArrival(ref, pl, dst, at, flags|flagLoopback, seq)
		return
	}
	if s.cfg.Transport == TCP {
		s.writeToFlow(ref, pl, dst, flags)
		return
	}
	if h.tx.busyUntil-ready > h.maxTxBacklog {
		s.dropInFlightMessage(ref, pl, dst, DropSendQueue)
		return
	}
	s.scheduleDeparture(ref, pl, dst, h.tx.serve(ready, pl.txTime, pl.txRemainder), flags, s.transmitSeq(h, pl))
}

// initialMessageFlags returns the initial flags of a message copy: the incarnations of sender and receiver, and whether
// its seal is invalid.
func (s *Sim) initialMessageFlags(pl *payload, dst int32) uint32 {
	flags := (s.endpoints[dst].proc.incarnation&0xff)<<16 | (s.endpoints[pl.src].proc.incarnation&0xff)<<24
	if pl.hasBadSeal != nil && pl.hasBadSeal(s.endpoints[dst].id) {
		flags |= flagBadSeal
	}
	return flags
}

// transmitSeq returns a sequence number that orders simultaneous message copies on one connection. A host with one lane
// uses the lane's output order. A host with several lanes uses the order of arrival at the NIC.
func (s *Sim) transmitSeq(h *host, pl *payload) uint32 {
	if !h.sharedNIC {
		return pl.seq
	}
	h.egress.seq++
	return h.egress.seq
}

// departureSeq returns a sequence number that makes simultaneous departure events run in the order in which their
// messages reached the NIC. Modes without departure events use that order too. All modes must agree on it, because each
// message changes the state of its connection and of a lossy path. seq is the result of transmitSeq for the message.
func (h *host) departureSeq(at int64, seq uint32) uint32 {
	if h.sharedNIC {
		return seq
	}
	if at > h.egress.lastDepartureAt {
		h.egress.lastDepartureAt, h.egress.seq = at, 0
	}
	h.egress.seq++
	return h.egress.seq
}

// transmitSeqOf returns the number that transmitSeq gave to the message of a departure event, whose own sequence number
// comes from departureSeq.
func (h *host) transmitSeqOf(pl *payload, e *event) uint32 {
	if h.sharedNIC {
		return e.seq()
	}
	return pl.seq
}

// scheduleDeparture sends a message copy, whose last packet departs at dep, over its path.
func (s *Sim) scheduleDeparture(ref uint32, pl *payload, dst int32, dep int64, flags, seq uint32) {
	h := s.endpoints[pl.src].host
	at := dep - pl.firstToLastPacketTime
	if s.trackInFlight {
		at = max(at, s.now)
		if s.tryDepartEarly(ref, pl, dst, at, flags, seq) {
			return
		}
		h.egress.pendingDepartures++
		s.push(h, event{
			at: at, key: s.tieKey(h.id, 0, saltDepart, at, h.departureSeq(at, seq)), src: pl.src, dst: dst,
			kind: evDepart | flags, ref: ref,
		})
		return
	}
	path := s.pathAt(pl.src, dst, at)
	if s.useBroadcastStreams && path.Jitter != nil && !h.sharedNIC {
		turn := h.departureSeq(at, seq)
		at += path.Floor - 1
		s.push(h, event{
			at: at, key: s.tieKey(h.id, 0, saltPropagate, at, turn), src: pl.src, dst: dst, kind: evPropagate | flags,
			ref: ref,
		})
		return
	}
	s.propagate(ref, pl, dst, path, at+path.Floor, flags, seq)
}

// propagate adds jitter and schedules the arrival of a message copy. at is the arrival time of its first packet without
// jitter.
func (s *Sim) propagate(ref uint32, pl *payload, dst int32, path *pathInfo, at int64, flags, seq uint32) {
	if s.cfg.Transport == Datagram {
		s.propagateDatagram(ref, pl, dst, path, at, flags, seq)
		return
	}
	at += s.jitter(path, pl.src, dst, at-path.Floor, pl.sendNumber)
	switch {
	case path.Jitter != nil || s.inFlight.effects.postponed || s.paths.phases != nil:
		at = s.inOrderArrivalTime(pl, dst, at)
	case s.trackInFlight && *s.connectionBusyUntil(&s.conns.lastArrival, pl, dst) >= at: // a fault has delayed an earlier copy
		at = s.inOrderArrivalTime(pl, dst, at)
	}
	s.scheduleArrival(ref, pl, dst, at, flags, seq)
}
