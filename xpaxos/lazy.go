// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// valid reports whether the entry's signers are the primary and all followers of its view. It does not verify
// signatures.
func (e *Entry) valid(g *Groups) bool {
	x := g.At(e.View)
	return len(e.Signers) == len(x.Members) && e.Signers[0] == x.Primary && slices.Equal(e.Signers[1:], x.Followers)
}

// onLazy handles commit log entries that arrive by lazy replication or in answer to STATUS.
func (x *Replica) onLazy(from protocols.NodeID, m *Lazy) {
	for i := range m.Entries {
		if !m.Entries[i].valid(&x.groups) {
			return
		}
	}
	for i := range m.Batches {
		if i >= len(m.Entries) {
			break
		}
		e, batch := &m.Entries[i], x.committedForm(m.Batches[i].Requests)
		early := e.Seq > x.highWatermark()
		if e.Seq <= x.log.stable.Seq || early && x.active() {
			continue
		}
		switch d, ok := x.checkedBatchDigest(batch); {
		case !ok || d != e.Digest:
		case early:
			x.lazyBuffer.addEntry(bufferedEntry{*e, batch, from})
		default:
			x.storeBatch(d, batch, e.Seq)
		}
	}
	for i := range m.Entries {
		x.storePeerEntry(from, &m.Entries[i])
	}
	x.commitAndExecute()
}

// storePeerEntry stores an entry at a passive replica, unless its slot already has an entry of the same or a later
// view.
func (x *Replica) storePeerEntry(from protocols.NodeID, e *Entry) {
	if e.View > x.view {
		x.sendStatus(from)
	}
	if e.Seq <= x.log.stable.Seq || e.Seq > x.highWatermark() || x.active() {
		return
	}
	s := x.log.extendTo(e.Seq)
	if s.entry != nil && s.entry.View >= e.View {
		return
	}
	x.setEntry(s, e)
	if s.executed && s.executedDigest != e.Digest {
		x.rollback(e.Seq - 1)
	}
	x.logPeerEntry(s)
	if e.Seq == x.log.lastExecuted+1 { // entries after a gap cannot be executed, so they are not progress
		x.catchUp.progressCount++
	}
}

// logPeerEntry logs an entry from another replica, with its batch if available. It does not wait for a sync, because no
// signed message depends on the record.
func (x *Replica) logPeerEntry(s *slot) {
	if x.opt.logEnabled && !x.wal.replaying {
		x.env.LogLazily(&CommittedRecord{Entry: *s.entry, Batches: x.log.batchList(s.entry.Digest)})
	}
}

// executePeerEntries executes the commit log at a passive replica. It stops at an entry that follows entries of an
// older view, because the newer view has committed those slots again, possibly with different batches. It then lowers
// log.lastCommitted, so that the next STATUS requests those slots again.
func (x *Replica) executePeerEntries() {
	for {
		s := x.log.slotAt(x.log.lastExecuted + 1)
		if s == nil || s.entry == nil {
			break
		}
		confirmed := x.log.lastExecuted
		for p := x.log.slotAt(confirmed); p != nil && (p.entry == nil || p.entry.View < s.entry.View); {
			confirmed--
			p = x.log.slotAt(confirmed)
		}
		if confirmed < x.log.lastExecuted {
			x.log.lastCommitted = confirmed
			return
		}
		if s.batchUnlogged && x.log.hasBatch(s.entry.Digest) { // log the batch before any checkpoint that depends on it
			s.batchUnlogged = false
			x.logPeerEntry(s)
		}
		if !x.execute(s, s.entry.Digest) {
			break
		}
		for _, r := range x.log.requests(s.entry.Digest) {
			x.onRequestServed(r.Key())
		}
		if s.entry.View == x.view { // the current view makes progress
			x.views.changesSinceCommit = 0
		}
		if s.seq > x.log.stable.Seq {
			x.emitCommit(s)
		}
	}
	x.log.lastCommitted = x.log.lastExecuted
}
