// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// pinned is a state that another replica is fetching, with the requests after it. It outlives the pruning of the local
// history, because a transfer may take longer than many checkpoints. There is at most one for each replica.
type pinned struct {
	Mark
	snapshot *smr.State
	items    []item
}

// keep copies the requests after the pinned state from the local history.
func (p *pinned) keep(lh *local) { p.items = slices.Clone(lh.items[p.Position-lh.start():]) }

// pin returns the state at a position and keeps it for a replica. It returns nil if that state is not available.
func (x *Replica) pin(to protocols.NodeID, position uint64) *pinned {
	at := x.lh.markAt(position)
	var p *pinned
	for _, other := range x.pins {
		if other != nil && other.Position == position && (at == nil || at.Mark == other.Mark) {
			p = other
		}
	}
	if p == nil {
		// Making a snapshot is charged too, or a peer could have one made for each question by alternating between marks.
		if at == nil || !at.known || x.blank() ||
			x.pinnedSize > 0 && !x.budget.Allow(to, budget.Item{Tag: smr.TagFetchState, A: position}, x.pinnedSize) {
			return nil
		}
		snapshot, err := x.exec.SnapshotTo(x.env, at.index)
		if err != nil { // released: there is a later instance, and its state is of use
			return nil
		}
		p, x.pinnedSize = &pinned{Mark: at.Mark, snapshot: snapshot}, int(snapshot.Size())
		p.keep(&x.lh)
	}
	if x.pins[to] != p {
		x.unpin(to)
		x.pins[to] = p
	}
	return p
}

// unpin releases the state that is kept for a replica.
func (x *Replica) unpin(of protocols.NodeID) {
	p := x.pins[of]
	if x.pins[of] = nil; p != nil && !slices.Contains(x.pins, p) {
		p.snapshot.Release()
	}
}

// onFetchState handles FETCH-STATE: the state at one mark.
func (x *Replica) onFetchState(from protocols.NodeID, m *smr.FetchState) {
	p := x.pin(from, m.Slot)
	if p == nil || !x.budget.AllowState(from, p.Position, m.Chunk, p.snapshot.Size()) {
		return
	}
	if err := x.transfer.SendState(from, m.Chunk, p.Position, p.State, p.snapshot); err != nil {
		x.refuse(protocols.Nobody, err)
	}
}
