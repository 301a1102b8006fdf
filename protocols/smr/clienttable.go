// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// Bounds of a client table. They are part of the replicated state machine: they are the same in every cluster.
const (
	// MaxClients is the capacity of a client table. Clients are never evicted, because a request could then execute
	// twice. When the table is full, requests of new clients are not executed. The authority that issues client IDs
	// must stay within this limit.
	MaxClients = 1 << 20
	// MaxReplies bounds the cached replies, in bytes of results. At the bound the oldest reply is evicted; the request
	// still counts as executed, but a client that has not yet received that reply never will.
	MaxReplies = 256 << 20
)

// ClientTable records per client which requests were executed and the replies to the last ones: it makes execution
// exactly-once and answers retransmissions. One entry exists per client that ever had a request executed; each keeps
// the replies to the window latest requests, by timestamp. An older request was executed long ago or never will be: a
// correct client with at most window outstanding requests has abandoned it. The table is part of the replicated state:
// it changes only when requests are executed. Its bounds are MaxClients and MaxReplies.
type ClientTable struct {
	window, maxClients, maxBytes int

	clients int
	last    *clientEntry               // found last: a request is looked up before it is recorded
	buckets [tableBuckets]*tableBucket // nil is empty: most clusters have few clients
	// The cached replies in the order of execution, and their bytes.
	oldest, newest *reply
	bytes          int
	// What Digest hashes last, kept for the next time.
	scratch, sums, top []byte
}

// tableBuckets is the number of parts whose digests are kept: a checkpoint costs a
// hash of the entries that changed and of the buckets that they are in.
const tableBuckets = 1024

type tableBucket struct {
	ids     []protocols.NodeID // ascending
	entries []*clientEntry     // of these
	sum     protocols.Digest
	good    bool // sum is up to date
}

// clientEntry fills 64 bytes in this order. A simulation has one for each client at each replica.
type clientEntry struct {
	id   protocols.NodeID
	good bool
	done []*reply // ascending timestamps, 1 to window
	sum  protocols.Digest
}

type reply struct {
	client     protocols.NodeID
	timestamp  uint64
	at         uint64 // number of the request in the order of execution
	result     []byte
	cached     bool
	sum        *protocols.Digest // of a long result, once it was needed
	prev, next *reply            // among the cached ones
}

// NewClientTable returns an empty table that keeps window replies per client
// (at least 1).
func NewClientTable(window int) *ClientTable {
	return &ClientTable{window: max(window, 1), maxClients: MaxClients, maxBytes: MaxReplies}
}

// Executed reports whether the request was executed, or never will be. The result is returned if it is still cached.
func (t *ClientTable) Executed(k protocols.RequestKey) (result []byte, cached, done bool) {
	e := t.entry(k.Client)
	if e == nil {
		return nil, false, t.clients >= t.maxClients
	}
	for i := len(e.done) - 1; i >= 0; i-- {
		if r := e.done[i]; r.timestamp == k.Timestamp {
			return r.result, r.cached, true
		}
	}
	return nil, false, len(e.done) == t.window && k.Timestamp < e.done[0].timestamp
}

// ExecutedAt returns a request's index in the execution order, or 0 if it was not executed or is older than its
// client's retained entries.
func (t *ClientTable) ExecutedAt(k protocols.RequestKey) uint64 {
	if e := t.entry(k.Client); e != nil {
		for i := len(e.done) - 1; i >= 0; i-- {
			if e.done[i].timestamp == k.Timestamp {
				return e.done[i].at
			}
		}
	}
	return 0
}

// each calls f for every request that is kept, by client and timestamp.
func (t *ClientTable) each(f func(protocols.RequestKey)) {
	ids := make([]protocols.NodeID, 0, t.clients)
	for _, b := range t.buckets {
		if b != nil {
			ids = append(ids, b.ids...)
		}
	}
	slices.Sort(ids)
	for _, id := range ids {
		for _, r := range t.entry(id).done {
			f(protocols.RequestKey{Client: id, Timestamp: r.timestamp})
		}
	}
}

// entry returns the entry of a client, or nil.
func (t *ClientTable) entry(id protocols.NodeID) *clientEntry {
	if t.last != nil && t.last.id == id {
		return t.last
	}
	t.last = nil
	if b := t.buckets[uint32(id)%tableBuckets]; b != nil {
		if i, ok := slices.BinarySearch(b.ids, id); ok {
			t.last = b.entries[i]
		}
	}
	return t.last
}

// insert adds the entry of a client that has none.
func (t *ClientTable) insert(e *clientEntry) {
	b := t.bucket(e.id)
	i, _ := slices.BinarySearch(b.ids, e.id)
	b.ids, b.entries = slices.Insert(b.ids, i, e.id), slices.Insert(b.entries, i, e)
	t.clients++
}

