// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// justificationInvariantName is the name of the invariant that justificationChecker checks.
const justificationInvariantName = "reasons"

// justificationChecker observes messages and events, and checks that the actions of correct nodes are justified:
//
//   - a node sends PREPARE only if f other nodes have propagated each request, or a quorum has sent COMMIT;
//   - a node leaves a view only after 2f+1 votes, or after another correct node has left it;
//   - a node suspects the master of high latency only after enough samples;
//   - a node never suspects a correct client.
type justificationChecker struct {
	maxFaulty int
	quorum    int
	isCorrect func(protocols.NodeID) bool

	// votersByView holds the nodes that voted to leave each view. It is set to nil, which disables the vote check, when
	// it would exceed maxTrackedEntries views.
	votersByView map[uint64]*smr.Bitset
	highestView  uint64 // highest view that a correct node has changed to

	// batches holds the recently proposed batches. To bound memory, it replaces oldBatches when it is full.
	// masterOrderedCounts holds, per node, the number of requests that the master has ordered since the node's last
	// instance change.
	batches, oldBatches map[protocols.Digest]*proposedBatch
	masterOrderedCounts []int
	// propagatedBy holds the nodes that have propagated each request. To bound memory, it replaces oldPropagatedBy when
	// it is full. lastOrderedTimestamp is each client's highest timestamp that any node has ordered, or
	// that the client invoked in an earlier epoch.
	propagatedBy, oldPropagatedBy map[protocols.RequestKey]*smr.Bitset
	lastOrderedTimestamp          map[protocols.NodeID]uint64

	violations []protocols.Violation
}

type proposedBatch struct {
	keys        []protocols.RequestKey
	committedBy smr.Bitset // the nodes that have sent COMMIT for the batch
	ordered     bool       // at least one node has ordered the batch
}

// Memory limits of justificationChecker. maxTrackedEntries bounds each of its maps of views and batches, and
// maxTrackedRequests bounds each of its maps of requests.
const (
	maxTrackedEntries  = 1 << 12
	maxTrackedRequests = 1 << 15
)

var _ protocols.SendObserver = (*justificationChecker)(nil)

func newJustificationChecker(c *protocols.Config, correct func(protocols.NodeID) bool) *justificationChecker {
	return &justificationChecker{
		maxFaulty: c.F, quorum: protocols.Quorum(c.N, c.F), isCorrect: correct,
		votersByView: make(map[uint64]*smr.Bitset), batches: make(map[protocols.Digest]*proposedBatch),
		masterOrderedCounts:  make([]int, c.N),
		propagatedBy:         make(map[protocols.RequestKey]*smr.Bitset),
		lastOrderedTimestamp: make(map[protocols.NodeID]uint64),
	}
}

// Sent implements protocols.SendObserver.
func (x *justificationChecker) Sent(at protocols.Time, node protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	switch m := m.(type) {
	case *InstanceChange:
		if x.votersByView == nil || m.Stays {
			return
		}
		v := x.votersByView[m.CPI]
		if v == nil {
			if len(x.votersByView) == maxTrackedEntries {
				x.votersByView = nil
				return
			}
			v = new(smr.Bitset)
			x.votersByView[m.CPI] = v
		}
		v.Add(int(node))
	case *Propagate:
		for i := range m.Requests {
			x.recordPropagate(m.Requests[i].Key(), node)
		}
	case *announce:
		for _, k := range unpackKeys(m.Keys) {
			x.recordPropagate(k, node)
		}
	case *Have:
		for _, id := range m.Idents {
			x.recordPropagate(id.key(), node)
		}
	case *pbft.PrePrepare:
		if x.findBatch(m.Digest) != nil || !x.isCorrect(node) && !matchesDigest(m) {
			return
		}
		if len(x.batches) == maxTrackedEntries {
			x.oldBatches, x.batches = x.batches, make(map[protocols.Digest]*proposedBatch)
		}
		b := &proposedBatch{keys: make([]protocols.RequestKey, len(m.Requests))}
		for i := range b.keys {
			b.keys[i] = m.Requests[i].Key()
		}
		x.batches[m.Digest] = b
	case *pbft.Prepare:
		if x.isCorrect(node) {
			x.checkPrepare(at, node, x.findBatch(m.Digest))
		}
	case *pbft.Commit:
		if b := x.findBatch(m.Digest); b != nil {
			b.committedBy.Add(int(node))
		}
	}
}

// matchesDigest reports whether a proposal has the digest that it claims, with modelled or real cryptography.
func matchesDigest(m *pbft.PrePrepare) bool {
	matches := func(ring *auth.Ring) bool {
		return pbft.BatchDigest(ring.Keys(0), slices.Clone(m.Requests)) == m.Digest
	}
	return matches(auth.NewModelled(0, 0)) || matches(auth.NewReal(0, nil))
}

func (x *justificationChecker) findBatch(d protocols.Digest) *proposedBatch {
	if b := x.batches[d]; b != nil {
		return b
	}
	return x.oldBatches[d]
}

