// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"github.com/edgebft/edgebft/protocols"
)

// clientState holds one client's executed timestamps and open requests.
type clientState struct {
	executedTimestamps intervalSet
	openRequests       []openRequest
	// evictedUpTo is the highest timestamp evicted from openRequests. Validity cannot be checked for evicted requests.
	evictedUpTo uint64
}

// openRequest is a request that a correct client invoked. It stays open until it is both executed and accepted.
type openRequest struct {
	timestamp          uint64
	digest             protocols.Digest
	executed, accepted bool
}

// maxOpenRequests bounds the open requests of one client; the oldest are evicted.
const maxOpenRequests = 1 << 12

func (o *orderChecker) client(id protocols.NodeID) *clientState {
	c := o.clients[id]
	if c == nil {
		c = new(clientState)
		o.clients[id] = c
	}
	return c
}

func (c *clientState) openRequestIndex(timestamp uint64) int {
	for i := len(c.openRequests) - 1; i >= 0; i-- {
		if c.openRequests[i].timestamp == timestamp {
			return i
		}
	}
	return -1
}

func (c *clientState) closeIfDone(i int) {
	if r := &c.openRequests[i]; r.executed && r.accepted {
		c.openRequests = append(c.openRequests[:i], c.openRequests[i+1:]...)
	}
}

// checkRequest checks that a request entering the agreed order is not a duplicate and matches its client's invocation.
func (o *orderChecker) checkRequest(at protocols.Time, node protocols.NodeID, index uint64, e *orderEntry) {
	c := o.client(e.client)
	if !c.executedTimestamps.add(e.timestamp) {
		o.findings.addViolation(Integrity, at, node, "request %s/%d is executed a second time, at index %d",
			e.client.Name(), e.timestamp, index)
		return
	}
	if !o.cfg.Correct(e.client) {
		return
	}
	i := c.openRequestIndex(e.timestamp)
	if i < 0 && e.timestamp <= c.evictedUpTo {
		return
	}
	if i < 0 {
		o.findings.addViolation(Validity, at, node, "request %s/%d at index %d was never invoked by that client",
			e.client.Name(), e.timestamp, index)
		return
	}
	if c.openRequests[i].digest != e.digest {
		o.findings.addViolation(Validity, at, node, "request %s/%d at index %d has digest %s, the client invoked %s",
			e.client.Name(), e.timestamp, index, e.digest, c.openRequests[i].digest)
	}
	c.openRequests[i].executed = true
	c.closeIfDone(i)
}

func (o *orderChecker) onInvoked(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	c := o.client(node)
	if c.openRequestIndex(ev.Timestamp) >= 0 || c.executedTimestamps.has(ev.Timestamp) {
		o.findings.addViolation(Integrity, at, node, "invokes timestamp %d a second time", ev.Timestamp)
		return
	}
	if len(c.openRequests) >= maxOpenRequests {
		o.findings.giveUp(Validity, "a client has more than 4,096 open requests")
		c.evictedUpTo = max(c.evictedUpTo, c.openRequests[0].timestamp)
		c.openRequests = append(c.openRequests[:0], c.openRequests[1:]...)
	}
	c.openRequests = append(c.openRequests, openRequest{timestamp: ev.Timestamp, digest: ev.Digest})
}

func (o *orderChecker) onAccepted(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	o.findings.markChecked(Validity)
	c := o.client(node)
	i := c.openRequestIndex(ev.Timestamp)
	if i < 0 && ev.Timestamp <= c.evictedUpTo {
		return
	}
	if i < 0 || c.openRequests[i].accepted {
		o.findings.addViolation(Validity, at, node,
			"accepts a result for timestamp %d, which it did not invoke or had accepted before", ev.Timestamp)
		return
	}
	r := &c.openRequests[i]
	if r.digest != ev.Digest {
		o.findings.addViolation(Validity, at, node, "accepts a result for timestamp %d with digest %s, but invoked %s",
			ev.Timestamp, ev.Digest, r.digest)
	}
	if !r.executed && o.cfg.Finality == protocols.Immediate {
		o.findings.addViolation(Validity, at, node,
			"accepts a result for timestamp %d, which no correct replica has executed", ev.Timestamp)
	}
	r.accepted = true
	c.closeIfDone(i)
}

// intervalSet is a set of numbers, stored as sorted disjoint ranges. A correct client's timestamps form one range per
// incarnation.
type intervalSet struct{ list []interval }

type interval struct{ lo, hi uint64 }

// maxIntervals bounds the set, so that a faulty client cannot make it grow. The lowest range is evicted, and duplicates
// in that range go undetected.
const maxIntervals = 1 << 10

// search returns the position of the first range that ends at or after v.
func (s *intervalSet) search(v uint64) int {
	lo, hi := 0, len(s.list)
	for lo < hi {
		m := (lo + hi) / 2
		if s.list[m].hi < v {
			lo = m + 1
		} else {
			hi = m
		}
	}
	return lo
}

func (s *intervalSet) has(v uint64) bool {
	i := s.search(v)
	return i < len(s.list) && s.list[i].lo <= v
}

// add adds v and reports whether it was new.
func (s *intervalSet) add(v uint64) bool {
	i := s.search(v)
	if i < len(s.list) && s.list[i].lo <= v {
		return false
	}
	below := i > 0 && s.list[i-1].hi+1 == v
	above := i < len(s.list) && v+1 == s.list[i].lo
	switch {
	case below && above:
		s.list[i-1].hi = s.list[i].hi
		s.list = append(s.list[:i], s.list[i+1:]...)
	case below:
		s.list[i-1].hi = v
	case above:
		s.list[i].lo = v
	default:
		s.list = append(s.list, interval{})
		copy(s.list[i+1:], s.list[i:])
		s.list[i] = interval{v, v}
		if len(s.list) > maxIntervals {
			s.list = append(s.list[:0], s.list[1:]...)
		}
	}
	return true
}
