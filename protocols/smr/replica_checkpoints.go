// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// checkpoint is a state of this replica that others can agree with.
type checkpoint struct {
	slot     uint64
	digest   protocols.Digest
	index    uint64 // requests executed
	work     uint64 // Replica.work
	known    bool   // this replica has been there
	snapshot *State // taken because a durable one was due or somebody asked, or nil
	due      bool   // to be made durable when it is stable
}

func (x *Replica) takeCheckpoint(slot uint64) {
	digest, root := x.exec.Digest()
	x.recent.mark(slot, digest)
	c := checkpoint{slot: slot, digest: digest, index: x.exec.Executed(), work: x.work, known: true}
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: slot, Index: c.index, Digest: root, Root: true})
	if slot <= x.stable.slot { // others were faster, or a log is being replayed
		if slot == x.stable.slot && digest == x.stable.digest {
			x.settle(c)
		}
		return
	}
	if (c.work-x.saved >= x.opt.SnapshotEvery || x.points.Hit(&pointSnapshotEarly)) && !slices.ContainsFunc(x.checkpoints, func(c checkpoint) bool { return c.due }) {
		var err error
		if c.snapshot, err = x.exec.snapshot(x.env); err != nil {
			x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: err.Error()})
		}
		c.due = err == nil
	}
	x.checkpoints = append(x.checkpoints, c)
	x.orderer.Checkpoint(slot, digest)
}

// Stable implements Shell.
func (x *Replica) Stable(slot uint64, digest protocols.Digest) bool {
	if x.stable.known && slot <= x.stable.slot { // by transfer the state got ahead
		return slot <= x.savedSlot
	}
	x.stable = checkpoint{slot: slot, digest: digest}
	durable := false
	keep := x.checkpoints[:0]
	for _, c := range x.checkpoints {
		if c.slot == slot && c.digest == digest {
			x.settle(c)
			switch {
			case c.due:
				x.adopt(c)
				durable = true
			case c.snapshot != nil:
				x.transfer.serve(slot, digest, c.snapshot)
			}
		} else if c.slot <= slot {
			c.snapshot.Release()
		}
		if c.slot > slot {
			keep = append(keep, c)
		}
	}
	clear(x.checkpoints[len(keep):])
	x.checkpoints = keep
	// Checks of batches that a view change replaced are not needed any more.
	for d, c := range x.checks {
		if c.slot <= slot && !c.pending {
			delete(x.checks, d)
		}
	}
	return durable
}

// Save implements Shell.
func (x *Replica) Save(slot uint64) bool {
	if slot > x.savedSlot && x.stable.known && x.stable.slot == slot {
		c := x.stable
		if c.snapshot = x.snapshotAt(c); c.snapshot != nil {
			x.adopt(c)
		}
	}
	return slot <= x.savedSlot
}

// settle notes that the stable checkpoint is a state this replica has been in:
// nothing at or below it will be taken back.
func (x *Replica) settle(c checkpoint) {
	x.stable = checkpoint{slot: c.slot, digest: c.digest, index: c.index, work: c.work, known: true}
	x.release(c.index)
}

// adopt makes a stable state durable, and serves it.
func (x *Replica) adopt(c checkpoint) {
	x.saved, x.savedSlot = c.work, c.slot
	x.transfer.serve(c.slot, c.digest, c.snapshot)
	x.recent.fit(c.snapshot)
	blocks := x.blocksUpTo(c.index, false)
	x.env.Compact(recordOf(c, blocks))
}
