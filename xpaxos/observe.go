// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Invariants that the XPaxos observer checks in every simulation. They hold outside anarchy.
const (
	// CommitOrder requires that correct replicas commit one batch per view and slot. Once all honest active replicas of
	// a view have committed a batch in a slot, later views must commit the same batch there (the paper's lemma on
	// sg-committed requests).
	CommitOrder = "commit order"
	// Preserved requires that a request whose result a client accepted was executed at the same position by all correct
	// active replicas, and keeps that position in all later commits.
	Preserved = "preserved"
	// Accuracy: no correct replica is accused of a fault.
	Accuracy = "accuracy"
)

// commitNote is the Note of the event for a commit log entry. View, Seq and Digest describe the entry. Timestamp and
// Index are the numbers of executed requests before and after its batch.
const commitNote = "commits"

// The observer's memory bounds: slots, executed requests per replica, and accepted requests.
const (
	maxObservedSlots    = 1 << 13
	maxObservedExecuted = 1 << 16
	maxObservedAccepted = 1 << 15
)

// executedRequest is one request in a replica's execution order. viewPlusOne is one more than the view that committed
// the request, or 0 if it is not committed yet.
type executedRequest struct {
	key         protocols.RequestKey
	viewPlusOne uint64
}

// executedLog is the tail of a correct replica's execution order. prunedCount is the number of earlier requests that
// are not stored.
type executedLog struct {
	prunedCount uint64
	requests    []executedRequest
	// lostDisk is set from a disk loss until the replica is next active. Meanwhile it may lack requests that it helped
	// to commit.
	lostDisk bool
	// starting is set from a restart until the replica's first event, which is when it has begun to replay its log.
	starting bool
}

func (l *executedLog) at(index uint64) *executedRequest {
	if index <= l.prunedCount || index > l.prunedCount+uint64(len(l.requests)) {
		return nil
	}
	return &l.requests[index-l.prunedCount-1]
}

func (l *executedLog) truncate(index uint64) {
	if index < l.prunedCount {
		l.prunedCount, l.requests = index, nil
	}
	l.requests = l.requests[:min(index-l.prunedCount, uint64(len(l.requests)))]
}

// slotCommits records the batches that replicas committed in one slot and view.
type slotCommits struct {
	view           uint64
	digest         protocols.Digest // the batch that correct replicas committed, if hasDigest is set
	byReplica      map[protocols.NodeID]protocols.Digest
	hasDigest      bool // set once a correct replica has committed
	groupCommitted bool // set once all honest active replicas of the view have committed
}

// acceptedRequest is a request whose result a client has accepted.
type acceptedRequest struct {
	key  protocols.RequestKey
	view uint64
}

type observer struct {
	groups      Groups
	isCorrect   func(protocols.NodeID) bool
	isByzantine func(protocols.NodeID) bool

	slots    map[uint64][]slotCommits
	slotFIFO []uint64
	// highestViews holds the highest view that each replica has entered. The observer does not count a replica's later
	// commits in a lower view, because they are missing from the VIEW-CHANGE that it has already sent.
	highestViews []uint64
	replicas     []executedLog
	accepted     map[uint64]acceptedRequest // keyed by position in the execution order
	acceptedFIFO []uint64
	violations   []protocols.Violation
}

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&observer{
		groups: Groups{N: c.N, T: c.F, Rotate: newOptions(c.Options).rotatePrimary}, isCorrect: correct,
		isByzantine: func(id protocols.NodeID) bool { return !correct(id) },
		slots:       make(map[uint64][]slotCommits), highestViews: make([]uint64, c.N),
		replicas: make([]executedLog, c.N),
		accepted: make(map[uint64]acceptedRequest),
	}}
}

func (o *observer) reportViolation(invariant string, at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(o.violations) < 32 {
		o.violations = append(o.violations, protocols.Violation{
			Invariant: invariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...),
		})
	}
}

// Liars implements protocols.LiarObserver.
func (o *observer) Liars(byzantine func(protocols.NodeID) bool) { o.isByzantine = byzantine }

