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

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// maxReusedPartsCap is the largest capacity, in elements, of a []protocols.Part buffer that a connection keeps for
// reuse.
const maxReusedPartsCap = 1 << 10

// admit decodes a frame, authenticates it, and adds it to the batch for the lane (event loop) of its receiver. An error
// closes the connection.
func (c *conn) admit(b []byte, size int) error {
	h := c.h
	if binary.BigEndian.Uint16(b) == tagControl {
		return c.onControlFrame(b[2:])
	}
	f, err := protocols.DecodeFrame(h.cfg.Table, b)
	if err != nil {
		return violationError{err}
	}
	if !c.peer.member.Has(f.From) {
		return violationf("a %s names node %d as its sender", f.Type.Name, f.From)
	}
	to, err := c.checkDestination(&f, size)
	if err != nil {
		return err
	}
	if f.Type.Seal != protocols.SealNone {
		covered := f.Body
		if f.Type.Sealed != nil {
			c.sealedBytes = f.Type.Sealed(c.sealedBytes[:0], f.Message)
			covered = c.sealedBytes
		}
		sum := auth.SealSum(to.keys, c.countCryptoOp, f.Type.Seal, covered)
		if !auth.CheckSeal(to.keys, c.countCryptoOp, f.Type, f.Path, f.From, sum, f.Seal) {
			c.dropForged(to, f.From)
			return nil
		}
	}
	return c.addToBatch(&f, to, size)
}

// checkDestination validates a frame's class and destination, counts the frame, and returns the destination node.
func (c *conn) checkDestination(f *protocols.Frame, size int) (to destination, err error) {
	if f.Type.Class != c.class {
		return to, violationf("a %s arrived in traffic class %s; it belongs to %s", f.Type.Name, c.class, f.Type.Class)
	}
	if c.h.isGuest(c.peer.member) && (f.To != c.h.self.First || f.Type.Seal != protocols.SealNone) {
		return to, violationf("a leaf may not send a %s to node %d", f.Type.Name, f.To)
	}
	if !c.peer.isSelf {
		c.uncountedFrames++
		c.uncountedBytes += uint64(size)
	}
	if to = c.h.destinationOf(f.To); to.keys == nil {
		return to, violationf("a %s is for node %d, which is not in this process", f.Type.Name, f.To)
	}
	return to, nil
}

// dropForged drops a message whose seal (MAC or signature) is invalid, and notifies the destination node.
func (c *conn) dropForged(to destination, from protocols.NodeID) {
	c.h.counters.badSeal.Add(1)
	c.h.cfg.Control.trackWork(-1)
	c.h.notices.add(noticeKey{to.lane, to.nodeIndex, from, protocols.BadSeal}, 1)
}

// addToBatch adds a message to the batch for its lane, after verifying the MACs embedded in the message. The caller has
// already verified the message's own seal.
func (c *conn) addToBatch(f *protocols.Frame, to destination, size int) error {
	h := c.h
	c.envelope = protocols.Envelope{From: f.From, To: f.To, Path: f.Path, Type: f.Type, Size: size}
	it := item{kind: itemMessage, nodeIndex: to.nodeIndex, from: f.From, size: int32(size), path: f.Path, msgType: f.Type, msg: f.Message, credit: &c.credit}
	if f.Type.Parts != nil || f.Type.Likely != nil {
		if c.auth == nil || c.authNode != f.To {
			c.auth, c.authNode = auth.New(to.keys, "", c.countCryptoOp).Remember(&h.signatureCache), f.To
		}
		if f.Type.Parts != nil {
			c.authParts = f.Type.Parts(c.authParts[:0], c.auth, &c.envelope, f.Message)
		}
		it.verdicts = h.verifyMACs(c.authParts, c.auth, to.isReplica)
	}
	l := to.lane
	if f.Type.Lane != nil && to.isReplica {
		i := f.Type.Lane(&c.envelope, f.Message)
		if i < 0 || i >= len(h.replica.lanes) {
			return violationf("a %s asks for lane %d of %d", f.Type.Name, i, len(h.replica.lanes))
		}
		l = h.replica.lanes[i]
	}
	i := slices.IndexFunc(c.laneBatches, func(b laneBatch) bool { return b.lane == l })
	if i < 0 {
		i = len(c.laneBatches)
		c.laneBatches = append(c.laneBatches, laneBatch{lane: l})
	}
	c.laneBatches[i].items = append(c.laneBatches[i].items, it)
	good := it.verdicts.All()
	c.collectSignatures(f, int32(i), int32(len(c.laneBatches[i].items)-1), good)
	if good && to.isReplica {
		c.recordArrivals(f.Message)
	}
	return nil
}

