// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// readerState is the certified state that a replica serves to readers. All readers share one at a time.
type readerState struct {
	cert     Certificate
	snapshot *State
	asked    protocols.Time
}

// onReaderFetchState handles FETCH-STATE from a reader that no replica has the next block for.
// Slots mean nothing to readers; Slot is the number of requests that it has, plus one. The answer is BLOCK with the
// certificate of a later state, without requests, and the state.
func (x *notary) onReaderFetchState(from protocols.NodeID, m *FetchState) {
	s, now := &x.forReaders, x.env.Now()
	superseded := m.Chunk == 0 && s.cert.State.IsZero() && x.canRebuild(&x.certs.whole, s.cert.Applied)
	if s.snapshot == nil || s.cert.Applied < m.Slot || superseded {
		c, ok := x.stateForReader(m.Slot)
		if !ok || s.snapshot != nil && now.Sub(s.asked) < x.opt.TransferTimeout/2 || now.Sub(x.made) < makeEvery*x.opt.TransferTimeout {
			return // another replica may have one; or this one, later
		}
		x.made = now
		snapshot, err := x.exec.SnapshotTo(x.env, c.Applied)
		if err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Note: err.Error()})
			return
		}
		s.snapshot.Release()
		*s = readerState{cert: c, snapshot: snapshot}
	}
	index := s.cert.Applied
	if !x.budget.AllowState(from, index, m.Chunk, s.snapshot.Size()) {
		return
	}
	s.asked = now
	if m.Chunk == 0 {
		x.env.Send(from, &Block{Certificate: s.cert})
	}
	if err := x.transfer.SendState(from, m.Chunk, index, s.cert.stateDigest(), s.snapshot); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: index, Note: fmt.Sprintf("the state for readers cannot be read: %v", err)})
	}
}

// stateForReader returns the certificate of a state at or above a position that this replica can rebuild. It prefers a
// certificate with a checkpoint digest, which readers of earlier releases require. An idle ledger may have none from
// which the retained blocks continue; the root in the latest certificate then proves the application's state.
func (x *notary) stateForReader(position uint64) (Certificate, bool) {
	if x.canRebuild(&x.certs.whole, position) {
		return x.certs.whole, true
	}
	for _, c := range slices.Backward(x.certs.kept) {
		if x.canRebuild(&c, position) {
			return c, true
		}
	}
	return Certificate{}, false
}

func (x *notary) canRebuild(c *Certificate, position uint64) bool {
	return c.Applied >= max(position, 1) && c.Applied <= x.final() && x.exec.reaches(c.Applied)
}

// stateDigest returns the digest that identifies a certified state in a transfer to a reader.
func (c *Certificate) stateDigest() protocols.Digest { return cmp.Or(c.State, c.Root) }

// forget releases the state when no reader has asked for it in a while.
func (s *readerState) forget(now protocols.Time, x *notary) {
	if s.snapshot != nil && now.Sub(s.asked) > keepFor*x.opt.TransferTimeout {
		s.snapshot.Release()
		*s = readerState{}
	}
}

// heldForReaders returns how many requests below a stable checkpoint may keep their undo records, so that the last
// certified state can be rebuilt for readers on an idle ledger. It covers the distance between two such states, and two
// blocks whose certificates are late.
func (x *notary) heldForReaders() uint64 { return min(max((stateEvery+2)*x.opt.Block, 1<<11), 1<<15) }

// released is what of the history will not be taken back, once a checkpoint after so many requests is stable.
func (x *notary) released(index uint64) uint64 {
	if whole := x.certs.whole.Applied; len(x.cfg.Readers) > 0 && whole > 0 && whole < index && index-whole <= x.heldForReaders() {
		return whole
	}
	if open := index % max(x.opt.Block, 1); len(x.cfg.Readers) > 0 && open <= x.heldForReaders() {
		return index - open // the end of the last block
	}
	return index
}
