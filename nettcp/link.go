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

// payload is an encoded outgoing message, shared by the copies for all its receivers.
type payload struct {
	msgType         *protocols.MessageType
	path            string
	from            protocols.NodeID
	body            []byte
	sealedBytes     []byte // the bytes that the MAC or signature covers, if they differ from the body
	keys            auth.Keys
	corruptsSealFor func(protocols.NodeID) bool

	sealOnce sync.Once
	digest   auth.Sum
	sig      []byte

	// refs counts the references: one for the sending lane, and one for each copy in a link's queue. If a copy is dropped
	// without a call to release, the payload is left to the garbage collector.
	refs atomic.Int32
}

// Pools of reusable payloads. Large buffers have their own pool. Otherwise thousands of queued small messages could
// each occupy a large buffer.
var payloadPool, largePayloadPool = newPayloadPool(), newPayloadPool()

func newPayloadPool() *sync.Pool { return &sync.Pool{New: func() any { return new(payload) }} }

// Maximum buffer capacities in the two payload pools, in bytes.
const (
	maxPooledBytes      = 1 << 10
	maxLargePooledBytes = 1 << 20
)

// newPayload returns a payload whose body has capacity for size bytes.
func newPayload(size int) *payload {
	pool := payloadPool
	if size > maxPooledBytes {
		pool = largePayloadPool
	}
	pl := pool.Get().(*payload)
	pl.refs.Store(1)
	pl.body = slices.Grow(pl.body, size)
	return pl
}

// release drops one reference. The last call returns the payload to its pool.
func (pl *payload) release() {
	if pl.refs.Add(-1) > 0 {
		return
	}
	pool, body := payloadPool, pl.body[:0]
	if cap(body) > maxPooledBytes {
		pool = largePayloadPool
	}
	if cap(body) > maxLargePooledBytes {
		body = nil
	}
	*pl = payload{body: body}
	pool.Put(pl)
}

func (pl *payload) size() int { return protocols.FrameSize(pl.path, len(pl.body), pl.msgType.Seal) }

// append appends the frame for one receiver. Writers of different links call it concurrently; the first call computes
// the digest and any signature.
func (pl *payload) append(dst []byte, to protocols.NodeID, charge auth.Charge) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, uint32(pl.size()-4))
	dst = binary.BigEndian.AppendUint16(dst, uint16(pl.msgType.Tag))
	dst = binary.BigEndian.AppendUint32(dst, uint32(pl.from))
	dst = binary.BigEndian.AppendUint32(dst, uint32(to))
	dst = append(dst, byte(len(pl.path)))
	dst = append(dst, pl.path...)
	dst = append(dst, pl.body...)
	if pl.msgType.Seal == protocols.SealNone {
		return dst
	}
	pl.sealOnce.Do(func() {
		covered := pl.body
		if pl.msgType.Sealed != nil {
			covered = pl.sealedBytes
		}
		pl.digest = auth.SealSum(pl.keys, charge, pl.msgType.Seal, covered)
		if pl.msgType.Seal == protocols.SealSignature {
			pl.sig = auth.Seal(nil, pl.keys, charge, pl.msgType, pl.path, protocols.Nobody, pl.digest)
		}
	})
	if pl.sig != nil {
		dst = append(dst, pl.sig...)
	} else {
		dst = auth.Seal(dst, pl.keys, charge, pl.msgType, pl.path, to, pl.digest)
	}
	if pl.corruptsSealFor != nil && pl.corruptsSealFor(to) {
		dst[start+pl.size()-1] ^= 1
	}
	return dst
}

// maxMessagesPerFlush is the number of messages that a busy lane may queue for one peer before the link's writer is
// woken. The simulator uses the same limit.
const maxMessagesPerFlush = 16

// frame is an entry in a link's send queue: a message and one of its receivers.
type frame struct {
	payload *payload
	to      protocols.NodeID
}

// link queues and sends the messages for one process in one traffic class.
type link struct {
	h     *Host
	peer  *peer
	class protocols.Class

	mu               sync.Mutex
	queue            []frame
	queuedBytes      int
	queuedSinceWake  int    // messages queued since the last wake-up
	unreportedLosses uint64 // lost messages not yet reported to the peer
	conn             *conn
	writerAsleep     bool
	stopped          bool
	partitioned      bool // an injected partition blocks the link
	statusDue        bool // the writer must send any new log position or height, even if the queue is empty
	wake             chan struct{}
	writeHistory     writeHistory

	countCryptoOp auth.Charge // counts the writer's cryptographic operations

	lossLoggedAt time.Time // time of the last log line about a loss
}

