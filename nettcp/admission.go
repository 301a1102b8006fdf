// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"encoding/binary"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// maxSpareParts is the largest capacity of a part buffer that a connection keeps for reuse.
const maxSpareParts = 1 << 10

// admit decodes a frame, authenticates it, and adds it to the batch for its lane. An error closes the connection.
func (c *conn) admit(b []byte, size int) error {
	h := c.h
	if binary.BigEndian.Uint16(b) == tagControl {
		return c.onControlFrame(b[2:])
	}
	f, err := protocols.DecodeFrame(h.cfg.Table, b)
	if err != nil {
		return violation{err}
	}
	if !c.peer.member.Has(f.From) {
		return violated("a %s names node %d as its sender", f.Type.Name, f.From)
	}
	to, err := c.receiver(&f, size)
	if err != nil {
		return err
	}
	if f.Type.Seal != protocols.SealNone {
		covered := f.Body
		if f.Type.Sealed != nil {
			c.sealed = f.Type.Sealed(c.sealed[:0], f.Message)
			covered = c.sealed
		}
		sum := auth.SealSum(to.keys, c.charge, f.Type.Seal, covered)
		if !auth.CheckSeal(to.keys, c.charge, f.Type, f.Path, f.From, sum, f.Seal) {
			c.dropForged(to, f.From)
			return nil
		}
	}
	return c.addToBatch(&f, to, size)
}

// receiver validates a frame's class and destination, counts the frame, and returns the destination node.
func (c *conn) receiver(f *protocols.Frame, size int) (to destination, err error) {
	if f.Type.Class != c.class {
		return to, violated("a %s arrived in traffic class %s; it belongs to %s", f.Type.Name, c.class, f.Type.Class)
	}
	if c.h.isGuest(c.peer.member) && (f.To != c.h.self.First || f.Type.Seal != protocols.SealNone) {
		return to, violated("a leaf may not send a %s to node %d", f.Type.Name, f.To)
	}
	if !c.peer.local {
		c.inFrames++
		c.inBytes += uint64(size)
	}
	if to = c.h.destination(f.To); to.keys == nil {
		return to, violated("a %s is for node %d, which is not in this process", f.Type.Name, f.To)
	}
	return to, nil
}

// dropForged drops a message with an invalid seal and notifies the destination node.
func (c *conn) dropForged(to destination, from protocols.NodeID) {
	c.h.count.badSeal.Add(1)
	c.h.cfg.Control.add(-1)
	c.h.notices.add(noticeKey{to.lane, to.sub, from, protocols.BadSeal}, 1)
}

// addToBatch verifies the MAC parts of a message with a valid seal, and adds the message to the batch for its lane.
func (c *conn) addToBatch(f *protocols.Frame, to destination, size int) error {
	h := c.h
	c.env = protocols.Envelope{From: f.From, To: f.To, Path: f.Path, Type: f.Type, Size: size}
	it := item{kind: itemMessage, sub: to.sub, from: f.From, size: int32(size), path: f.Path, mt: f.Type, msg: f.Message, credit: &c.credit}
	if f.Type.Parts != nil || f.Type.Likely != nil {
		if c.auth == nil || c.authFor != f.To {
			c.auth, c.authFor = auth.New(to.keys, "", c.charge).Remember(&h.known), f.To
		}
		if f.Type.Parts != nil {
			c.parts = f.Type.Parts(c.parts[:0], c.auth, &c.env, f.Message)
		}
		it.v = h.verifyMACs(c.parts, c.auth, to.replica)
	}
	l := to.lane
	if f.Type.Lane != nil && to.replica {
		i := f.Type.Lane(&c.env, f.Message)
		if i < 0 || i >= len(h.replica.lanes) {
			return violated("a %s asks for lane %d of %d", f.Type.Name, i, len(h.replica.lanes))
		}
		l = h.replica.lanes[i]
	}
	i := slices.IndexFunc(c.batch, func(b laneBatch) bool { return b.lane == l })
	if i < 0 {
		i = len(c.batch)
		c.batch = append(c.batch, laneBatch{lane: l})
	}
	c.batch[i].items = append(c.batch[i].items, it)
	good := it.v.All()
	c.collectSignatures(f, int32(i), int32(len(c.batch[i].items)-1), good)
	if good && to.replica {
		c.recordArrivals(f.Message)
	}
	return nil
}

