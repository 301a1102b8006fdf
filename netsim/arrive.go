// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/protocols"
)

func (s *Sim) scheduleArrival(ref uint32, pl *payload, dst int32, at int64, flags, seq uint32) {
	// seq orders simultaneous arrivals, but it is reset between steps, and datagrams from different steps can arrive
	// simultaneously. Datagrams therefore use the send number, which is never reset.
	if s.cfg.Transport == Datagram {
		seq = uint32(pl.sendNumber)
	}
	// Without a link in between, messages of several clients can arrive simultaneously. They share their process's
	// connection, so they need one key to stay in order.
	from, to := pl.src, dst
	if flags&flagLoopback != 0 && s.cfg.Transport != Datagram {
		from, to = from-max(s.endpoints[from].clientIndex, 0), to-max(s.endpoints[to].clientIndex, 0)
	}
	key := s.tieKey(from, to, saltArrive+uint64(pl.msgType.Class), at, seq)
	if s.scheduler != nil && flags&flagLoopback == 0 {
		s.holdForScheduler(event{key: key, src: pl.src, dst: dst, kind: evArrive | flags, ref: ref}, pl)
		return
	}
	if s.trackInFlight {
		s.endpoints[dst].proc.inboundCopies++
	}
	// TCP arrivals are left out of newArrivals. Only Sim.depart empties that list and TCP never calls it, so the list
	// would grow without bound.
	if s.trackInFlight && flags&flagLoopback == 0 && s.cfg.Transport != TCP {
		s.inFlight.newArrivals = append(s.inFlight.newArrivals, arrivalID{key, pl.src, dst})
	}
	s.push(s.endpoints[dst].host, event{at: at, key: key, src: pl.src, dst: dst, kind: evArrive | flags, ref: ref})
}

// onArrive handles a copy whose first packet reaches the receiver's NIC now.
func (s *Sim) onArrive(ref uint32, src, dst int32, key uint64, flags uint32) {
	pl := s.slabs.payloads.get(ref)
	to := &s.endpoints[dst]
	h := to.host
	if s.trackInFlight {
		s.removeFromInFlightCounts(to.proc, flags)
		if flags&(flagLoopback|flagFaultsApplied) == flagLoopback && !s.applyLoopbackFaults(ref, pl, dst, key, &flags) {
			return
		}
		if !s.acceptArrival(ref, pl, src, dst, key, flags) {
			return
		}
	}
	rx, begin := s.now, s.now
	if flags&flagLoopback == 0 && s.cfg.Transport != TCP { // with TCP, the packets have already crossed the downlink
		if h.rx.rate > 0 {
			if h.rx.busyUntil-s.now > h.maxRxBacklog {
				s.dropInFlightMessage(ref, pl, dst, DropRecvQueue)
				return
			}
			if pl.rxRate != h.rx.rate {
				pl.rxRate = h.rx.rate
				pl.rxTime, pl.rxRemainder = serialisationTime(pl.wireBytes, h.rx.rate)
			}
			begin = max(begin, h.rx.busyUntil)
			rx = h.rx.serve(s.now, pl.rxTime, pl.rxRemainder)
		}
		if pl.firstToLastPacketTime > 0 {
			q, _ := serialisationTime(min(pl.wireBytes, h.maxPacketBytes), h.rx.rate)
			if last := min(s.now+pl.firstToLastPacketTime+int64(q), endOfTime); last > rx {
				rx = last
				if h.rx.rate > 0 {
					h.rx.busyUntil, h.rx.remainder = rx, 0
				}
			}
		}
		s.meterMessage(pl, h, flags, rx)
	}
	if s.trace.hasSink && flags&flagLoopback == 0 && h.rx.rate > 0 && s.cfg.Transport != TCP {
		s.scratch.record = Record{
			Kind: RecordReceive, At: protocols.Time(begin), End: protocols.Time(rx), Ready: protocols.Time(s.now),
			Process: int(to.proc.id), Node: to.id, Peer: pl.from, Type: pl.msgType, Path: pl.path, Size: int(pl.size),
			Key: key, Message: messageID(pl.src, pl.sendNumber), Content: pl.contentHash,
		}
		s.writeToSink()
	}
	if h.parallelAdmission && rx > s.now {
		// Choose the core for admission only when the message is complete, so that other work can use the cores until
		// then.
		if s.trackInFlight {
			to.proc.inboundCopies++
		}
		s.push(h, event{at: rx, key: key, src: src, dst: dst, kind: evReceived | flags, ref: ref})
		return
	}
	s.deliverToLane(ref, pl, src, dst, key, flags, rx)
}

