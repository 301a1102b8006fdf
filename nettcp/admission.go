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

// spareParts bounds the room for parts that a connection keeps.
const spareParts = 1 << 10

// admit decodes a frame, checks it, and puts it into the batch of its lane. An error
// ends the connection.
func (c *conn) admit(b []byte, size int) error {
	h := c.h
	if binary.BigEndian.Uint16(b) == tagWord {
		return c.onWord(b[2:])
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
			c.forged(to, f.From)
			return nil
		}
	}
	return c.admitted(&f, to, size)
}

// receiver counts a message and returns whom it is for.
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

// forged drops a message whose seal is bad.
func (c *conn) forged(to destination, from protocols.NodeID) {
	c.h.count.badSeal.Add(1)
	c.h.cfg.Control.add(-1)
	c.h.notices.add(noticeKey{to.lane, to.sub, from, protocols.BadSeal}, 1)
}

// admitted puts a message whose seal is good into the batch of its lane, with a verdict on its parts.
func (c *conn) admitted(f *protocols.Frame, to destination, size int) error {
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
		it.v = h.macs(c.parts, c.auth, to.replica)
	}
	l := to.lane
	if f.Type.Lane != nil && to.replica {
		i := f.Type.Lane(&c.env, f.Message)
		if i < 0 || i >= len(h.replica.lanes) {
			return violated("a %s asks for lane %d of %d", f.Type.Name, i, len(h.replica.lanes))
		}
		l = h.replica.lanes[i]
	}
	i := slices.IndexFunc(c.batch, func(b batched) bool { return b.lane == l })
	if i < 0 {
		i = len(c.batch)
		c.batch = append(c.batch, batched{lane: l})
	}
	c.batch[i].items = append(c.batch[i].items, it)
	good := it.v.All()
	c.claim(f, int32(i), int32(len(c.batch[i].items)-1), good)
	if good && to.replica {
		c.bring(f.Message)
	}
	return nil
}

// claim notes the signatures of a message for judge, and those that its handler will probably check.
func (c *conn) claim(f *protocols.Frame, batch, item int32, good bool) {
	for i := range c.parts {
		if c.parts[i].Kind == protocols.PartSignature {
			c.signatures, c.claims = append(c.signatures, c.parts[i]), append(c.claims, claim{batch, item, int32(i)})
		}
	}
	if clear(c.parts); cap(c.parts) > spareParts { // what they point to must not wait for the next
		c.parts = nil
	}
	c.parts = c.parts[:0]
	if f.Type.Likely != nil && good && c.auth.Together() && (c.lied.IsZero() || time.Since(c.lied) > distrust) {
		before := len(c.signatures)
		c.signatures = f.Type.Likely(c.signatures, c.auth, &c.env, f.Message)
		for range len(c.signatures) - before {
			c.claims = append(c.claims, claim{batch, item, -1})
		}
	}
}

// distrust is for how long nothing is checked in advance after a signature that was bad: a handler may have a cheaper way
// to ignore who sends such.
const distrust = time.Minute

// judge checks the signatures of all that was gathered, since many cost less than each of them.
// It returns false if the host stops and has not checked them.
func (c *conn) judge() bool {
	if len(c.signatures) == 0 {
		return true
	}
	bad, checked := c.h.badSignatures(c.signatures, c.auth)
	if !checked {
		return false
	}
	for _, i := range bad {
		if at := c.claims[i]; at.part < 0 {
			c.lied = time.Now()
		} else {
			it := &c.batch[at.batch].items[at.item]
			it.v = it.v.Fail(int(at.part))
		}
	}
	c.claims = c.claims[:0]
	if clear(c.signatures); cap(c.signatures) > spareParts {
		c.signatures, c.claims = nil, nil
	}
	c.signatures = c.signatures[:0]
	return true
}

// deliver hands the batches to their lanes, once these have handled enough of what came
// before. An error says that the connection ended.
func (c *conn) deliver() error {
	if !c.judge() {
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
	c.inFrames, c.inBytes, c.came = 0, 0, 0
	for i := range c.batch {
		if b := &c.batch[i]; len(b.items) > 0 {
			b.lane.pushAll(queueOf[c.class], b.items)
			clear(b.items)
			b.items = b.items[:0]
		}
	}
	return nil
}

// gap tells the nodes of this process that messages of a peer were lost.
func (c *conn) gap(n uint64) {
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
	keys    auth.Keys // nil: there is no such node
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

// macs checks the MACs among the parts of a message with the keys of a node of this process.
func (h *Host) macs(parts []protocols.Part, a *auth.Auth, replica bool) (v protocols.Verdicts) {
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

// badSignatures checks signatures, by several workers if there are many, and returns which are bad. See spread for checked.
func (h *Host) badSignatures(parts []protocols.Part, a *auth.Auth) (bad []int, checked bool) {
	pieces := min(len(parts), runtime.GOMAXPROCS(0))
	if a.Together() {
		pieces = min(pieces, len(parts)/edverify.MinShare)
	}
	if pieces < 2 {
		return a.VerifySignatures(parts), true
	}
	found := make([][]int, pieces)
	_, checked = h.spread(pieces, func(i int) bool {
		from, to := i*len(parts)/pieces, (i+1)*len(parts)/pieces
		for _, k := range a.VerifySignatures(parts[from:to]) {
			found[i] = append(found[i], from+k)
		}
		return true
	})
	return slices.Concat(found...), checked
}

// spread makes n checks on the workers of the host, of which there are as many as cores,
// and returns which failed, in ascending order. checked is false if the host stops and has not made all: then nobody
// may act on the answer.
func (h *Host) spread(n int, check func(i int) bool) (bad []int, checked bool) {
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

// noticePeriod is the least time between two notices to a node about one peer and kind.
const noticePeriod = time.Second

// maxNotices bounds what is remembered about peers that there are notices on. Beyond it,
// further peers are passed over in silence; they are still counted.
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

// notices tells nodes about peers, at most once per second each.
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
		n.tell(k, st)
		return
	}
	st.pending = true
	time.AfterFunc(wait, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		st.pending = false
		n.tell(k, st)
	})
}

func (n *notices) tell(k noticeKey, st *noticeState) {
	m := &protocols.Notice{Kind: k.kind, Peer: k.peer, Count: st.count}
	st.count, st.next = 0, time.Now().Add(noticePeriod)
	k.lane.push(queueLocal, item{kind: itemLocal, sub: k.sub, fromLane: -1, msg: m})
}

// sparse is a log line that many could cause: at most one per second is written, with how
// many it stands for.
type sparse struct {
	mu   sync.Mutex
	last time.Time
	held int
}

func (s *sparse) log(h *Host, msg string, args ...any) {
	s.mu.Lock()
	now := time.Now()
	if now.Sub(s.last) < time.Second {
		s.held++
		s.mu.Unlock()
		return
	}
	held := s.held
	s.last, s.held = now, 0
	s.mu.Unlock()
	if held > 0 {
		args = append(args, slog.Int("and_before", held))
	}
	h.logger.Warn(msg, args...)
}