// collectSignatures queues a message's signatures for verifySignatures. It also queues prechecks: signatures that the
// message's handler is likely to verify, and that are verified ahead of time.
func (c *conn) collectSignatures(f *protocols.Frame, batch, item int32, good bool) {
	for i := range c.authParts {
		if c.authParts[i].Kind == protocols.PartSignature {
			c.signatures, c.signatureRefs = append(c.signatures, c.authParts[i]), append(c.signatureRefs, signatureRef{batch, item, int32(i)})
		}
	}
	// Clear the buffer now, so that the garbage collector can free the message data to which the parts point.
	if clear(c.authParts); cap(c.authParts) > maxReusedPartsCap {
		c.authParts = nil
	}
	c.authParts = c.authParts[:0]
	if f.Type.Likely != nil && good && c.auth.Together() && (c.precheckFailedAt.IsZero() || time.Since(c.precheckFailedAt) > precheckPause) {
		before := len(c.signatures)
		c.signatures = f.Type.Likely(c.signatures, c.auth, &c.envelope, f.Message)
		for range len(c.signatures) - before {
			c.signatureRefs = append(c.signatureRefs, signatureRef{batch, item, -1})
		}
	}
}

// precheckPause is how long a connection stops verifying signatures ahead of the handler (prechecks) after a precheck
// has found an invalid signature. The handler may simply ignore such a peer, in which case further prechecks would be
// wasted work.
const precheckPause = time.Minute

