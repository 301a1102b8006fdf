// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// observers returns the observers of the protocol for a run, with new ones for each epoch: they know replicas by rank, and how many there
// are.
func (x *system) observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&observer{system: x, cfg: c, correct: correct}}
}

type observer struct {
	*system
	cfg     *protocols.Config
	correct func(protocols.NodeID) bool
	lies    func(protocols.NodeID) bool
	epochs  []*watched
	// asked has the last request of each client: whoever has not got an answer when an epoch ends asks again in the next one.
	asked map[protocols.NodeID]protocols.Event
	anew  map[protocols.NodeID]bool // replicas that have started again, and said nothing yet
}

// watched is an epoch with its observers.
type watched struct {
	group protocols.Group
	all   []protocols.Observer
	// again has the replicas that have started again since they said something in this epoch. One that lost its disk comes back through the earlier ones.
	again, heard map[protocols.NodeID]bool
}

var (
	_ protocols.SendObserver = (*observer)(nil)
	_ protocols.LiarObserver = (*observer)(nil)
)

// Liars implements protocols.LiarObserver.
func (o *observer) Liars(lies func(protocols.NodeID) bool) { o.lies = lies }

// of returns the observers of an epoch, nil if nobody has begun it.
func (o *observer) of(epoch uint64) *watched {
	r := o.rosters.of(epoch)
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
	w := &watched{group: g, all: o.entry.Observers(&c, by(o.correct))}
	w.again, w.heard = make(map[protocols.NodeID]bool), make(map[protocols.NodeID]bool)
	for _, a := range w.all {
		if l, ok := a.(protocols.LiarObserver); ok && o.lies != nil {
			l.Liars(by(o.lies))
		}
	}
	o.epochs[epoch] = w
	for _, client := range slices.Sorted(maps.Keys(o.asked)) {
		ev := o.asked[client]
		w.earlier(0, client, &ev)
	}
	return w
}

// earlier shows that a client has asked in an earlier epoch.
func (w *watched) earlier(at protocols.Time, client protocols.NodeID, ev *protocols.Event) {
	own := *ev
	own.Note = protocols.NoteEarlier
	for _, a := range w.all {
		a.Observe(at, client, &own)
	}
}

// inside returns a path as the protocol has it in its epoch.
func inside(epoch uint64, path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, label(epoch)), "/")
}

// Observe implements protocols.Observer.
func (o *observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path == Path {
		return
	}
	n := OfPath(ev.Path)
	w := o.of(n)
	if w == nil {
		return
	}
	rank := rankOf(w.group, node)
	if rank == protocols.Nobody {
		return
	}
	own := *ev
	own.Path, own.Peer = inside(n, ev.Path), rankOf(w.group, ev.Peer)
	if w.heard[node] = true; o.anew[node] || w.again[node] {
		delete(o.anew, node)
		delete(w.again, node)
		for _, a := range w.all {
			if r, ok := a.(interface{ Restarted(protocols.NodeID) }); ok {
				r.Restarted(rank)
			}
		}
	}
	for _, a := range w.all {
		a.Observe(at, rank, &own)
	}
	if ev.Kind == protocols.EventInvoked {
		if o.asked == nil {
			o.asked = make(map[protocols.NodeID]protocols.Event)
		}
		o.asked[node] = own
		for _, later := range o.epochs[n+1:] { // the client does not know yet that its epoch is over
			if later != nil {
				later.earlier(at, node, &own)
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
	w := o.of(n)
	if w == nil {
		return
	}
	rank := rankOf(w.group, node)
	if rank == protocols.Nobody {
		return
	}
	for _, a := range w.all {
		if s, ok := a.(protocols.SendObserver); ok {
			s.Sent(at, rank, inside(n, path), mt, m)
		}
	}
}

// Finish implements protocols.Observer.
func (o *observer) Finish(at protocols.Time) (found []protocols.Violation) {
	for _, w := range o.epochs {
		if w == nil {
			continue
		}
		for _, a := range w.all {
			for _, v := range a.Finish(at) {
				v.Node = memberAt(w.group, v.Node)
				found = append(found, v)
			}
		}
	}
	return found
}

// Restarted implements the interface of the simulator: a replica begins a new life. It follows its log in the epoch that it is in, which its next event tells.
func (o *observer) Restarted(node protocols.NodeID) {
	if o.anew == nil {
		o.anew = make(map[protocols.NodeID]bool)
	}
	o.anew[node] = true
	for _, w := range o.epochs {
		if w != nil && w.heard[node] {
			w.again[node] = true
		}
	}
}

// Stopped implements the interface of the simulator.
func (o *observer) Stopped() string {
	for _, w := range o.epochs {
		if w == nil {
			continue
		}
		for _, a := range w.all {
			if s, ok := a.(interface{ Stopped() string }); ok && s.Stopped() != "" {
				return s.Stopped()
			}
		}
	}
	return ""
}
