// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// readerSnapshot is the certified state that a replica serves to readers. All readers share one at a time.
type readerSnapshot struct {
	cert        Certificate
	snapshot    *State
	lastFetchAt protocols.Time
}

// onReaderFetchState handles FETCH-STATE from a reader whose next block has been pruned. Here Slot is the position of
// the first request that the reader lacks. The response is a BLOCK that holds only the certificate of a later state,
// followed by that state.
func (x *notary) onReaderFetchState(from protocols.NodeID, m *FetchState) {
	s, now := &x.readerSnapshot, x.env.Now()
	superseded := m.Chunk == 0 && s.cert.State.IsZero() && x.canRebuildState(&x.certs.lastStateCert, s.cert.Applied)
	if s.snapshot == nil || s.cert.Applied < m.Slot || superseded {
		c, ok := x.stateCertForReader(m.Slot)
		if !ok || s.snapshot != nil && now.Sub(s.lastFetchAt) < x.opt.TransferTimeout/2 ||
			now.Sub(x.lastSnapshotAt) < minTimeoutsBetweenSnapshots*x.opt.TransferTimeout {
			return // the reader will retry, here or at another replica
		}
		x.lastSnapshotAt = now
		snapshot, err := x.exec.SnapshotTo(x.env, c.Applied)
		if err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: c.Applied, Note: err.Error()})
			return
		}
		s.snapshot.Release()
		*s = readerSnapshot{cert: c, snapshot: snapshot}
	}
	offer := budget.Snapshot[*State]{
		Slot: s.cert.Applied, Digest: s.cert.stateDigest(), State: s.snapshot,
		SendProof: func() { x.env.Send(from, &Block{Certificate: s.cert}) },
	}
	if allowed, _ := offer.Serve(x.budget, &x.transfer, from, m.Chunk); allowed {
		s.lastFetchAt = now
	}
}

// stateCertForReader returns the certificate of a state that is at or above position and that this replica can rebuild.
// It prefers a certificate with a checkpoint digest, which readers of earlier releases require. On an idle ledger, the
// last such certificate may be older than all retained blocks, so that a reader could not continue from it. The latest
// usable certificate is then returned instead; its Root proves the application's state.
func (x *notary) stateCertForReader(position uint64) (Certificate, bool) {
	if x.canRebuildState(&x.certs.lastStateCert, position) {
		return x.certs.lastStateCert, true
	}
	for _, c := range slices.Backward(x.certs.retainedCerts) {
		if x.canRebuildState(&c, position) {
			return c, true
		}
	}
	return Certificate{}, false
}

func (x *notary) canRebuildState(c *Certificate, position uint64) bool {
	return c.Applied >= max(position, 1) && c.Applied <= x.finalizedRequestCount() && x.exec.canRewindTo(c.Applied)
}

// stateDigest returns the digest that identifies a certified state in a transfer to a reader.
func (c *Certificate) stateDigest() protocols.Digest { return cmp.Or(c.State, c.Root) }

// expire releases the snapshot once readers have stopped requesting it.
func (s *readerSnapshot) expire(now protocols.Time, x *notary) {
	if s.snapshot != nil && now.Sub(s.lastFetchAt) > timeoutsToKeepSnapshot*x.opt.TransferTimeout {
		s.snapshot.Release()
		*s = readerSnapshot{}
	}
}

// maxUndoRecordsForReaders returns how many requests below a stable checkpoint may keep their undo records. The replica
// needs these records to roll back to the last certified state and serve it to readers of an idle ledger. The limit
// covers the interval between two state certificates, plus two blocks in case votes arrive late.
func (x *notary) maxUndoRecordsForReaders() uint64 {
	return min(max((stateCertInterval+2)*x.opt.Block, 1<<11), 1<<15)
}

// releasableIndex returns the position up to which undo records can be freed when the checkpoint at index is stable.
func (x *notary) releasableIndex(index uint64) uint64 {
	if whole := x.certs.lastStateCert.Applied; len(x.cfg.Readers) > 0 && whole > 0 && whole < index &&
		index-whole <= x.maxUndoRecordsForReaders() && x.exec.undoBundleBytes(whole, index) <= maxRetainedBundleBytes {
		return whole
	}
	if open := index % max(x.opt.Block, 1); len(x.cfg.Readers) > 0 && open <= x.maxUndoRecordsForReaders() {
		return index - open // the end of the last block
	}
	return index
}
