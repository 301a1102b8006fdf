// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// crash kills a process. If torn is set, a prefix of its unsynced log records survives.
func (s *Sim) crash(p *proc, torn bool) {
	if p.down {
		return
	}
	p.down, p.pause.active = true, false
	p.disk.writeFailed, p.disk.causedCrash = false, false
	p.incarnation++
	s.reportLifecycle(protocols.SystemCrash, p)
	h := p.host
	if h.sched.enabled {
		if p.sched.state == procRunning {
			h.cpu.busyUntil[p.sched.core] = min(h.cpu.busyUntil[p.sched.core], s.now)
		}
		s.deschedule(p)
		s.assignCores(h)
	}
	p.sched.awakeUntil, p.sched.lastReads = min(p.sched.awakeUntil, s.now), nil
	s.inFlight.staleCopies += p.inboundCopies + h.egress.pendingDepartures
	p.inboundCopies = 0
	tearPosition := uint64(0) // position of the last unsynced record that survives
	if torn && len(p.lanes) > 1 {
		tearPosition = s.drawTornWritePosition(p)
	}
	for _, l := range p.lanes {
		for l.inbox.count > 0 {
			it := l.inbox.popFront()
			switch it.kind {
			case itemMessage:
				s.countDrops(it.src, it.endpoint, DropDown, 1)
				s.releasePayload(it.ref)
				s.takeVerdicts(it.generation)
			case itemLocal:
				*s.slabs.localMessages.get(it.ref) = localMessage{}
				s.slabs.localMessages.put(it.ref)
			case itemSignatureCheck:
				*s.slabs.checks.get(it.ref) = signatureCheck{}
				s.slabs.checks.put(it.ref)
			}
		}
		for i := l.heldOutputs.head; i < len(l.heldOutputs.outputs); i++ {
			o := &l.heldOutputs.outputs[i]
			if o.kind == outLocal {
				*s.slabs.localMessages.get(o.ref) = localMessage{}
				s.slabs.localMessages.put(o.ref)
				continue
			}
			p.stats.Drops[DropCrash] += uint64(o.recipientCount)
			s.releasePayloadRefs(o.ref, o.recipientCount)
		}
		clear(l.heldOutputs.outputs)
		l.heldOutputs.outputs, l.heldOutputs.head, l.heldOutputs.localCount = l.heldOutputs.outputs[:0], 0, 0
		l.timers.clear()
		lastSurviving := l.log.durableSeq
		switch pending := l.log.appendedSeq - l.log.durableSeq; {
		case !torn || l.log.appendedSeq <= l.log.durableSeq:
		case len(p.lanes) > 1:
			lastSurviving = l.log.lastSurvivingSeq(tearPosition)
			p.disk.wiped = p.disk.wiped && lastSurviving == l.log.durableSeq
		default:
			lastSurviving += uniformBelow(s.draw(drawTornWrite, p.id, int32(l.index), uint64(p.incarnation)), pending+1)
			p.disk.wiped = p.disk.wiped && lastSurviving == l.log.durableSeq
		}
		l.log.crash(lastSurviving, false)
		l.busyUntil, l.lastOutputAt = s.now, s.now
		l.node, l.env, l.boundedNode = nil, nil, nil
	}
	stalled := p.pause.heldJobs
	p.pause.heldJobs = nil
	for _, ref := range stalled {
		s.runSendJob(ref) // drops the remaining copies, because the process is down
	}
	for i := range p.pause.heldEvents {
		switch e := &p.pause.heldEvents[i]; e.kind & 0xff {
		case evReceived:
			s.inFlight.staleCopies-- // this message was counted above, but is no longer in flight
			s.countDrops(e.src, e.dst, DropDown, 1)
			s.releasePayload(e.ref)
		case evSignatureCheck:
			*s.slabs.checks.get(e.ref) = signatureCheck{}
			s.slabs.checks.put(e.ref)
		}
	}
	p.pause.heldEvents = nil
	p.notices.byKey, p.notices.list, p.notices.pendingCount = nil, nil, 0
	s.disconnect(p)
	if p.pool != nil {
		p.pool.crash()
	}
	p.pause.faults = nil
	for i := range h.egress.transmissions {
		t := &h.egress.transmissions[i]
		if t.lastPacketAt > s.now && s.endpoints[t.src].proc == p {
			for _, c := range t.arrivalIDs[:t.arrivalCount] {
				s.abortArrival(c)
			}
			t.arrivalCount = 0
		}
	}
	p.uplink = uplinkEstimator{}
	if len(h.procs) == 1 {
		if s.cfg.Transport != TCP { // with TCP, closeFlows has already emptied the queues
			h.tx.busyUntil, h.tx.remainder = min(h.tx.busyUntil, s.now), 0
		}
		for i := range h.cpu.busyUntil {
			h.cpu.busyUntil[i] = min(h.cpu.busyUntil[i], s.now)
		}
	}
}

