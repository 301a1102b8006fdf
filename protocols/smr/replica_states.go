// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// onFetchState handles FETCH-STATE: it sends the oldest usable state that it has, within the budget of the peer.
func (x *Replica) onFetchState(from protocols.NodeID, m *FetchState) {
	least, chunk := m.Slot, m.Chunk&^withBatches
	if x.points.Hit(&pointServeLater) {
		return
	}
	if chunk != m.Chunk {
		s := spanOf(m.Slot)
		if (chunk > 0 || !x.points.Hit(&pointWholeState)) && x.sendBatches(from, chunk, s) {
			return
		}
		if least = s.after + 1; chunk > 0 { // they are gone
			chunk = 0
		}
	}
	c := x.stateFrom(least)
	if c.snapshot == nil || !x.budget.AllowState(from, c.slot, chunk, c.snapshot.Size()) {
		return
	}
	x.transfer.asked, x.transfer.askedAt = c.slot, x.env.Now()
	if err := x.transfer.SendState(from, chunk, c.slot, c.digest, c.snapshot); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.slot, Note: fmt.Sprintf("the state at slot %d cannot be read: %v", c.slot, err)})
	}
}

// makeEvery is the least time between two snapshots that are made because somebody
// asks, in TransferTimeouts: the replica executes again what came after them.
const makeEvery = 5

// stateFrom returns the oldest state at or above a slot with its snapshot, or without one if there
// is none. A missing snapshot is made, but not more often than makeEvery allows. States that are
// not stable yet are served, too: after a view change other replicas may need one, and can vouch
// for it, before 2f+1 have it.
func (x *Replica) stateFrom(slot uint64) checkpoint {
	t := &x.transfer
	if t.older.snapshot != nil && t.older.slot >= slot && (x.opt.Recent == 0 || x.recent.covers(t.older.slot)) {
		return t.older
	}
	if t.slot >= slot {
		return checkpoint{slot: t.slot, digest: t.digest, snapshot: t.snapshot}
	}
	if x.stable.known && x.stable.slot >= slot {
		if snapshot := x.snapshotAt(x.stable); snapshot != nil {
			t.serve(x.stable.slot, x.stable.digest, snapshot)
			return checkpoint{slot: t.slot, digest: t.digest, snapshot: snapshot}
		}
		return checkpoint{}
	}
	i := slices.IndexFunc(x.checkpoints, func(c checkpoint) bool { return c.slot >= slot })
	if i < 0 {
		return checkpoint{}
	}
	if c := &x.checkpoints[i]; c.snapshot == nil {
		if c.snapshot = x.snapshotAt(*c); c.snapshot != nil {
			for j := range x.checkpoints {
				if other := &x.checkpoints[j]; j != i && !other.due {
					other.snapshot.Release()
					other.snapshot = nil
				}
			}
		}
	}
	return x.checkpoints[i]
}

func (x *Replica) snapshotAt(c checkpoint) *State {
	now := x.env.Now()
	if now.Sub(x.made) < makeEvery*x.opt.TransferTimeout {
		return nil
	}
	x.made = now
	snapshot, err := x.exec.SnapshotTo(x.env, c.index)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: c.slot, Note: err.Error()})
	}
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
	batches := x.transfer.span.to > 0
	var err error
	if batches {
		err = x.catchUp(snapshot, slot, digest)
		snapshot.Release()
	} else if err = x.exec.RestoreFrom(snapshot, digest); err != nil {
		snapshot.Release()
	}
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Seq: slot, Note: err.Error()})
		if batches {
			x.astray++
		}
		x.transfer.Next()
		return
	}
	x.astray = 0
	x.transfer.Done()
	if x.lacksState() {
		x.changes.Missing = nil
	}
	clear(x.queue)
	x.queue, x.head = x.queue[:0], 0
	clear(x.ordered)
	clear(x.checks)
	clear(x.checkIDs)
	for _, c := range x.checkpoints {
		c.snapshot.Release()
	}
	x.checkpoints = x.checkpoints[:0]
	x.slot = slot
	c := checkpoint{slot: slot, digest: digest, index: x.exec.Executed(), work: x.work, known: true}
	x.env.Emit(protocols.Event{Kind: protocols.EventTransfer, Seq: slot, Index: x.exec.Executed(), Peer: from, Digest: digest})
	x.emitRoot(slot)
	if x.settle(c); !batches {
		x.recent.begin(slot)
		c.snapshot = snapshot
		x.adopt(c)
	}
	x.orderer.Jump(slot, digest)
}

// emitRoot tells observers the root of a state that was transferred: it must equal that of the
// replicas that executed the requests.
func (x *Replica) emitRoot(slot uint64) {
	_, root := x.exec.Digest()
	x.env.Emit(protocols.Event{Kind: protocols.EventFinal, Seq: slot, Index: x.exec.Executed(), Digest: root, Root: true})
}
