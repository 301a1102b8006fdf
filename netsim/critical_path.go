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
	part := func(p critical.Part) time.Duration { return time.Duration(s.lastSplit[p]) }
	return CriticalPath{
		Network: part(critical.Network), Batching: part(critical.Batching), Queueing: part(critical.Queueing),
		CPU: part(critical.CPU), Disk: part(critical.Disk),
	}
}

// copyEdges holds the edge of each copy of a message, by destination endpoint.
type copyEdges map[int32]*critical.Edge

// recordTrigger begins a step in the graph of causes.
func (s *Sim) recordTrigger(l *lane, it *item, start int64) {
	var trigger *critical.Edge
	switch it.kind {
	case itemMessage:
		trigger = s.payloads.get(it.ref).edges[it.ep]
	case itemLocal:
		trigger = s.locals.get(it.ref).edge
	case itemTimer:
		trigger = &critical.Edge{Kind: critical.Timer, From: l.timers.slots[it.ref].setBy, Arrived: it.ready}
		if l.proc.pool != nil {
			trigger.Kind = critical.ClientTimer
		}
	}
	s.causes.Prune(s.past())
	s.causes.Begin(l.id, start, trigger)
}

// recordOutputs ends a step in the graph of causes, and attaches an edge to each of its outputs.
func (s *Sim) recordOutputs(end int64) {
	s.causes.Current.End = end
	for i := range s.outs {
		switch o := &s.outs[i]; o.kind {
		case outCheck:
			s.checks.get(o.ref).edge = &critical.Edge{Kind: critical.Check, From: s.causes.Current, Sent: o.at}
		case outLocal:
			lo := s.locals.get(o.ref)
			lo.edge = new(s.causes.Send(critical.Post, s.eps[lo.ep].id, lo.msg))
			lo.edge.Sent = o.at + nanos(o.acc)
		default:
			s.recordCopies(o, end)
		}
	}
}

func (s *Sim) recordCopies(o *output, end int64) {
	pl := s.payloads.get(o.ref)
	if pl.edges == nil {
		pl.edges = make(copyEdges, o.n)
	}
	edge := s.causes.Send(critical.Message, pl.from, pl.msg)
	var group groupIter
	if o.kind == outGroup {
		group = s.iterate(o.gi, pl)
	}
	for k := range int64(o.n) {
		dst := o.to
		if o.kind == outGroup {
			dst, _ = group.next(s)
		}
		edge.Sent = o.at + nanos(o.acc+(k+1)*o.c)
		if s.cfg.Transport == TCP && s.eps[dst].host != s.cur.host { // the messages of a step are written together
			edge.Sent = end
		}
		pl.edges[dst] = new(edge)
	}
}

// recordDurable records that an output no longer waits for the disk.
func (s *Sim) recordDurable(o *output) {
	if o.kind == outLocal {
		s.locals.get(o.ref).edge.Durable = s.now
		return
	}
	for _, edge := range s.payloads.get(o.ref).edges { //lint:allow determinism every entry gets the same value
		edge.Durable = s.now
	}
}