// verifySignatures verifies all collected signatures together, which is cheaper than verifying them individually. It
// returns false if the host stopped before they were verified.
func (c *conn) verifySignatures() bool {
	if len(c.signatures) == 0 {
		return true
	}
	bad, checked := c.h.findInvalidSignatures(c.signatures, c.auth)
	if !checked {
		return false
	}
	for _, i := range bad {
		if at := c.signatureRefs[i]; at.part < 0 {
			c.precheckFailedAt = time.Now()
		} else {
			it := &c.laneBatches[at.batch].items[at.item]
			it.verdicts = it.verdicts.Fail(int(at.part))
		}
	}
	c.signatureRefs = c.signatureRefs[:0]
	if clear(c.signatures); cap(c.signatures) > maxReusedPartsCap {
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
	for i := range c.laneBatches {
		for j := range c.laneBatches[i].items {
			frames, bytes = frames+1, bytes+int(c.laneBatches[i].items[j].size)
		}
	}
	if frames > 0 && !c.credit.take(frames, bytes) {
		return errStopping
	}
	c.h.counters.framesIn[c.class].Add(c.uncountedFrames)
	c.h.counters.bytesIn[c.class].Add(c.uncountedBytes)
	c.uncountedFrames, c.uncountedBytes, c.batchArrivedAtMicros = 0, 0, 0
	for i := range c.laneBatches {
		if b := &c.laneBatches[i]; len(b.items) > 0 {
			b.lane.pushAll(queueByClass[c.class], b.items)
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
		if to := c.h.destinationOf(c.h.self.First); to.keys != nil {
			c.h.notices.add(noticeKey{to.lane, to.nodeIndex, from, protocols.Lost}, n)
		}
		return
	}
	if c.h.replica != nil {
		c.h.notices.add(noticeKey{c.h.replica.lanes[0], 0, from, protocols.Lost}, n)
	}
	for _, a := range c.h.agents {
		c.h.notices.add(noticeKey{a.lane, 0, from, protocols.Lost}, n)
	}
	for _, p := range c.h.clientPools {
		for i := range p.nodes {
			c.h.notices.add(noticeKey{p.lane, int32(i), from, protocols.Lost}, n)
		}
	}
}

// destination identifies the local node to which a received message is addressed.
type destination struct {
	lane      *lane
	nodeIndex int32
	isReplica bool
	keys      auth.Keys // nil if the node is not in this process
}

func (h *Host) destinationOf(to protocols.NodeID) destination {
	if h.replica != nil && to == h.self.First {
		return destination{lane: h.replica.lanes[0], isReplica: true, keys: h.keys}
	}
	for _, a := range h.agents {
		if a.spec.ID == to {
			return destination{lane: a.lane, keys: a.env.keys}
		}
	}
	for _, p := range h.clientPools {
		if i := to - p.spec.First; i >= 0 && int(i) < p.spec.Count {
			return destination{lane: p.lane, nodeIndex: int32(i), keys: p.envs[i].keys}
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

// findInvalidSignatures verifies signatures, in parallel if there are many, and returns the indices of the invalid
// ones. The second result, checked, is false if the host stopped before all signatures were verified.
func (h *Host) findInvalidSignatures(parts []protocols.Part, a *auth.Auth) (bad []int, checked bool) {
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
		if h.verifierSlots.Acquire(h.ctx, 1) != nil {
			stops.Store(true)
			return
		}
		defer h.verifierSlots.Release(1)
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

// noticePeriod is the minimum time between two protocols.Notice messages to a node that have the same kind and concern
// the same peer.
const noticePeriod = time.Second

// maxNoticeKeys bounds the number of entries in noticeThrottle.byKey. Once that map is full, an event with a new key
// causes no notice, but is still counted in the statistics.
const maxNoticeKeys = 1 << 14

type noticeKey struct {
	lane      *lane
	nodeIndex int32
	peer      protocols.NodeID
	kind      protocols.NoticeKind
}

type noticeState struct {
	nextAllowedAt     time.Time
	pendingCount      uint64
	deliveryScheduled bool
}

// noticeThrottle delivers protocols.Notice messages to nodes, at most one per noticePeriod and noticeKey.
type noticeThrottle struct {
	h     *Host
	mu    sync.Mutex
	byKey map[noticeKey]*noticeState
}

func (n *noticeThrottle) add(k noticeKey, count uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.byKey[k]
	if st == nil {
		if len(n.byKey) >= maxNoticeKeys {
			return
		}
		if n.byKey == nil {
			n.byKey = make(map[noticeKey]*noticeState)
		}
		st = new(noticeState)
		n.byKey[k] = st
		if k.kind == protocols.BadSeal {
			n.h.logger.Warn("messages from a peer failed authentication", "peer", k.peer, "node", n.h.self.String())
		}
	}
	st.pendingCount += count
	if st.deliveryScheduled {
		return
	}
	wait := time.Until(st.nextAllowedAt)
	if wait <= 0 {
		n.deliver(k, st)
		return
	}
	st.deliveryScheduled = true
	time.AfterFunc(wait, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		st.deliveryScheduled = false
		n.deliver(k, st)
	})
}

func (n *noticeThrottle) deliver(k noticeKey, st *noticeState) {
	m := &protocols.Notice{Kind: k.kind, Peer: k.peer, Count: st.pendingCount}
	st.pendingCount, st.nextAllowedAt = 0, time.Now().Add(noticePeriod)
	k.lane.push(queueLocal, item{kind: itemLocal, nodeIndex: k.nodeIndex, fromLane: -1, msg: m})
}

// throttledLog logs at most one line per second, for warnings that many peers can trigger. Each line reports how many
// lines were suppressed since the previous line.
type throttledLog struct {
	mu           sync.Mutex
	lastLoggedAt time.Time
	suppressed   int
}

func (s *throttledLog) log(h *Host, msg string, args ...any) {
	s.mu.Lock()
	now := time.Now()
	if now.Sub(s.lastLoggedAt) < time.Second {
		s.suppressed++
		s.mu.Unlock()
		return
	}
	suppressed := s.suppressed
	s.lastLoggedAt, s.suppressed = now, 0
	s.mu.Unlock()
	if suppressed > 0 {
		args = append(args, slog.Int("and_before", suppressed))
	}
	h.logger.Warn(msg, args...)
}
