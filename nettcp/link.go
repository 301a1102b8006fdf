// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// payload is a message that was sent: one for all its copies.
type payload struct {
	mt   *protocols.MessageType
	path string
	from protocols.NodeID
	body []byte
	part []byte // what the seal covers if that is not the body
	keys auth.Keys
	bad  func(protocols.NodeID) bool

	once sync.Once
	sum  auth.Sum
	sig  []byte

	// refs counts the users that still need it: the lane that sends it, and every copy in the queue of
	// a link. A copy that is dropped without done leaves the payload to the garbage collector.
	refs atomic.Int32
}

// payloads that nobody needs any more, and large ones, which are few: their room is not for
// small messages, of which thousands may wait.
var payloads, largePayloads = newPayloads(), newPayloads()

func newPayloads() *sync.Pool { return &sync.Pool{New: func() any { return new(payload) }} }

// Bounds of the encodings that spare payloads keep room for, in bytes.
const (
	maxSpare      = 1 << 10
	maxLargeSpare = 1 << 20
)

// newPayload returns a payload with room for an encoding.
func newPayload(size int) *payload {
	pool := payloads
	if size > maxSpare {
		pool = largePayloads
	}
	pl := pool.Get().(*payload)
	pl.refs.Store(1)
	pl.body = slices.Grow(pl.body, size)
	return pl
}

// done says that one user does not need it any more.
func (pl *payload) done() {
	if pl.refs.Add(-1) > 0 {
		return
	}
	pool, body := payloads, pl.body[:0]
	if cap(body) > maxSpare {
		pool = largePayloads
	}
	if cap(body) > maxLargeSpare {
		body = nil
	}
	*pl = payload{body: body}
	pool.Put(pl)
}

func (pl *payload) size() int { return protocols.FrameSize(pl.path, len(pl.body), pl.mt.Seal) }

// append appends the frame of one copy. Writers of different links do so at the same
// time; the sum and a signature are made by the first of them.
func (pl *payload) append(dst []byte, to protocols.NodeID, charge auth.Charge) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(pl.size()-4))
	dst = binary.BigEndian.AppendUint16(dst, uint16(pl.mt.Tag))
	dst = binary.BigEndian.AppendUint32(dst, uint32(pl.from))
	dst = binary.BigEndian.AppendUint32(dst, uint32(to))
	dst = append(dst, byte(len(pl.path)))
	dst = append(dst, pl.path...)
	dst = append(dst, pl.body...)
	if pl.mt.Seal == protocols.SealNone {
		return dst
	}
	pl.once.Do(func() {
		covered := pl.body
		if pl.mt.Sealed != nil {
			covered = pl.part
		}
		pl.sum = auth.SealSum(pl.keys, charge, pl.mt.Seal, covered)
		if pl.mt.Seal == protocols.SealSignature {
			pl.sig = auth.Seal(nil, pl.keys, charge, pl.mt, pl.path, protocols.Nobody, pl.sum)
		}
	})
	if pl.sig != nil {
		dst = append(dst, pl.sig...)
	} else {
		dst = auth.Seal(dst, pl.keys, charge, pl.mt, pl.path, to, pl.sum)
	}
	if pl.bad != nil && pl.bad(to) {
		dst[start+pl.size()-1] ^= 1
	}
	return dst
}

// flushBatch is how many messages to one peer share a flush at most, as in the simulator:
// at that many the writer is woken though the lane goes on.
const flushBatch = 16

// frame is one copy in the queue of a link.
type frame struct {
	pl *payload
	to protocols.NodeID
}

// link carries what goes to one process in one traffic class.
type link struct {
	h     *Host
	peer  *peer
	class protocols.Class

	mu     sync.Mutex
	queue  []frame
	bytes  int
	count  int    // since the last wake
	lost   uint64 // copies that the peer has to be told of
	conn   *conn
	asleep bool
	ended  bool
	cut    bool // by a fault
	word   bool // the host has something to say
	wake   chan struct{}
	writes writeLog

	charge auth.Charge // of the writer

	told time.Time // when a loss was logged last
}

func newLink(h *Host, p *peer, class protocols.Class) *link {
	return &link{h: h, peer: p, class: class, charge: h.count.charge(), wake: make(chan struct{}, 1)}
}

// add puts a copy into the queue, which then needs the payload too, and reports whether
// the writer should be woken now.
func (k *link) add(pl *payload, to protocols.NodeID) bool {
	n := pl.size()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended || k.cut || k.bytes > 0 && k.bytes+n > k.peer.limits.queue {
		k.lost++
		k.h.count.dropped.Add(1)
		return false
	}
	pl.refs.Add(1)
	if len(k.queue) == 0 {
		k.writes.queued = k.h.elapsed()
	}
	k.queue = append(k.queue, frame{pl, to})
	k.bytes += n
	k.count++
	if k.count < flushBatch {
		return false
	}
	k.count = 0
	return true
}