// recordPropagate records that a node has propagated a request.
func (x *justificationChecker) recordPropagate(k protocols.RequestKey, node protocols.NodeID) {
	c := x.propagatedBy[k]
	if c == nil {
		if c = x.oldPropagatedBy[k]; c == nil {
			c = new(smr.Bitset)
		}
		if len(x.propagatedBy) == maxTrackedRequests {
			x.oldPropagatedBy, x.propagatedBy = x.propagatedBy, make(map[protocols.RequestKey]*smr.Bitset)
		}
		x.propagatedBy[k] = c
	}
	c.Add(int(node))
}

// checkPrepare checks that a node sends PREPARE for a batch only after f other nodes have propagated each of its
// requests. It skips requests up to the client's highest ordered timestamp.
//
// A batch with a quorum of COMMITs is exempt, because a node that has decided a slot casts its missing votes when a
// peer asks for them. That can happen before any node has ordered the batch, if an earlier slot is still undecided.
//
// The check stops after maxTrackedRequests requests. The checker then starts to evict its records of PROPAGATE
// messages, so a missing record would not prove a violation.
func (x *justificationChecker) checkPrepare(at protocols.Time, node protocols.NodeID, b *proposedBatch) {
	if b == nil || b.ordered || b.committedBy.Len() >= x.quorum || x.oldPropagatedBy != nil {
		return
	}
	for _, k := range b.keys {
		if k.Timestamp <= x.lastOrderedTimestamp[k.Client] {
			continue
		}
		others := 0
		if c := x.propagatedBy[k]; c != nil {
			others = c.Len()
			if c.Has(int(node)) {
				others--
			}
		}
		if others < x.maxFaulty {
			x.reportViolation(at, node,
				"sends PREPARE for request %d of client %s, which only %d other nodes have propagated",
				k.Timestamp, k.Client.Name(), others)
			return
		}
	}
}

func (x *justificationChecker) reportViolation(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	x.violations = append(x.violations, protocols.Violation{
		Invariant: justificationInvariantName, At: at, Node: node, Detail: fmt.Sprintf(format, args...),
	})
}

// Observe implements protocols.Observer.
func (x *justificationChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventInvoked && ev.Note == protocols.NoteEarlier { // an earlier epoch may have ordered it
		x.lastOrderedTimestamp[node] = max(x.lastOrderedTimestamp[node], ev.Timestamp)
	}
	if !node.IsReplica() || int(node) >= len(x.masterOrderedCounts) {
		return
	}
	if ev.Kind == protocols.EventCommitted {
		b := x.findBatch(ev.Digest)
		switch {
		case b == nil:
			// The checker no longer has the batch. To avoid a false alarm, assume that it held enough latency samples.
			x.masterOrderedCounts[node] += minLatencySamples
		case ev.Path == instancePath(0):
			x.masterOrderedCounts[node] += len(b.keys)
		}
		if b != nil && !b.ordered {
			b.ordered = true
			for _, k := range b.keys {
				x.lastOrderedTimestamp[k.Client] = max(x.lastOrderedTimestamp[k.Client], k.Timestamp)
			}
		}
		return
	}
	if !x.isCorrect(node) {
		return
	}
	switch {
	case ev.Kind == protocols.EventSuspect && ev.Peer.IsClient() && x.isCorrect(ev.Peer):
		x.reportViolation(at, node, "suspects correct client %s: %s", ev.Peer.Name(), ev.Note)
	case ev.Kind == protocols.EventSuspect && (ev.Note == reasonSlowMaster || ev.Note == reasonUnfairMaster) &&
		x.masterOrderedCounts[node] < minLatencySamples:
		x.reportViolation(at, node, "suspects the master of high latency after only %d requests",
			x.masterOrderedCounts[node])
	case ev.Kind == protocols.EventProtocol && ev.Note == NoteChange:
		x.masterOrderedCounts[node] = 0
		if ev.View > x.highestView && x.votersByView != nil && !x.hasVoteQuorum(ev.View-1, node) {
			x.reportViolation(at, node, "changes to view %d without the votes of a quorum for leaving view %d", ev.View, ev.View-1)
		}
		x.highestView = max(x.highestView, ev.View)
	}
}

// hasVoteQuorum reports whether a node can have counted a quorum for leaving a view. Its own vote is assumed, since it
// may not have been sent yet.
func (x *justificationChecker) hasVoteQuorum(view uint64, node protocols.NodeID) bool {
	v := x.votersByView[view]
	if v == nil {
		return false
	}
	others := v.Len()
	if v.Has(int(node)) {
		others--
	}
	return others >= x.quorum-1
}

// Finish implements protocols.Observer.
func (x *justificationChecker) Finish(protocols.Time) []protocols.Violation { return x.violations }

// Bounds implements protocols.Bounded. It checks that the monitor has voted against the master if any request was
// overdue at the last tick.
func (x *monitor) Bounds(dst []protocols.Bound) []protocols.Bound {
	passed := uint64(0)
	if !x.votes.own.voted && !x.view.changing && x.lastTick >= x.view.graceUntil {
		for _, k := range x.tracker.pending[:min(len(x.tracker.pending), 64)] {
			t := x.tracker.requests[k]
			if t != nil && !t.masterOrdered() && t.overdue(x.lastTick) && !x.tracker.finishedByMaster.has(k) {
				passed++
			}
		}
	}
	return append(dst, protocols.Bound{
		Quantity: "overdue requests without a vote against the master", Value: passed, Max: 0,
	})
}
