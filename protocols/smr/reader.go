// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Reader fetches certified blocks for the node that embeds it, which must be listed in protocols.Config.Readers. It
// stays subscribed to its preferred replica, which streams blocks as they are certified. It turns to the others for
// blocks that this replica lacks, and whenever its source is slower than the ledger. Every block is verified, so any
// replica can serve it.
//
// Blocks are delivered in ascending order. There is a gap if all replicas have pruned a block, for example because the
// reader was offline for too long. If Restore is set, the reader then fetches a snapshot from after the gap.
type Reader struct {
	// Config is the cluster's configuration, and Block is the number of requests per block. With Block 1, replicas may
	// coalesce the requests of a batch into one block.
	Config *protocols.Config
	Block  uint64
	// Beside is the replica that is asked first.
	Beside protocols.NodeID
	// Every is the polling interval while there are no new blocks.
	Every time.Duration
	// Deliver is called with each block and its Merkle tree. It may retain its arguments.
	Deliver func(c *Certificate, requests []protocols.Request, tree *BlockTree)
	// Restore, if not nil, is called when the reader skips blocks that the replicas have pruned. It receives a new
	// application, created by Config.NewApplication, that holds the state after c.Applied requests. Window is needed to
	// decode that state: it is the number of operations that a client may have outstanding.
	Restore func(c *Certificate, app protocols.Application)
	Window  int
	// Speculative must be set with Restore if the replicas use a Notary.
	Speculative bool
	// Verify, if not nil, returns an error for an invalid certificate. After a reconfiguration, a certificate may be
	// from an earlier epoch.
	Verify func(c *Certificate) error

	env       protocols.Env
	position  uint64
	source    protocols.NodeID // the replica currently being queried
	pollCount int              // number of times that a timeout has triggered FETCH-BLOCK
	search    blockSearch
	cert      *Certificate // verified certificate of the block being fetched
	requests  []protocols.Request
	timer     protocols.TimerID
	catchUp   readerCatchUp
	probes    readerProbes

	subscribedAt   []uint64            // by replica, the position in the last FETCH-BLOCK
	nextClosing    uint64              // the position from which onDuplicate may close a stream
	gracePolls     int                 // timeouts that may pass before the source counts as silent
	lastPiece      []protocols.Request // the previous piece of the block being fetched, or nil
	acknowledges   bool                // every block from the source is followed by FETCH-BLOCK
	deliveredBlock bool                // a block has been delivered since Start
	// outrunByPruning is set if an offered block was pruned before it was fetched, until Beside delivers a block.
	outrunByPruning bool
}

// blockSearch tracks a Reader's round of queries for the next block. The reader skips a gap only after it has tried
// every replica.
type blockSearch struct {
	missCount int // number of replicas that were asked in vain for the next block
	// A replica that lacks the next block may offer a later one. laterBlockEnd is the end position of the earliest such
	// block, or 0.
	laterBlockEnd     uint64
	laterBlockSource  protocols.NodeID // the replica that offered laterBlockEnd
	skippingGap       bool             // no replica had the next block, so the reader is fetching a later one
	unreliableSources Bitset           // replicas that offered a later block and have not delivered it
	gapWitnesses      Bitset           // replicas that reported that they lack the next block
	gapDeadline       protocols.Time   // when fewer than f+1 of them suffice; 0 before the first complete round
}

// gapPolls is how long a reader waits for f+1 reports of a gap, in multiples of Reader.Every.
const gapPolls = 40

// restart resets the search, so that all replicas are asked again. It keeps unreliableSources. Otherwise a Byzantine
// replica could stall every search by offering a block and then withholding it.
func (s *blockSearch) restart() { s.missCount, s.laterBlockEnd, s.skippingGap = 0, 0, false }

const timerReader uint32 = 0x5304

// Start starts reading after the given position in the history.
func (r *Reader) Start(env protocols.Env, after uint64) {
	r.init(env, after)
	r.fetchFrom(r.Beside)
}

func (r *Reader) init(env protocols.Env, after uint64) {
	r.env, r.position, r.subscribedAt = env, after, make([]uint64, r.Config.N)
	r.probes = readerProbes{target: r.Beside, sentAt: env.Now(), position: after, outstanding: make([]bool, r.Config.N)}
}

// After returns the position in the history up to which blocks have been delivered.
func (r *Reader) After() uint64 { return r.position }

// subscribe opens or renews a replica's stream.
func (r *Reader) subscribe(at protocols.NodeID) {
	r.subscribedAt[at] = r.position
	r.env.Send(at, &FetchBlock{After: r.position})
}

