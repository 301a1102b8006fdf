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
	clients                map[protocols.NodeID]chain
	later                  map[protocols.RequestKey]int32 // -> index into items, of those that are not their client's first
	all                    chain
	byKind                 [2]chain // not awaited, awaited
	items                  []pendingRequest
	free                   []int32
	bytes                  int // of the operations

	reserve int                         // places beyond maxTotal, for requests that come again
	refused map[protocols.NodeID]uint64 // the timestamp of each client's last request that found the queue full
}

// Bounds of a fair queue: its reserve in requests, and the clients whose refusal it remembers. With one client more it forgets them all.
const (
	pendingReserve = 16
	refusedMax     = 4096
)

// pendingBytes bounds the operations in a queue, apart from its reserve.
const pendingBytes = 256 << 20

// pendingRequest is an element of three chains: of all requests, of those of its
// kind, of those of its client.
type pendingRequest struct {
	req       *protocols.Request
	timestamp uint64 // of req, which is far away in memory
	since     protocols.Time
	links     [numChains]link
}

const (
	chainAll = iota
	chainKind
	chainClient
	numChains
)

// link holds the neighbours' indices plus 1; 0 is none.
type link struct{ prev, next int32 }

// chain is a doubly linked list through items.
type chain struct {
	first, last int32 // indices plus 1; 0 is none
	len         int
}

// NewPending returns an empty queue with its bounds.
func NewPending(maxTotal, maxPerClient int) *Pending {
	return &Pending{
		maxTotal: maxTotal, maxPerClient: maxPerClient,
		later: make(map[protocols.RequestKey]int32), clients: make(map[protocols.NodeID]chain),
	}
}

// NewFairPending returns a queue that, when it is full, still admits a few requests that it has refused before. Without
// that a client starves whose retransmissions always come just after another request, as they do under any load with
// the same period.
func NewFairPending(maxTotal, maxPerClient int) *Pending {
	p := NewPending(maxTotal, maxPerClient)
	p.reserve, p.refused = pendingReserve, make(map[protocols.NodeID]uint64)
	return p
}

// Max returns the capacity of the queue in requests.
func (p *Pending) Max() int { return p.maxTotal + p.reserve }

// Len is the number of pending requests.
func (p *Pending) Len() int { return p.all.len }

// Awaited is the number of pending requests that are signed.
func (p *Pending) Awaited() int { return p.byKind[1].len }

// Add queues r and reports whether it was admitted. A signed request replaces its unsigned copy, and is awaited from
// then on.
func (p *Pending) Add(r *protocols.Request, now protocols.Time) bool {
	k, c := r.Key(), p.clients[r.Client]
	if i, ok := p.find(c, k); ok {
		if !r.Signed || p.items[i].req.Signed || len(r.Op) > len(p.items[i].req.Op) && p.bytes > pendingBytes {
			return false
		}
		p.unlink(&p.byKind[0], chainKind, i)
		p.bytes += len(r.Op) - len(p.items[i].req.Op)
		p.items[i].req, p.items[i].since = r, now
		p.push(&p.byKind[1], chainKind, i)
		return true
	}
	before := p.all.len
	if c.len >= p.maxPerClient {
		oldest := p.items[c.first-1].req
		if oldest.Timestamp > r.Timestamp {
			return false
		}
		p.Remove(oldest.Key()) // a correct client has given it up
	}
	if over := p.bytes + len(r.Op) - pendingBytes; over > 0 && (over > p.reserve*protocols.MaxOperation || !p.reserved(r)) {
		return false
	}
	if p.all.len >= p.maxTotal {
		if r.Signed && p.byKind[0].len > 0 {
			p.Remove(p.items[p.byKind[0].first-1].req.Key())
		} else if !p.reserved(r) {
			return false
		}
	}
	if p.all.len < before { // what was dropped may have been of this client
		c = p.clients[r.Client]
	}
	i := int32(len(p.items))
	if n := len(p.free); n > 0 {
		i, p.free = p.free[n-1], p.free[:n-1]
	} else {
		p.items = append(p.items, pendingRequest{})
	}
	p.items[i].req, p.items[i].timestamp, p.items[i].since = r, r.Timestamp, now
	p.bytes += len(r.Op)
	if c.len > 0 {
		p.later[k] = i
	}
	p.push(&p.all, chainAll, i)
	p.push(p.kind(r), chainKind, i)
	p.push(&c, chainClient, i)
	p.clients[r.Client] = c
	return true
}

// find returns the index of a request, given the chain of its client. Most clients have one request, which takes no second map.
func (p *Pending) find(c chain, k protocols.RequestKey) (i int32, ok bool) {
	switch {
	case c.len > 0 && p.items[c.first-1].timestamp == k.Timestamp:
		return c.first - 1, true
	case c.len > 1:
		i, ok = p.later[k]
	}
	return i, ok
}

// reserved reports whether a request that finds the queue full gets a place of the reserve. If not, it may the next time.
func (p *Pending) reserved(r *protocols.Request) bool {
	if p.reserve == 0 {
		return false
	}
	last, known := p.refused[r.Client]
	if known && last == r.Timestamp {
		return p.all.len < p.Max()
	}
	if !known && len(p.refused) == refusedMax {
		clear(p.refused)
	}
	p.refused[r.Client] = r.Timestamp
	return false
}

func (p *Pending) kind(r *protocols.Request) *chain {
	if r.Signed {
		return &p.byKind[1]
	}
	return &p.byKind[0]
}

func (p *Pending) push(c *chain, which int, i int32) {
	p.items[i].links[which] = link{prev: c.last}
	if c.last != 0 {
		p.items[c.last-1].links[which].next = i + 1
	} else {
		c.first = i + 1
	}
	c.last = i + 1
	c.len++
}

func (p *Pending) unlink(c *chain, which int, i int32) {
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
	p.unlink(&p.all, chainAll, i)
	p.unlink(p.kind(p.items[i].req), chainKind, i)
	first := i == c.first-1
	if p.unlink(&c, chainClient, i); c.len == 0 {
		delete(p.clients, k.Client)
	} else {
		if first { // the next one takes its place
			k.Timestamp = p.items[c.first-1].timestamp
		}
		delete(p.later, k)
		p.clients[k.Client] = c
	}
	p.bytes -= len(p.items[i].req.Op)
	p.items[i] = pendingRequest{}
	if p.all.len == 0 {
		p.items, p.free = p.items[:0], p.free[:0]
		return
	}
	p.free = append(p.free, i)
}

// Oldest returns the request that has waited longest; nil if none.
func (p *Pending) Oldest() *protocols.Request {
	if p.all.len == 0 {
		return nil
	}
	return p.items[p.all.first-1].req
}

// OldestAwaited returns the signed request that has been awaited longest, and since
// when; nil if none.
func (p *Pending) OldestAwaited() (*protocols.Request, protocols.Time) {
	if p.byKind[1].len == 0 {
		return nil, 0
	}
	q := &p.items[p.byKind[1].first-1]
	return q.req, q.since
}

// Each calls f for every pending request, oldest first, until f returns false.
// f may remove the request it is called for, and no other.
func (p *Pending) Each(f func(r *protocols.Request) bool) {
	for i := p.all.first; i != 0; {
		next := p.items[i-1].links[chainAll].next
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