// recorded says how to take a Record back. The reply that it added is the newest one then.
type recorded struct {
	evicted *reply
	dropped *droppedReply // the last one
}

type droppedReply struct {
	*reply
	result []byte
	before *droppedReply
}

// Record marks a request as executed at index at, which must increase from call to call. Executed must have returned
// false for the request.
func (t *ClientTable) Record(k protocols.RequestKey, at uint64, result []byte) {
	t.record(k, at, result)
}

func (t *ClientTable) record(k protocols.RequestKey, at uint64, result []byte) recorded {
	e := t.entry(k.Client)
	if e == nil {
		e = &clientEntry{id: k.Client}
		t.insert(e)
	}
	t.touch(k.Client, e)
	r := &reply{client: k.Client, timestamp: k.Timestamp, at: at, result: result, cached: true}
	var u recorded
	i := len(e.done)
	for i > 0 && e.done[i-1].timestamp > k.Timestamp {
		i--
	}
	if len(e.done) < t.window {
		e.done = slices.Insert(e.done, i, r)
	} else { // i > 0: what is older than all that is kept is not executed
		u.evicted = e.done[0]
		copy(e.done[:i-1], e.done[1:i])
		e.done[i-1] = r
		if u.evicted.cached {
			t.unlink(u.evicted)
		}
	}
	r.prev = t.newest
	t.link(r)
	for t.bytes > t.maxBytes && t.oldest != r {
		o := t.oldest
		t.unlink(o)
		u.dropped = &droppedReply{o, o.result, u.dropped}
		o.result, o.cached = nil, false
		t.touch(o.client, t.entry(o.client))
	}
	return u
}

// undo takes back the last record that was not taken back yet.
func (t *ClientTable) undo(u recorded) {
	for d := u.dropped; d != nil; d = d.before {
		d.reply.result, d.cached = d.result, true
		t.link(d.reply)
		t.touch(d.client, t.entry(d.client))
	}
	r := t.newest
	t.unlink(r)
	e := t.entry(r.client)
	t.touch(r.client, e)
	i := slices.Index(e.done, r)
	switch {
	case u.evicted != nil:
		copy(e.done[1:i+1], e.done[:i])
		e.done[0] = u.evicted
		if u.evicted.cached {
			t.link(u.evicted)
		}
	case len(e.done) > 1:
		e.done = slices.Delete(e.done, i, i+1)
	default:
		t.clients--
		t.last = nil
		b := t.bucket(r.client)
		i, _ := slices.BinarySearch(b.ids, r.client)
		b.ids, b.entries = slices.Delete(b.ids, i, i+1), slices.Delete(b.entries, i, i+1)
	}
}

// link puts r between its neighbours; unlink takes it out, but r still refers to them, so that it
// can be linked again when all later changes have been taken back.
func (t *ClientTable) link(r *reply) {
	if r.prev != nil {
		r.prev.next = r
	} else {
		t.oldest = r
	}
	if r.next != nil {
		r.next.prev = r
	} else {
		t.newest = r
	}
	t.bytes += len(r.result)
}

func (t *ClientTable) unlink(r *reply) {
	if r.prev != nil {
		r.prev.next = r.next
	} else {
		t.oldest = r.next
	}
	if r.next != nil {
		r.next.prev = r.prev
	} else {
		t.newest = r.prev
	}
	t.bytes -= len(r.result)
}

func (t *ClientTable) bucket(c protocols.NodeID) *tableBucket {
	b := &t.buckets[uint32(c)%tableBuckets]
	if *b == nil {
		*b = new(tableBucket)
	}
	return *b
}

// touch says that the entry of a client changes.
func (t *ClientTable) touch(c protocols.NodeID, e *clientEntry) {
	e.good, t.bucket(c).good = false, false
}

// Len is the number of clients in the table.
func (t *ClientTable) Len() int { return t.clients }

// Digest is a digest of the whole table. It hashes what has changed since the last call, and at most 34 KiB more.
func (t *ClientTable) Digest(h protocols.Hasher) protocols.Digest {
	top := append(t.top[:0], "edgebft/clients/v1"...)
	short := t.short(h)
	for i, b := range t.buckets {
		if b == nil || len(b.ids) == 0 {
			continue
		}
		if !b.good {
			sums := t.sums[:0]
			for _, e := range b.entries {
				if !e.good {
					t.scratch = e.appendTo(t.scratch[:0], short)
					e.sum, e.good = h.Digest(t.scratch), true
				}
				sums = append(sums, e.sum[:]...)
			}
			b.sum, b.good = h.Digest(sums), true
			t.sums = sums
		}
		top = binary.BigEndian.AppendUint16(top, uint16(i))
		top = append(top, b.sum[:]...)
	}
	t.top = top
	return h.Digest(top)
}

