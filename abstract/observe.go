// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Invariants that the observer of a composition checks, in every simulation of one. A commit history is the history
// with which a correct client's request committed.
const (
	// CommitOrder: of any two commit histories one is a prefix of the other, and no correct replica executes a
	// committed request at another position or rolls it back.
	CommitOrder = "commit order"
	// AbortOrder: every commit history is a prefix of each ABORT that a correct replica signs for that instance or a
	// later one, and of the abort history extracted from any 2f+1 ABORTs.
	AbortOrder = "abort order"
	// InitOrder: every commit history is a prefix of the init history of every later instance.
	InitOrder = "init order"
	// HistoryValidity: no request occurs twice in a history, every request attributed to a correct client was invoked
	// by that client, and a stopped instance executes nothing.
	HistoryValidity = "history validity"
	// StableState: correct replicas have the same state at a stable checkpoint.
	StableState = "stable state"
)

// Bounds of what the observer remembers: committed requests (at least), uncommitted ones of
// a replica, instances, ABORTs of one liar for one instance, invocations of a client, states.
const (
	observedCommits   = 1 << 15
	observedTail      = 1 << 16
	observedInstances = maxFormer
	observedLies      = 4
	observedCalls     = 4
	observedStates    = 1 << 8
)

// seat is one request in a history; a digest of 0 is not known.
type seat struct {
	client            protocols.NodeID
	timestamp, digest uint64
}

func short(d protocols.Digest) uint64 { return binary.BigEndian.Uint64(d[:]) | 1 }

func seatOf(e *Entry) seat { return seat{e.Client, e.Timestamp, short(e.Digest)} }

func (s seat) is(o seat) bool {
	return s.client == o.client && s.timestamp == o.timestamp && (s.digest == o.digest || s.digest == 0 || o.digest == 0)
}

func (s seat) String() string { return fmt.Sprintf("%s/%d", s.client.Name(), s.timestamp) }

// commitment is a position of the longest commit history, and the lowest instance that
// committed it.
type commitment struct {
	seat
	instance uint64
}

// follower is the history of one correct replica: equal to what is committed up to agreed,
// and different, or longer, after that.
type follower struct {
	lost    bool   // its disk, and it stays out of what it may have taken part in
	number  uint64 // the instance that it has begun; 0 is not known
	stopped bool
	agreed  uint64
	tail    []seat
	// appended is the length of the history with the requests that the replica has logged and will execute before it
	// leaves the instance. They are compared when it does.
	appended uint64
}

// holds reports whether the replica has the first length committed requests, or may have them among those that it
// has not executed yet.
func (r *follower) holds(length uint64) bool {
	return r.agreed >= length || len(r.tail) == 0 && r.appended >= length
}

func (r *follower) len() uint64 { return r.agreed + uint64(len(r.tail)) }

// ended are the ABORTs of one instance, per replica; liars may have several.
type ended struct {
	instance uint64
	aborts   [][]*Abort
}

// histories is the observer. It follows the histories of the correct replicas by their
// events and learns from clients how much of them is committed.
type histories struct {
	n, f    int
	kinds   []Kind
	correct func(protocols.NodeID) bool

	first    uint64 // committed positions up to here are forgotten, and taken for equal
	log      []commitment
	replicas []follower
	ended    []ended // ascending
	calls    map[protocols.NodeID][]seat
	earlier  map[seat]bool // those calls that were made in an earlier epoch, and may have been executed there
	states   map[uint64]protocols.Digest
	stated   []uint64
	found    []protocols.Violation
	// unsure counts commits whose history no replica could tell any more.
	unsure int
}

var _ protocols.SendObserver = (*histories)(nil)

func newHistories(c *protocols.Config, kinds []Kind, correct func(protocols.NodeID) bool) *histories {
	return &histories{
		n: c.N, f: c.F, kinds: kinds, correct: correct, replicas: make([]follower, c.N),
		calls: make(map[protocols.NodeID][]seat), earlier: make(map[seat]bool), states: make(map[uint64]protocols.Digest),
	}
}

func (o *histories) violate(invariant string, at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(o.found) < 32 {
		o.found = append(o.found, protocols.Violation{Invariant: invariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...)})
	}
}

