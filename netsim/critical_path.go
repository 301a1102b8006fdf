// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/netsim/internal/critical"
)

// CriticalPath splits the time from the invocation of an operation to its completion. Network and Disk include the
// waits for these resources, Queueing is the wait for cores and lanes, and Batching is the time for which a node held
// the request before forwarding it.
type CriticalPath struct {
	Network, Batching, Queueing, CPU, Disk time.Duration
}

// CriticalPath returns the path of the latest completed operation; call it from ClientsSpec.OnComplete or Record. It is
// zero without Config.CriticalPathHorizon, and may be zero for an operation that took longer than that.
func (s *Sim) CriticalPath() CriticalPath {
	part := func(p critical.Part) time.Duration { return time.Duration(s.lastCriticalPath[p]) }
	return CriticalPath{
		Network: part(critical.Network), Batching: part(critical.Batching), Queueing: part(critical.Queueing),
		CPU: part(critical.CPU), Disk: part(critical.Disk),
	}
}

// copyEdges holds the edge of each copy of a message, by destination endpoint.
type copyEdges map[int32]*critical.Edge

// recordTrigger begins a step in the graph of causes.
func (s *Sim) recordTrigger(l *lane, it *inboxItem, start int64) {
	var trigger *critical.Edge
	switch it.kind {
	case itemMessage:
		trigger = s.slabs.payloads.get(it.ref).edges[it.endpoint]
	case itemLocal:
		trigger = s.slabs.locals.get(it.ref).edge
	case itemTimer:
		trigger = &critical.Edge{Kind: critical.Timer, From: l.timers.slots[it.ref].setBy, Arrived: it.readyAt}
		if l.proc.pool != nil {
			trigger.Kind = critical.ClientTimer
		}
	}
	s.causes.Prune(s.globalTime())
	s.causes.Begin(l.id, start, trigger)
}

// recordOutputs ends a step in the graph of causes, and attaches an edge to each of its outputs.
func (s *Sim) recordOutputs(end int64) {
	s.causes.Current.End = end
	for i := range s.outputs {
		switch o := &s.outputs[i]; o.kind {
		case outCheck:
			s.slabs.checks.get(o.ref).edge = &critical.Edge{
				Kind: critical.Check, From: s.causes.Current, Sent: o.workDoneAt,
			}
		case outLocal:
			lo := s.slabs.locals.get(o.ref)
			lo.edge = new(s.causes.Send(critical.Post, s.endpoints[lo.endpoint].id, lo.msg))
			lo.edge.Sent = o.workDoneAt + ceilNanos(o.offsetPicos)
		default:
			s.recordCopies(o, end)
		}
	}
}

func (s *Sim) recordCopies(o *output, end int64) {
	pl := s.slabs.payloads.get(o.ref)
	if pl.edges == nil {
		pl.edges = make(copyEdges, o.copies)
	}
	edge := s.causes.Send(critical.Message, pl.from, pl.msg)
	var group groupIter
	if o.kind == outGroup {
		group = s.iterateGroup(o.group, pl)
	}
	for k := range int64(o.copies) {
		dst := o.to
		if o.kind == outGroup {
			dst, _ = group.next(s)
		}
		edge.Sent = o.workDoneAt + ceilNanos(o.offsetPicos+(k+1)*o.copyPicos)
		if s.cfg.Transport == TCP && s.endpoints[dst].host != s.current.host {
			edge.Sent = end // the messages of a step are written together
		}
		pl.edges[dst] = new(edge)
	}
}

// recordDurable records that an output no longer waits for the disk.
func (s *Sim) recordDurable(o *output) {
	if o.kind == outLocal {
		s.slabs.locals.get(o.ref).edge.Durable = s.now
		return
	}
	for _, edge := range s.slabs.payloads.get(o.ref).edges { //lint:allow determinism every entry gets the same value
		edge.Durable = s.now
	}
}
