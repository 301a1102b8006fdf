// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// requestPool stores the requests of the propagation lane. A request is open until it is executed or dropped.
//
// Invariant: openCount, openByClient and openBytes count the entries whose executedSlot is 0.
type requestPool struct {
	entries      map[protocols.RequestKey]*poolEntry
	openCount    int
	openByClient map[protocols.NodeID]int
	openBytes    int        // total size of the open requests' operations
	doneRequests requestSet // requests that were dropped, or that a restored state covers
	// executedRequests also has the executed requests that are still stored. A further body for one of its keys is
	// superseded: it will never be executed.
	executedRequests requestSet
}

// poolEntry is the propagation state of one request body. If a client signs several bodies for one timestamp, their
// entries form a linked list, and at most one is executed.
type poolEntry struct {
	id           Ident
	body         *protocols.Request // nil while only the identifier is known
	next         *poolEntry         // another body with the same client and timestamp
	propagatedBy smr.Bitset
	opBytes      int            // contribution to requestPool.openBytes
	sentAt       protocols.Time // when PROPAGATE was sent; after execution, when the reply was sent
	retry        retryState     // backoff of HAVE-REQUESTS
	ready        bool
	logged       bool
	ordered      bool   // the master has ordered the request, and the execution lane needs the body
	executedSlot uint64 // 0 until the request is executed
	// wantedBy holds the peers that sent WANT-BODIES for the request, and comparedWith the peers that were sent its
	// identifier after an ANNOUNCE with a different digest. Both limit a peer to one answer.
	wantedBy, comparedWith smr.Bitset
}

func (p *requestPool) get(id Ident) *poolEntry {
	q := p.entries[id.key()]
	for q != nil && q.id != id {
		q = q.next
	}
	return q
}

// firstWithBody returns the oldest entry for k that has a body, or nil.
func (p *requestPool) firstWithBody(k protocols.RequestKey) (first *poolEntry) {
	for q := p.entries[k]; q != nil; q = q.next {
		if q.body != nil {
			first = q
		}
	}
	return first
}

func (p *requestPool) add(id Ident) *poolEntry {
	k := id.key()
	q := &poolEntry{id: id, next: p.entries[k]}
	p.entries[k] = q
	p.openCount++
	p.openByClient[id.Client]++
	return q
}

func (p *requestPool) setBody(q *poolEntry, r *protocols.Request) {
	if q.body == nil && q.executedSlot == 0 {
		q.opBytes = len(r.Op)
		p.openBytes += q.opBytes
	}
	q.body = r
}

// markClosed removes a request from the counts of open requests.
func (p *requestPool) markClosed(q *poolEntry) {
	p.openCount--
	p.openBytes -= q.opBytes
	p.openByClient[q.id.Client]--
	if p.openByClient[q.id.Client] == 0 {
		delete(p.openByClient, q.id.Client)
	}
}

// drop removes all bodies of an executed or obsolete request, and appends their identifiers to dst.
func (p *requestPool) drop(k protocols.RequestKey, dst []Ident) []Ident {
	for q := p.entries[k]; q != nil; q = q.next {
		if q.executedSlot == 0 {
			p.markClosed(q)
		}
		q.ready = true // stop waiting for PROPAGATE messages
		dst = append(dst, q.id)
	}
	delete(p.entries, k)
	p.doneRequests.add(k)
	p.executedRequests.add(k)
	return dst
}

// rejects reports whether the pool has no use for a body, because the request is done or a new body would be
// superseded.
func (p *requestPool) rejects(id Ident) bool {
	return p.executedRequests.has(id.key()) && (p.doneRequests.has(id.key()) || p.get(id) == nil)
}

// dropSuperseded removes the open entries that will never be executed, and returns their identifiers.
func (p *requestPool) dropSuperseded() (dropped []Ident) {
	for _, k := range p.openKeysIn(p.executedRequests) {
		first := p.entries[k]
		for link := &first; *link != nil; {
			q := *link
			if q.executedSlot > 0 {
				link = &q.next
				continue
			}
			p.markClosed(q)
			q.ready = true // stop waiting for PROPAGATE messages
			dropped = append(dropped, q.id)
			*link = q.next
		}
		p.entries[k] = first
		if first == nil {
			delete(p.entries, k)
		}
	}
	return dropped
}

// obsoleteKeys lists the requests that will never be executed, because a full window (clientWindow) of later requests
// from the same client has been executed. Pruning them keeps a faulty client from filling the node's memory.
func (p *requestPool) obsoleteKeys() []protocols.RequestKey { return p.openKeysIn(p.doneRequests) }

// openKeysIn returns the keys in the set that have an open entry, in a deterministic order.
func (p *requestPool) openKeysIn(set requestSet) []protocols.RequestKey {
	var list []protocols.RequestKey
	for k, q := range p.entries {
		for q != nil && q.executedSlot > 0 {
			q = q.next
		}
		if q != nil && set.has(k) {
			list = append(list, k)
		}
	}
	slices.SortFunc(list, compareKeys)
	return list
}

// sortedKeys returns the keys of all stored requests in a deterministic order.
func (p *requestPool) sortedKeys() []protocols.RequestKey {
	list := make([]protocols.RequestKey, 0, len(p.entries))
	for k := range p.entries {
		list = append(list, k)
	}
	slices.SortFunc(list, compareKeys)
	return list
}

func compareKeys(a, b protocols.RequestKey) int {
	return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.Timestamp, b.Timestamp))
}
