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

// ClientTable records the executed requests of each client and caches their replies. It makes execution exactly-once
// and answers retransmissions. It is part of the replicated state, and is bounded by MaxClients and MaxReplies.
//
// A client's entry is never removed, and holds a window of the requests with the highest timestamps. A request below a
// full window has been executed or never will be: a correct client, which keeps at most one window of requests
// outstanding, has abandoned it.
type ClientTable struct {
	repliesPerClient, maxClients, maxBytes int

	clientCount int
	lastLookup  *clientEntry               // caches the last lookup, which Record usually repeats
	buckets     [tableBuckets]*tableBucket // allocated on demand, since most clusters have few clients
	// The cached replies form a doubly linked list in execution order. cachedBytes is the total size of their results.
	oldest, newest *reply
	cachedBytes    int
	// Buffers that Digest reuses.
	entryBuf, bucketBuf, rootBuf []byte
}

// tableBuckets is the number of buckets, each of which caches its digest. A checkpoint rehashes only the changed
// entries and their buckets.
const tableBuckets = 1024

type tableBucket struct {
	// clientIDs is in ascending order, and entries[i] belongs to clientIDs[i].
	clientIDs   []protocols.NodeID
	entries     []*clientEntry
	digest      protocols.Digest
	digestValid bool
}

// clientEntry holds one client's executed requests. The field order packs it into 64 bytes, which matters because a
// simulation has one entry per client and replica.
type clientEntry struct {
	id          protocols.NodeID
	digestValid bool
	// replies is ordered by ascending timestamp. It is never empty, and is limited by ClientTable.repliesPerClient.
	replies []*reply
	digest  protocols.Digest
}

type reply struct {
	client     protocols.NodeID
	timestamp  uint64
	index      uint64 // position of the request in the execution order
	result     []byte
	cached     bool
	digest     *protocols.Digest // digest of a long result, computed on demand
	prev, next *reply            // neighbours in the list of cached replies
}

// NewClientTable returns an empty table. The argument is the number of replies kept per client, at least 1.
func NewClientTable(window int) *ClientTable {
	return &ClientTable{repliesPerClient: max(window, 1), maxClients: MaxClients, maxBytes: MaxReplies}
}

// Executed reports whether the request was executed, or never will be. The result is returned if it is still cached.
func (t *ClientTable) Executed(k protocols.RequestKey) (result []byte, cached, done bool) {
	e := t.entry(k.Client)
	if e == nil {
		return nil, false, t.clientCount >= t.maxClients
	}
	for i := len(e.replies) - 1; i >= 0; i-- {
		if r := e.replies[i]; r.timestamp == k.Timestamp {
			return r.result, r.cached, true
		}
	}
	return nil, false, len(e.replies) == t.repliesPerClient && k.Timestamp < e.replies[0].timestamp
}

// ExecutedAt returns a request's index in the execution order, or 0 if it was not executed or is older than its
// client's retained entries.
func (t *ClientTable) ExecutedAt(k protocols.RequestKey) uint64 {
	if e := t.entry(k.Client); e != nil {
		for i := len(e.replies) - 1; i >= 0; i-- {
			if e.replies[i].timestamp == k.Timestamp {
				return e.replies[i].index
			}
		}
	}
	return 0
}

// each calls f for every retained request, ordered by client and timestamp.
func (t *ClientTable) each(f func(protocols.RequestKey)) {
	ids := make([]protocols.NodeID, 0, t.clientCount)
	for _, b := range t.buckets {
		if b != nil {
			ids = append(ids, b.clientIDs...)
		}
	}
	slices.Sort(ids)
	for _, id := range ids {
		for _, r := range t.entry(id).replies {
			f(protocols.RequestKey{Client: id, Timestamp: r.timestamp})
		}
	}
}

// entry returns the entry of a client, or nil.
func (t *ClientTable) entry(id protocols.NodeID) *clientEntry {
	if t.lastLookup != nil && t.lastLookup.id == id {
		return t.lastLookup
	}
	t.lastLookup = nil
	if b := t.buckets[uint32(id)%tableBuckets]; b != nil {
		if i, ok := slices.BinarySearch(b.clientIDs, id); ok {
			t.lastLookup = b.entries[i]
		}
	}
	return t.lastLookup
}

