// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// newObservers wraps the protocol's observers for a run. Each epoch gets its own observers, because they identify
// replicas by rank and depend on the number of replicas.
func (x *system) newObservers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&observer{system: x, cfg: c, isCorrect: correct}}
}

type observer struct {
	*system
	cfg         *protocols.Config
	isCorrect   func(protocols.NodeID) bool
	isByzantine func(protocols.NodeID) bool
	epochs      []*epochObservers
	// lastRequest holds each client's latest request. The client resends that request in the next epoch if it is still
	// unanswered.
	lastRequest   map[protocols.NodeID]protocols.Event
	justRestarted map[protocols.NodeID]bool // replicas that have emitted no event since their restart
}

// epochObservers holds the observers of one epoch.
type epochObservers struct {
	group     protocols.Group
	observers []protocols.Observer
	// The set "emitted" holds the replicas that have emitted an event in this epoch. The set "restarted" holds the
	// replicas that restarted after such an event. Both matter even after the epoch has ended, because a replica that
	// lost its disk passes through earlier epochs again.
	restarted, emitted map[protocols.NodeID]bool
}

var (
	_ protocols.SendObserver = (*observer)(nil)
	_ protocols.LiarObserver = (*observer)(nil)
)

// Liars implements protocols.LiarObserver.
func (o *observer) Liars(byzantine func(protocols.NodeID) bool) { o.isByzantine = byzantine }

// forEpoch returns the observers of an epoch, or nil if no node has entered it.
func (o *observer) forEpoch(epoch uint64) *epochObservers {
	r := o.rosters.forEpoch(epoch)
	if r == nil {
		return nil
	}
	g := r.group
	for uint64(len(o.epochs)) <= epoch {
		o.epochs = append(o.epochs, nil)
	}
	if w := o.epochs[epoch]; w != nil {
		return w
	}
	by := func(f func(protocols.NodeID) bool) func(protocols.NodeID) bool {
		return func(rank protocols.NodeID) bool { return f(memberAt(g, rank)) }
	}
	c := *o.cfg
	c.N, c.F, c.Replicas = len(g), r.f, protocols.Replicas(len(g))
	w := &epochObservers{group: g, observers: o.entry.Observers(&c, by(o.isCorrect))}
	w.restarted, w.emitted = make(map[protocols.NodeID]bool), make(map[protocols.NodeID]bool)
	for _, a := range w.observers {
		if l, ok := a.(protocols.LiarObserver); ok && o.isByzantine != nil {
			l.Liars(by(o.isByzantine))
		}
	}
	o.epochs[epoch] = w
	for _, client := range slices.Sorted(maps.Keys(o.lastRequest)) {
		ev := o.lastRequest[client]
		w.observeEarlierRequest(0, client, &ev)
	}
	return w
}

// observeEarlierRequest shows the observers a request that a client invoked in an earlier epoch.
func (w *epochObservers) observeEarlierRequest(at protocols.Time, client protocols.NodeID, ev *protocols.Event) {
	own := *ev
	own.Note = protocols.NoteEarlier
	for _, a := range w.observers {
		a.Observe(at, client, &own)
	}
}

// innerPath returns a path without its epoch prefix, as the wrapped protocol sees it.
func innerPath(epoch uint64, path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, epochLabel(epoch)), "/")
}

// Observe implements protocols.Observer.
func (o *observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path == Path {
		return
	}
	n := OfPath(ev.Path)
	w := o.forEpoch(n)
	if w == nil {
		return
	}
	rank := rankOf(w.group, node)
	if rank == protocols.Nobody {
		return
	}
	own := *ev
	own.Path, own.Peer = innerPath(n, ev.Path), rankOf(w.group, ev.Peer)
	w.emitted[node] = true
	if o.justRestarted[node] || w.restarted[node] {
		delete(o.justRestarted, node)
		delete(w.restarted, node)
		for _, a := range w.observers {
			if r, ok := a.(interface{ Restarted(protocols.NodeID) }); ok {
				r.Restarted(rank)
			}
		}
	}
	for _, a := range w.observers {
		a.Observe(at, rank, &own)
	}
	if ev.Kind == protocols.EventInvoked {
		if o.lastRequest == nil {
			o.lastRequest = make(map[protocols.NodeID]protocols.Event)
		}
		o.lastRequest[node] = own
		// The client may still be in an ended epoch, so show its request to the observers of later epochs too.
		for _, later := range o.epochs[n+1:] {
			if later != nil {
				later.observeEarlierRequest(at, node, &own)
			}
		}
	}
}

// Sent implements protocols.SendObserver.
func (o *observer) Sent(at protocols.Time, node protocols.NodeID, path string, mt *protocols.MessageType, m protocols.WireMessage) {
	if path == Path {
		return
	}
	n := OfPath(path)
	w := o.forEpoch(n)
	if w == nil {
		return
	}
	rank := rankOf(w.group, node)
	if rank == protocols.Nobody {
		return
	}
	for _, a := range w.observers {
		if s, ok := a.(protocols.SendObserver); ok {
			s.Sent(at, rank, innerPath(n, path), mt, m)
		}
	}
}

// Finish implements protocols.Observer.
func (o *observer) Finish(at protocols.Time) (found []protocols.Violation) {
	for _, w := range o.epochs {
		if w == nil {
			continue
		}
		for _, a := range w.observers {
			for _, v := range a.Finish(at) {
				v.Node = memberAt(w.group, v.Node)
				found = append(found, v)
			}
		}
	}
	return found
}

// Restarted is called by the simulator when a replica begins a new incarnation. The replica's next event reveals the
// epoch in which it replays its log.
func (o *observer) Restarted(node protocols.NodeID) {
	if o.justRestarted == nil {
		o.justRestarted = make(map[protocols.NodeID]bool)
	}
	o.justRestarted[node] = true
	for _, w := range o.epochs {
		if w != nil && w.emitted[node] {
			w.restarted[node] = true
		}
	}
}

// Stopped is called by the simulator, and returns the first non-empty result of the inner observers.
func (o *observer) Stopped() string {
	for _, w := range o.epochs {
		if w == nil {
			continue
		}
		for _, a := range w.observers {
			if s, ok := a.(interface{ Stopped() string }); ok && s.Stopped() != "" {
				return s.Stopped()
			}
		}
	}
	return ""
}