// signal wakes the writer if it sleeps.
func (k *link) signal() {
	k.mu.Lock()
	k.count = 0
	asleep := k.asleep && k.conn != nil && (len(k.queue) > 0 || k.lost > 0 || k.word || k.conn.leaving) || k.asleep && k.ended
	if asleep {
		k.asleep = false
	}
	k.mu.Unlock()
	if asleep {
		k.wake <- struct{}{}
	}
}

// attach gives the link a connection that is ready. An older one is closed.
func (k *link) attach(c *conn) {
	k.mu.Lock()
	if k.cut || k.ended {
		k.mu.Unlock()
		c.close(errCut)
		return
	}
	old := k.conn
	k.conn = c
	k.given(old)
	k.mu.Unlock()
	if old != nil {
		old.close(errReplaced)
	}
	k.signal()
}

// given counts a loss for a connection that the link gives up: of what was written to it
// nobody knows how much arrived.
func (k *link) given(old *conn) {
	if old != nil && old.wrote.Load() {
		k.lost++
	}
}

var errReplaced = errors.New("the peer opened a newer connection")

// detach takes away a connection that has ended, and returns its successor, or nil.
func (k *link) detach(c *conn, why error) *conn {
	k.mu.Lock()
	next, had := c.next, k.conn == c
	if had {
		k.conn = next
	}
	// After the last words of both sides nothing is under way. The writer may not have come back from its own yet.
	if whole := c.leaving && errors.Is(why, errLast); !whole && (had || c.left) {
		k.given(c)
	}
	k.mu.Unlock()
	k.signal()
	return next
}

// discard drops the queued messages, and reports them to the peer as a gap. The caller holds k.mu.
func (k *link) discard() {
	n := uint64(len(k.queue))
	k.lost += n
	k.h.count.dropped.Add(n)
	clear(k.queue)
	k.queue, k.bytes, k.count = k.queue[:0], 0, 0
}

// end makes the writer return.
func (k *link) end() {
	k.mu.Lock()
	k.ended = true
	k.mu.Unlock()
	k.signal()
}

// writeChunk is about how much is written at once, in bytes.
const writeChunk = 64 << 10

// write is the writer of the link.
func (k *link) write() {
	var taken []frame
	var buf []byte
	for {
		k.mu.Lock()
		k.writes.writing = false
		for !k.ended && (k.conn == nil || len(k.queue) == 0 && k.lost == 0 && !k.word && !k.conn.leaving) {
			k.asleep = true
			k.mu.Unlock()
			select {
			case <-k.wake:
			case <-k.h.stop.Done():
				return
			}
			k.mu.Lock()
		}
		if k.ended {
			k.mu.Unlock()
			return
		}
		c, lost := k.conn, k.lost
		last := c.leaving
		taken, k.queue = k.queue, taken[:0]
		k.writes.begin(k.bytes)
		k.bytes, k.count, k.lost, k.word = 0, 0, 0, false
		k.mu.Unlock()

		buf = buf[:0]
		if lost > 0 {
			buf = appendGap(buf, lost)
			k.tell(lost)
		}
		buf = k.appendWords(buf, c)
		var err error
		c.wrote.Store(true)
		frames, bytes := uint64(0), uint64(0)
		// On a path that is shaped each message has a delay of its own.
		bundles := c.knowsBundles && k.peer.way.path.Load() == nil
		for rest := taken; len(rest) > 0; {
			n := 1
			if bundles {
				n = alike(rest)
			}
			if err == nil && rest[0].pl.mt.Since <= c.version { // an older peer would take it for garbage
				if n > 1 {
					buf = appendBundle(buf, rest[:n], k.charge)
				} else {
					buf = rest[0].pl.append(buf, rest[0].to, k.charge)
				}
				frames += uint64(n)
				if len(buf) >= writeChunk {
					bytes += uint64(len(buf))
					err = c.send(buf)
					buf = buf[:0]
				}
			}
			for i := range rest[:n] {
				rest[i].pl.done()
				rest[i] = frame{}
			}
			rest = rest[n:]
		}
		if last {
			buf = appendWord(buf, wordLast, 0)
		}
		if err == nil && len(buf) > 0 {
			bytes += uint64(len(buf))
			err = c.send(buf)
		}
		if !k.peer.local {
			k.h.count.framesOut[k.class].Add(frames)
			k.h.count.bytesOut[k.class].Add(bytes)
		}
		if cap(buf) > 16*k.peer.limits.buffer {
			buf = nil
		}
		if err != nil {
			// How much of it arrived is not known; the peer is told that some did not.
			k.mu.Lock()
			k.lost += uint64(len(taken)) // detach adds one for what was written before
			k.mu.Unlock()
			k.h.count.dropped.Add(uint64(len(taken)))
			c.close(err)
			k.detach(c, err)
		} else if last {
			k.left(c)
		}
	}
}

// tell logs a loss, at most once per second and link.
func (k *link) tell(lost uint64) {
	if now := time.Now(); now.Sub(k.told) >= time.Second {
		k.told = now
		k.h.logger.Warn("messages to a peer were dropped", "peer", k.peer.member.String(), "class", k.class.String(), "messages", lost)
	}
}