func (r *Reader) restartTimer(gracePolls int) {
	r.gracePolls = gracePolls
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// fetchFrom discards any partial block and queries the given replica.
func (r *Reader) fetchFrom(at protocols.NodeID) {
	r.source = at
	r.discardPieces()
	r.subscribe(at)
	r.restartTimer(0)
}

func (r *Reader) discardPieces() { r.cert, r.requests, r.lastPiece = nil, nil, nil }

// fetchNextPiece asks the source for the piece that follows the given one. A correct replica fills its pieces, so a
// piece that would have fitted into the previous one does not extend the timeout.
func (r *Reader) fetchNextPiece(piece []protocols.Request) {
	r.env.Send(r.source, &FetchBlock{After: r.position, From: uint32(len(r.requests))})
	n := len(r.lastPiece)
	if n == 0 || countRequestsThatFit(r.requests[len(r.requests)-len(piece)-n:], maxBlockPieceBytes) == n {
		r.restartTimer(pollsPerProbe - 1)
	}
	r.lastPiece = piece
}

// gapConfirmed reports whether the next block may be given up. A Byzantine replica can offer a later block while the
// votes for the next one are in transit, so the reader waits for f+1 replicas to report the gap, or for gapPolls.
func (r *Reader) gapConfirmed() bool {
	s := &r.search
	if s.gapDeadline == 0 {
		s.gapDeadline = r.env.Now().Add(gapPolls * r.Every)
	}
	return s.gapWitnesses.Len() > r.Config.F || r.env.Now() >= s.gapDeadline
}

// nextSource tries the next replica. If no replica has the next block, it fetches a snapshot or skips to the earliest
// later block.
func (r *Reader) nextSource() {
	r.search.missCount++
	switch {
	case r.search.skippingGap:
		r.startSearch((r.source + 1) % protocols.NodeID(r.Config.N))
	case r.search.missCount < r.Config.N:
		r.fetchFrom((r.source + 1) % protocols.NodeID(r.Config.N))
	case r.search.laterBlockEnd > 0 && !r.gapConfirmed():
		r.search.restart() // retry at the next timeout
	case r.search.laterBlockEnd > 0 && r.Restore != nil:
		r.startCatchUp(r.search.laterBlockSource)
	case r.search.laterBlockEnd > 0:
		r.search.skippingGap = true
		r.search.unreliableSources.Add(int(r.search.laterBlockSource))
		r.fetchFrom(r.search.laterBlockSource)
	default:
		r.search.unreliableSources.Clear()
		r.search.missCount = 0 // retry at the next timeout
	}
}

// startSearch starts looking for the next block, beginning with the given replica.
func (r *Reader) startSearch(at protocols.NodeID) {
	r.search.restart()
	r.fetchFrom(at)
}

// Timeout handles a timer of the node and reports whether it belonged to the reader.
func (r *Reader) Timeout(t protocols.Timer) bool {
	if t.Path != r.env.Path() {
		return false
	}
	if t.Kind == timerTransfer && r.catchUp.transfer != nil {
		r.catchUp.transfer.OnTimeout()
		return true
	}
	if t.Kind != timerReader {
		return false
	}
	if t.ID != r.timer {
		return true
	}
	if r.catchUp.active {
		r.onCatchUpTimeout()
		return true
	}
	if r.gracePolls > 0 {
		r.restartTimer(r.gracePolls - 1)
		return true
	}
	if r.search.missCount > 0 && !r.search.skippingGap {
		r.nextSource()
		if r.timer == t.ID { // the search has ended without a block
			r.restartTimer(0)
		}
		return true
	}
	// A silent replica either has no new block or is faulty, so the reader also probes the others.
	r.pollCount++
	if r.pollCount%pollsPerProbe == 0 && r.Config.N > 1 {
		r.probe(0)
		r.restartTimer(0)
	} else {
		r.startSearch(r.Beside)
	}
	return true
}

// OnBlock handles BLOCK.
func (r *Reader) OnBlock(from protocols.NodeID, m *Block) {
	c := &m.Certificate
	if from < 0 || int(from) >= r.Config.N {
		return
	}
	if m.From == probeOffset {
		r.onProbeReply(from, c)
		return
	}
	size := r.Block
	if size == 1 { // the block may be coalesced
		size = uint64(max(1, len(m.Requests)))
	}
	if r.catchUp.active {
		// Blocks that were pushed before a restart look as if the next block had been pruned. So the first block may still
		// end a catch-up. Later ones may not, or a Byzantine replica could keep the reader behind.
		if !r.deliveredBlock && r.catchUp.transfer == nil && c.Applied <= r.position+size {
			r.onStreamedBlock(from, m)
		}
		if r.catchUp.active && from == r.source && len(m.Requests) == 0 {
			r.onStateCertificate(c)
		}
		return
	}
	if c.Applied <= r.position {
		r.onDuplicate(from, m)
		return
	}
	isNext := len(m.Requests) > 0 && c.Applied <= r.position+size
	if !isNext {
		r.search.gapWitnesses.Add(int(from))
	}
	// Several streams may be open. Take the next block from whichever replica sends it first. Blocks that are further
	// ahead start no search: the reader may have subscribed to them before a restart.
	if from != r.source {
		if isNext {
			r.onStreamedBlock(from, m)
		}
		return
	}
	if int(m.From) != len(r.requests) {
		return
	}
	if r.cert == nil || r.cert.Applied != c.Applied || r.cert.Block != c.Block {
		if err := r.verify(c); err != nil {
			r.rejectSource(from, c, err)
			return
		}
		if len(r.requests) > 0 { // the source switched to another block before completing this one
			r.nextSource()
			return
		}
		r.cert = c
	}
	// Use the certificate that was verified with the block's first piece. Later pieces carry unverified copies.
	c = r.cert
	if !r.search.skippingGap && !isNext {
		if len(m.Requests) > 0 && !r.search.unreliableSources.Has(int(from)) && r.isBestOffer(from, c.Applied) {
			r.search.laterBlockEnd, r.search.laterBlockSource = c.Applied, from
		}
		r.nextSource()
		return
	}
	if len(m.Requests) == 0 {
		return // retry at the next timeout
	}
	r.requests = append(r.requests, m.Requests...)
	if uint64(len(r.requests)) < r.Block {
		r.fetchNextPiece(m.Requests)
		return
	}
	if err := r.acceptBlock(from, c, r.requests); err != nil {
		r.rejectSource(from, c, err)
	}
}

// isBestOffer reports whether a later block is the best one so far to skip to. That is the earliest, unless blocks are
// pruned faster than other replicas deliver them.
func (r *Reader) isBestOffer(from protocols.NodeID, end uint64) bool {
	switch s := &r.search; {
	case s.laterBlockEnd == 0:
		return true
	case r.outrunByPruning && (from == r.Beside || s.laterBlockSource == r.Beside):
		return from == r.Beside
	default:
		return end < s.laterBlockEnd
	}
}

// onStreamedBlock handles BLOCK from a replica other than the current source. Only a complete and valid block changes
// the reader's state, so that a Byzantine replica cannot divert it from a correct source.
func (r *Reader) onStreamedBlock(from protocols.NodeID, m *Block) {
	c := &m.Certificate
	if c.Applied <= r.position || m.From != 0 || uint64(len(m.Requests)) < r.Block {
		return
	}
	err := r.verify(c)
	if err == nil {
		err = r.acceptBlock(from, c, slices.Clone(m.Requests))
	}
	if err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: c.Applied, Note: err.Error()})
	}
}

