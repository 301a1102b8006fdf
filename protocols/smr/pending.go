// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// Pending is the FIFO queue of requests to be ordered, without duplicates. A signed request is valid at every replica,
// so the leader must order it; such requests are called awaited. A request with a MAC vector may be valid locally but
// invalid at the primary, so it is queued but never leads to suspicion.
//
// The queue is bounded by a request count, by 256 MiB of operations and, per client, by the number of requests that a
// correct client may have outstanding. A client at its limit loses its oldest request. A full queue evicts its oldest
// unawaited request in favour of an awaited one. Other excess requests are rejected and must be retransmitted. All
// methods except Each take constant time.
type Pending struct {
	maxTotal, maxPerClient int
	clients                map[protocols.NodeID]indexList
	// indexByKey maps a request to its index in the items slice. It omits each client's first request, which is found
	// through the clients map.
	indexByKey      map[protocols.RequestKey]int32
	allRequests     indexList
	listsByAuthKind [2]indexList // unsigned requests, then signed requests
	items           []pendingRequest
	freeIndexes     []int32
	bytes           int // total size of the queued operations

	// reserveCapacity is the extra room that a full queue has for retransmissions of the requests that it refused.
	reserveCapacity int
	// refusedTimestamps holds the timestamp of each client's last request that found the queue full.
	refusedTimestamps map[protocols.NodeID]uint64
}

// pendingReserve is the number of retransmitted requests that a fair queue admits beyond its limit. maxRefusedClients
// bounds Pending.refusedTimestamps, which is cleared when it is full.
const (
	pendingReserve    = 16
	maxRefusedClients = 4096
)

// maxPendingBytes bounds the operations in a queue, apart from its reserve.
const maxPendingBytes = 256 << 20

// pendingRequest is an element of three lists: all requests, the signed or the unsigned requests, and its client's
// requests.
type pendingRequest struct {
	req       *protocols.Request
	timestamp uint64 // copy of req.Timestamp, to avoid a cache miss
	queuedAt  protocols.Time
	links     [numLists]listLinks
}

const (
	listAll = iota
	listByAuthKind
	listByClient
	numLists
)

// listLinks holds the one-based indices of an element's neighbours. 0 means that there is no neighbour.
type listLinks struct{ prev, next int32 }

// indexList is a doubly linked list of elements of Pending.items.
type indexList struct {
	// The indices are one-based, and are 0 if the list is empty.
	first, last int32
	len         int
}

// NewPending returns an empty queue with its bounds.
func NewPending(maxTotal, maxPerClient int) *Pending {
	return &Pending{
		maxTotal: maxTotal, maxPerClient: maxPerClient,
		indexByKey: make(map[protocols.RequestKey]int32), clients: make(map[protocols.NodeID]indexList),
	}
}

// NewFairPending returns a queue that, when full, still admits a few requests that it has refused before. Otherwise a
// periodic load could starve a client by always taking the free slot just before the client retransmits.
func NewFairPending(maxTotal, maxPerClient int) *Pending {
	p := NewPending(maxTotal, maxPerClient)
	p.reserveCapacity, p.refusedTimestamps = pendingReserve, make(map[protocols.NodeID]uint64)
	return p
}

// Max returns the capacity of the queue in requests.
func (p *Pending) Max() int { return p.maxTotal + p.reserveCapacity }

// Len is the number of pending requests.
func (p *Pending) Len() int { return p.allRequests.len }

// Awaited is the number of pending requests that are signed.
func (p *Pending) Awaited() int { return p.listsByAuthKind[1].len }

// Add queues r and reports whether it was admitted. A signed request replaces its unsigned copy, and is awaited from
// then on.
func (p *Pending) Add(r *protocols.Request, now protocols.Time) bool {
	k, c := r.Key(), p.clients[r.Client]
	if i, ok := p.find(c, k); ok {
		if !r.Signed || p.items[i].req.Signed || len(r.Op) > len(p.items[i].req.Op) && p.bytes > maxPendingBytes {
			return false
		}
		p.unlink(&p.listsByAuthKind[0], listByAuthKind, i)
		p.bytes += len(r.Op) - len(p.items[i].req.Op)
		p.items[i].req, p.items[i].queuedAt = r, now
		p.push(&p.listsByAuthKind[1], listByAuthKind, i)
		return true
	}
	before := p.allRequests.len
	if c.len >= p.maxPerClient {
		oldest := p.items[c.first-1].req
		if oldest.Timestamp > r.Timestamp {
			return false
		}
		// A correct client exceeds its limit only after it has abandoned its oldest request.
		p.Remove(oldest.Key())
	}
	if over := p.bytes + len(r.Op) - maxPendingBytes; over > 0 &&
		(over > p.reserveCapacity*protocols.MaxOperation || !p.tryReserve(r)) {
		return false
	}
	if p.allRequests.len >= p.maxTotal {
		if r.Signed && p.listsByAuthKind[0].len > 0 {
			p.Remove(p.items[p.listsByAuthKind[0].first-1].req.Key())
		} else if !p.tryReserve(r) {
			return false
		}
	}
	if p.allRequests.len < before { // an eviction may have changed this client's list
		c = p.clients[r.Client]
	}
	i := int32(len(p.items))
	if n := len(p.freeIndexes); n > 0 {
		i, p.freeIndexes = p.freeIndexes[n-1], p.freeIndexes[:n-1]
	} else {
		p.items = append(p.items, pendingRequest{})
	}
	p.items[i].req, p.items[i].timestamp, p.items[i].queuedAt = r, r.Timestamp, now
	p.bytes += len(r.Op)
	if c.len > 0 {
		p.indexByKey[k] = i
	}
	p.push(&p.allRequests, listAll, i)
	p.push(p.authKindList(r), listByAuthKind, i)
	p.push(&c, listByClient, i)
	p.clients[r.Client] = c
	return true
}

