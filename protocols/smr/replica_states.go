// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// onFetchState handles FETCH-STATE: it sends the oldest usable state that it has, within the budget of the peer.
func (x *Replica) onFetchState(from protocols.NodeID, m *FetchState) {
	least, chunk := m.Slot, m.Chunk&^flagWithBatches
	if x.failpoints.Hit(&pointIgnoreFetchState) {
		return
	}
	if chunk != m.Chunk {
		s := decodeSlotRange(m.Slot)
		if (chunk > 0 || !x.failpoints.Hit(&pointForceFullSnapshot)) && x.sendBatches(from, chunk, s) {
			return
		}
		least = s.after + 1
		if chunk > 0 { // the batches were pruned mid-transfer, so start a snapshot
			chunk = 0
		}
	}
	c := x.oldestCheckpointFrom(least)
	if c.snapshot == nil {
		return
	}
	offer, now := budget.Snapshot[*State]{Slot: c.slot, Digest: c.digest, State: c.snapshot}, x.env.Now()
	if allowed, _ := offer.Serve(x.budget, &x.transfer, from, chunk); allowed {
		x.transfer.servedSnapshots.lastFetchSlot, x.transfer.servedSnapshots.lastFetchAt = c.slot, now
	}
}

// minTimeoutsBetweenSnapshots is the minimum time between two snapshots taken on request, in multiples of
// TransferTimeout. They are expensive, because the replica rolls back and re-executes all later requests.
const minTimeoutsBetweenSnapshots = 5

// oldestCheckpointFrom returns the oldest available state at or above slot. Its snapshot is nil if there is none. A
// missing snapshot is taken on demand, subject to minTimeoutsBetweenSnapshots. Unstable checkpoints are also served:
// after a view change, a peer may need and be able to verify one before 2f+1 replicas have reached it.
func (x *Replica) oldestCheckpointFrom(slot uint64) checkpoint {
	t := &x.transfer
	if t.servedSnapshots.previousCheckpoint.snapshot != nil && t.servedSnapshots.previousCheckpoint.slot >= slot &&
		(x.opt.Recent == 0 || x.recentBatches.hasAllAfter(t.servedSnapshots.previousCheckpoint.slot)) {
		return t.servedSnapshots.previousCheckpoint
	}
	if t.servedSnapshots.snapshot != nil && t.servedSnapshots.slot >= slot {
		return checkpoint{slot: t.servedSnapshots.slot, digest: t.servedSnapshots.digest, snapshot: t.servedSnapshots.snapshot}
	}
	if x.checkpoints.stable.reached && x.checkpoints.stable.slot >= slot {
		if snapshot := x.snapshotAt(x.checkpoints.stable); snapshot != nil {
			t.setServedSnapshot(x.checkpoints.stable.slot, x.checkpoints.stable.digest, snapshot)
			return checkpoint{slot: t.servedSnapshots.slot, digest: t.servedSnapshots.digest, snapshot: snapshot}
		}
		return checkpoint{}
	}
	i := slices.IndexFunc(x.checkpoints.unstable, func(c checkpoint) bool { return c.slot >= slot })
	if i < 0 {
		return checkpoint{}
	}
	if c := &x.checkpoints.unstable[i]; c.snapshot == nil {
		if c.snapshot = x.snapshotAt(*c); c.snapshot != nil {
			for j := range x.checkpoints.unstable {
				if other := &x.checkpoints.unstable[j]; j != i && !other.persistWhenStable {
					other.snapshot.Release()
					other.snapshot = nil
				}
			}
		}
	}
	return x.checkpoints.unstable[i]
}

func (x *Replica) snapshotAt(c checkpoint) *State {
	now := x.env.Now()
	if now.Sub(x.lastSnapshotAt) < minTimeoutsBetweenSnapshots*x.opt.TransferTimeout {
		return nil
	}
	x.lastSnapshotAt = now
	snapshot, err := x.exec.SnapshotTo(x.env, c.executedCount)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.slot, Note: err.Error()})
	}
	x.recentBatches.adaptToSnapshotSize(snapshot)
	return snapshot
}

// Behind implements Shell.
func (x *Replica) Behind(slot uint64, digest protocols.Digest, holders []int) {
	others := holders[:0:0]
	for _, h := range holders {
		if protocols.NodeID(h) != x.env.Self() {
			others = append(others, h)
		}
	}
	x.transfer.Fetch(slot, digest, others)
}

func (x *Replica) onState(from protocols.NodeID, m *StateChunk) {
	slot, digest, snapshot := x.transfer.OnState(from, m)
	if snapshot == nil {
		return
	}
	if slot < x.orderer.Least() {
		snapshot.Release()
		x.transfer.Done()
		return
	}
	batches := x.transfer.batches.slots.to > 0
	snapshot.logged = x.transfersLoggedStates()
	var err error
	if batches {
		err = x.applyFetchedBatches(snapshot, slot, digest)
		snapshot.Release()
	} else if err = x.exec.restoreLogged(snapshot, digest); err != nil {
		snapshot.Release()
	}
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Seq: slot, Note: err.Error()})
		if batches {
			x.catchUp.failedSourceCount++
		}
		x.transfer.Next()
		return
	}
	x.catchUp.failedSourceCount = 0
	x.transfer.Done()
	if x.lacksState() {
		x.reconfig.Missing = nil
	}
	x.queue.reset()
	clear(x.checks.byDigest)
	clear(x.checks.byID)
	x.checkpoints.dropUnstable()
	x.lastDeliveredSlot = slot
	c := checkpoint{
		slot: slot, digest: digest, executedCount: x.exec.Executed(), logLength: x.checkpoints.logLength, reached: true,
	}
	x.env.Emit(protocols.Event{
		Kind: protocols.EventTransfer, Seq: slot, Index: x.exec.Executed(), Peer: from, Digest: digest,
	})
	x.emitRoot(slot)
	x.markStable(c)
	if !batches {
		x.recentBatches.reset(slot)
		c.snapshot = snapshot
		x.persistSnapshot(c)
	} else if x.snapshotDue() {
		x.persistStable()
	}
	x.orderer.Jump(slot, digest)
}

// emitRoot reports the root of a restored state to the observers, which compare it with the replicas that executed the
// requests.
func (x *Replica) emitRoot(slot uint64) {
	_, root := x.exec.Digest()
	x.env.Emit(protocols.Event{
		Kind: protocols.EventFinal, Seq: slot, Index: x.exec.Executed(), Digest: root, Root: true,
	})
}