// collectSignatures queues a message's signatures for verifySignatures. It also queues prechecks: signatures that the
// message's handler is likely to verify.
func (c *conn) collectSignatures(f *protocols.Frame, batch, item int32, good bool) {
	for i := range c.parts {
		if c.parts[i].Kind == protocols.PartSignature {
			c.signatures, c.signatureRefs = append(c.signatures, c.parts[i]), append(c.signatureRefs, signatureRef{batch, item, int32(i)})
		}
	}
	// Clearing lets the referenced data be collected before the next message.
	if clear(c.parts); cap(c.parts) > maxSpareParts {
		c.parts = nil
	}
	c.parts = c.parts[:0]
	if f.Type.Likely != nil && good && c.auth.Together() && (c.precheckFailedAt.IsZero() || time.Since(c.precheckFailedAt) > precheckPause) {
		before := len(c.signatures)
		c.signatures = f.Type.Likely(c.signatures, c.auth, &c.env, f.Message)
		for range len(c.signatures) - before {
			c.signatureRefs = append(c.signatureRefs, signatureRef{batch, item, -1})
		}
	}
}

// precheckPause is how long a connection skips prechecks after one has failed. The handler may have a cheaper way to
// ignore a peer that sends invalid signatures.
const precheckPause = time.Minute

// verifySignatures verifies all collected signatures together, which is cheaper than verifying them individually. It
// returns false if the host stopped before they were verified.
func (c *conn) verifySignatures() bool {
	if len(c.signatures) == 0 {
		return true
	}
	bad, checked := c.h.badSignatures(c.signatures, c.auth)
	if !checked {
		return false
	}
	for _, i := range bad {
		if at := c.signatureRefs[i]; at.part < 0 {
			c.precheckFailedAt = time.Now()
		} else {
			it := &c.batch[at.batch].items[at.item]
			it.v = it.v.Fail(int(at.part))
		}
	}
	c.signatureRefs = c.signatureRefs[:0]
	if clear(c.signatures); cap(c.signatures) > maxSpareParts {
		c.signatures, c.signatureRefs = nil, nil
	}
	c.signatures = c.signatures[:0]
	return true
}

// deliver waits for flow-control credit and then passes the batches to their lanes. An error means that the connection
// is closing.
func (c *conn) deliver() error {
	if !c.verifySignatures() {
		return errStopping
	}
	frames, bytes := 0, 0
	for i := range c.batch {
		for j := range c.batch[i].items {
			frames, bytes = frames+1, bytes+int(c.batch[i].items[j].size)
		}
	}
	if frames > 0 && !c.credit.take(frames, bytes) {
		return errStopping
	}
	c.h.count.framesIn[c.class].Add(c.inFrames)
	c.h.count.bytesIn[c.class].Add(c.inBytes)
	c.inFrames, c.inBytes, c.arrivedAt = 0, 0, 0
	for i := range c.batch {
		if b := &c.batch[i]; len(b.items) > 0 {
			b.lane.pushAll(queueOf[c.class], b.items)
			clear(b.items)
			b.items = b.items[:0]
		}
	}
	return nil
}

// reportGap notifies the nodes of this process that n messages from the peer were lost.
func (c *conn) reportGap(n uint64) {
	from := c.peer.member.First
	if c.h.isGuest(c.peer.member) {
		if to := c.h.destination(c.h.self.First); to.keys != nil {
			c.h.notices.add(noticeKey{to.lane, to.sub, from, protocols.Lost}, n)
		}
		return
	}
	if c.h.replica != nil {
		c.h.notices.add(noticeKey{c.h.replica.lanes[0], 0, from, protocols.Lost}, n)
	}
	for _, a := range c.h.agents {
		c.h.notices.add(noticeKey{a.lane, 0, from, protocols.Lost}, n)
	}
	for _, p := range c.h.pools {
		for i := range p.nodes {
			c.h.notices.add(noticeKey{p.lane, int32(i), from, protocols.Lost}, n)
		}
	}
}

// destination is a node of this process.
type destination struct {
	lane    *lane
	sub     int32
	replica bool
	keys    auth.Keys // nil if the node is not in this process
}

func (h *Host) destination(to protocols.NodeID) destination {
	if h.replica != nil && to == h.self.First {
		return destination{lane: h.replica.lanes[0], replica: true, keys: h.keys}
	}
	for _, a := range h.agents {
		if a.spec.ID == to {
			return destination{lane: a.lane, keys: a.env.keys}
		}
	}
	for _, p := range h.pools {
		if i := to - p.spec.First; i >= 0 && int(i) < p.spec.Count {
			return destination{lane: p.lane, sub: int32(i), keys: p.envs[i].keys}
		}
	}
	return destination{}
}

