// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// pinnedState is a state that another replica is fetching, with the requests after it. It outlives the pruning of the
// local history, because a transfer may take longer than many checkpoints. There is at most one for each replica.
type pinnedState struct {
	Mark
	snapshot *smr.State
	items    []historyItem
}

// copySuffix copies the requests after the pinned state from the local history.
func (p *pinnedState) copySuffix(lh *localHistory) {
	p.items = slices.Clone(lh.items[p.Position-lh.start():])
}

// pinState returns the state at a position and keeps it for a replica. It returns nil if that state is not available.
func (x *Replica) pinState(to protocols.NodeID, position uint64) *pinnedState {
	at := x.history.checkpointAt(position)
	var p *pinnedState
	for _, other := range x.pinnedStates {
		if other != nil && other.Position == position && (at == nil || at.Mark == other.Mark) {
			p = other
		}
	}
	if p == nil {
		// Taking a snapshot is charged to the requesting peer's budget. Otherwise the peer could force a new snapshot
		// with every request, by alternating between two checkpoints.
		if at == nil || !at.hasState || x.epoch.awaitsInitialState() ||
			x.lastSnapshotBytes > 0 && !x.budget.Allow(to, budget.Item{Tag: smr.TagFetchState, A: position},
				x.lastSnapshotBytes) {
			return nil
		}
		snapshot, err := x.exec.SnapshotTo(x.env, at.executedCount)
		if err != nil { // the state has been released; the peer needs the state of a later instance
			return nil
		}
		p, x.lastSnapshotBytes = &pinnedState{Mark: at.Mark, snapshot: snapshot}, int(snapshot.Size())
		p.copySuffix(&x.history)
	}
	if x.pinnedStates[to] != p {
		x.unpinState(to)
		x.pinnedStates[to] = p
	}
	return p
}

// unpinState releases the state that is kept for a replica.
func (x *Replica) unpinState(of protocols.NodeID) {
	p := x.pinnedStates[of]
	x.pinnedStates[of] = nil
	if p != nil && !slices.Contains(x.pinnedStates, p) {
		p.snapshot.Release()
	}
}

// onFetchState handles FETCH-STATE by sending part of the snapshot at the requested checkpoint.
func (x *Replica) onFetchState(from protocols.NodeID, m *smr.FetchState) {
	if p := x.pinState(from, m.Slot); p != nil {
		offer := budget.Snapshot[*smr.State]{Slot: p.Position, Digest: p.State, State: p.snapshot}
		_, _ = offer.Serve(x.budget, x.transfer, from, m.Chunk) // a peer that gets no answer asks another replica
	}
}
