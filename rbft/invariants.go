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

// reasonsInvariant is the one that the observer of this package checks.
const reasonsInvariant = "reasons"

// reasons checks, from what was really sent and ordered, that correct nodes vote only for requests that
// other nodes have, and blame a master or a client only with a reason:
//
//   - PREPARE rests on copies of each request from f other nodes;
//   - all instances leave a view when 2f+1 nodes have voted for leaving it, or when others have;
//   - a master is accused of its latency only after it has ordered enough requests;
//   - no node blames a client that does nothing wrong.
type reasons struct {
	f       int
	quorum  int
	correct func(protocols.NodeID) bool

	votes   map[uint64]*smr.Bitset // the nodes that want to leave a view; nil once there were too many to remember
	reached uint64                 // highest view that a correct node has changed to

	// What was proposed, the last batches and those before, and how many requests of the master each
	// node has ordered since its last change.
	young, old map[protocols.Digest]*proposed
	ordered    []int
	// The nodes that have handed on a request, likewise, and the last one of each client that any node has ordered.
	copies, earlier map[protocols.RequestKey]*smr.Bitset
	last            map[protocols.NodeID]uint64

	found []protocols.Violation
}

type proposed struct {
	keys    []protocols.RequestKey
	ordered bool // by any node
}

// Bounds of what is remembered: views, and in each of two generations batches and requests.
const (
	reasonsKept = 1 << 12
	copiesKept  = 1 << 15
)

var _ protocols.SendObserver = (*reasons)(nil)

func newReasons(c *protocols.Config, correct func(protocols.NodeID) bool) *reasons {
	return &reasons{
		f: c.F, quorum: protocols.Quorum(c.N, c.F), correct: correct,
		votes: make(map[uint64]*smr.Bitset), young: make(map[protocols.Digest]*proposed), ordered: make([]int, c.N),
		copies: make(map[protocols.RequestKey]*smr.Bitset), last: make(map[protocols.NodeID]uint64),
	}
}

// Sent implements protocols.SendObserver.
func (x *reasons) Sent(at protocols.Time, node protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	switch m := m.(type) {
	case *InstanceChange:
		if x.votes == nil || m.Stays {
			return
		}
		v := x.votes[m.CPI]
		if v == nil {
			if len(x.votes) == reasonsKept {
				x.votes = nil
				return
			}
			v = new(smr.Bitset)
			x.votes[m.CPI] = v
		}
		v.Add(int(node))
	case *Propagate:
		for i := range m.Requests {
			x.copied(m.Requests[i].Key(), node)
		}
	case *Have:
		for _, id := range m.Idents {
			x.copied(id.key(), node)
		}
	case *pbft.PrePrepare:
		if x.batch(m.Digest) != nil || !x.correct(node) && !matchesDigest(m) {
			return
		}
		if len(x.young) == reasonsKept {
			x.old, x.young = x.young, make(map[protocols.Digest]*proposed)
		}
		b := &proposed{keys: make([]protocols.RequestKey, len(m.Requests))}
		for i := range b.keys {
			b.keys[i] = m.Requests[i].Key()
		}
		x.young[m.Digest] = b
	case *pbft.Prepare:
		if x.correct(node) {
			x.prepared(at, node, x.batch(m.Digest))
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

func (x *reasons) batch(d protocols.Digest) *proposed {
	if b := x.young[d]; b != nil {
		return b
	}
	return x.old[d]
}

// copied notes that a node has handed on a request.
func (x *reasons) copied(k protocols.RequestKey, node protocols.NodeID) {
	c := x.copies[k]
	if c == nil {
		if c = x.earlier[k]; c == nil {
			c = new(smr.Bitset)
		}
		if len(x.copies) == copiesKept {
			x.earlier, x.copies = x.copies, make(map[protocols.RequestKey]*smr.Bitset)
		}
		x.copies[k] = c
	}
	c.Add(int(node))
}

// prepared judges PREPARE for a batch. What was ordered before needs no copies any more, nor what its
// client is past. Once requests were forgotten, nothing is known of those without copies.
func (x *reasons) prepared(at protocols.Time, node protocols.NodeID, b *proposed) {
	if b == nil || b.ordered || x.earlier != nil {
		return
	}
	for _, k := range b.keys {
		if k.Timestamp <= x.last[k.Client] {
			continue
		}
		others := 0
		if c := x.copies[k]; c != nil {
			if others = c.Len(); c.Has(int(node)) {
				others--
			}
		}
		if others < x.f {
			x.blame(at, node, "sends PREPARE for request %d of client %s, which only %d other nodes have propagated", k.Timestamp, k.Client.Name(), others)
			return
		}
	}
}

func (x *reasons) blame(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	x.found = append(x.found, protocols.Violation{Invariant: reasonsInvariant, At: at, Node: node, Detail: fmt.Sprintf(format, args...)})
}

// Observe implements protocols.Observer.
func (x *reasons) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if !node.IsReplica() || int(node) >= len(x.ordered) {
		return
	}
	if ev.Kind == protocols.EventCommitted {
		b := x.batch(ev.Digest)
		switch {
		case b == nil: // forgotten
			x.ordered[node] += leastLatencies
		case ev.Path == label(0):
			x.ordered[node] += len(b.keys)
		}
		if b != nil && !b.ordered {
			b.ordered = true
			for _, k := range b.keys {
				x.last[k.Client] = max(x.last[k.Client], k.Timestamp)
			}
		}
		return
	}
	if !x.correct(node) {
		return
	}
	switch {
	case ev.Kind == protocols.EventSuspect && ev.Peer.IsClient() && x.correct(ev.Peer):
		x.blame(at, node, "blames client %s, which is correct: %s", ev.Peer.Name(), ev.Note)
	case ev.Kind == protocols.EventSuspect && (ev.Note == noteSlow || ev.Note == noteUnfair) && x.ordered[node] < leastLatencies:
		x.blame(at, node, "suspects the master of high latency after only %d requests", x.ordered[node])
	case ev.Kind == protocols.EventProtocol && ev.Note == NoteChange:
		x.ordered[node] = 0
		if ev.View > x.reached && x.votes != nil && !x.voted(ev.View-1, node) {
			x.blame(at, node, "changes to view %d without the votes of a quorum for leaving view %d", ev.View, ev.View-1)
		}
		x.reached = max(x.reached, ev.View)
	}
}

// voted reports whether a node can have counted a quorum for leaving a view. Its own vote may be on its
// way still.
func (x *reasons) voted(view uint64, node protocols.NodeID) bool {
	v := x.votes[view]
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
func (x *reasons) Finish(protocols.Time) []protocols.Violation { return x.found }

// Bounds implements protocols.Bounded. A master that passes over a request for long is accused at the
// next look at it.
func (x *monitor) Bounds(dst []protocols.Bound) []protocols.Bound {
	passed := uint64(0)
	if !x.votes.voted && !x.changing && x.looked >= x.grace {
		for _, k := range x.pending[:min(len(x.pending), 64)] {
			t := x.requests[k]
			if t != nil && t.by&1 == 0 && t.overdue(x.looked) && !x.master.has(k) {
				passed++
			}
		}
	}
	return append(dst, protocols.Bound{Quantity: "requests that the master passes over unaccused", Value: passed, Max: 0})
}