func newLink(h *Host, p *peer, class protocols.Class) *link {
	return &link{h: h, peer: p, class: class, countCryptoOp: h.counters.newOpCounter(), wake: make(chan struct{}, 1)}
}

// add queues a message for one receiver, taking a reference to the payload. It reports whether the writer should be
// woken now.
func (k *link) add(pl *payload, to protocols.NodeID) bool {
	n := pl.size()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.stopped || k.partitioned || k.queuedBytes > 0 && k.queuedBytes+n > k.peer.limits.queueBytes {
		k.unreportedLosses++
		k.h.counters.dropped.Add(1)
		return false
	}
	pl.refs.Add(1)
	if len(k.queue) == 0 {
		k.writeHistory.firstQueuedAt = k.h.elapsed()
	}
	k.queue = append(k.queue, frame{pl, to})
	k.queuedBytes += n
	k.queuedSinceWake++
	if k.queuedSinceWake < maxMessagesPerFlush {
		return false
	}
	k.queuedSinceWake = 0
	return true
}

// wakeWriter wakes the writer if it sleeps.
func (k *link) wakeWriter() {
	k.mu.Lock()
	k.queuedSinceWake = 0
	asleep := k.writerAsleep && k.conn != nil && (len(k.queue) > 0 || k.unreportedLosses > 0 || k.statusDue || k.conn.finalFrameDue) || k.writerAsleep && k.stopped
	if asleep {
		k.writerAsleep = false
	}
	k.mu.Unlock()
	if asleep {
		k.wake <- struct{}{}
	}
}

// attach makes an established connection the link's current connection, and closes the previous one.
func (k *link) attach(c *conn) {
	k.mu.Lock()
	if k.partitioned || k.stopped {
		k.mu.Unlock()
		c.close(errPartitioned)
		return
	}
	old := k.conn
	k.conn = c
	k.countPossibleLoss(old)
	k.mu.Unlock()
	if old != nil {
		old.close(errReplaced)
	}
	k.wakeWriter()
}

// countPossibleLoss is called when the link stops using a connection. If anything was written to that connection, it
// counts one lost message, because some of the data may not have arrived.
func (k *link) countPossibleLoss(old *conn) {
	if old != nil && old.hasWritten.Load() {
		k.unreportedLosses++
	}
}

var errReplaced = errors.New("the peer opened a newer connection")

// detach removes a closed connection from the link. It returns the connection that replaces the closed one, or nil.
func (k *link) detach(c *conn, why error) *conn {
	k.mu.Lock()
	next, had := c.successor, k.conn == c
	if had {
		k.conn = next
	}
	// Data may have been lost with the connection, unless both sides have sent their final frames. The condition tests
	// finalFrameDue instead of finalFrameSent, because the writer may not have set the latter yet.
	if whole := c.finalFrameDue && errors.Is(why, errFinalFrame); !whole && (had || c.finalFrameSent) {
		k.countPossibleLoss(c)
	}
	k.mu.Unlock()
	k.wakeWriter()
	return next
}

// discardQueue drops the queued messages, and reports them to the peer as a gap. The caller holds k.mu.
func (k *link) discardQueue() {
	n := uint64(len(k.queue))
	k.unreportedLosses += n
	k.h.counters.dropped.Add(n)
	clear(k.queue)
	k.queue, k.queuedBytes, k.queuedSinceWake = k.queue[:0], 0, 0
}

// stopWriter makes the writer return.
func (k *link) stopWriter() {
	k.mu.Lock()
	k.stopped = true
	k.mu.Unlock()
	k.wakeWriter()
}

// targetWriteBytes is the approximate size of one write, in bytes.
const targetWriteBytes = 64 << 10

