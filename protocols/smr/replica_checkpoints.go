// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// checkpoint describes the replicated state at a slot.
type checkpoint struct {
	slot          uint64
	digest        protocols.Digest
	executedCount uint64 // number of executed requests
	logLength     uint64 // value of checkpointState.logLength at this slot
	// reached is true if this replica has been in this state. Only then are executedCount and logLength valid.
	reached           bool
	snapshot          *State // nil unless the state is to be persisted or a peer requested it
	persistWhenStable bool   // make the snapshot durable once the checkpoint is stable
}

// checkpointState tracks a replica's checkpoints and decides which of them become durable.
//
// Invariant: the unstable checkpoints are in slot order and above the stable one. At most two of them have a snapshot:
// one to be persisted, and one that a peer requested.
type checkpointState struct {
	unstable []checkpoint
	stable   checkpoint // the last stable checkpoint, which this replica may not have reached yet

	logLength      uint64 // logWeight of the requests ordered in this incarnation; a null batch counts as one
	savedLogLength uint64 // value of logLength at the last durable snapshot
	savedSlot      uint64 // slot of the last durable state
	bundleWeight   uint64 // logWeight above 1 per request, since the last checkpoint
}

// dropUnstable discards the unstable checkpoints and releases their snapshots.
func (s *checkpointState) dropUnstable() {
	for _, c := range s.unstable {
		c.snapshot.Release()
	}
	s.unstable = nil
}

func (x *Replica) takeCheckpoint(slot uint64) {
	due := x.snapshotDue()
	x.checkpoints.bundleWeight = 0
	digest, root := x.exec.Digest()
	if err := divergence.CheckReplay(x.cfg.Journal, x.exec.Executed(), digest); err != nil {
		x.unfit = true
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: slot, Note: err.Error()})
		return
	}
	x.recentBatches.setDigest(slot, digest)
	c := checkpoint{
		slot: slot, digest: digest, executedCount: x.exec.Executed(), logLength: x.checkpoints.logLength, reached: true,
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: slot, Index: c.executedCount, Digest: root, Root: true})
	if slot <= x.checkpoints.stable.slot { // already stable: the peers were faster, or the log is being replayed
		if slot == x.checkpoints.stable.slot && digest == x.checkpoints.stable.digest {
			x.markStable(c)
		}
		return
	}
	if (due || x.failpoints.Hit(&pointSnapshotEarly)) && x.exec.compaction.state == nil &&
		!slices.ContainsFunc(x.checkpoints.unstable, func(c checkpoint) bool { return c.persistWhenStable }) {
		var err error
		if c.snapshot, err = x.exec.snapshot(x.env); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: err.Error()})
		}
		c.persistWhenStable = err == nil
	}
	x.checkpoints.unstable = append(x.checkpoints.unstable, c)
	x.orderer.Checkpoint(slot, digest)
}

// Stable implements Shell.
func (x *Replica) Stable(slot uint64, digest protocols.Digest) bool {
	if x.checkpoints.stable.reached && slot <= x.checkpoints.stable.slot {
		// A state transfer has already passed this slot.
		return slot <= x.checkpoints.savedSlot
	}
	x.checkpoints.stable = checkpoint{slot: slot, digest: digest}
	durable := false
	keep := x.checkpoints.unstable[:0]
	for _, c := range x.checkpoints.unstable {
		if c.slot == slot && c.digest == digest {
			x.markStable(c)
			switch {
			case c.persistWhenStable:
				x.exec.compaction.begin(c.snapshot, c.executedCount)
			case c.snapshot != nil:
				x.transfer.setServedSnapshot(slot, digest, c.snapshot)
			}
			durable = x.persistIfWritten()
		} else if c.slot <= slot {
			c.snapshot.Release()
		}
		if c.slot > slot {
			keep = append(keep, c)
		}
	}
	clear(x.checkpoints.unstable[len(keep):])
	x.checkpoints.unstable = keep
	// Discard the signature checks of batches that a view change replaced.
	for d, c := range x.checks.byDigest {
		if c.slot <= slot && !c.pending {
			delete(x.checks.byDigest, d)
		}
	}
	return durable
}

// Save implements Shell.
func (x *Replica) Save(slot uint64) bool {
	if slot > x.checkpoints.savedSlot && x.checkpoints.stable.reached && x.checkpoints.stable.slot == slot {
		x.persistStable()
	}
	return slot <= x.checkpoints.savedSlot
}

// markStable records a stable checkpoint that this replica has reached, and frees the undo records up to it.
func (x *Replica) markStable(c checkpoint) {
	x.checkpoints.stable = checkpoint{
		slot: c.slot, digest: c.digest, executedCount: c.executedCount, logLength: c.logLength, reached: true,
	}
	if x.cfg.Journal != nil {
		x.cfg.Journal.RecordCheckpoint(c.executedCount, c.digest)
	}
	x.releaseUndoAndSnapshots(c.executedCount)
}

// snapshotDue reports whether the log has grown enough to be replaced by a snapshot.
func (x *Replica) snapshotDue() bool {
	s := &x.checkpoints
	return x.exec.snapshotDue(wrapper.ProjectedWeight(s.logLength-s.savedLogLength, s.bundleWeight), x.opt.SnapshotEvery)
}

// persistStable makes the stable state durable, or starts writing it in the background.
func (x *Replica) persistStable() {
	if x.exec.compaction.state == nil {
		x.exec.compaction.begin(x.snapshotAt(x.checkpoints.stable), x.checkpoints.stable.executedCount)
	}
	x.persistIfWritten()
}

// persistIfWritten makes the stable state durable if a snapshot has been written for the log, and reports whether it did.
func (x *Replica) persistIfWritten() bool {
	var err error
	c := x.checkpoints.stable
	if c.snapshot, err = x.exec.finishSnapshot(c.executedCount, c.digest); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.slot, Note: err.Error()})
	}
	if c.snapshot != nil {
		x.persistSnapshot(c)
	}
	return c.snapshot != nil
}

// persistSnapshot makes a stable state durable and offers it to peers.
func (x *Replica) persistSnapshot(c checkpoint) {
	x.checkpoints.savedLogLength, x.checkpoints.savedSlot = c.logLength, c.slot
	blocks := newestBlocks(x.blocksUpTo(c.executedCount, x.routing.enabled))
	x.env.Compact(stateRecordOf(c, blocks))
	x.exec.compacted(c.executedCount)
	x.offerSnapshot(c)
}

// transfersLoggedStates reports whether replicas exchange extended snapshots. A crash-tolerant protocol such as Raft
// announces only its durable state, and its peers can be trusted with requests that are executed before verification.
func (x *Replica) transfersLoggedStates() bool { return x.opt.Trusting && x.opt.Recent == 0 }

// offerSnapshot takes ownership of a logged snapshot, and serves it if peers can use it.
func (x *Replica) offerSnapshot(c checkpoint) {
	x.recentBatches.adaptToSnapshotSize(c.snapshot)
	if !c.snapshot.extended || x.transfersLoggedStates() {
		x.transfer.setServedSnapshot(c.slot, c.digest, c.snapshot)
		return
	}
	c.snapshot.Release()
	if x.env.Now().Sub(x.transfer.servedSnapshots.lastFetchAt) > transferRetentionTime {
		x.transfer.setServedSnapshot(0, protocols.Digest{}, nil)
	}
}
