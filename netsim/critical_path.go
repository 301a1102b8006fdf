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

// causalEdgesByRecipient holds the causal graph's edge for each copy of a message, by destination endpoint.
type causalEdgesByRecipient map[int32]*critical.Edge

// recordTrigger adds a step to the causal graph, with an edge from the step that triggered it.
func (s *Sim) recordTrigger(l *lane, it *inboxItem, start int64) {
	var trigger *critical.Edge
	switch it.kind {
	case itemMessage:
		trigger = s.slabs.payloads.get(it.ref).causalEdges[it.endpoint]
	case itemLocal:
		trigger = s.slabs.localMessages.get(it.ref).causalEdge
	case itemTimer:
		trigger = &critical.Edge{Kind: critical.Timer, From: l.timers.slots[it.ref].creatingStep, Arrived: it.readyAt}
		if l.proc.pool != nil {
			trigger.Kind = critical.ClientTimer
		}
	}
	s.causalGraph.Prune(s.globalTime())
	s.causalGraph.Begin(l.id, start, trigger)
}

// recordOutputs ends a step in the causal graph, and attaches an edge to each of its outputs.
func (s *Sim) recordOutputs(end int64) {
	s.causalGraph.Current.End = end
	for i := range s.outputs {
		switch o := &s.outputs[i]; o.kind {
		case outSignatureCheck:
			s.slabs.checks.get(o.ref).causalEdge = &critical.Edge{
				Kind: critical.Check, From: s.causalGraph.Current, Sent: o.workDoneAt,
			}
		case outLocal:
			lo := s.slabs.localMessages.get(o.ref)
			lo.causalEdge = new(s.causalGraph.Send(critical.Post, s.endpoints[lo.endpoint].id, lo.msg))
			lo.causalEdge.Sent = o.workDoneAt + ceilNanos(o.offsetPicos)
		default:
			s.recordMessageEdges(o, end)
		}
	}
}

func (s *Sim) recordMessageEdges(o *output, end int64) {
	pl := s.slabs.payloads.get(o.ref)
	if pl.causalEdges == nil {
		pl.causalEdges = make(causalEdgesByRecipient, o.recipientCount)
	}
	edge := s.causalGraph.Send(critical.Message, pl.from, pl.msg)
	var group groupIter
	if o.kind == outMulticast {
		group = s.iterateGroup(o.group, pl)
	}
	for k := range int64(o.recipientCount) {
		dst := o.to
		if o.kind == outMulticast {
			dst, _ = group.next(s)
		}
		edge.Sent = o.workDoneAt + ceilNanos(o.offsetPicos+(k+1)*o.picosPerRecipient)
		if s.cfg.Transport == TCP && s.endpoints[dst].host != s.current.host {
			edge.Sent = end // the messages of a step are written together
		}
		pl.causalEdges[dst] = new(edge)
	}
}

// recordDurable records that an output no longer waits for the disk.
func (s *Sim) recordDurable(o *output) {
	if o.kind == outLocal {
		s.slabs.localMessages.get(o.ref).causalEdge.Durable = s.now
		return
	}
	for _, edge := range s.slabs.payloads.get(o.ref).causalEdges { //lint:allow determinism every entry gets the same value
		edge.Durable = s.now
	}
}
