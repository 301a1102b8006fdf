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
	maxWaitingPieces = 8192
	maxWaitingBytes  = 16 << 20
)

// blockAssembly holds verified requests that are not applied yet.
type blockAssembly struct {
	// requests holds the leading requests of the next block, as far as they have arrived. pieces holds the same requests
	// as they were encoded by the sender, unless needsEncoding is set.
	requests      []protocols.Request
	pieces        []storedPiece
	needsEncoding bool

	waitingPieces []verifiedPiece // out-of-order pieces, sorted by start
	waitingBytes  int
}

// Offer gives the follower an encoded piece of a block, as produced by another follower's Config.OnBlock. Pieces may
// arrive in any order. If the piece is forged, its sender is reported as a suspect. A follower with a Cache keeps the
// slice.
func (f *Follower) Offer(from protocols.NodeID, piece []byte) {
	f.finishOffer(from, f.addEncoded(piece, &f.status.Offered))
}

// OfferPiece is like [Follower.Offer], but takes a decoded piece.
func (f *Follower) OfferPiece(from protocols.NodeID, p *Piece) {
	f.finishOffer(from, f.addPiece(p, nil, &f.status.Offered))
}

func (f *Follower) finishOffer(from protocols.NodeID, err error) {
	if errors.Is(err, epoch.ErrLater) {
		f.Inquire(from)
	} else if err != nil {
		f.reportSuspect(from, err)
	}
	f.sendPending()
}

// receivedPosition returns the number of consecutive requests that the follower has received, including those not yet
// applied.
func (f *Follower) receivedPosition() uint64 {
	return f.assembledPosition() + uint64(len(f.nextBlock.requests))
}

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

// addPiece verifies a piece and applies the blocks that it completes. counter points to Status.Offered or
// Status.Pulled, and is incremented when the piece's own block is applied.
func (f *Follower) addPiece(p *Piece, encoded []byte, counter *uint64) error {
	if f.stopped || p.Certificate.Applied <= f.assembledPosition() {
		return nil
	}
	s, err := f.verifyPiece(p, encoded)
	if err != nil {
		return err
	}
	if f.trail.Current(&p.Certificate) != nil {
		f.forgeableUpTo = max(f.forgeableUpTo, s.end)
	}
	if s.start > f.receivedPosition() {
		f.nextBlock.bufferPiece(s)
	} else if f.backlog.bytes < backlogBytesToDropOffers {
		f.extendBlock(s, counter)
		f.drainWaitingPieces()
	}
	f.noteHead(p.Certificate.Applied)
	return nil
}

// bufferPiece buffers an out-of-order piece until the requests before it have arrived.
func (a *blockAssembly) bufferPiece(s verifiedPiece) {
	i := sort.Search(len(a.waitingPieces), func(i int) bool { return a.waitingPieces[i].start > s.start })
	if i > 0 && a.waitingPieces[i-1].end >= s.end {
		return
	}
	a.waitingPieces, a.waitingBytes = slices.Insert(a.waitingPieces, i, s), a.waitingBytes+s.size
	for n := len(a.waitingPieces); n > maxWaitingPieces || a.waitingBytes > maxWaitingBytes; n-- {
		a.waitingBytes -= a.waitingPieces[n-1].size
		a.waitingPieces = slices.Delete(a.waitingPieces, n-1, n)
	}
}

// discardPartialBlock discards the partially assembled next block.
func (a *blockAssembly) discardPartialBlock() {
	a.requests, a.pieces, a.needsEncoding = nil, nil, false
}

// drainWaitingPieces processes the buffered out-of-order pieces whose predecessors have now arrived. Only gossip
// delivers pieces out of order, so the resulting blocks are counted in Status.Offered.
func (f *Follower) drainWaitingPieces() {
	for a := &f.nextBlock; len(a.waitingPieces) > 0 && a.waitingPieces[0].start <= f.receivedPosition(); {
		s := a.waitingPieces[0]
		a.waitingPieces[0], a.waitingPieces, a.waitingBytes = verifiedPiece{}, a.waitingPieces[1:], a.waitingBytes-s.size
		f.extendBlock(s, &f.status.Offered)
	}
}