// find returns the index of a request, given its client's list. Most clients have one request, which is found without
// another map lookup.
func (p *Pending) find(c indexList, k protocols.RequestKey) (i int32, ok bool) {
	switch {
	case c.len > 0 && p.items[c.first-1].timestamp == k.Timestamp:
		return c.first - 1, true
	case c.len > 1:
		i, ok = p.indexByKey[k]
	}
	return i, ok
}

// tryReserve reports whether a request may use the reserve of a full queue. A first attempt is refused and recorded, so
// that its retransmission qualifies.
func (p *Pending) tryReserve(r *protocols.Request) bool {
	if p.reserveCapacity == 0 {
		return false
	}
	last, known := p.refusedTimestamps[r.Client]
	if known && last == r.Timestamp {
		return p.allRequests.len < p.Max()
	}
	if !known && len(p.refusedTimestamps) == maxRefusedClients {
		clear(p.refusedTimestamps)
	}
	p.refusedTimestamps[r.Client] = r.Timestamp
	return false
}

func (p *Pending) authKindList(r *protocols.Request) *indexList {
	if r.Signed {
		return &p.listsByAuthKind[1]
	}
	return &p.listsByAuthKind[0]
}

func (p *Pending) push(c *indexList, which int, i int32) {
	p.items[i].links[which] = listLinks{prev: c.last}
	if c.last != 0 {
		p.items[c.last-1].links[which].next = i + 1
	} else {
		c.first = i + 1
	}
	c.last = i + 1
	c.len++
}

func (p *Pending) unlink(c *indexList, which int, i int32) {
	l := p.items[i].links[which]
	if l.prev != 0 {
		p.items[l.prev-1].links[which].next = l.next
	} else {
		c.first = l.next
	}
	if l.next != 0 {
		p.items[l.next-1].links[which].prev = l.prev
	} else {
		c.last = l.prev
	}
	c.len--
}

// Remove deletes the request with this key, if it is pending.
func (p *Pending) Remove(k protocols.RequestKey) {
	c := p.clients[k.Client]
	i, ok := p.find(c, k)
	if !ok {
		return
	}
	p.unlink(&p.allRequests, listAll, i)
	p.unlink(p.authKindList(p.items[i].req), listByAuthKind, i)
	first := i == c.first-1
	p.unlink(&c, listByClient, i)
	if c.len == 0 {
		delete(p.clients, k.Client)
	} else {
		if first {
			// indexByKey omits each client's first request, so delete the entry of the request that is now first.
			k.Timestamp = p.items[c.first-1].timestamp
		}
		delete(p.indexByKey, k)
		p.clients[k.Client] = c
	}
	p.bytes -= len(p.items[i].req.Op)
	p.items[i] = pendingRequest{}
	if p.allRequests.len == 0 {
		p.items, p.freeIndexes = p.items[:0], p.freeIndexes[:0]
		return
	}
	p.freeIndexes = append(p.freeIndexes, i)
}

// Oldest returns the request that has waited longest; nil if none.
func (p *Pending) Oldest() *protocols.Request {
	if p.allRequests.len == 0 {
		return nil
	}
	return p.items[p.allRequests.first-1].req
}

// OldestAwaited returns the signed request that has been awaited longest, and since
// when; nil if none.
func (p *Pending) OldestAwaited() (*protocols.Request, protocols.Time) {
	if p.listsByAuthKind[1].len == 0 {
		return nil, 0
	}
	q := &p.items[p.listsByAuthKind[1].first-1]
	return q.req, q.queuedAt
}

// Each calls f for every pending request, oldest first, until f returns false.
// f may remove the request it is called for, and no other.
func (p *Pending) Each(f func(r *protocols.Request) bool) {
	for i := p.allRequests.first; i != 0; {
		next := p.items[i-1].links[listAll].next
		if !f(p.items[i-1].req) {
			return
		}
		i = next
	}
}

// Get returns the pending request with this key, or nil.
func (p *Pending) Get(k protocols.RequestKey) *protocols.Request {
	if i, ok := p.find(p.clients[k.Client], k); ok {
		return p.items[i].req
	}
	return nil
}
