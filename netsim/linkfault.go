// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/internal/base/jitter"
	"github.com/edgebft/edgebft/netsim/internal/tcp"
	"github.com/edgebft/edgebft/protocols"
)

// inFlightFaults tracks the consequences of faults for the message copies in flight. It is used only with
// Sim.trackInFlight.
type inFlightFaults struct {
	// effects holds the effects of link faults on the message copy that is departing. It is zero between departures.
	effects          linkEffects
	newArrivals      []arrivalID            // arrivals scheduled for the message copy that is departing
	staleCopies      int                    // message copies in flight that a crash may have invalidated
	abortedArrivals  map[arrivalID]struct{} // message copies whose sender crashed while transmitting them
	unreportedLosses map[uint64]uint64      // losses not yet reported to the receiver, by pair of endpoints
}

// mayReportLoss reports whether an earlier fault can still cause a loss notice.
func (f *inFlightFaults) mayReportLoss() bool {
	return f.staleCopies != 0 || len(f.unreportedLosses) > 0 || len(f.abortedArrivals) > 0
}

// linkEffects is the combined effect of the active link faults on one message.
type linkEffects struct {
	partitioned   bool
	postponed     bool // faults have postponed the departure
	cloggedUntil  int64
	delayEnd      int64 // latest end of the faults that delay messages
	hasDelay      bool
	jitter        int64 // sum of the maximum jitter of all delay faults
	lossPPM       int64
	duplicatePPM  int64
	reorderPPM    int64
	corruptPPM    int64
	reorderWindow int64
	rateLimited   bool // a FaultCapacity applies
}

// linkEffectsBetween combines the active link faults that apply to a message between two processes.
func (plan *faultPlan) linkEffectsBetween(src, dst *proc, mt *protocols.MessageType) (fx linkEffects) {
	for _, x := range plan.activeLinkFaults {
		if !x.affectsLink(src, dst) || len(x.Messages) > 0 && !slices.Contains(x.Messages, mt.Name) {
			continue
		}
		if x.Kind.delaysMessages() {
			fx.delayEnd = max(fx.delayEnd, x.endTime())
		}
		switch x.Kind {
		case FaultPartition:
			fx.partitioned = true
		case FaultDelay:
			fx.hasDelay = true
			fx.jitter = saturatingAdd(fx.jitter, int64(x.Jitter))
		case FaultLoss:
			fx.lossPPM = min(fx.lossPPM+x.PPM, 1_000_000)
		case FaultDuplicate:
			fx.duplicatePPM = min(fx.duplicatePPM+x.PPM, 1_000_000)
			fx.reorderWindow = max(fx.reorderWindow, int64(x.Jitter))
		case FaultReorder:
			fx.reorderPPM = min(fx.reorderPPM+x.PPM, 1_000_000)
			fx.reorderWindow = max(fx.reorderWindow, int64(x.Jitter))
		case FaultCorrupt:
			fx.corruptPPM = min(fx.corruptPPM+x.PPM, 1_000_000)
		case FaultClog:
			for ; x != nil; x = plan.successor(x, src, dst) {
				fx.cloggedUntil = max(fx.cloggedUntil, x.end)
			}
		case FaultCapacity:
			fx.rateLimited = true
		}
	}
	return fx
}

// affectsLink reports whether a link fault applies to messages from src to dst.
func (x *faultState) affectsLink(src, dst *proc) bool {
	if x.partitionGroup != nil {
		a, b := x.partitionGroup[src.id], x.partitionGroup[dst.id]
		return a != 0 && b != 0 && a != b
	}
	return x.inNodes[src.id] && x.inPeers[dst.id] || !x.OneWay && x.inNodes[dst.id] && x.inPeers[src.id]
}

// endTime returns when the fault ends, or endOfTime if it is permanent.
func (x *faultState) endTime() int64 {
	if x.For == 0 {
		return endOfTime
	}
	return x.end
}

// follows reports whether an upcoming fault takes over the messages from src to dst that an earlier fault holds. Faults
// on the same links of the leader are assumed to find the same leader.
func (x *faultState) follows(earlier *faultState, src, dst *proc) bool {
	sameLinks := x.leaderLinks != "" && x.leaderLinks == earlier.leaderLinks
	return x.Kind == earlier.Kind && (sameLinks || x.affectsLink(src, dst)) && slices.Equal(x.Messages, earlier.Messages)
}

// successor returns the fault that continues x on a link without a gap, or nil.
func (plan *faultPlan) successor(x *faultState, src, dst *proc) *faultState {
	list := plan.upcomingLinkFaults
	i := sort.Search(len(list), func(i int) bool { return list[i].begin >= x.endTime() })
	for ; i < len(list) && list[i].begin == x.endTime(); i++ {
		if list[i].endTime() > x.endTime() && list[i].follows(x, src, dst) {
			return list[i]
		}
	}
	return nil
}