// insert adds the entry of a client that has none.
func (t *ClientTable) insert(e *clientEntry) {
	b := t.bucket(e.id)
	i, _ := slices.BinarySearch(b.clientIDs, e.id)
	b.clientIDs, b.entries = slices.Insert(b.clientIDs, i, e.id), slices.Insert(b.entries, i, e)
	t.clientCount++
}

// tableUndo holds the data needed to undo a call of ClientTable.record. It need not identify the reply that the call
// added: calls are undone in reverse order, so that reply is always ClientTable.newest.
type tableUndo struct {
	evicted *reply
	dropped *droppedReply // results dropped to stay within maxBytes, latest first
}

type droppedReply struct {
	*reply
	result  []byte
	earlier *droppedReply
}

// Record marks a request as executed at the given index, which must increase from call to call. Executed must have
// returned false for the request.
func (t *ClientTable) Record(k protocols.RequestKey, at uint64, result []byte) {
	t.record(k, at, result)
}

func (t *ClientTable) record(k protocols.RequestKey, at uint64, result []byte) tableUndo {
	e := t.entry(k.Client)
	if e == nil {
		e = &clientEntry{id: k.Client}
		t.insert(e)
	}
	t.invalidateDigest(k.Client, e)
	r := &reply{client: k.Client, timestamp: k.Timestamp, index: at, result: result, cached: true}
	var u tableUndo
	i := len(e.replies)
	for i > 0 && e.replies[i-1].timestamp > k.Timestamp {
		i--
	}
	if len(e.replies) < t.repliesPerClient {
		e.replies = slices.Insert(e.replies, i, r)
	} else { // i > 0, because a request older than the whole window is never executed
		u.evicted = e.replies[0]
		copy(e.replies[:i-1], e.replies[1:i])
		e.replies[i-1] = r
		if u.evicted.cached {
			t.unlink(u.evicted)
		}
	}
	r.prev = t.newest
	t.link(r)
	for t.cachedBytes > t.maxBytes && t.oldest != r {
		o := t.oldest
		t.unlink(o)
		u.dropped = &droppedReply{o, o.result, u.dropped}
		o.result, o.cached = nil, false
		t.invalidateDigest(o.client, t.entry(o.client))
	}
	return u
}

// undo reverts the most recent call of record that has not been reverted.
func (t *ClientTable) undo(u tableUndo) {
	for d := u.dropped; d != nil; d = d.earlier {
		d.reply.result, d.cached = d.result, true
		t.link(d.reply)
		t.invalidateDigest(d.client, t.entry(d.client))
	}
	r := t.newest
	t.unlink(r)
	e := t.entry(r.client)
	t.invalidateDigest(r.client, e)
	i := slices.Index(e.replies, r)
	switch {
	case u.evicted != nil:
		copy(e.replies[1:i+1], e.replies[:i])
		e.replies[0] = u.evicted
		if u.evicted.cached {
			t.link(u.evicted)
		}
	case len(e.replies) > 1:
		e.replies = slices.Delete(e.replies, i, i+1)
	default:
		t.clientCount--
		t.lastLookup = nil
		b := t.bucket(r.client)
		i, _ := slices.BinarySearch(b.clientIDs, r.client)
		b.clientIDs, b.entries = slices.Delete(b.clientIDs, i, i+1), slices.Delete(b.entries, i, i+1)
	}
}

// link inserts r between r.prev and r.next. unlink leaves those pointers intact, so r can be relinked once all later
// changes are undone.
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
	t.cachedBytes += len(r.result)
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
	t.cachedBytes -= len(r.result)
}

func (t *ClientTable) bucket(c protocols.NodeID) *tableBucket {
	b := &t.buckets[uint32(c)%tableBuckets]
	if *b == nil {
		*b = new(tableBucket)
	}
	return *b
}

// invalidateDigest marks the cached digests of a client's entry and bucket as stale.
func (t *ClientTable) invalidateDigest(c protocols.NodeID, e *clientEntry) {
	e.digestValid, t.bucket(c).digestValid = false, false
}

// Len is the number of clients in the table.
func (t *ClientTable) Len() int { return t.clientCount }