// len is the length of the longest commit history, at one of its positions.
func (o *histories) len() uint64 { return o.first + uint64(len(o.log)) }

func (o *histories) at(position uint64) *commitment {
	if position <= o.first || position > o.len() {
		return nil
	}
	return &o.log[position-o.first-1]
}

// upTo returns how much was committed in an instance and those before it.
func (o *histories) upTo(instance uint64) uint64 {
	return o.first + uint64(sort.Search(len(o.log), func(i int) bool { return o.log[i].instance > instance }))
}

func (o *histories) final(instance uint64) bool {
	return o.kinds[(instance-1)%uint64(len(o.kinds))].Final
}

// Observe implements protocols.Observer.
func (o *histories) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || !o.correct(node) {
		return
	}
	if node.IsClient() {
		switch ev.Kind {
		case protocols.EventInvoked:
			calls := o.calls[node]
			if len(calls) == observedCalls {
				calls = slices.Delete(calls, 0, 1)
			}
			call := seat{node, ev.Timestamp, short(ev.Digest)}
			o.calls[node] = append(calls, call)
			if ev.Note == protocols.NoteEarlier {
				o.earlier[call] = true
			}
		case protocols.EventAccepted:
			o.committed(at, node, ev)
		}
		return
	}
	if node < 0 || int(node) >= o.n {
		return
	}
	r := &o.replicas[node]
	switch ev.Kind {
	case protocols.EventExecuted:
		o.executed(at, node, seat{ev.Client, ev.Timestamp, short(ev.Digest)})
	case protocols.EventDuplicate: // it has its place in the history all the same
		o.executed(at, node, seat{ev.Client, ev.Timestamp, 0})
	case protocols.EventTransfer:
		*r = follower{number: r.number, agreed: ev.Seq, lost: r.lost}
	case protocols.EventCheckpoint:
		o.stable(at, node, ev)
	case protocols.EventProtocol:
		switch {
		case ev.Note == noteAppended:
			r.appended = ev.Index
		case ev.Note == NoteReturns:
			r.stopped = false
			if ev.Index < r.agreed {
				r.agreed, r.tail = ev.Index, r.tail[:0]
			} else {
				r.tail = r.tail[:min(ev.Index-r.agreed, uint64(len(r.tail)))]
			}
		case strings.HasPrefix(ev.Note, NoteBegins):
			o.begins(at, node, ev.View)
		case strings.HasPrefix(ev.Note, NoteStops):
			r.stopped, r.appended = true, 0
		case ev.Note == NoteLost:
			r.lost = true
		}
	}
}

// Restarted implements the interface of the simulator: a replica follows its log from the
// beginning.
func (o *histories) Restarted(node protocols.NodeID) {
	if node >= 0 && int(node) < o.n {
		o.replicas[node] = follower{}
	}
}

func (o *histories) executed(at protocols.Time, node protocols.NodeID, s seat) {
	r := &o.replicas[node]
	if r.stopped {
		o.violate(HistoryValidity, at, node, "executes request %v although it has stopped the instance", s)
	}
	o.invoked(at, node, s)
	if len(r.tail) >= observedTail {
		r.number = 0 // nobody commits anything
		return
	}
	r.tail = append(r.tail, s)
	o.follow(at, node)
}

// follow compares what a replica executed with what is committed.
func (o *histories) follow(at protocols.Time, node protocols.NodeID) {
	r := &o.replicas[node]
	n := 0
	for ; n < len(r.tail) && r.agreed < o.len(); n++ {
		c := o.at(r.agreed + 1)
		if c != nil && !c.is(r.tail[n]) {
			if r.number >= c.instance {
				o.violate(CommitOrder, at, node, "has request %v at position %d in instance %d, where %v was committed in instance %d", r.tail[n], r.agreed+1, r.number, c.seat, c.instance)
			}
			break
		}
		r.agreed++
	}
	r.tail = slices.Delete(r.tail, 0, n)
}

// invoked checks that a correct client asked for what is executed in its name.
func (o *histories) invoked(at protocols.Time, node protocols.NodeID, s seat) {
	if !o.correct(s.client) {
		return
	}
	calls := o.calls[s.client]
	if len(calls) == 0 || s.timestamp > calls[len(calls)-1].timestamp {
		o.violate(HistoryValidity, at, node, "has request %v in its history, which was never invoked", s)
		return
	}
	for _, c := range calls {
		if c.timestamp == s.timestamp && !c.is(s) {
			o.violate(HistoryValidity, at, node, "has another request %v in its history than was invoked", s)
		}
	}
}