// Stopped returns the first violation as a reason to stop the run, or "" if there is none.
func (o *observer) Stopped() string {
	if len(o.violations) == 0 {
		return ""
	}
	return o.violations[0].Invariant + ": " + o.violations[0].Detail
}

// Finish implements protocols.Observer.
func (o *observer) Finish(protocols.Time) []protocols.Violation { return o.violations }

// Restarted resets the execution order of a restarted replica, which replays its log from the beginning.
func (o *observer) Restarted(node protocols.NodeID) {
	if node.IsReplica() && int(node) < len(o.replicas) {
		o.replicas[node] = executedLog{starting: true}
	}
	if len(o.replicas) == 1 { // a single replica loses its unsynced commits, and may reuse their slots
		o.slots, o.slotFIFO = make(map[uint64][]slotCommits), nil
	}
}

// Observe implements protocols.Observer.
func (o *observer) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" {
		return
	}
	if !o.isCorrect(node) {
		if node.IsReplica() && !o.isByzantine(node) && ev.Kind == protocols.EventProtocol && ev.Note == commitNote {
			c := o.commitsFor(ev)
			c.byReplica[node] = ev.Digest
			c.groupCommitted = c.groupCommitted || o.committedByGroup(c)
		}
		return
	}
	if node.IsClient() {
		if ev.Kind == protocols.EventAccepted {
			o.onAccepted(at, node, ev)
		}
		return
	}
	if node < 0 || int(node) >= len(o.replicas) {
		return
	}
	l := &o.replicas[node]
	l.starting = false
	switch ev.Kind {
	case protocols.EventViewChange:
		o.highestViews[node] = max(o.highestViews[node], ev.View)
	case protocols.EventExecuted:
		l.truncate(ev.Index - 1)
		if len(l.requests) >= maxObservedExecuted {
			l.requests = append(l.requests[:0], l.requests[maxObservedExecuted/2:]...)
			l.prunedCount += maxObservedExecuted / 2
		}
		l.requests = append(l.requests, executedRequest{
			key: protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp},
		})
	case protocols.EventRolledBack:
		l.truncate(ev.Index)
	case protocols.EventFinal:
		if ev.Seq == 0 && len(l.requests) == 0 { // an epoch continues the request count of earlier epochs
			l.prunedCount = ev.Index
		}
	case protocols.EventTransfer:
		*l = executedLog{prunedCount: ev.Index, lostDisk: l.lostDisk}
	case protocols.EventNewView:
		l.lostDisk = false
	case protocols.EventProtocol:
		switch {
		case ev.Note == commitNote:
			o.onCommitted(at, node, ev)
		case ev.Note == protocols.NoteLost:
			l.lostDisk = true
		case strings.HasPrefix(ev.Note, accusationNotePrefix) && o.isCorrect(ev.Peer):
			o.reportViolation(Accuracy, at, node,
				"%s replica %d, which is correct, at slot %d of the change to view %d",
				ev.Note, ev.Peer, ev.Seq, ev.View)
		}
	}
}