// canHandleEarly reports whether, in a run with faults, a message's handler can be called before the simulation reaches
// the handler's start time. rx is when the message is fully received. The conditions are:
//
//   - no fault begins or ends before start;
//   - no loss notice can reach the process meanwhile;
//   - the lane is not about to wake up anyway.
func (s *Sim) canHandleEarly(l *lane, rx, start int64) bool {
	p := l.proc
	return start < s.faults.stableUntil && !p.pause.active && !p.disk.writeFailed && p.notices.pendingCount == 0 &&
		(s.cfg.Transport == Datagram || s.faults.lossless && !s.inFlight.mayReportLoss()) &&
		(rx > s.now || len(l.wakeTimes) == 0 || rx < l.wakeTimes[len(l.wakeTimes)-1])
}

// removeFromInFlightCounts removes a message copy that has reached a process from the in-flight counts.
func (s *Sim) removeFromInFlightCounts(p *proc, flags uint32) {
	if p.incarnation&0xff == flags>>16&0xff {
		p.inboundCopies--
	} else {
		s.inFlight.staleCopies--
	}
}

// onReceived continues the work of onArrive when the last packet of a message has been received.
func (s *Sim) onReceived(e *event) {
	pl := s.slabs.payloads.get(e.ref)
	flags := e.kind &^ 0xff
	if s.trackInFlight {
		s.removeFromInFlightCounts(s.endpoints[e.dst].proc, flags)
	}
	if !s.trackInFlight || s.acceptArrival(e.ref, pl, e.src, e.dst, e.key, flags) {
		s.deliverToLane(e.ref, pl, e.src, e.dst, e.key, flags, s.now)
	}
}