// transmission is a multi-packet message copy that a NIC is sending. A crash of the sender aborts it.
type transmission struct {
	src, dst     int32
	lastPacketAt int64 // departure time of the last packet
	// arrivalIDs identifies the message copy's scheduled arrivals. A lost copy has none, and a duplicated copy has two.
	arrivalIDs   [2]arrivalID
	arrivalCount int
}

// arrivalID identifies the scheduled arrival of a message copy.
type arrivalID struct {
	key      uint64
	src, dst int32
}

// onDepart handles the departure of a message's first packet to one recipient. It is used only with Sim.trackInFlight.
func (s *Sim) onDepart(e *event) {
	pl := s.slabs.payloads.get(e.ref)
	flags := e.kind &^ 0xff
	src, dst := s.endpoints[e.src].proc, s.endpoints[e.dst].proc
	src.host.egress.pendingDepartures--
	if src.incarnation&0xff != flags>>24 {
		s.inFlight.staleCopies--
		s.dropInFlightMessage(e.ref, pl, e.dst, DropCrash)
		return
	}
	if dst.down && s.cfg.Transport != Datagram { // the connection is gone
		s.dropInFlightMessage(e.ref, pl, e.dst, DropDown)
		return
	}
	if fx, at, ok := s.applyLinkFaults(e.ref, pl, e.dst, &flags); ok {
		s.depart(e.ref, pl, e.dst, fx, s.now, at, flags, src.host.transmitSeqOf(pl, e))
	}
}

// tryDepartEarly processes now a departure that is due at the future time dep, and reports whether it could. This is
// possible only if the outcome is already certain:
//
//   - no fault begins or ends before dep;
//   - the host has no other departure pending;
//   - the message will not be dropped on departure.
func (s *Sim) tryDepartEarly(ref uint32, pl *payload, dst int32, dep int64, flags, seq uint32) bool {
	src, to := s.endpoints[pl.src].proc, s.endpoints[dst].proc
	if dep >= s.faults.stableUntil || src.host.egress.pendingDepartures > 0 || to.down || s.scheduler != nil ||
		s.cfg.Sink != nil || s.cfg.Mode != Auto {
		return false
	}
	// Datagrams cannot depart early while recent trace records are kept: one may be lost, and the loss must be recorded
	// at the actual departure time.
	if s.trace.ring != nil && s.cfg.Transport == Datagram {
		return false
	}
	var fx linkEffects
	at := dep
	if len(s.faults.activeLinkFaults) > 0 {
		if fx = s.faults.linkEffectsBetween(src, to, pl.msgType); fx.partitioned || fx.rateLimited {
			return false
		}
		at = s.delayAndCorrupt(&fx, pl, dst, dep, &flags)
	}
	s.depart(ref, pl, dst, fx, dep, at, flags, seq)
	return true
}

// depart sends a message along the network path to one recipient. It takes two times: the message leaves the NIC (dep),
// and enters the path after any delay by link faults (at).
func (s *Sim) depart(ref uint32, pl *payload, dst int32, fx linkEffects, dep, at int64, flags, seq uint32) {
	flags = flags&^(0xff<<16) | (s.endpoints[dst].proc.incarnation&0xff)<<16
	fx.postponed = at > dep
	s.inFlight.effects = fx
	s.inFlight.newArrivals = s.inFlight.newArrivals[:0]
	src, gap := pl.src, pl.firstToLastPacketTime
	path := s.pathAt(src, dst, at)
	s.propagate(ref, pl, dst, path, at+path.Floor, flags, seq)
	s.inFlight.effects = linkEffects{}
	if gap > 0 {
		h := s.endpoints[src].host
		h.egress.transmissions = slices.DeleteFunc(h.egress.transmissions,
			func(t transmission) bool { return t.lastPacketAt <= s.now })
		t := transmission{src: src, dst: dst, lastPacketAt: saturatingAdd(dep, gap)}
		t.arrivalCount = copy(t.arrivalIDs[:], s.inFlight.newArrivals)
		h.egress.transmissions = append(h.egress.transmissions, t)
	}
}

// applyLinkFaults applies the link faults to a message copy that departs now. It returns when the copy enters its path,
// or false if the copy was dropped.
func (s *Sim) applyLinkFaults(ref uint32, pl *payload, dst int32, flags *uint32) (fx linkEffects, at int64, ok bool) {
	if s.cfg.Filter != nil && !s.cfg.Filter(s.describeTransit(pl, dst)) {
		s.dropInFlightMessage(ref, pl, dst, DropPartition)
		return fx, 0, false
	}
	if len(s.faults.activeLinkFaults) == 0 {
		return fx, s.now, true
	}
	fx = s.faults.linkEffectsBetween(s.endpoints[pl.src].proc, s.endpoints[dst].proc, pl.msgType)
	if fx.partitioned {
		s.dropInFlightMessage(ref, pl, dst, DropPartition)
		return fx, 0, false
	}
	at = s.now
	// Apply FaultCapacity before FaultClog, so that the messages that FaultClog holds back do not occupy the
	// rate-limited link.
	if fx.rateLimited {
		if at, ok = s.applyCapacityLimits(pl, dst); !ok {
			s.dropInFlightMessage(ref, pl, dst, DropSendQueue)
			return fx, 0, false
		}
	}
	return fx, s.delayAndCorrupt(&fx, pl, dst, at, flags), true
}