// acceptBlock delivers a block if its requests match the verified certificate. The sender then becomes the source for
// the next block.
func (r *Reader) acceptBlock(from protocols.NodeID, c *Certificate, requests []protocols.Request) error {
	auth := r.env.Auth()
	tree := NewBlockTree(auth, RequestDigests(auth, requests))
	if tree.Root() != c.Block || slices.ContainsFunc(requests, hasIdentifier) {
		return errBlockMismatch
	}
	streamClosed := r.lastPiece != nil || c.Applied > r.position+uint64(len(requests))
	r.outrunByPruning = from != r.Beside &&
		(r.outrunByPruning || r.search.skippingGap && c.Applied > r.search.laterBlockEnd)
	// Replicas of earlier releases stream only to clients, so an agent that turns to another replica asks for each block.
	r.acknowledges = from != r.Beside && !r.env.Self().IsClient() &&
		(r.search.missCount > 0 || r.acknowledges && from == r.source)
	r.source, r.position, r.deliveredBlock, r.catchUp.active = from, c.Applied, true, false
	r.search = blockSearch{}
	r.discardPieces()
	switch p := &r.probes; {
	case p.switchPending:
		p.switchPending = false
		r.fetchFrom(p.ahead)
	case streamClosed || r.acknowledges:
		r.fetchFrom(from)
	}
	r.gracePolls = 1
	if hasBundle(requests) { // a poll makes the source resend the blocks in flight
		r.gracePolls = pollsPerProbe - 1
	}
	for _, id := range [...]protocols.NodeID{from, r.Beside} {
		if r.position >= r.subscribedAt[id]+blocksPerRenewal*r.Block {
			r.subscribe(id)
		}
	}
	r.probeIfSlow()
	r.Deliver(c, slices.Clip(requests), tree)
	return nil
}

// hasIdentifier reports whether a request carries a precomputed digest in Ident. Such a digest does not authenticate
// the request's other fields.
func hasIdentifier(r protocols.Request) bool { return len(r.Ident) != 0 }

func (r *Reader) verify(c *Certificate) error {
	if r.Verify != nil {
		return r.Verify(c)
	}
	auth := r.env.Auth()
	return VerifyCertificate(c, auth, SignedAt(auth, r.env.Path()), r.Config.N, r.Config.F)
}

// rejectSource reports a replica that sent an invalid block or certificate, and tries the next replica.
func (r *Reader) rejectSource(from protocols.NodeID, c *Certificate, err error) {
	r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: c.Applied, Note: err.Error()})
	r.nextSource()
}