// needs is how much of what is committed a replica must have that is in an instance: all of
// earlier ones, and all of this one unless f+1 replicas can commit there.
func (o *histories) needs(instance uint64) uint64 {
	if o.final(instance) {
		instance--
	}
	return o.upTo(instance)
}

func (o *histories) begins(at protocols.Time, node protocols.NodeID, instance uint64) {
	r := &o.replicas[node]
	r.number, r.stopped, r.lost = instance, false, r.lost && o.final(instance)
	o.follow(at, node)
	if need := o.needs(instance); r.agreed < need {
		o.violate(InitOrder, at, node, "begins instance %d with a history that has the first %d of %d committed requests", instance, r.agreed, need)
	}
}

// committed learns from a client that the first Index requests of an instance's history are
// committed, its own among them.
func (o *histories) committed(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	instance, length := ev.View, ev.Index
	if length > o.len() && !o.extend(instance, length) {
		o.unsure++
		return
	}
	for p := length; p > o.first && o.at(p).instance > instance; p-- {
		o.at(p).instance = instance
	}
	own, in := seat{node, ev.Timestamp, short(ev.Digest)}, o.first > 0
	in = in || o.earlier[own]
	for p := length; p > o.first && !in; p-- {
		in = o.at(p).is(own)
	}
	if !in {
		o.violate(CommitOrder, at, node, "accepts a result for request %v with a history of %d requests, which does not have it", own, length)
	}
	for i := range o.replicas {
		r, id := &o.replicas[i], protocols.NodeID(i)
		if !o.correct(id) || r.number == 0 || r.lost && r.number < instance { // an answer of before may count
			continue
		}
		o.follow(at, id)
		if (r.number > instance || !o.final(instance)) && !r.holds(length) {
			o.violate(CommitOrder, at, node, "accepts a result in instance %d with a history of %d requests, of which replica %d, in instance %d, has the first %d", instance, length, i, r.number, r.agreed)
		}
	}
	for i := range o.ended {
		if e := &o.ended[i]; e.instance >= instance {
			for j, list := range e.aborts {
				if id := protocols.NodeID(j); len(list) > 0 && o.correct(id) {
					o.contains(at, id, e.instance, &list[0].History, "signed")
				}
			}
			o.extracted(at, e, -1)
		}
	}
	if len(o.log) >= 2*observedCommits {
		n := len(o.log) - observedCommits
		o.first += uint64(n)
		o.log = append(o.log[:0], o.log[n:]...)
	}
}

// extend adds to the longest commit history what a replica has that was in the instance.
func (o *histories) extend(instance, length uint64) bool {
	best := -1
	for i := range o.replicas {
		r := &o.replicas[i]
		if o.correct(protocols.NodeID(i)) && r.number >= instance && r.agreed == o.len() && r.len() >= length && (best < 0 || r.number < o.replicas[best].number) {
			best = i
		}
	}
	if best < 0 {
		return false
	}
	for _, s := range o.replicas[best].tail[:length-o.len()] {
		o.log = append(o.log, commitment{s, instance})
	}
	return true
}

// stable compares states.
func (o *histories) stable(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if have, ok := o.states[ev.Seq]; ok {
		if have != ev.Digest {
			o.violate(StableState, at, node, "has another state after %d requests than other replicas", ev.Seq)
		}
		return
	}
	if len(o.stated) == observedStates {
		delete(o.states, o.stated[0])
		o.stated = slices.Delete(o.stated, 0, 1)
	}
	o.states[ev.Seq], o.stated = ev.Digest, append(o.stated, ev.Seq)
}