// deliverToLane passes a message copy that is fully received at time rx through admission to its lane.
func (s *Sim) deliverToLane(ref uint32, pl *payload, src, dst int32, key uint64, flags uint32, rx int64) {
	to := &s.endpoints[dst]
	p, h := to.proc, to.host
	if p.pause.active && h.parallelAdmission { // a paused process verifies nothing
		if len(p.pause.heldEvents) >= s.cfg.Inbox {
			s.dropInFlightMessage(ref, pl, dst, DropInbox)
			return
		}
		p.inboundCopies++
		p.pause.heldEvents = append(p.pause.heldEvents, event{
			key: key, src: src, dst: dst, kind: evReceived | flags, ref: ref,
		})
		return
	}
	var l *lane
	if pl.msgType.Lane == nil || p.pool != nil {
		l = p.lanes[0]
	} else {
		s.scratch.admissionEnvelope = protocols.Envelope{
			From: pl.from, To: to.id, Path: pl.path, Type: pl.msgType, Size: int(pl.size),
		}
		i := pl.msgType.Lane(&s.scratch.admissionEnvelope, pl.msg)
		if i < 0 || i >= len(p.lanes) {
			s.dropInFlightMessage(ref, pl, dst, DropLane)
			return
		}
		l = p.lanes[i]
	}
	if l.inbox.count >= s.cfg.Inbox {
		s.dropInFlightMessage(ref, pl, dst, DropInbox)
		return
	}
	if s.cfg.Wire {
		ref = s.roundTripCodec(ref, dst, flags)
		if s.status.stopped {
			return
		}
		pl = s.slabs.payloads.get(ref)
	}
	if pl.causalEdges != nil {
		pl.causalEdges[dst].Arrived = rx
	}
	it := inboxItem{readyAt: rx, key: key, kind: itemMessage, flags: flags, endpoint: dst, src: src, ref: ref}
	if h.parallelAdmission {
		if !s.admitInParallel(&it, pl, p, h) {
			return
		}
	} else if h.mayRunEarly && l.inbox.count == 0 && l.heldOutputs.localCount == 0 && l.belowEarlyStepLimit(s) &&
		!l.blockedOnDisk(s) {
		// Handle a partly received message early only if the NIC has a rate limit. On an unlimited NIC, a later message
		// could be complete first.
		if (rx == s.now || h.rx.rate > 0) && (l.timers.len() == 0 || l.timers.earliestDeadline() > rx) {
			if start := s.earliestStart(l, &it); start < s.runUntil && (h.fastMode || s.canHandleEarly(l, rx, start)) {
				core := -1
				if h.profile != nil {
					core = 0
				}
				l.earlyStepCount++
				if s.observers.canStop && start > s.now && !s.windows.enabled {
					l.earlySteps.push(earlyStep{start: start, hashBefore: p.hashChain.hash}, s.now)
				}
				s.step(l, &it, start, core)
				if l.inbox.count > 0 {
					s.runLane(l)
				} else if l.timers.len() > 0 {
					s.scheduleWake(l, max(l.timers.earliestDeadline(), s.now))
				}
				return
			}
		}
	}
	l.inbox.insert(it)
	if len(l.wakeTimes) == 0 || it.readyAt < l.wakeTimes[len(l.wakeTimes)-1] {
		if it.readyAt <= s.now {
			s.runLane(l)
		} else {
			s.scheduleWake(l, max(it.readyAt, l.busyUntil))
		}
	}
}

// deliverLocal puts a local message into the inbox of its lane.
func (s *Sim) deliverLocal(from *lane, o *output, at int64) {
	l := s.lanes[o.to]
	l.inbox.insert(inboxItem{
		readyAt: at, key: s.tieKey(from.id, l.id, saltLocal, at, o.seq), kind: itemLocal,
		endpoint: s.slabs.localMessages.get(o.ref).endpoint, src: -1, ref: o.ref,
	})
	if l != s.current.lane || !s.current.active {
		s.scheduleWake(l, max(at, l.busyUntil, s.now))
	}
}

// dropInFlightMessage discards an in-flight message copy and, unless it is a datagram, notifies both endpoints.
func (s *Sim) dropInFlightMessage(ref uint32, pl *payload, dst int32, reason DropReason) {
	src := pl.src
	s.countDrops(src, dst, reason, 1)
	if s.cfg.Transport != Datagram {
		s.notify(src, s.endpoints[dst].id, protocols.Lost)
		s.reportLossToReceiver(src, dst)
	}
	if s.trace.ring != nil {
		s.trace.ring.add(RecordDrop, int(pl.lane), s.now, s.now, s.endpoints[dst].id, pl.from, pl.typeIndex, pl.size,
			reason)
	}
	if s.trace.hasSink {
		now := protocols.Time(s.now)
		s.scratch.record = Record{
			Kind: RecordDrop, At: now, End: now, Ready: now, Process: int(s.endpoints[dst].proc.id),
			Node: s.endpoints[dst].id, Peer: pl.from, Type: pl.msgType, Path: pl.path, Size: int(pl.size), Drop: reason,
			Message: messageID(pl.src, pl.sendNumber), Content: pl.contentHash,
		}
		s.writeToSink()
	}
	s.releasePayload(ref)
}

func (s *Sim) countDrops(src, dst int32, reason DropReason, n uint64) {
	p := s.endpoints[dst].proc
	if reason == DropSendQueue || reason == DropCrash {
		p = s.endpoints[src].proc
	}
	p.stats.Drops[reason] += n
}
