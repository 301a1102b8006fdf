// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math"
	"slices"
	"sort"
)

// workingCopy is a State that moves between history nodes by rollback and replay. One copy serves all replicas while
// they agree. Another copy is added once switching between divergent histories has cost more than copying the state.
type workingCopy struct {
	*State
	// path identifies the states from the released version to the current version.
	path []stateID
	// rolledBackTxs measures wasted work. It rises by one for each rolled-back transaction, and falls by one for each
	// newly executed transaction.
	rolledBackTxs  int
	lastUsedAtOp   uint64         // sharedExecution.executedOps at the last use
	currentSegment historySegment // currentSegment.start is a state version
}

// rowCopiesPerOperation is roughly how many rows can be copied in the time of one operation.
const rowCopiesPerOperation = 16

// journalLength is the number of versions that a working copy retains when it releases older ones.
func (x *sharedExecution) journalLength() int { return len(x.recentNodes) / 4 }

// canRollBackTo reports whether the working copy is in the state with this id, or can roll back to that state.
func (w *workingCopy) canRollBackTo(id stateID) bool {
	return w.releasedVersion <= id.version && id.version <= w.version && w.path[id.version-w.releasedVersion] == id
}

// push records that the working copy has advanced to node n. It also releases old versions, to bound the size of the
// undo journal.
func (w *workingCopy) push(n *historyNode, keep int) {
	if w.path = append(w.path, n.stateID); len(w.path) > 2*keep {
		w.path = slices.Delete(w.path, 0, keep)
		w.Release(w.path[0].version)
	}
	if start, complete := w.currentSegment.add(n, n.version, keep); complete && w.releasedVersion < start &&
		start < w.version {
		w.path = slices.Delete(w.path, 0, int(start-w.releasedVersion))
		w.Release(start)
	}
}

// checkOut returns a working copy in the state of history node n. The copy stays in that state until the next call.
func (x *sharedExecution) checkOut(n *historyNode) *workingCopy {
	for _, w := range x.copies {
		if w.version == n.version && w.canRollBackTo(n.stateID) {
			w.lastUsedAtOp = x.executedOps
			return w
		}
	}
	copyCost := n.rowCount / rowCopiesPerOperation
	w, fork := x.nearestCopy(n, copyCost)
	switch {
	case w == nil:
		w = x.addCopy(fork.base, []stateID{fork.stateID})
	case w.rolledBackTxs > copyCost:
		w.rolledBackTxs = 0
		// Let the new copy roll back beyond the fork. A speculative replica needs such a rollback when its protocol
		// aborts.
		w = x.addCopy(w.State, slices.Clone(w.path[max(int(fork.version-w.releasedVersion)-x.journalLength()/4, 0):]))
	default:
		position := w.Position()
		w.revertTo(fork.version)
		w.rolledBackTxs += int(position - w.Position())
	}
	w.revertTo(fork.version)
	w.path = w.path[:fork.version-w.releasedVersion+1]
	missing := make([]*historyNode, 0, n.version-fork.version)
	for ; n != fork; n = n.parent {
		missing = append(missing, n)
	}
	for _, n := range slices.Backward(missing) {
		n.replay(w.State)
		w.push(n, x.journalLength())
	}
	w.lastUsedAtOp = x.executedOps
	return w
}

// nearestCopy returns the working copy that is cheapest to bring into the state of node n. It also returns fork, the
// ancestor of n to which that copy must first roll back. A copy's earlier rollbacks add to its cost, so that idle
// copies are preferred.
//
// If no copy can reach n, best is nil, and fork is the ancestor that holds a full state (historyNode.base).
func (x *sharedExecution) nearestCopy(n *historyNode, copyCost int) (best *workingCopy, fork *historyNode) {
	minCost := math.MaxInt
	for replays := 0; replays < minCost && n != nil; replays, n = replays+1, n.parent {
		for _, w := range x.copies {
			if !w.canRollBackTo(n.stateID) {
				continue
			}
			if cost := replays + int(w.version-n.version) + min(w.rolledBackTxs, copyCost); cost < minCost {
				best, fork, minCost = w, n, cost
			}
		}
		if best == nil {
			fork = n
		}
	}
	return best, fork
}

// addCopy adds a working copy of s that can roll back to the states in path. If there are already maxBranches copies,
// it evicts the oldest.
func (x *sharedExecution) addCopy(s *State, path []stateID) *workingCopy {
	if len(x.copies) == maxBranches {
		x.copies = slices.Delete(x.copies, 0, 1)
	}
	w := &workingCopy{State: s.clone(path[0].version), path: path}
	x.copies = append(x.copies, w)
	return w
}

func (x *sharedExecution) dropIdleCopies() {
	x.copies = slices.DeleteFunc(x.copies, func(w *workingCopy) bool {
		return x.executedOps-w.lastUsedAtOp > uint64(len(x.recentNodes))
	})
}

// clone returns an independent state that can roll back to the given version. The clone builds its Merkle tree only
// when a root is needed.
func (s *State) clone(floor uint64) *State {
	c := newState(s.config)
	c.version, c.releasedVersion, c.journalStep = s.version, floor, s.journalStep
	for i, t := range s.tables {
		t.copyTo(c.tables[i])
		t.copyJournalTo(c.tables[i], floor)
	}
	c.skipBackgroundHashing = true
	c.detachFromSharedTree()
	return c
}

func (t *tableStore[K, V]) copyJournalTo(other anyTable, floor uint64) {
	other.(*tableStore[K, V]).undo = slices.Clone(journalAfter(&t.table, floor))
}

// journalAfter returns the journal entries of the operations after a version.
func journalAfter[K comparable, V any](t *table[K, V], version uint64) []undo[K, V] {
	kept := t.undo[t.undoStart:]
	return kept[sort.Search(len(kept), func(i int) bool { return kept[i].step > lastJournalStep(version) }):]
}