// disconnect closes the connections of a process, so that the next incarnation's messages do not wait for old messages.
func (s *Sim) disconnect(p *proc) {
	s.conns.lastArrival.resetProcess(p.id)
	s.conns.lastAdmission.resetProcess(p.id)
	s.closeFlows(p)
}

// abortArrival drops a message copy whose sender crashed while transmitting it. The copy is either still in the event
// queue or, with cut-through forwarding, already in an inbox, waiting for its last packet.
func (s *Sim) abortArrival(c arrivalID) {
	for _, l := range s.endpoints[c.dst].proc.lanes {
		for i := range l.inbox.count {
			it := l.inbox.nth(i)
			if it.kind != itemMessage || it.key != c.key || it.endpoint != c.dst {
				continue
			}
			gone := *it
			l.inbox.removeNth(i)
			s.takeVerdicts(gone.generation)
			s.dropInFlightMessage(gone.ref, s.slabs.payloads.get(gone.ref), c.dst, DropCrash)
			return
		}
	}
	s.inFlight.abortedArrivals[c] = struct{}{}
}

// recoverProc restarts a process that is down. wipe erases its log; with amnesia, a wiped process boots as Fresh.
func (s *Sim) recoverProc(p *proc, wipe, amnesia bool) {
	if !p.down {
		return
	}
	if r := p.firstUnreadableRecord(); r != nil && !wipe {
		wipe = true
		s.traceFault(p.node,
			fmt.Sprintf("node %d finds its record %s %s and starts without its log", p.node, s.logRecordTypeName(r),
				r.state))
	}
	p.down, p.disk.causedCrash = false, false
	p.disk.wiped = p.disk.wiped || wipe // cleared by markDurable
	p.bootedWiped = p.disk.wiped
	if wipe {
		p.amnesia = amnesia
	}
	for _, l := range p.lanes {
		if wipe {
			l.log.crash(0, true)
		}
		l.neverResetOutputSeq = true // output numbering continues from the previous incarnation
	}
	if p.pool != nil {
		p.pool.createClients()
		s.boot(p)
		return
	}
	nodes := p.spec.New()
	if len(nodes) != len(p.lanes) {
		s.fail(fmt.Errorf("netsim: node %d restarted with %d lanes; it had %d", p.node, len(nodes), len(p.lanes)))
		return
	}
	s.installNodes(p, nodes)
	s.reportRestart(p.node)
	s.reportLifecycle(protocols.SystemRestart, p)
	s.boot(p)
}

// pauseState holds the suspended work of a paused process. Its lists are empty unless active is set.
type pauseState struct {
	active     bool
	since      int64
	faults     []uint32 // indices of the faults that pause the process
	heldJobs   []uint32 // send jobs that became ready during the pause
	heldEvents []event  // evReceived and evSignatureCheck events, which wait because a paused process verifies nothing
}

// pause suspends a process for the duration of a fault.
func (s *Sim) pause(p *proc, fault uint32) {
	if p.down {
		return
	}
	p.pause.faults = append(p.pause.faults, fault)
	if !p.pause.active {
		p.pause.active, p.pause.since = true, s.now
	}
}

// unpause ends one pause fault of a process. The process resumes when no such fault remains.
func (s *Sim) unpause(p *proc, fault uint32) {
	if i := slices.Index(p.pause.faults, fault); i >= 0 {
		if p.pause.faults = slices.Delete(p.pause.faults, i, i+1); len(p.pause.faults) == 0 {
			s.resume(p)
		}
	}
}

// resume ends all pauses of a process and releases its held work.
func (s *Sim) resume(p *proc) {
	p.pause.faults = nil
	if !p.pause.active {
		return
	}
	p.pause.active = false
	stalled := p.pause.heldJobs
	p.pause.heldJobs = nil
	for _, ref := range stalled {
		s.slabs.sendJobs.get(ref).notBefore = s.now
		s.runSendJob(ref)
	}
	for _, l := range p.lanes {
		l.busyUntil = max(l.busyUntil, s.now)
		l.flushes.busyPeriod++ // the lane was idle, so new messages must not join earlier flushes
	}
	heldEvents := p.pause.heldEvents
	p.pause.heldEvents = nil
	for i := range heldEvents {
		s.dispatch(&heldEvents[i])
	}
	for _, l := range p.lanes {
		s.runLane(l)
	}
}
