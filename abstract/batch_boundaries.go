// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// This file records batch boundaries in histories; see "Blocks" in doc.go.

// continuesBatch reports whether the entry belongs to the same batch as the preceding entry. e may be nil.
func (e *Entry) continuesBatch() bool { return e != nil && (^e.Client).IsClient() }

// client returns the request's client.
func (e *Entry) client() protocols.NodeID {
	if e.continuesBatch() {
		return ^e.Client
	}
	return e.Client
}

// splitsBatch reports whether a position, which is at least start(), is between two requests of one batch.
func (l *localHistory) splitsBatch(position uint64) bool {
	return position < l.len() && l.items[position-l.start()].continuesBatch()
}

// mayExtendBatch reports whether a batch of the current instance may continue after a position.
func (x *Replica) mayExtendBatch(position uint64) bool {
	return x.opt.recordsBatches && x.kindOf(x.current.number).SharesBatches && position%x.opt.checkpointInterval != 0
}

// continuesOrderedBatch reports whether the fresh request at a position of the total order joins the batch of the last
// executed request. Otherwise it logs that batch, so that each batch is one record and survives a crash whole or not at
// all.
//
// The result is the same at all correct replicas. The inner protocol delivers each of its batches within one handler,
// and between two consecutive fresh requests only a checkpoint or a full buffer causes a call of flushOrdered.
func (x *Replica) continuesOrderedBatch(number uint64) bool {
	if !x.opt.recordsBatches {
		return false
	}
	if len(x.backup.unloggedBatch.requests) > 0 && x.backup.loggedPosition == number-1 &&
		x.mayExtendBatch(x.history.len()) && x.adaptiveBackup.ContinuesBatch(number) {
		return true
	}
	x.flushOrdered()
	return false
}

// reopenLastBatch reopens the last block of the local history, whose batch an init history shortens or extends.
func (x *Replica) reopenLastBatch() {
	start := x.history.len()
	for start > x.history.start() {
		start--
		if !x.history.splitsBatch(start) {
			break
		}
	}
	_, index := x.history.digestAndCountAt(start)
	x.notary.ReopenBatch(index)
}

// stopIfBlocksNeedBatches stops an instance without batches that many clients use at once. Clients in one process can
// keep their order at any load, so they may never make Quorum abort.
func (x *Replica) stopIfBlocksNeedBatches() {
	if x.opt.recordsBatches && !x.Stopped() && !x.kindOf(x.current.number).SharesBatches && x.notary.NeedsBatches() {
		x.Stop(Panicked)
	}
}