// Sent implements protocols.SendObserver.
func (o *histories) Sent(at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage) {
	a, ok := m.(*Abort)
	if !ok || path != "" || node < 0 || int(node) >= o.n || a.Replica != node || a.Instance == 0 || a.History.check() != nil {
		return
	}
	i := sort.Search(len(o.ended), func(i int) bool { return o.ended[i].instance >= a.Instance })
	if i == len(o.ended) || o.ended[i].instance != a.Instance {
		if len(o.ended) == observedInstances {
			if i == 0 {
				return
			}
			o.ended = slices.Delete(o.ended, 0, 1)
			i--
		}
		if !o.correct(node) && i == len(o.ended) {
			return // a liar cannot push out the others
		}
		o.ended = slices.Insert(o.ended, i, ended{a.Instance, make([][]*Abort, o.n)})
	}
	e := &o.ended[i]
	limit := observedLies
	if o.correct(node) {
		limit = 1 // that it says the same again is a promise of the type
	}
	if len(e.aborts[node]) >= limit || slices.Contains(e.aborts[node], a) {
		return
	}
	e.aborts[node] = append(e.aborts[node], a)
	if o.correct(node) {
		o.contains(at, node, a.Instance, &a.History, "signed")
	}
	o.extracted(at, e, int(node))
}

// contains checks that an abort history has all that was committed, and nothing twice or
// invented.
func (o *histories) contains(at protocols.Time, node protocols.NodeID, instance uint64, h *History, how string) {
	need := o.upTo(instance)
	if h.Len() < need {
		o.violate(AbortOrder, at, node, "an abort history of instance %d that was %s has %d requests; %d are committed", instance, how, h.Len(), need)
		return
	}
	for p := max(h.Start(), o.first) + 1; p <= need; p++ {
		if c := o.at(p); !c.is(seatOf(h.At(p))) {
			o.violate(AbortOrder, at, node, "an abort history of instance %d that was %s has request %v at position %d, where %v was committed in instance %d", instance, how, seatOf(h.At(p)), p, c.seat, c.instance)
			return
		}
	}
	seen := make(map[protocols.RequestKey]bool, len(h.Entries))
	for i := range h.Entries {
		s := seatOf(&h.Entries[i])
		if k := h.Entries[i].Key(); seen[k] {
			o.violate(HistoryValidity, at, node, "an abort history of instance %d that was %s has request %v twice", instance, how, s)
		} else {
			seen[k] = true
		}
		o.invoked(at, node, s)
	}
}

// extracted checks what follows from 2f+1 ABORTs of an instance: for each replica, it and
// the next ones that have sent any, with every lie that was told. Those with node, if that is
// not negative, are new.
func (o *histories) extracted(at protocols.Time, e *ended, node int) {
	var who []int
	for i := range o.n {
		if len(e.aborts[i]) > 0 {
			who = append(who, i)
		}
	}
	need := 2*o.f + 1
	if len(who) < need {
		return
	}
	for first := range who {
		set := make([]int, need)
		for i := range set {
			set[i] = who[(first+i)%len(who)]
		}
		if node >= 0 && !slices.Contains(set, node) {
			continue
		}
		for lie := range observedLies {
			if !o.extract(at, e, set, lie) || len(who) == need && first > 0 {
				break
			}
		}
	}
}

// extract checks one set of ABORTs with one lie of each liar, and reports whether there may
// be others.
func (o *histories) extract(at protocols.Time, e *ended, set []int, lie int) (more bool) {
	var true_, false_ []*History
	for _, i := range set {
		list := e.aborts[i]
		more = more || lie+1 < len(list)
		if h := &list[min(lie, len(list)-1)].History; o.correct(protocols.NodeID(i)) {
			true_ = append(true_, h)
		} else {
			false_ = append(false_, h)
		}
	}
	// Nobody here can hash; the entries below the base are those of correct replicas.
	ah, err := extract(nil, append(true_, false_...), o.f)
	if err != nil {
		o.violate(AbortOrder, at, protocols.Nobody, "the ABORTs %v of instance %d give no history: %v", set, e.instance, err)
		return more
	}
	o.contains(at, protocols.Nobody, e.instance, &ah, fmt.Sprintf("extracted from %v", set))
	return more
}

// Stopped implements the stopper of the simulator.
func (o *histories) Stopped() string {
	if len(o.found) == 0 {
		return ""
	}
	return o.found[0].Invariant + ": " + o.found[0].Detail
}

// Finish implements protocols.Observer.
func (o *histories) Finish(protocols.Time) []protocols.Violation { return o.found }
