// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// fetchBatches requests the missing batches from all replicas.
func (x *Replica) fetchBatches() {
	if d := x.missingBatches(); len(d) > 0 {
		x.multicast(x.cfg.Replicas, &Fetch{Digests: d})
	}
}

// maxFetchedBytes bounds the total size of the operations in one answer to FETCH.
const maxFetchedBytes = 4 << 20

// onFetch handles FETCH.
func (x *Replica) onFetch(from protocols.NodeID, m *Fetch) {
	out, size := &Fetched{}, 0
	for _, d := range m.Digests {
		batch := x.log.requests(d)
		if c := x.viewChange; c != nil && batch == nil {
			batch = c.attachedBatches[d]
		}
		b := Batch{Requests: x.committedForm(batch)}
		if batch != nil && size < maxFetchedBytes && len(out.Batches) < MaxBatch &&
			x.budget.Allow(from, budget.Of(TagFetched, d), b.Msgsize()) {
			out.Batches = append(out.Batches, b)
			for i := range batch {
				size += len(batch[i].Op)
			}
		}
	}
	if len(out.Batches) > 0 {
		x.send(from, out)
	}
}

// onFetched handles FETCHED. It stores only batches whose digests are in the selection or the log.
func (x *Replica) onFetched(m *Fetched) {
	stored := false
	for i := range m.Batches {
		d, ok := x.checkedBatchDigest(m.Batches[i].Requests)
		if !ok || x.log.hasBatch(d) {
			continue
		}
		if seq := x.lastSlotNeedingBatch(d); seq > 0 {
			x.storeBatch(d, x.committedForm(m.Batches[i].Requests), seq)
			stored = true
		}
	}
	if stored {
		x.catchUp.progressCount++
		x.tryAdoptNewView()
		x.commitAndExecute()
		x.continueDiskRecovery(false)
	}
}

// lastSlotNeedingBatch returns the highest slot that refers to a batch, or 0 if there is none.
func (x *Replica) lastSlotNeedingBatch(d protocols.Digest) uint64 {
	if c := x.viewChange; c != nil && c.selection != nil && x.phase == changingView {
		for i := len(c.selection.batchDigests) - 1; i >= 0; i-- {
			if c.selection.batchDigests[i] == d {
				return c.selection.checkpoint.Seq + uint64(i) + 1
			}
		}
	}
	for i := len(x.log.slots) - 1; i >= 0; i-- {
		if s := x.log.slots[i]; s.entry != nil && s.entry.Digest == d || s.proposed && s.digest == d {
			return s.seq
		}
	}
	return 0
}