// peer is another process.
type peer struct {
	member *Member
	way    *way
	links  [protocols.NumClasses]*link
	limits peerLimits

	local   bool // it is this process
	dialled bool // it is a client process that this side dials; guarded by Host.mu

	mu    sync.Mutex
	nonce uint64 // of the life that is connected
	life  int64
	open  int // connections that it opened
	waiting

	standing atomic.Int32 // belongs, hasLeft or forgotten

	height   atomic.Uint64 // how many requests it has executed, as it says
	lastRead atomic.Int64  // Host.elapsed when bytes last arrived from it
	trips    durations     // of the network, there and back
}

func newPeer(h *Host, m *Member) *peer {
	p := &peer{member: m, way: h.wayTo(m), limits: h.limitsOf(m)}
	for c := range p.links {
		if h.carries(m, protocols.Class(c)) {
			p.links[c] = newLink(h, p, protocols.Class(c))
		}
	}
	return p
}

// connected reports whether every link has a connection.
func (p *peer) connected() bool {
	for _, k := range p.links {
		if k == nil {
			continue
		}
		k.mu.Lock()
		up := k.conn != nil
		k.mu.Unlock()
		if !up {
			return false
		}
	}
	return true
}

// run starts the writers.
func (p *peer) run(h *Host) {
	for _, k := range p.links {
		if k != nil {
			h.goRun(k.write)
		}
	}
}

// route returns the link to a node, or nil if it is not connected and this side cannot
// connect to it.
func (h *Host) route(to protocols.NodeID, class protocols.Class) *link {
	if to >= protocols.FirstAgent {
		to = Home(to)
	}
	if to.IsReplica() {
		p := h.other(to)
		if p == nil || h.isLeaf() {
			return nil
		}
		return p.links[class]
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if p := h.clients[to]; p != nil {
		return p.links[class]
	}
	for _, p := range h.ranges {
		if p.member.Has(to) {
			return p.links[class]
		}
	}
	return nil
}

// linkTo is like route, but also creates the links that exist only on demand.
func (h *Host) linkTo(to protocols.NodeID, class protocols.Class) *link {
	switch k := h.route(to, class); {
	case k != nil:
		return k
	case h.isLeaf():
		return h.dialOnDemand(to, class)
	case len(h.agents) > 0 && h.destination(to).keys != nil:
		return h.localLink(class)
	}
	return nil
}

// Waits between attempts to connect.
const (
	dialFirst = 20 * time.Millisecond
	dialMost  = 2 * time.Second
	dialLeft  = 30 * time.Second // the most for a replica that has left
)

// dial keeps a connection to a peer open, for one class, until the host stops or forgets the peer.
func (h *Host) dial(p *peer, class protocols.Class) {
	first, unreachable := dialFirst, "no connection to a replica"
	if h.isLeaf() {
		first = leafDialPause
	}
	if h.isRelay(p.member) {
		unreachable = "no connection to a relay"
	}
	wait, failed, refused := first, 0, false
	for h.ctx.Err() == nil && p.standing.Load() != forgotten {
		changed := h.shaper.changed()
		c, err := h.connect(p, class, false)
		if err == nil && !h.certain() {
			return
		}
		if err == nil {
			failed = 0
			began := time.Now()
			p.links[class].attach(c)
			for c != nil {
				current := c
				h.goRun(func() { h.succeed(current) })
				// If there is no successor in time, perhaps because this side does not trust the peer any more, it ends all the same.
				old := time.AfterFunc(spread(h.limits.Stay), func() { current.close(errAged) })
				err = c.read() // until it ends
				old.Stop()
				c = p.links[class].detach(c, err)
			}
			if time.Since(began) > dialMost {
				wait = first
			}
		} else if k := p.links[class]; h.isRelay(p.member) { // or each of many failed relays would fill a queue
			k.mu.Lock()
			k.discard()
			k.mu.Unlock()
		}
		if h.ctx.Err() != nil || p.standing.Load() == forgotten {
			return
		}
		most := dialMost
		if failed++; p.standing.Load() != belongs {
			most = dialLeft
		} else if failed == 1 || failed%32 == 0 || !refused && errors.Is(err, errRefused) {
			refused = errors.Is(err, errRefused) // the first refusal is always logged
			h.logger.Info(unreachable, "peer", p.member.String(), "class", class.String(), "attempts", failed, "error", err)
		}
		// Half to all of the wait, so that peers do not all come back at once.
		t := time.NewTimer(wait/2 + rand.N(wait/2))
		select {
		case <-t.C:
		case <-changed: // perhaps a fault is over
			t.Stop()
			wait = first
			continue
		case <-h.ctx.Done():
			t.Stop()
			return
		}
		wait = min(wait*2, most)
	}
}

// connect opens one connection and sends the greeting. follows says that it takes the place of an open one.
func (h *Host) connect(p *peer, class protocols.Class, follows bool) (*conn, error) {
	if p.way.cut() {
		return nil, errCut
	}
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	raw, err := h.rawDial(ctx, cmp.Or(h.member(p.member.First), p.member))
	if err != nil {
		return nil, err
	}
	return h.introduce(ctx, raw, p, class, follows)
}
