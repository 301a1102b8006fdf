// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// systemObserver is an observer of the state of replicas and links.
type systemObserver struct {
	protocols.SystemObserver
	stopper Stopper // nil if the observer is not a Stopper
}

// reportSystemEvent passes an event that occurs at time at to the system observers.
func (s *Sim) reportSystemEvent(at int64, ev protocols.SystemEvent) {
	ev.At, ev.Now = protocols.Time(at), protocols.Time(s.globalTime())
	s.scratch.systemEvent = ev
	for i := range s.observers.systemObservers {
		x := &s.observers.systemObservers[i]
		x.System(&s.scratch.systemEvent)
		if x.stopper != nil {
			s.observers.eventTime = max(at, s.now)
			if why := x.stopper.Stopped(); why != "" {
				s.Stop(why)
			}
		}
	}
}

// reportReplicaSends reports a SystemSend for each replica in eps other than the sender.
func (s *Sim) reportReplicaSends(pl *payload, eps []int32) {
	for _, ep := range eps {
		if s.endpoints[ep].id != pl.from {
			s.reportReplicaMessage(protocols.SystemSend, pl, ep)
		}
	}
}

// reportReplicaMessage reports that the current step sends or receives a message copy, if both ends are replicas.
func (s *Sim) reportReplicaMessage(kind protocols.SystemEventKind, pl *payload, dst int32) {
	to := s.endpoints[dst].id
	if !pl.from.IsReplica() || !to.IsReplica() {
		return
	}
	s.reportSystemEvent(s.current.start, protocols.SystemEvent{
		Kind: kind, Node: pl.from, Peer: to, Message: pl.sendNumber,
	})
}

// reportLifecycle reports that a replica crashes or restarts now.
func (s *Sim) reportLifecycle(kind protocols.SystemEventKind, p *proc) {
	if len(s.observers.systemObservers) > 0 && p.node.IsReplica() {
		s.reportSystemEvent(s.now, protocols.SystemEvent{
			Kind: kind, Node: p.node, Peer: protocols.Nobody, Boot: p.bootKind(),
		})
	}
}

// reportHealedLinks reports each ordered pair of replicas that the ending fault x impeded, and that no other fault
// impedes.
func (s *Sim) reportHealedLinks(x *faultState) {
	for _, a := range s.procs {
		for _, b := range s.procs {
			if a.node != b.node && a.node.IsReplica() && b.node.IsReplica() && x.impedes(a, b) &&
				!s.faults.anyFaultImpedesLink(a, b) {
				s.reportSystemEvent(s.now, protocols.SystemEvent{
					Kind: protocols.SystemHeal, Node: a.node, Peer: b.node,
				})
			}
		}
	}
}

// impedes reports whether the fault can delay or drop messages from a to b.
func (x *faultState) impedes(a, b *proc) bool {
	switch x.Kind {
	case FaultPause, FaultResume:
		return slices.Contains(x.procs, a) || slices.Contains(x.procs, b)
	case FaultSlowCPU, FaultSlowDisk:
		return slices.ContainsFunc(x.procs, func(p *proc) bool { return p.host == a.host || p.host == b.host })
	}
	return x.isLinkFault() && x.affectsLink(a, b)
}

// anyFaultImpedesLink reports whether any active fault can delay or drop messages from a to b.
func (plan *faultPlan) anyFaultImpedesLink(a, b *proc) bool {
	if a.pause.active || b.pause.active {
		return true
	}
	return slices.ContainsFunc(plan.all, func(x *faultState) bool {
		// Skip pause faults: one can still be active after FaultResume has resumed its process. The check of
		// pause.active above covers pauses.
		return x.active && x.Kind != FaultPause && x.impedes(a, b)
	})
}

// reportRequest notifies observers that a replica handles a client's request or, if replica is Nobody, that the client
// sends it. The time of a send includes the CPU work that the client has done so far in its step.
func (s *Sim) reportRequest(pl *payload, replica protocols.NodeID, copies int) {
	if len(s.observers.requestObservers) == 0 || !pl.from.IsClient() {
		return
	}
	s.scratch.requestEvent = protocols.RequestEvent{
		At: protocols.Time(s.current.start), Now: protocols.Time(s.globalTime()), Client: pl.from,
		Replica: replica, Copies: copies, Message: pl.sendNumber, Type: pl.msgType,
	}
	if h := s.current.host; replica == protocols.Nobody && h.profile != nil {
		s.scratch.requestEvent.At = protocols.Time(s.cpuWorkEndTime(h, s.current.start, s.current.workPicos))
	}
	if pl.msgType.Round != nil {
		s.scratch.requestEvent.Round = pl.msgType.Round(pl.msg)
	}
	for _, x := range s.observers.requestObservers {
		x.Request(&s.scratch.requestEvent)
	}
}
