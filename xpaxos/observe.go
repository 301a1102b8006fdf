// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Invariants that the observer of XPaxos checks, in every simulation of it. They hold outside
// anarchy.
const (
	// CommitOrder: correct replicas commit one batch per view and slot; and once all honest
	// active replicas of a view have committed a batch in a slot, whoever commits there in a
	// later view commits the same (lemma "sg-committed" of the paper).
	CommitOrder = "commit order"
	// Preserved: a request that a client has accepted a result for was executed by all correct
	// active replicas at one place in the order, and stays at that place in all later commits.
	Preserved = "preserved"
	// Accuracy: no correct replica is accused of a fault.
	Accuracy = "accuracy"
)

// noteCommits is the Note of the event for a commit-log entry: View, Seq and Digest are the
// entry's, Index counts the requests executed up to its end, Timestamp those before it.
const noteCommits = "commits"

// Bounds of what the observer remembers: slots, executed requests of a replica, accepted ones.
const (
	observedSlots = 1 << 13
	observedLog   = 1 << 16
	observedCalls = 1 << 15
)

// seat is one executed request; view is one more than that of its entry, 0 before it has one.
type seat struct {
	key  protocols.RequestKey
	view uint64
}

// executedLog is what one correct replica executed after its first requests.
type executedLog struct {
	first uint64
	seats []seat
	// lost says that it lost its disk, and has not been active since: it may lack what it helped to
	// commit.
	lost bool
}

func (l *executedLog) at(index uint64) *seat {
	if index <= l.first || index > l.first+uint64(len(l.seats)) {
		return nil
	}
	return &l.seats[index-l.first-1]
}

func (l *executedLog) cut(index uint64) {
	if index < l.first {
		l.first, l.seats = index, nil
	}
	l.seats = l.seats[:min(index-l.first, uint64(len(l.seats)))]
}

// commits is what replicas committed in one slot and view.
type commits struct {
	view   uint64
	digest protocols.Digest // what correct ones did, once there is one
	by     map[protocols.NodeID]protocols.Digest
	known  bool // a correct one has
	all    bool // honest active replicas of the view
}

// accepted is a request that a client has a result for.
type accepted struct {
	key  protocols.RequestKey
	view uint64
}

type observer struct {
	groups  Groups
	correct func(protocols.NodeID) bool
	lies    func(protocols.NodeID) bool

	slots    map[uint64][]commits
	slotFIFO []uint64
	views    []uint64 // of each replica: what it commits in lower ones it has not shown when it left them
	replicas []executedLog
	calls    map[uint64]accepted // by index
	callFIFO []uint64
	found    []protocols.Violation
}

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&observer{
		groups: Groups{N: c.N, T: c.F, Rotate: newOptions(c.Options).rotate}, correct: correct,
		lies:  func(id protocols.NodeID) bool { return !correct(id) },
		slots: make(map[uint64][]commits), views: make([]uint64, c.N), replicas: make([]executedLog, c.N), calls: make(map[uint64]accepted),
	}}
}

func (o *observer) violate(invariant string, at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(o.found) < 32 {
		o.found = append(o.found, protocols.Violation{Invariant: invariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...)})
	}
}

// Liars implements protocols.LiarObserver.
func (o *observer) Liars(lies func(protocols.NodeID) bool) { o.lies = lies }

// Stopped gives the host a reason to stop.
func (o *observer) Stopped() string {
	if len(o.found) == 0 {
		return ""
	}
	return o.found[0].Invariant + ": " + o.found[0].Detail
}

// Finish implements protocols.Observer.
func (o *observer) Finish(protocols.Time) []protocols.Violation { return o.found }

// Restarted tells that a replica begins a new life: it follows its log from the beginning.
func (o *observer) Restarted(node protocols.NodeID) {
	if node.IsReplica() && int(node) < len(o.replicas) {
		o.replicas[node] = executedLog{}
	}
	if len(o.replicas) == 1 { // nobody else knows of what it committed and had not written yet: it may commit anew
		o.slots, o.slotFIFO = make(map[uint64][]commits), nil
	}
}

// Observe implements protocols.Observer.
func (o *observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" {
		return
	}
	if !o.correct(node) {
		if node.IsReplica() && !o.lies(node) && ev.Kind == protocols.EventProtocol && ev.Note == noteCommits {
			c := o.entry(ev)
			c.by[node] = ev.Digest
			c.all = c.all || o.everyone(c)
		}
		return
	}
	if node.IsClient() {
		if ev.Kind == protocols.EventAccepted {
			o.accepted(at, node, ev)
		}
		return
	}
	if node < 0 || int(node) >= len(o.replicas) {
		return
	}
	l := &o.replicas[node]
	switch ev.Kind {
	case protocols.EventViewChange:
		o.views[node] = max(o.views[node], ev.View)
	case protocols.EventExecuted:
		l.cut(ev.Index - 1)
		if len(l.seats) >= observedLog {
			l.seats = append(l.seats[:0], l.seats[observedLog/2:]...)
			l.first += observedLog / 2
		}
		l.seats = append(l.seats, seat{key: protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}})
	case protocols.EventRolledBack:
		l.cut(ev.Index)
	case protocols.EventFinal:
		if ev.Seq == 0 && len(l.seats) == 0 { // an epoch begins with the requests of those before it
			l.first = ev.Index
		}
	case protocols.EventTransfer:
		*l = executedLog{first: ev.Index, lost: l.lost}
	case protocols.EventNewView:
		l.lost = false
	case protocols.EventProtocol:
		switch {
		case ev.Note == noteCommits:
			o.committed(at, node, ev)
		case ev.Note == protocols.NoteLost:
			l.lost = true
		case strings.HasPrefix(ev.Note, noteAccuses) && o.correct(ev.Peer):
			o.violate(Accuracy, at, node, "%s replica %d, which is correct, at slot %d of the change to view %d", ev.Note, ev.Peer, ev.Seq, ev.View)
		}
	}
}