// extendBlock appends a piece to the block being assembled, and queues the block once it is complete. The piece must
// not start after the follower's position.
func (f *Follower) extendBlock(s verifiedPiece, counter *uint64) {
	a, position := &f.nextBlock, f.receivedPosition()
	switch {
	case f.stopped || f.stateDiscarded || s.end <= position:
		return
	case s.start < position:
		// Copy only the requests that are new, instead of retaining the whole piece. Otherwise a peer could fill the memory
		// with pieces that mostly overlap.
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
		f.completeBlock(&s.Certificate, counter)
	}
}

// completeBlock moves the assembled block to the backlog.
func (f *Follower) completeBlock(c *smr.Certificate, counter *uint64) {
	requests, pieces := f.nextBlock.requests, f.nextBlock.pieces
	if f.nextBlock.needsEncoding && (f.cfg.Retain > 0 || f.cfg.OnBlock != nil) {
		pieces = f.encodeBlock(c, requests)
	}
	f.nextBlock.discardPartialBlock()
	f.enqueueBlock(&queuedBlock{certificate: c, requests: requests, pieces: pieces, statusCounter: counter})
}

// apply executes a block, stores it for peers, and calls Config.OnBlock.
func (f *Follower) apply(b *queuedBlock) {
	c, pieces := b.certificate, b.pieces
	if m := f.cfg.Machine; m != nil {
		if err := m.Apply(b.auth(f.env.Auth()), c, b.requests, f.trail.At); err != nil {
			f.onMismatch(c, err)
			return
		}
	}
	*b.statusCounter++
	if f.cfg.Retain > 0 {
		f.store.add(pieces, f.cfg.Retain)
	}
	encoded := make([][]byte, len(pieces))
	for i := range pieces {
		encoded[i] = pieces[i].encoded
	}
	f.advanceTo(c, encoded)
}

// adoptState replaces the follower's state with a later state that has been verified.
func (f *Follower) adoptState(c *smr.Certificate, app protocols.Application) {
	// The certificate's epoch may have ended during the transfer.
	if f.stopped || c.Applied <= f.assembledPosition() ||
		c.Epoch < f.epoch() && (f.verifyCertificate(c) != nil || f.admitState(c) != nil) {
		return
	}
	if err := f.cfg.Machine.Adopt(c, app); err != nil {
		f.stopOnDivergence(c, err)
		return
	}
	f.status.Transfers++
	f.nextBlock.discardPartialBlock()
	f.store, f.backlog, f.stateDiscarded = pieceStore{}, backlog{}, false
	f.advanceTo(c, nil)
	f.resetFailures()
	f.drainWaitingPieces()
	f.upstream.mustSwitch = !slices.Contains(f.peers.preferred, f.upstream.peer)
}

func (f *Follower) advanceTo(c *smr.Certificate, pieces [][]byte) {
	f.stateCert, f.lastAdvance, f.server.hasNewData = c, optionalTime{f.env.Now(), true}, true
	f.noteHead(c.Applied)
	if f.cfg.OnBlock != nil {
		f.cfg.OnBlock(f.env.Now(), c, pieces)
	}
}

// suspend stops the follower from fetching blocks and serving its peers.
func (f *Follower) suspend() {
	f.stopped, f.backlog = true, backlog{}
	f.stopReader()
	f.endTransfer()
}

// stopOnDivergence permanently stops the follower because its state has diverged from the certified state. Either more
// than f replicas are Byzantine, or the follower runs a different application than the replicas.
func (f *Follower) stopOnDivergence(c *smr.Certificate, err error) {
	f.suspend()
	err = f.withUpgradeAdvice(err)
	f.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Digest: c.Root, Note: err.Error()})
	if f.cfg.OnError != nil {
		f.cfg.OnError(err)
	}
}