// Digest returns a digest of the whole table. It hashes the entries that have changed since the last call, and at most
// 34 KiB more.
func (t *ClientTable) Digest(h protocols.Hasher) protocols.Digest {
	top := append(t.rootBuf[:0], "edgebft/clients/v1"...)
	abbreviate := t.resultAbbreviator(h)
	for i, b := range t.buckets {
		if b == nil || len(b.clientIDs) == 0 {
			continue
		}
		if !b.digestValid {
			sums := t.bucketBuf[:0]
			for _, e := range b.entries {
				if !e.digestValid {
					t.entryBuf = e.appendTo(t.entryBuf[:0], abbreviate)
					e.digest, e.digestValid = h.Digest(t.entryBuf), true
				}
				sums = append(sums, e.digest[:]...)
			}
			b.digest, b.digestValid = h.Digest(sums), true
			t.bucketBuf = sums
		}
		top = binary.BigEndian.AppendUint16(top, uint16(i))
		top = append(top, b.digest[:]...)
	}
	t.rootBuf = top
	return h.Digest(top)
}

// resultAbbreviator returns a function that replaces a long result by its cached digest, so that a new reply does not
// rehash the client's earlier results. It returns nil if the table keeps only one reply per client.
func (t *ClientTable) resultAbbreviator(h protocols.Hasher) func(*reply) []byte {
	if t.repliesPerClient == 1 {
		return nil
	}
	return func(r *reply) []byte {
		if len(r.result) <= 2*protocols.DigestSize {
			return r.result
		}
		if r.digest == nil {
			d := h.Digest(r.result)
			r.digest = &d
		}
		return r.digest[:]
	}
}

// appendTo appends the canonical encoding of one entry. If abbreviate is not nil, its output replaces each result.
func (e *clientEntry) appendTo(b []byte, abbreviate func(*reply) []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(e.id))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.replies)))
	for _, r := range e.replies {
		b = binary.BigEndian.AppendUint64(b, r.timestamp)
		b = binary.BigEndian.AppendUint64(b, r.index)
		if !r.cached {
			b = binary.BigEndian.AppendUint32(b, droppedReplyMarker)
			continue
		}
		b = binary.BigEndian.AppendUint32(b, uint32(len(r.result)))
		if abbreviate != nil {
			b = append(b, abbreviate(r)...)
		} else {
			b = append(b, r.result...)
		}
	}
	return b
}

// droppedReplyMarker is encoded as the length of a result that has been evicted from the cache.
const droppedReplyMarker = 1<<32 - 1

// AppendTo appends the canonical encoding of the table: the number of clients, then their entries ordered by bucket and
// ID.
func (t *ClientTable) AppendTo(b []byte) []byte {
	const entryBytes = 8 + 20 // size of an entry with one reply, excluding the result
	b = slices.Grow(b, 4+t.clientCount*entryBytes+t.cachedBytes)
	b = binary.BigEndian.AppendUint32(b, uint32(t.clientCount))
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

var errMalformedTable = errors.New("client table is malformed")

// readClientTable decodes the output of AppendTo. Allocation is bounded by the bytes read.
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
			return nil, errMalformedTable
		}
		at, last = b, int64(id)
		t.insert(e)
		for _, r := range e.replies {
			if r.cached {
				cached = append(cached, r)
			}
		}
	}
	sort.Slice(cached, func(i, j int) bool { return cached[i].index < cached[j].index })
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
	if k == 0 || uint64(k) > uint64(t.repliesPerClient) {
		return 0, nil, fmt.Errorf("client table: %d replies of client %d; the valid range is 1 to %d", k, id,
			t.repliesPerClient)
	}
	e := &clientEntry{id: id}
	for ; k > 0; k-- {
		if _, err := io.ReadFull(r, buf[:]); err != nil {
			return 0, nil, fmt.Errorf("client table: %w", err)
		}
		d := &reply{client: id, timestamp: binary.BigEndian.Uint64(buf[:]), index: binary.BigEndian.Uint64(buf[8:])}
		size := binary.BigEndian.Uint32(buf[16:])
		if size != droppedReplyMarker && size > protocols.MaxOperation ||
			len(e.replies) > 0 && e.replies[len(e.replies)-1].timestamp >= d.timestamp {
			return 0, nil, errMalformedTable
		}
		if size != droppedReplyMarker {
			d.cached, d.result = true, make([]byte, size)
			if _, err := io.ReadFull(r, d.result); err != nil {
				return 0, nil, fmt.Errorf("client table: %w", err)
			}
		}
		e.replies = append(e.replies, d)
	}
	return id, e, nil
}