// entry returns what is known of a slot in a view.
func (o *observer) entry(ev *protocols.Event) *commits {
	if _, known := o.slots[ev.Seq]; !known {
		if len(o.slotFIFO) == observedSlots {
			delete(o.slots, o.slotFIFO[0])
			o.slotFIFO = o.slotFIFO[1:]
		}
		o.slotFIFO = append(o.slotFIFO, ev.Seq)
	}
	list := o.slots[ev.Seq]
	for i := range list {
		if list[i].view == ev.View {
			return &list[i]
		}
	}
	list = append(list, commits{view: ev.View, by: make(map[protocols.NodeID]protocols.Digest)})
	o.slots[ev.Seq] = list
	return &list[len(list)-1]
}

// committed checks an entry of a commit log against all others of its slot, and the requests
// in it against what clients were told.
func (o *observer) committed(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	c := o.entry(ev)
	if !c.known {
		c.digest, c.known = ev.Digest, true
	}
	if c.digest != ev.Digest {
		o.violate(CommitOrder, at, node, "commits %v in slot %d of view %d, another replica %v", ev.Digest, ev.Seq, ev.View, c.digest)
		return
	}
	if o.views[node] <= ev.View {
		c.by[node] = ev.Digest
		c.all = c.all || o.everyone(c)
	}
	list := o.slots[ev.Seq]
	for i := range list {
		a := &list[i]
		if early, late := min(a.view, c.view), max(a.view, c.view); a.known && a.digest != c.digest && (a.all && a.view == early || c.all && c.view == early) {
			o.violate(CommitOrder, at, node, "slot %d: all active replicas of view %d committed one batch, but view %d commits a different batch", ev.Seq, early, late)
		}
	}
	l := &o.replicas[node]
	for i := ev.Timestamp + 1; i <= ev.Index; i++ {
		if s := l.at(i); s != nil {
			s.view = ev.View + 1
			o.compare(at, node, i, s)
		}
	}
}

// everyone reports whether all honest active replicas of the view have committed what a correct
// one has. One that will lose what it signed counts: it has not done so yet, and without it a
// batch is not safe when another replica is late.
func (o *observer) everyone(c *commits) bool {
	for _, r := range o.groups.At(c.view).Members {
		if d, ok := c.by[r]; !o.lies(r) && (!ok || d != c.digest) {
			return false
		}
	}
	return c.known
}

// compare checks what stands at a place in the order of a replica.
func (o *observer) compare(at protocols.Time, node protocols.NodeID, index uint64, s *seat) {
	if a, ok := o.calls[index]; ok && s.view > a.view && s.key != a.key {
		o.violate(Preserved, at, node, "commits request %s/%d at index %d in view %d, but request %s/%d was acknowledged at that index in view %d",
			s.key.Client.Name(), s.key.Timestamp, index, s.view-1, a.key.Client.Name(), a.key.Timestamp, a.view)
	}
}

// accepted looks for the request in the orders of the active replicas.
func (o *observer) accepted(at protocols.Time, client protocols.NodeID, ev *protocols.Event) {
	key, index := protocols.RequestKey{Client: client, Timestamp: ev.Timestamp}, uint64(0)
	for _, r := range o.groups.At(ev.View).Members {
		l := &o.replicas[r]
		if !o.correct(r) || l.lost || l.first > 0 && len(l.seats) == 0 {
			continue
		}
		found := uint64(0)
		for i := len(l.seats) - 1; i >= 0; i-- {
			if l.seats[i].key == key {
				found = l.first + uint64(i) + 1
				break
			}
		}
		switch {
		case found == 0 && l.first > 0:
			continue // perhaps in what is not remembered
		case found == 0:
			o.violate(Preserved, at, client, "accepts a result for timestamp %d in view %d, where replica %d has not executed it", ev.Timestamp, ev.View, r)
			return
		case index == 0:
			index = found
		case index != found:
			o.violate(Preserved, at, client, "timestamp %d has index %d at one active replica of view %d and %d at replica %d", ev.Timestamp, index, ev.View, found, r)
			return
		}
	}
	if index == 0 {
		return
	}
	if len(o.callFIFO) == observedCalls {
		delete(o.calls, o.callFIFO[0])
		o.callFIFO = o.callFIFO[1:]
	}
	o.calls[index], o.callFIFO = accepted{key, ev.View}, append(o.callFIFO, index)
	for r := range o.replicas {
		if s := o.replicas[r].at(index); s != nil && o.correct(protocols.NodeID(r)) {
			o.compare(at, protocols.NodeID(r), index, s)
		}
	}
}