// writeLoop runs the link's writer loop.
func (k *link) writeLoop() {
	var taken []frame
	var buf []byte
	for {
		k.mu.Lock()
		k.writeHistory.writing = false
		for !k.stopped && (k.conn == nil ||
			len(k.queue) == 0 && k.unreportedLosses == 0 && !k.statusDue && !k.conn.finalFrameDue) {
			k.writerAsleep = true
			k.mu.Unlock()
			select {
			case <-k.wake:
			case <-k.h.stopSignal.Done():
				return
			}
			k.mu.Lock()
		}
		if k.stopped {
			k.mu.Unlock()
			return
		}
		c, lost := k.conn, k.unreportedLosses
		last := c.finalFrameDue
		taken, k.queue = k.queue, taken[:0]
		k.writeHistory.beginBatch(k.queuedBytes)
		k.queuedBytes, k.queuedSinceWake, k.unreportedLosses, k.statusDue = 0, 0, 0, false
		k.mu.Unlock()

		buf = buf[:0]
		if lost > 0 {
			buf = appendGap(buf, lost)
			k.logLoss(lost)
		}
		buf = k.appendStatus(buf, c)
		var err error
		c.hasWritten.Store(true)
		frames, bytes := uint64(0), uint64(0)
		// Do not bundle on a shaped path, where each message has its own delay.
		bundles := c.supportsBundles && k.peer.shaping.path.Load() == nil
		for rest := taken; len(rest) > 0; {
			n := 1
			if bundles {
				n = bundleLen(rest)
			}
			if err == nil && rest[0].payload.msgType.Since <= c.version { // an older peer would reject the type as malformed
				if n > 1 {
					buf = appendBundle(buf, rest[:n], k.countCryptoOp)
				} else {
					buf = rest[0].payload.append(buf, rest[0].to, k.countCryptoOp)
				}
				frames += uint64(n)
				if len(buf) >= targetWriteBytes {
					bytes += uint64(len(buf))
					err = c.send(buf)
					buf = buf[:0]
				}
			}
			for i := range rest[:n] {
				rest[i].payload.release()
				rest[i] = frame{}
			}
			rest = rest[n:]
		}
		if last {
			buf = appendControlHeader(buf, controlFinal, 0)
		}
		if err == nil && len(buf) > 0 {
			bytes += uint64(len(buf))
			err = c.send(buf)
		}
		if !k.peer.isSelf {
			k.h.counters.framesOut[k.class].Add(frames)
			k.h.counters.bytesOut[k.class].Add(bytes)
		}
		if cap(buf) > 16*k.peer.limits.readBufferBytes {
			buf = nil
		}
		if err != nil {
			// It is unknown how much of the failed write arrived, so report all these messages to the peer as lost.
			k.mu.Lock()
			// detach adds one more loss, because earlier writes may not have arrived either
			k.unreportedLosses += uint64(len(taken))
			k.mu.Unlock()
			k.h.counters.dropped.Add(uint64(len(taken)))
			c.close(err)
			k.detach(c, err)
		} else if last {
			k.onFinalFrameSent(c)
		}
	}
}

// logLoss logs a loss, at most once per second and link.
func (k *link) logLoss(lost uint64) {
	if now := time.Now(); now.Sub(k.lossLoggedAt) >= time.Second {
		k.lossLoggedAt = now
		k.h.logger.Warn("messages to a peer were dropped", "peer", k.peer.member.String(), "class", k.class.String(), "messages", lost)
	}
}

// peer represents another process. It holds that process's status and this host's links to it.
type peer struct {
	member  *Member
	shaping *shapedPath
	links   [protocols.NumClasses]*link
	limits  peerLimits

	isSelf          bool // the peer is this process
	isDialledClient bool // the peer is a client process that this side dials; guarded by Host.mu

	mu               sync.Mutex
	nonce            uint64 // random number that identifies the peer's current incarnation
	startUnixNano    int64
	inboundConnCount int // number of open inbound connections
	blockedConnCancels

	membership atomic.Int32 // peerActive, peerDeparted or peerRemoved

	height     atomic.Uint64 // number of executed requests that the peer last reported
	lastReadAt atomic.Int64  // the value of Host.elapsed when bytes last arrived from the peer
	roundTrips histogram     // network round-trip times
}

func newPeer(h *Host, m *Member) *peer {
	p := &peer{member: m, shaping: h.pathTo(m), limits: h.limitsOf(m)}
	for c := range p.links {
		if h.usesClassWith(m, protocols.Class(c)) {
			p.links[c] = newLink(h, p, protocols.Class(c))
		}
	}
	return p
}

