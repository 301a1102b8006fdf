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
// Blocks come in ascending order. There is a gap where no replica has a block any more, or the reader was offline for
// longer than replicas keep them; with Restore it gets the state after the gap.
type Reader struct {
	// Config of the cluster, Block the number of requests of a block. With Block 1, replicas may coalesce the requests
	// of a batch into one block.
	Config *protocols.Config
	Block  uint64
	// Beside is the replica that is asked first.
	Beside protocols.NodeID
	// Every is the polling interval while there are no new blocks.
	Every time.Duration
	// Deliver gets each block with the tree that proves its requests. They may be kept.
	Deliver func(c *Certificate, requests []protocols.Request, tree *BlockTree)
	// Restore, if not nil, receives the application as it is after c.Applied requests, when the blocks up to that point
	// have been pruned. It is made by Config.NewApplication; Window is how many operations a client may have
	// outstanding.
	Restore func(c *Certificate, app protocols.Application)
	Window  int
	// Speculative must be set with Restore if the replicas use a Notary.
	Speculative bool
	// Verify, if not nil, returns an error for an invalid certificate. After a reconfiguration, a certificate may be
	// from an earlier epoch.
	Verify func(c *Certificate) error

	env      protocols.Env
	after    uint64
	at       protocols.NodeID // the replica that is asked now
	asked    int              // questions in all, but for pieces
	passed   int              // replicas that did not have the next block
	offer    uint64           // end of the first later block that one of them had
	offerer  protocols.NodeID
	tried    Bitset       // replicas whose offer was taken and has brought no block
	settled  bool         // for that one
	found    *Certificate // of the block that is being fetched
	requests []protocols.Request
	timer    protocols.TimerID
	late     latecomer
	// A client is told of blocks that it did not ask for: told is where it asked last, and heard says that one came since.
	told  uint64
	heard bool
}

const timerReader uint32 = 0x5304

// Start starts reading after the given position in the history.
func (r *Reader) Start(env protocols.Env, after uint64) {
	r.env, r.after, r.at = env, after, r.Beside
	r.ask()
}

// After returns the position in the history up to which blocks have been delivered.
func (r *Reader) After() uint64 { return r.after }

