// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// readerCatchUp is the state of a Reader that needs blocks which all replicas have pruned. The reader sends FETCH-STATE
// to a replica and receives a BLOCK with the certificate of a later state. It then fetches that state with a Transfer
// and resumes reading from there. It skips a replica that is silent or whose state does not match the certificate.
type readerCatchUp struct {
	active        bool
	cert          Certificate // certificate of the state being fetched
	transfer      *Transfer   // nil until a certificate has arrived
	idlePolls     int         // time spent waiting for a certificate, in multiples of Reader.Every
	failedSources int         // sources whose transfer has failed
	offeredChunks []int       // by replica, the size of its last offer that exceeded the limit
}

// maxIdlePolls is how long a reader waits for a replica to offer a certified state, in multiples of Reader.Every.
const maxIdlePolls = 10

// StartFromState is Start for a node that cannot use any block until it has a certified state. It requires Restore.
func (r *Reader) StartFromState(env protocols.Env) {
	r.init(env, 0)
	r.deliveredBlock = true // no pushed block ends the catch-up
	r.startCatchUp(r.Beside)
}

// startCatchUp requests a certified state from the given replica.
func (r *Reader) startCatchUp(at protocols.NodeID) {
	if r.catchUp.transfer != nil {
		r.catchUp.transfer.Done()
	}
	r.catchUp = readerCatchUp{active: true, failedSources: r.catchUp.failedSources, offeredChunks: r.catchUp.offeredChunks}
	r.source = at
	r.discardPieces()
	r.env.Send(at, &FetchState{Slot: r.position + 1})
	r.env.CancelTimer(r.timer)
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// onCatchUpTimeout repeats the request for a certified state, or switches replicas after maxIdlePolls attempts.
func (r *Reader) onCatchUpTimeout() {
	l := &r.catchUp
	if l.transfer != nil { // the transfer has its own timer
		return
	}
	l.idlePolls++
	if l.idlePolls > maxIdlePolls {
		r.startCatchUp((r.source + 1) % protocols.NodeID(r.Config.N))
		return
	}
	r.env.Send(r.source, &FetchState{Slot: r.position + 1}) // the request or the response may have been lost
	r.timer = r.env.SetTimer(r.Every, timerReader, 0)
}

// onStateCertificate verifies the certificate of an offered state and starts its transfer.
func (r *Reader) onStateCertificate(c *Certificate) {
	l := &r.catchUp
	// A certificate for a backup has no block digest. Its state need not be at a block boundary, so a reader cannot
	// resume from it.
	if l.transfer != nil || c.Applied <= r.position || c.stateDigest().IsZero() || c.Block == (protocols.Digest{}) {
		return
	}
	if err := r.verify(c); err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: r.source, Index: c.Applied, Note: err.Error()})
		r.startCatchUp((r.source + 1) % protocols.NodeID(r.Config.N))
		return
	}
	l.cert = *c
	l.transfer = NewTransfer(r.env, maxIdlePolls*r.Every, func() uint64 { return c.Applied })
	l.transfer.StoreLarge()
	l.transfer.Fetch(c.Applied, c.stateDigest(), []int{int(r.source)})
	l.transfer.onSourceSkipped = func() {
		l.failedSources++
		r.startCatchUp((r.source + 1) % protocols.NodeID(r.Config.N))
	}
	// Double the transfer's limits on size and duration for every f+1 failed sources. One of those sources was correct,
	// so the limits may be too low for the real state or link.
	doublings := min(l.failedSources/(r.Config.F+1), 16)
	l.transfer.sources.maxSlowPeriods, l.transfer.sources.chunkLimit = initialSlowPeriods<<doublings, min(initialChunkLimit<<doublings, maxChunks)
}

// admitSize reports whether the current source may send a state of this many chunks. One of the f+1 largest offers is
// from a correct replica, so the limit rises to twice the smallest of them. The factor allows for a growing state.
func (r *Reader) admitSize(chunks int) bool {
	l, limit := &r.catchUp, &r.catchUp.transfer.sources.chunkLimit
	if chunks > *limit {
		if l.offeredChunks == nil {
			l.offeredChunks = make([]int, r.Config.N)
		}
		l.offeredChunks[r.source] = chunks
		vouched := slices.Sorted(slices.Values(l.offeredChunks))[r.Config.N-protocols.WeakQuorum(r.Config.F)]
		*limit = max(*limit, min(2*vouched, maxChunks))
	}
	return chunks <= *limit
}

// OnState handles STATE.
func (r *Reader) OnState(from protocols.NodeID, m *StateChunk) {
	l := &r.catchUp
	if l.transfer == nil {
		return
	}
	if from == r.source && m.Chunks <= maxChunks && !r.admitSize(int(m.Chunks)) {
		l.transfer.Next()
		return
	}
	if l.transfer.decoding.exec == nil {
		replies, block := repliesPerClientForDecoding(r.Window), StateBlock(r.Block, r.Speculative)
		l.transfer.DecodeFor(NewExecutor(r.env, r.Config.NewApplication, replies, false, block), r.OnState)
	}
	_, _, state := l.transfer.OnState(from, m)
	if state == nil {
		return
	}
	x := l.transfer.decoding.exec
	err := x.restoreVerified(state, l.verify)
	state.Release()
	if err != nil {
		r.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Index: m.Slot, Note: err.Error()})
		r.startCatchUp((r.source + 1) % protocols.NodeID(r.Config.N))
		return
	}
	l.transfer.Done()
	c := l.cert
	r.catchUp = readerCatchUp{}
	r.position, r.search = c.Applied, blockSearch{}
	r.startSearch(from)
	r.Restore(&c, x.Application())
}

// verify compares a snapshot with the certificate. If the certificate has no checkpoint digest, it compares the
// application's root instead. That suffices, because a reader keeps only the application.
func (l *readerCatchUp) verify(x *Executor) error {
	c := &l.cert
	got, root := x.Digest()
	if c.State.IsZero() {
		got = root
		if x.app.Version() != c.Applied {
			return fmt.Errorf("snapshot: %d operations, want %d", x.app.Version(), c.Applied)
		}
	}
	if got != c.stateDigest() {
		return fmt.Errorf("snapshot: digest %v, want %v", got, c.stateDigest())
	}
	return nil
}