// verifyMACs verifies the MAC parts of a message with the keys of the receiving node.
func (h *Host) verifyMACs(parts []protocols.Part, a *auth.Auth, replica bool) (v protocols.Verdicts) {
	index := -1
	if replica {
		index = int(h.self.First)
	}
	for i := range parts {
		if parts[i].Kind == protocols.PartUnknown {
			return protocols.Unchecked()
		}
		if parts[i].Kind != protocols.PartSignature && !a.VerifyPart(&parts[i], index, len(h.cfg.Directory.Replicas)) {
			v = v.Fail(i)
		}
	}
	return v
}

// badSignatures verifies signatures, in parallel if there are many, and returns the indices of the invalid ones. See
// checkInParallel for checked.
func (h *Host) badSignatures(parts []protocols.Part, a *auth.Auth) (bad []int, checked bool) {
	pieces := min(len(parts), runtime.GOMAXPROCS(0))
	if a.Together() {
		pieces = min(pieces, len(parts)/edverify.MinShare)
	}
	if pieces < 2 {
		return a.VerifySignatures(parts), true
	}
	found := make([][]int, pieces)
	_, checked = h.checkInParallel(pieces, func(i int) bool {
		from, to := i*len(parts)/pieces, (i+1)*len(parts)/pieces
		for _, k := range a.VerifySignatures(parts[from:to]) {
			found[i] = append(found[i], from+k)
		}
		return true
	})
	return slices.Concat(found...), checked
}

// checkInParallel runs n checks on the host's worker pool, which has one worker per core. It returns the indices of the
// failed checks in ascending order. checked is false if the host stopped before all checks ran; the caller must then
// ignore the result.
func (h *Host) checkInParallel(n int, check func(i int) bool) (bad []int, checked bool) {
	workers := min(n, runtime.GOMAXPROCS(0))
	var mu sync.Mutex
	var group sync.WaitGroup
	var stops atomic.Bool
	work := func(w int) {
		if h.pool.Acquire(h.ctx, 1) != nil {
			stops.Store(true)
			return
		}
		defer h.pool.Release(1)
		for i := w; i < n; i += workers {
			if !check(i) {
				mu.Lock()
				bad = append(bad, i)
				mu.Unlock()
			}
		}
	}
	for w := range workers - 1 {
		group.Go(func() { work(w + 1) })
	}
	work(0)
	group.Wait()
	slices.Sort(bad)
	return bad, !stops.Load()
}

// noticePeriod is the minimum interval between two notices to a node with the same peer and kind.
const noticePeriod = time.Second

// maxNotices bounds the number of entries in notices.all. Events that would need a further entry cause no notice, but
// are still counted in the statistics.
const maxNotices = 1 << 14

type noticeKey struct {
	lane *lane
	sub  int32
	peer protocols.NodeID
	kind protocols.NoticeKind
}

type noticeState struct {
	next    time.Time
	count   uint64
	pending bool
}

// notices delivers protocols.Notice messages to nodes, at most one per noticePeriod and noticeKey.
type notices struct {
	h   *Host
	mu  sync.Mutex
	all map[noticeKey]*noticeState
}

func (n *notices) add(k noticeKey, count uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.all[k]
	if st == nil {
		if len(n.all) >= maxNotices {
			return
		}
		if n.all == nil {
			n.all = make(map[noticeKey]*noticeState)
		}
		st = new(noticeState)
		n.all[k] = st
		if k.kind == protocols.BadSeal {
			n.h.logger.Warn("messages from a peer failed authentication", "peer", k.peer, "node", n.h.self.String())
		}
	}
	st.count += count
	if st.pending {
		return
	}
	wait := time.Until(st.next)
	if wait <= 0 {
		n.deliver(k, st)
		return
	}
	st.pending = true
	time.AfterFunc(wait, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		st.pending = false
		n.deliver(k, st)
	})
}

func (n *notices) deliver(k noticeKey, st *noticeState) {
	m := &protocols.Notice{Kind: k.kind, Peer: k.peer, Count: st.count}
	st.count, st.next = 0, time.Now().Add(noticePeriod)
	k.lane.push(queueLocal, item{kind: itemLocal, sub: k.sub, fromLane: -1, msg: m})
}

// throttledLog limits a warning that many peers can trigger to one line per second. Each line reports how many were
// suppressed before it.
type throttledLog struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int
}

func (s *throttledLog) log(h *Host, msg string, args ...any) {
	s.mu.Lock()
	now := time.Now()
	if now.Sub(s.last) < time.Second {
		s.suppressed++
		s.mu.Unlock()
		return
	}
	suppressed := s.suppressed
	s.last, s.suppressed = now, 0
	s.mu.Unlock()
	if suppressed > 0 {
		args = append(args, slog.Int("and_before", suppressed))
	}
	h.logger.Warn(msg, args...)
}