// short returns what stands for a reply in the digest of an entry. Where an entry has many
// of them, a long one is hashed once, and not with each that is new.
func (t *ClientTable) short(h protocols.Hasher) func(*reply) []byte {
	if t.window == 1 {
		return nil
	}
	return func(r *reply) []byte {
		if len(r.result) <= 2*protocols.DigestSize {
			return r.result
		}
		if r.sum == nil {
			d := h.Digest(r.result)
			r.sum = &d
		}
		return r.sum[:]
	}
}

// appendTo appends the canonical encoding of one entry, with the results as they are or in
// short.
func (e *clientEntry) appendTo(b []byte, short func(*reply) []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.id))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.done)))
	for _, r := range e.done {
		b = binary.BigEndian.AppendUint64(b, r.timestamp)
		b = binary.BigEndian.AppendUint64(b, r.at)
		if !r.cached {
			b = binary.BigEndian.AppendUint32(b, replyDropped)
			continue
		}
		b = binary.BigEndian.AppendUint32(b, uint32(len(r.result)))
		if short != nil {
			b = append(b, short(r)...)
		} else {
			b = append(b, r.result...)
		}
	}
	return b
}

// replyDropped stands in place of the length of a reply that is not cached any more.
const replyDropped = 1<<32 - 1

// AppendTo appends the canonical encoding: equal tables give equal bytes. It begins
// with the number of clients and goes by bucket, then by id.
func (t *ClientTable) AppendTo(b []byte) []byte {
	const entryBytes = 8 + 20 // with one reply, without its result
	b = slices.Grow(b, 4+t.clients*entryBytes+t.bytes)
	b = binary.BigEndian.AppendUint32(b, uint32(t.clients))
	for _, bucket := range t.buckets {
		if bucket == nil {
			continue
		}
		for _, e := range bucket.entries {
			b = e.appendTo(b, nil)
		}
	}
	return b
}

var errTable = errors.New("client table is malformed")

// readClientTable reads what AppendTo wrote. Allocation is bounded by the bytes
// read.
func readClientTable(r io.Reader, window int) (*ClientTable, error) {
	t := NewClientTable(window)
	var cached []*reply
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("client table: %w", err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > MaxClients {
		return nil, fmt.Errorf("client table: %d clients; the limit is %d", n, MaxClients)
	}
	at, last := uint32(0), int64(-1)
	for ; n > 0; n-- {
		id, e, err := t.readEntry(r)
		if err != nil {
			return nil, err
		}
		b := uint32(id) % tableBuckets
		if id < 0 || b < at || b == at && int64(id) <= last {
			return nil, errTable
		}
		at, last = b, int64(id)
		t.insert(e)
		for _, r := range e.done {
			if r.cached {
				cached = append(cached, r)
			}
		}
	}
	sort.Slice(cached, func(i, j int) bool { return cached[i].at < cached[j].at })
	for _, r := range cached {
		r.prev = t.newest
		t.link(r)
	}
	return t, nil
}

func (t *ClientTable) readEntry(r io.Reader) (protocols.NodeID, *clientEntry, error) {
	var buf [20]byte
	if _, err := io.ReadFull(r, buf[:8]); err != nil {
		return 0, nil, fmt.Errorf("client table: %w", err)
	}
	id, k := protocols.NodeID(binary.BigEndian.Uint32(buf[:])), binary.BigEndian.Uint32(buf[4:])
	if k == 0 || uint64(k) > uint64(t.window) {
		return 0, nil, fmt.Errorf("client table: %d replies of client %d; the valid range is 1 to %d", k, id, t.window)
	}
	e := &clientEntry{id: id}
	for ; k > 0; k-- {
		if _, err := io.ReadFull(r, buf[:]); err != nil {
			return 0, nil, fmt.Errorf("client table: %w", err)
		}
		d := &reply{client: id, timestamp: binary.BigEndian.Uint64(buf[:]), at: binary.BigEndian.Uint64(buf[8:])}
		size := binary.BigEndian.Uint32(buf[16:])
		if size != replyDropped && size > protocols.MaxOperation ||
			len(e.done) > 0 && e.done[len(e.done)-1].timestamp >= d.timestamp {
			return 0, nil, errTable
		}
		if size != replyDropped {
			d.cached, d.result = true, make([]byte, size)
			if _, err := io.ReadFull(r, d.result); err != nil {
				return 0, nil, fmt.Errorf("client table: %w", err)
			}
		}
		e.done = append(e.done, d)
	}
	return id, e, nil
}
