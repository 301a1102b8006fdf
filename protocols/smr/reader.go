// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Reader fetches certified blocks for the node that embeds it, which must be listed in protocols.Config.Readers. It
// queries its preferred replica, and the others for blocks that this replica skipped because it was down or lacks a
// certificate. Every block is verified, so any replica can serve it.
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
	// Replicas push blocks to a reader that is a client. subscribedPosition is the position in the last FETCH-BLOCK,
	// and receivedPush is set if a block has arrived since the timer was set.
	subscribedPosition uint64
	receivedPush       bool
	deliveredBlock     bool // a block has been delivered since Start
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
}

// restart resets the search, so that all replicas are asked again. It keeps unreliableSources. Otherwise a Byzantine
// replica could stall every search by offering a block and then withholding it.
func (s *blockSearch) restart() { s.missCount, s.laterBlockEnd, s.skippingGap = 0, 0, false }

const timerReader uint32 = 0x5304

// Start starts reading after the given position in the history.
func (r *Reader) Start(env protocols.Env, after uint64) {
	r.env, r.position, r.source = env, after, r.Beside
	r.sendFetch()
}

// After returns the position in the history up to which blocks have been delivered.
func (r *Reader) After() uint64 { return r.position }

func (r *Reader) sendFetch() {
	r.env.Send(r.source, &FetchBlock{After: r.position, From: uint32(len(r.requests))})
	r.subscribedPosition, r.receivedPush = r.position, false
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// fetchFrom discards any partial block and queries the given replica.
func (r *Reader) fetchFrom(at protocols.NodeID) {
	r.source, r.cert, r.requests = at, nil, nil
	r.sendFetch()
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
	if r.search.missCount > 0 && !r.search.skippingGap {
		if r.nextSource(); r.timer == t.ID { // the search has ended without a block
			r.timer = r.env.SetTimer(r.Every, timerReader, 0)
		}
		return true
	}
	if r.receivedPush { // the source is still pushing blocks
		r.receivedPush = false
		r.timer = r.env.SetTimer(r.Every, timerReader, 0)
		return true
	}
	// A silent replica either has no new block or is down, so every fourth poll goes to another replica.
	r.pollCount++
	at := r.Beside
	if n := r.Config.N; r.pollCount%4 == 0 && n > 1 {
		at = (at + 1 + protocols.NodeID(r.pollCount/4%(n-1))) % protocols.NodeID(n)
	}
	r.startSearch(at)
	return true
}

// OnBlock handles BLOCK.
func (r *Reader) OnBlock(from protocols.NodeID, m *Block) {
	c := &m.Certificate
	size := r.Block
	if size == 1 { // the block may be coalesced
		size = uint64(max(1, len(m.Requests)))
	}
	if r.catchUp.active {
		// Blocks that were pushed before a restart look as if the next block had been pruned. So the first block may still
		// end a catch-up. Later ones may not, or a Byzantine replica could keep the reader behind.
		if !r.deliveredBlock && r.catchUp.transfer == nil && c.Applied <= r.position+size && from.IsReplica() &&
			r.env.Self().IsClient() {
			r.onStreamedBlock(from, m)
		}
		if r.catchUp.active && from == r.source && len(m.Requests) == 0 {
			r.onStateCertificate(c)
		}
		return
	}
	// If this reader is a client, every replica that it has ever queried pushes new blocks to it (see
	// notary.pushBlocks). Take the next block from whichever replica sends it first. Ignore pushed blocks that are
	// further ahead: the client may have subscribed to them before a restart, so they do not show that the next block
	// was pruned.
	if from != r.source {
		if r.cert == nil && c.Applied <= r.position+size && from.IsReplica() && r.env.Self().IsClient() {
			r.onStreamedBlock(from, m)
		}
		return
	}
	if c.Applied <= r.position || int(m.From) != len(r.requests) {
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
	if !r.search.skippingGap && (len(m.Requests) == 0 || c.Applied > r.position+size) {
		if len(m.Requests) > 0 && !r.search.unreliableSources.Has(int(from)) &&
			(r.search.laterBlockEnd == 0 || c.Applied < r.search.laterBlockEnd) {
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
		r.sendFetch()
		return
	}
	if err := r.acceptBlock(from, c, r.requests); err != nil {
		r.rejectSource(from, c, err)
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
	r.source, r.position, r.deliveredBlock, r.catchUp.active = from, c.Applied, true, false
	r.search.unreliableSources.Clear()
	if r.env.Self().IsClient() && r.position-r.subscribedPosition < blocksPushedPerFetch/2*r.Block {
		r.cert, r.requests, r.receivedPush = nil, nil, true
		r.search.restart()
	} else {
		r.startSearch(from) // the same replica may have further blocks
	}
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
