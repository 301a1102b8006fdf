// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// Stopper is an Observer that can end a run: it is polled after every event that it receives.
type Stopper interface {
	// Stopped returns a reason, or "" to continue.
	Stopped() string
}

// Restarter is an Observer that is notified when a node restarts, before any event of the new incarnation.
type Restarter interface {
	Restarted(node protocols.NodeID)
}

// observerSet groups Config.Observers by the optional interfaces that they implement. The lists are fixed by New.
type observerSet struct {
	stoppers         []Stopper // parallel to Config.Observers; nil for an observer that is not a Stopper
	canStop          bool      // at least one observer is a Stopper
	sendObservers    []sendObserver
	boundObservers   []protocols.BoundObserver
	systemObservers  []systemObserver
	requestObservers []protocols.RequestObserver
	eventTime        int64 // time of the event being reported, which Stop uses as the end of the run
}

func (set *observerSet) add(o protocols.Observer) {
	stopper, _ := o.(Stopper)
	set.stoppers = append(set.stoppers, stopper)
	set.canStop = set.canStop || stopper != nil
	if w, ok := o.(protocols.SendObserver); ok {
		set.sendObservers = append(set.sendObservers, sendObserver{w, stopper})
	}
	if w, ok := o.(protocols.BoundObserver); ok {
		set.boundObservers = append(set.boundObservers, w)
	}
	if w, ok := o.(protocols.SystemObserver); ok {
		set.systemObservers = append(set.systemObservers, systemObserver{w, stopper})
	}
	if w, ok := o.(protocols.RequestObserver); ok {
		set.requestObservers = append(set.requestObservers, w)
	}
}

// reportRestart notifies observers that a node has restarted.
func (s *Sim) reportRestart(node protocols.NodeID) {
	for _, o := range s.cfg.Observers {
		if r, ok := o.(Restarter); ok {
			r.Restarted(node)
		}
	}
}

// emit adds an event of the current step to the trace, and reports it to observers now or at the step's start time.
func (s *Sim) emit(e *env, ev *protocols.Event) {
	c := &s.current
	h := foldHash(c.outputHash, uint64(ev.Kind)<<32^ev.View<<40^ev.Seq)
	h = foldHash(h, ev.Index^ev.Timestamp<<20^uint64(uint32(ev.Client))<<40)
	if !ev.Digest.IsZero() {
		h = foldHash(h, c.proc.digests.numberOf(&ev.Digest))
	}
	c.outputHash = h
	if s.causalGraph != nil {
		s.causalGraph.Observe(ev)
	}
	if len(s.cfg.Observers) == 0 && !s.trace.hasSink && !s.faults.awaitingTrigger {
		return
	}
	if c.start > s.now || s.windows.enabled {
		s.deferredEvents.add(eventBatch{
			at: c.start, endpoint: e.endpoint, incarnation: e.incarnation, node: e.self,
		}, ev)
		return
	}
	s.scratch.event = *ev
	s.reportEvent(c.start, int(c.proc.id), e.self, &s.scratch.event)
}

// sendObserver is an observer of the messages that nodes send.
type sendObserver struct {
	protocols.SendObserver
	stopper Stopper // nil if the observer is not a Stopper
}

// reportSent notifies observers when a lane releases a message that its sender must never contradict, such as a vote.
func (s *Sim) reportSent(pl *payload, at int64) {
	s.observers.eventTime = max(at, s.now)
	for i := range s.observers.sendObservers {
		x := &s.observers.sendObservers[i]
		x.Sent(protocols.Time(s.observers.eventTime), pl.from, pl.path, pl.msgType, pl.msg)
		if x.stopper != nil {
			if why := x.stopper.Stopped(); why != "" {
				s.Stop(why)
			}
		}
	}
}

// reportDeferredEvents passes the deferred events up to time now to observers, but none after the stop time. It reports
// whether any event was due.
func (s *Sim) reportDeferredEvents(now int64) (reported bool) {
	for len(s.deferredEvents.heap) > 0 && s.deferredEvents.heap[0].at <= now &&
		(!s.status.stopped || s.deferredEvents.heap[0].at <= s.status.stopAt) {
		reported = true
		x := s.deferredEvents.pop(&s.scratch.event)
		p := s.endpoints[x.endpoint].proc
		if x.incarnation != p.incarnation || p.down {
			continue // the node crashed before the step's start time
		}
		s.reportEvent(x.at, int(p.id), x.node, &s.scratch.event)
	}
	return reported
}

func (s *Sim) reportEvent(at int64, process int, node protocols.NodeID, ev *protocols.Event) {
	s.observers.eventTime = at
	for i, o := range s.cfg.Observers {
		o.Observe(protocols.Time(at), node, ev)
		if st := s.observers.stoppers[i]; st != nil {
			if why := st.Stopped(); why != "" {
				s.Stop(why)
			}
		}
	}
	if s.trace.hasSink {
		t := protocols.Time(at)
		s.scratch.record = Record{
			Kind: RecordEvent, At: t, End: t, Ready: t, Process: process, Node: node, Peer: protocols.Nobody,
			Path: ev.Path, Event: ev,
		}
		s.writeToSink()
	}
	if s.faults.awaitingTrigger {
		s.checkTriggers(at, node, ev)
	}
}