// delayAndCorrupt applies clog, delay and corruption faults to a message copy that would enter its path at time at, and
// returns the new time.
func (s *Sim) delayAndCorrupt(fx *linkEffects, pl *payload, dst int32, at int64, flags *uint32) int64 {
	at = max(at, fx.cloggedUntil)
	if fx.hasDelay {
		at = s.applyDelayFaults(fx.jitter, pl, dst, at)
	}
	if fx.corruptPPM > 0 && occursWithPPM(s.draw(drawCorrupt, pl.src, dst, pl.sendNumber), fx.corruptPPM) {
		*flags |= flagCorrupt
	}
	return at
}

// applyDelayFaults returns at plus the delays of the matching FaultDelay faults. No fault delays a message copy beyond
// its own end, but a successor applies its own delay to that copy. maxJitter is the sum of the faults' Jitter values.
func (s *Sim) applyDelayFaults(maxJitter int64, pl *payload, dst int32, at int64) int64 {
	var drawn int64
	d := jitter.Uniform(maxJitter)
	if s.cfg.Topology.IndependentJitter {
		drawn = d.Sample(s.draw(drawDelay, pl.src, dst, pl.sendNumber))
	} else if d > 0 {
		drawn = jitter.Delay(d, s.draw(drawDelay, s.endpoints[pl.src].hostID, s.endpoints[dst].hostID, 0), at)
	}
	src, to := s.endpoints[pl.src].proc, s.endpoints[dst].proc
	for _, x := range s.faults.activeLinkFaults {
		if x.Kind != FaultDelay || !x.affectsLink(src, to) {
			continue
		}
		part := min(drawn, int64(x.Jitter))
		drawn -= part
		for entered := at; x != nil; x = s.faults.successor(x, src, to) {
			due := saturatingAdd(saturatingAdd(entered, int64(x.Delay)), min(part, int64(x.Jitter)))
			at = max(at, min(due, x.endTime()))
			if due <= x.endTime() {
				break
			}
		}
	}
	return at
}

// applyLoopbackFaults applies faults to a message between two processes of one host, as onDepart does for other
// messages. Such a message normally arrives at the instant of its departure. The result is false if it was dropped or
// rescheduled instead.
func (s *Sim) applyLoopbackFaults(ref uint32, pl *payload, dst int32, key uint64, flags *uint32) bool {
	if s.endpoints[pl.src].proc.incarnation&0xff != *flags>>24 {
		s.dropInFlightMessage(ref, pl, dst, DropCrash)
		return false
	}
	fx, at, ok := s.applyLinkFaults(ref, pl, dst, flags)
	if !ok {
		return false
	}
	seq := uint32(key) & (1<<tieKeySeqBits - 1)
	s.inFlight.effects = fx
	switch {
	case s.cfg.Transport == Datagram:
		s.propagateDatagram(ref, pl, dst, &loopbackPath, at, *flags|flagFaultsApplied, seq)
		s.inFlight.effects = linkEffects{}
		return false
	case s.cfg.Transport == TCP && occursWithPPM(s.draw(drawTCPLoss, pl.src, dst, pl.sendNumber), fx.lossPPM):
		at = saturatingAdd(at, tcp.MinRTO) // connections within a host are not modelled by packet
	}
	s.inFlight.effects = linkEffects{}
	if at > s.now || *s.connectionBusyUntil(&s.conns.lastArrival, pl, dst) >= at {
		s.scheduleArrival(ref, pl, dst, s.inOrderArrivalTime(pl, dst, at), *flags|flagFaultsApplied, seq)
		return false
	}
	return true
}

// acceptArrival reports whether an arriving message may be delivered. It drops a message that a crash of the sender or
// receiver has invalidated. Before accepting a message, it notifies the receiver of earlier losses from the same
// sender.
func (s *Sim) acceptArrival(ref uint32, pl *payload, src, dst int32, key uint64, flags uint32) bool {
	if len(s.inFlight.abortedArrivals) > 0 {
		k := arrivalID{key, src, dst}
		if _, gone := s.inFlight.abortedArrivals[k]; gone {
			delete(s.inFlight.abortedArrivals, k)
			s.dropInFlightMessage(ref, pl, dst, DropCrash)
			return false
		}
	}
	p := s.endpoints[dst].proc
	if p.down || p.incarnation&0xff != flags>>16&0xff && s.cfg.Transport != Datagram {
		s.dropInFlightMessage(ref, pl, dst, DropDown)
		return false
	}
	if len(s.inFlight.unreportedLosses) > 0 && s.cfg.Transport != Datagram {
		k := packPair(src, dst)
		if n, lost := s.inFlight.unreportedLosses[k]; lost {
			delete(s.inFlight.unreportedLosses, k)
			s.notifyWithCount(dst, s.endpoints[src].id, protocols.Lost, n)
		}
	}
	return true
}