// commitsFor returns the record for the event's slot and view, creating it if necessary.
func (o *observer) commitsFor(ev *protocols.Event) *slotCommits {
	if _, known := o.slots[ev.Seq]; !known {
		if len(o.slotFIFO) == maxObservedSlots {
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
	list = append(list, slotCommits{view: ev.View, byReplica: make(map[protocols.NodeID]protocols.Digest)})
	o.slots[ev.Seq] = list
	return &list[len(list)-1]
}

// onCommitted checks a commit log entry against the other commits of its slot, and its requests against the results
// that clients accepted.
func (o *observer) onCommitted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	c := o.commitsFor(ev)
	if !c.hasDigest {
		c.digest, c.hasDigest = ev.Digest, true
	}
	if c.digest != ev.Digest {
		o.reportViolation(CommitOrder, at, node, "commits %v in slot %d of view %d, another replica %v",
			ev.Digest, ev.Seq, ev.View, c.digest)
		return
	}
	if o.highestViews[node] <= ev.View {
		c.byReplica[node] = ev.Digest
		c.groupCommitted = c.groupCommitted || o.committedByGroup(c)
	}
	list := o.slots[ev.Seq]
	for i := range list {
		a := &list[i]
		if early, late := min(a.view, c.view), max(a.view, c.view); a.hasDigest && a.digest != c.digest &&
			(a.groupCommitted && a.view == early || c.groupCommitted && c.view == early) {
			o.reportViolation(CommitOrder, at, node,
				"slot %d: all active replicas of view %d committed one batch, but view %d commits a different batch",
				ev.Seq, early, late)
		}
	}
	l := &o.replicas[node]
	for i := ev.Timestamp + 1; i <= ev.Index; i++ {
		if s := l.at(i); s != nil {
			s.viewPlusOne = ev.View + 1
			o.checkPreserved(at, node, i, s)
		}
	}
}

// committedByGroup reports whether every non-Byzantine active replica of the view has committed the batch c.digest.
// This includes a replica that will lose its disk later in the run. Such a replica follows the protocol until then, and
// without its commit the batch could be lost if another replica is slow.
func (o *observer) committedByGroup(c *slotCommits) bool {
	for _, r := range o.groups.At(c.view).Members {
		if d, ok := c.byReplica[r]; !o.isByzantine(r) && (!ok || d != c.digest) {
			return false
		}
	}
	return c.hasDigest
}

// checkPreserved reports a violation if a replica committed a request at a position where a client accepted a different
// request.
func (o *observer) checkPreserved(at protocols.Time, node protocols.NodeID, index uint64, s *executedRequest) {
	if a, ok := o.accepted[index]; ok && s.viewPlusOne > a.view && s.key != a.key {
		o.reportViolation(Preserved, at, node, "commits request %s/%d at index %d in view %d, but request %s/%d was acknowledged at that index in view %d",
			s.key.Client.Name(), s.key.Timestamp, index, s.viewPlusOne-1, a.key.Client.Name(), a.key.Timestamp, a.view)
	}
}

// onAccepted checks that all correct active replicas executed an accepted request at the same position.
func (o *observer) onAccepted(at protocols.Time, client protocols.NodeID, ev *protocols.Event) {
	key, index := protocols.RequestKey{Client: client, Timestamp: ev.Timestamp}, uint64(0)
	for _, r := range o.groups.At(ev.View).Members {
		l := &o.replicas[r]
		if !o.isCorrect(r) || l.lostDisk || l.starting || l.prunedCount > 0 && len(l.requests) == 0 {
			continue
		}
		found := uint64(0)
		for i := len(l.requests) - 1; i >= 0; i-- {
			if l.requests[i].key == key {
				found = l.prunedCount + uint64(i) + 1
				break
			}
		}
		switch {
		case found == 0 && l.prunedCount > 0:
			continue // the request may be in the pruned prefix
		case found == 0:
			o.reportViolation(Preserved, at, client,
				"accepts a result for timestamp %d in view %d, where replica %d has not executed it", ev.Timestamp,
				ev.View, r)
			return
		case index == 0:
			index = found
		case index != found:
			o.reportViolation(Preserved, at, client,
				"timestamp %d has index %d at one active replica of view %d and %d at replica %d", ev.Timestamp, index,
				ev.View, found, r)
			return
		}
	}
	if index == 0 {
		return
	}
	if len(o.acceptedFIFO) == maxObservedAccepted {
		delete(o.accepted, o.acceptedFIFO[0])
		o.acceptedFIFO = o.acceptedFIFO[1:]
	}
	o.accepted[index], o.acceptedFIFO = acceptedRequest{key, ev.View}, append(o.acceptedFIFO, index)
	for r := range o.replicas {
		if s := o.replicas[r].at(index); s != nil && o.isCorrect(protocols.NodeID(r)) {
			o.checkPreserved(at, protocols.NodeID(r), index, s)
		}
	}
}
