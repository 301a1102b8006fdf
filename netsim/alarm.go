// SPDX-License-Identifier: Apache-2.0

package netsim

import "math"

// alarm is a timer of the packet-level network model. Setting an armed alarm to a later time does nothing: it fires at
// the old time, and its handler then sets it again. A deadline that every packet postpones thus costs few events.
type alarm struct {
	at    int64
	armed bool
}

// setAlarm makes an alarm fire at the given time, unless it is already set to fire by then. Alarms fire after all other
// events of the same instant, ordered by event kind. Firing last lets one socket write include all simultaneous
// messages, and lets a reply carry the pending TCP acknowledgement.
func (s *Sim) setAlarm(a *alarm, at int64, kind, ref uint32) {
	if a.armed && a.at <= at || at >= endOfTime {
		return
	}
	*a = alarm{at, true}
	s.pushInOrder(event{at: at, key: math.MaxUint64&^0xff | uint64(kind), kind: kind, ref: ref})
}

// pushInOrder queues an event after those with the same time and key.
func (s *Sim) pushInOrder(e event) {
	s.tcp.eventSeq++
	e.src, e.dst = int32(s.tcp.eventSeq>>31), int32(s.tcp.eventSeq&math.MaxInt32)
	s.queue.push(e)
}

// clearIfDue reports whether the alarm is due, and clears it if so.
func (a *alarm) clearIfDue(now int64) bool {
	due := a.armed && a.at == now
	a.armed = a.armed && !due
	return due
}

func (s *Sim) onAlarm(e *event) {
	switch e.kind {
	case evFlush:
		if f := s.tcp.flows.get(e.ref); f.flushTimer.clearIfDue(s.now) {
			if at := s.turnBusyUntil(f); at > s.now {
				s.setAlarm(&f.flushTimer, at, evFlush, f.ref)
				return
			}
			s.scheduleFlow(f)
			s.setAlarm(&f.from.host.port.timer, max(s.now, f.from.host.tx.readyAt()), evPortReady,
				uint32(f.from.host.id))
		}
	case evPortReady:
		if h := s.hosts[e.ref]; h.port.timer.clearIfDue(s.now) {
			s.sendQueuedSegments(h)
		}
	case evAck:
		if f := s.tcp.flows.get(e.ref); f.ackTimer.clearIfDue(s.now) && !f.closed {
			s.onAckTimer(f)
		}
	case evProbeTimer:
		if f := s.tcp.flows.get(e.ref); f.probeTimer.clearIfDue(s.now) && !f.closed {
			s.onProbeTimer(f)
		}
	case evBusTransferDone:
		if h := s.hosts[e.ref]; h.station.bus.timer.clearIfDue(s.now) {
			s.onBusTransferDone(h)
		}
	case evChannel:
		if c := s.tcp.channels[e.ref]; c.timer.clearIfDue(s.now) {
			c.Advance(s.now)
			s.setChannelAlarm(c)
		}
	}
}