// isConnected reports whether every link has a connection.
func (p *peer) isConnected() bool {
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

// startWriters starts the writer goroutine of each link.
func (p *peer) startWriters(h *Host) {
	for _, k := range p.links {
		if k != nil {
			h.spawn(k.writeLoop)
		}
	}
}

// existingLinkTo returns the link to a node, or nil if the node is not connected and this host cannot dial it.
func (h *Host) existingLinkTo(to protocols.NodeID, class protocols.Class) *link {
	if to >= protocols.FirstAgent {
		to = Home(to)
	}
	if to.IsReplica() {
		p := h.replicaPeer(to)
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
	for _, p := range h.clientList {
		if p.member.Has(to) {
			return p.links[class]
		}
	}
	return nil
}

// linkTo is like existingLinkTo, but also creates the links that exist only on demand.
func (h *Host) linkTo(to protocols.NodeID, class protocols.Class) *link {
	switch k := h.existingLinkTo(to, class); {
	case k != nil:
		return k
	case h.isLeaf():
		return h.dialOnDemand(to, class)
	case len(h.agents) > 0 && h.destinationOf(to).keys != nil:
		return h.localLink(class)
	}
	return nil
}

// Bounds of the backoff between connection attempts.
const (
	minDialPause         = 20 * time.Millisecond
	maxDialPause         = 2 * time.Second
	maxDepartedDialPause = 30 * time.Second // for a replica that has left the cluster
)

// dialLoop keeps a connection to a peer open in one traffic class, until the host stops or removes the peer.
func (h *Host) dialLoop(p *peer, class protocols.Class) {
	first, unreachable := minDialPause, "no connection to a replica"
	if h.isLeaf() {
		first = leafDialPause
	}
	if h.isRelay(p.member) {
		unreachable = "no connection to a relay"
	}
	wait, failed, refused := first, 0, false
	for h.ctx.Err() == nil && p.membership.Load() != peerRemoved {
		changed := h.shaper.changeSignal()
		c, err := h.connect(p, class, false)
		if err == nil && !h.awaitLogConfirmed() {
			return
		}
		if err == nil {
			failed = 0
			began := time.Now()
			p.links[class].attach(c)
			for c != nil {
				current := c
				h.spawn(func() { h.rotateWhenDue(current) })
				// Enforce a maximum age in case the rotation fails. It fails, for example, if this side no longer trusts the
				// peer.
				old := time.AfterFunc(withJitter(h.limits.Stay), func() { current.close(errMaxAge) })
				err = c.read() // blocks until the connection closes
				old.Stop()
				c = p.links[class].detach(c, err)
			}
			if time.Since(began) > maxDialPause {
				wait = first
			}
		} else if k := p.links[class]; h.isRelay(p.member) { // free the queue of an unreachable relay
			k.mu.Lock()
			k.discardQueue()
			k.mu.Unlock()
		}
		if h.ctx.Err() != nil || p.membership.Load() == peerRemoved {
			return
		}
		maxPause := maxDialPause
		if failed++; p.membership.Load() != peerActive {
			maxPause = maxDepartedDialPause
		} else if failed == 1 || failed%32 == 0 || !refused && errors.Is(err, errRefused) {
			refused = errors.Is(err, errRefused) // the first refusal is always logged
			h.logger.Info(unreachable, "peer", p.member.String(), "class", class.String(), "attempts", failed, "error", err)
		}
		// Wait between half and all of the backoff, so that peers do not all reconnect at once.
		t := time.NewTimer(wait/2 + rand.N(wait/2))
		select {
		case <-t.C:
		case <-changed: // a partition may have healed
			t.Stop()
			wait = first
			continue
		case <-h.ctx.Done():
			t.Stop()
			return
		}
		wait = min(wait*2, maxPause)
	}
}

// connect opens one connection and performs the handshake. The last parameter is true if the new connection will
// replace a connection that is still open.
func (h *Host) connect(p *peer, class protocols.Class, replaces bool) (*conn, error) {
	if p.shaping.isPartitioned() {
		return nil, errPartitioned
	}
	ctx, cancel := context.WithTimeout(h.ctx, h.limits.Handshake)
	defer cancel()
	raw, err := h.dialTCP(ctx, cmp.Or(h.member(p.member.First), p.member))
	if err != nil {
		return nil, err
	}
	return h.openConn(ctx, raw, p, class, replaces)
}
