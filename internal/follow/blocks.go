// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"errors"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Limits on the buffered out-of-order pieces. Above a limit, the pieces with the highest positions are dropped, and
// pulled later.
const (
	maxWaiting      = 8192
	maxWaitingBytes = 16 << 20
)

// assembly holds verified requests that are not applied yet.
type assembly struct {
	// requests is the prefix of the next block that has arrived. pieces holds the same requests as they were encoded by
	// the sender, unless needsEncoding is set.
	requests      []protocols.Request
	pieces        []storedPiece
	needsEncoding bool

	waiting      []span // out-of-order pieces, sorted by start
	waitingBytes int
}

// Offer hands over a piece that another follower passed to its Config.OnBlock. Pieces may come in any order. from is
// reported as a suspect if the piece is forged. A follower with a Cache keeps the slice.
func (f *Follower) Offer(from protocols.NodeID, piece []byte) {
	f.offered(from, f.addEncoded(piece, &f.status.Offered))
}

// OfferPiece is Offer for a decoded piece.
func (f *Follower) OfferPiece(from protocols.NodeID, p *Piece) {
	f.offered(from, f.addPiece(p, nil, &f.status.Offered))
}

func (f *Follower) offered(from protocols.NodeID, err error) {
	if errors.Is(err, epoch.ErrLater) {
		f.Inquire(from)
	} else if err != nil {
		f.suspect(from, err)
	}
	f.sendPending()
}

// position returns the number of requests that the follower has without a gap.
func (f *Follower) position() uint64 { return f.assembled() + uint64(len(f.next.requests)) }

func (f *Follower) addEncoded(b []byte, counter *uint64) error {
	if f.cfg.Cache == nil { // a retained piece must not keep its whole message in memory
		b = bytes.Clone(b)
	}
	p, err := f.cfg.Cache.decode(b)
	if err != nil {
		return err
	}
	return f.addPiece(p, b, counter)
}

// addPiece verifies a piece and applies the blocks that it completes. counter is incremented when the piece's own block
// is applied.
func (f *Follower) addPiece(p *Piece, encoded []byte, counter *uint64) error {
	if f.stopped || p.Certificate.Applied <= f.assembled() {
		return nil
	}
	s, err := f.verifyPiece(p, encoded)
	if err != nil {
		return err
	}
	if f.trail.Current(&p.Certificate) != nil {
		f.retiredUntil = max(f.retiredUntil, s.end)
	}
	if s.start > f.position() {
		f.next.hold(s)
	} else if f.backlog.bytes < offerBacklog {
		f.extend(s, counter)
		f.drain()
	}
	f.noteHead(p.Certificate.Applied)
	return nil
}

// hold keeps a piece until the gap before it is closed.
func (a *assembly) hold(s span) {
	i := sort.Search(len(a.waiting), func(i int) bool { return a.waiting[i].start > s.start })
	if i > 0 && a.waiting[i-1].end >= s.end {
		return
	}
	a.waiting, a.waitingBytes = slices.Insert(a.waiting, i, s), a.waitingBytes+s.size
	for n := len(a.waiting); n > maxWaiting || a.waitingBytes > maxWaitingBytes; n-- {
		a.waitingBytes -= a.waiting[n-1].size
		a.waiting = slices.Delete(a.waiting, n-1, n)
	}
}

// restart discards the partially assembled next block.
func (a *assembly) restart() { a.requests, a.pieces, a.needsEncoding = nil, nil, false }

// drain appends the waiting pieces whose gap has closed. They count as offered, because pulled pieces arrive in order.
func (f *Follower) drain() {
	for a := &f.next; len(a.waiting) > 0 && a.waiting[0].start <= f.position(); {
		s := a.waiting[0]
		a.waiting[0], a.waiting, a.waitingBytes = span{}, a.waiting[1:], a.waitingBytes-s.size
		f.extend(s, &f.status.Offered)
	}
}

// extend appends a piece that leaves no gap, and queues its block if that is complete.
func (f *Follower) extend(s span, counter *uint64) {
	a, position := &f.next, f.position()
	switch {
	case f.stopped || f.discarded || s.end <= position:
		return
	case s.start < position:
		// Copy the new part, so that a peer cannot fill the memory with pieces that mostly overlap.
		for _, r := range s.Requests[position-s.start:] {
			r.Op = bytes.Clone(r.Op)
			a.requests = append(a.requests, r)
		}
	case len(a.requests) == 0:
		a.requests = slices.Clip(s.Requests)
	default:
		a.requests = append(a.requests, s.Requests...)
	}
	if a.needsEncoding = a.needsEncoding || s.start < position || s.encoded == nil; !a.needsEncoding {
		a.pieces = append(a.pieces, storedPiece{s.start, s.end, s.encoded})
	}
	if s.end == s.Certificate.Applied {
		f.complete(&s.Certificate, counter)
	}
}

// complete moves the assembled block to the backlog.
func (f *Follower) complete(c *smr.Certificate, counter *uint64) {
	requests, pieces := f.next.requests, f.next.pieces
	if f.next.needsEncoding && (f.cfg.Retain > 0 || f.cfg.OnBlock != nil) {
		pieces = f.encodeBlock(c, requests)
	}
	f.next.restart()
	f.enqueue(&queuedBlock{certificate: c, requests: requests, pieces: pieces, counter: counter})
}

// apply executes a block, retains it and reports it.
func (f *Follower) apply(b *queuedBlock) {
	c, pieces := b.certificate, b.pieces
	if m := f.cfg.Machine; m != nil {
		if err := m.Apply(b.auth(f.env.Auth()), c, b.requests, f.trail.At); err != nil {
			f.onMismatch(c, err)
			return
		}
	}
	*b.counter++
	if f.cfg.Retain > 0 {
		f.store.add(pieces, f.cfg.Retain)
	}
	encoded := make([][]byte, len(pieces))
	for i := range pieces {
		encoded[i] = pieces[i].encoded
	}
	f.advanceTo(c, encoded)
}

// adopt replaces the state by a verified later one.
func (f *Follower) adopt(c *smr.Certificate, app protocols.Application) {
	// The certificate's epoch may have ended during the transfer.
	if f.stopped || c.Applied <= f.assembled() || c.Epoch < f.epoch() && (f.verify(c) != nil || f.admitState(c) != nil) {
		return
	}
	if err := f.cfg.Machine.Adopt(c, app); err != nil {
		f.stop(c, err)
		return
	}
	f.status.Transfers++
	f.next.restart()
	f.store, f.backlog, f.discarded = store{}, backlog{}, false
	f.advanceTo(c, nil)
	f.resetFailures()
	f.drain()
	f.upstream.leave = !slices.Contains(f.peers.preferred, f.upstream.peer)
}

func (f *Follower) advanceTo(c *smr.Certificate, pieces [][]byte) {
	f.at, f.advanced, f.server.news = c, instant{f.env.Now(), true}, true
	f.noteHead(c.Applied)
	if f.cfg.OnBlock != nil {
		f.cfg.OnBlock(f.env.Now(), c, pieces)
	}
}

// halt suspends following and serving.
func (f *Follower) halt() {
	f.stopped, f.backlog = true, backlog{}
	f.stopReader()
	f.endTransfer()
}

// stop ends following after a divergence: more than f replicas are Byzantine, or the application differs from theirs.
func (f *Follower) stop(c *smr.Certificate, err error) {
	f.halt()
	err = f.withUpgradeAdvice(err)
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Digest: c.Root, Note: err.Error()})
	if f.cfg.OnError != nil {
		f.cfg.OnError(err)
	}
}