func (r *Reader) ask() {
	r.env.Send(r.at, &FetchBlock{After: r.after, From: uint32(len(r.requests))})
	r.told, r.heard = r.after, false
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// again begins anew with a replica.
func (r *Reader) again(at protocols.NodeID) {
	r.at, r.found, r.requests = at, nil, nil
	r.ask()
}

// pass goes on to the next replica, and settles for a later block if none has the next one.
func (r *Reader) pass() {
	r.passed++
	switch {
	case r.settled:
		r.begin((r.at + 1) % protocols.NodeID(r.Config.N))
	case r.passed < r.Config.N:
		r.again((r.at + 1) % protocols.NodeID(r.Config.N))
	case r.offer > 0 && r.Restore != nil:
		r.catchUp(r.offerer)
	case r.offer > 0:
		r.settled = true
		r.tried.Add(int(r.offerer))
		r.again(r.offerer)
	default:
		r.tried.Clear()
		r.passed = 0 // until the timer runs out
	}
}

// begin looks for the next block.
func (r *Reader) begin(at protocols.NodeID) {
	r.passed, r.offer, r.settled = 0, 0, false
	r.again(at)
}

// Timeout handles a timer of the node and reports whether it belonged to the reader.
func (r *Reader) Timeout(t protocols.Timer) bool {
	if t.Path != r.env.Path() {
		return false
	}
	if t.Kind == timerTransfer && r.late.transfer != nil {
		r.late.transfer.OnTimeout()
		return true
	}
	if t.Kind != timerReader {
		return false
	}
	if t.ID != r.timer {
		return true
	}
	if r.late.on {
		r.lateTime()
		return true
	}
	if r.passed > 0 && !r.settled {
		r.pass()
		return true
	}
	if r.heard { // and more may be on its way
		r.heard = false
		r.timer = r.env.SetTimer(r.Every, timerReader, 0)
		return true
	}
	// A silent replica has nothing new, or is down: every fourth question goes to another one.
	r.asked++
	at := r.Beside
	if n := r.Config.N; r.asked%4 == 0 && n > 1 {
		at = (at + 1 + protocols.NodeID(r.asked/4%(n-1))) % protocols.NodeID(n)
	}
	r.begin(at)
	return true
}

// OnBlock handles BLOCK.
func (r *Reader) OnBlock(from protocols.NodeID, m *Block) {
	c := &m.Certificate
	if r.late.on {
		if from == r.at {
			r.certified(c)
		}
		return
	}
	size := r.Block
	if size == 1 { // the block may be coalesced
		size = uint64(max(1, len(m.Requests)))
	}
	// Clients are told of new blocks by all replicas that they asked (see Replica.stream); the first one will do. A later block than the
	// next one may be meant for an earlier life of this client, and does not show that its sender lacks anything.
	if from != r.at {
		if r.found == nil && c.Applied <= r.after+size && from.IsReplica() && r.env.Self().IsClient() {
			r.onStreamed(from, m)
		}
		return
	}
	if c.Applied <= r.after || int(m.From) != len(r.requests) {
		return
	}
	if r.found == nil || r.found.Applied != c.Applied || r.found.Block != c.Block {
		if err := r.verify(c); err != nil {
			r.refuse(from, c, err)
			return
		}
		if len(r.requests) > 0 { // it went on to a later block
			r.pass()
			return
		}
		r.found = c
	}
	c = r.found // the certificates of later pieces are not verified
	if !r.settled && (len(m.Requests) == 0 || c.Applied > r.after+size) {
		if len(m.Requests) > 0 && !r.tried.Has(int(from)) && (r.offer == 0 || c.Applied < r.offer) {
			r.offer, r.offerer = c.Applied, from
		}
		r.pass()
		return
	}
	if len(m.Requests) == 0 {
		return // until the timer runs out
	}
	r.requests = append(r.requests, m.Requests...)
	if uint64(len(r.requests)) < r.Block {
		r.ask()
		return
	}
	if err := r.accept(from, c, r.requests); err != nil {
		r.refuse(from, c, err)
	}
}

// onStreamed handles BLOCK from a replica other than the current source. Only a complete and valid block changes the
// reader's state, so that a Byzantine replica cannot divert it from a correct source.
func (r *Reader) onStreamed(from protocols.NodeID, m *Block) {
	c := &m.Certificate
	if c.Applied <= r.after || m.From != 0 || uint64(len(m.Requests)) < r.Block {
		return
	}
	err := r.verify(c)
	if err == nil {
		err = r.accept(from, c, slices.Clone(m.Requests))
	}
	if err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: c.Applied, Note: err.Error()})
	}
}

// accept delivers a block if its requests match the verified certificate, and continues with its sender.
func (r *Reader) accept(from protocols.NodeID, c *Certificate, requests []protocols.Request) error {
	auth := r.env.Auth()
	tree := NewBlockTree(auth, RequestDigests(auth, requests))
	if tree.Root() != c.Block || slices.ContainsFunc(requests, hasIdentifier) {
		return errOtherBlock
	}
	r.at, r.after = from, c.Applied
	r.tried.Clear()
	if r.env.Self().IsClient() && r.after-r.told < streamAhead/2*r.Block {
		r.found, r.requests, r.heard = nil, nil, true
		r.passed, r.offer, r.settled = 0, 0, false
	} else {
		r.begin(from) // it may have more
	}
	r.Deliver(c, slices.Clip(requests), tree)
	return nil
}

// hasIdentifier reports whether a request names its own digest, which then proves nothing about its other fields.
func hasIdentifier(r protocols.Request) bool { return len(r.Ident) != 0 }

func (r *Reader) verify(c *Certificate) error {
	if r.Verify != nil {
		return r.Verify(c)
	}
	auth := r.env.Auth()
	return VerifyCertificate(c, auth, SignedAt(auth, r.env.Path()), r.Config.N, r.Config.F)
}

// refuse blames the replica that sent something bad, and asks another one.
func (r *Reader) refuse(from protocols.NodeID, c *Certificate, err error) {
	r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: c.Applied, Note: err.Error()})
	r.pass()
}
