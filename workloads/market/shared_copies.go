// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math"
	"slices"
	"sort"
)

// workingCopy is a State that moves between history nodes by rollback and replay. One copy serves all replicas while
// they agree. Copies are added when moving between divergent histories has cost more than a copy does.
type workingCopy struct {
	*State
	// path identifies the states from the released version to the current version.
	path []stateID
	// undone counts the transactions that were rolled back, less one for each new transaction.
	undone   int
	lastUsed uint64     // a value of sharedExecution.executed
	bundles  generation // by version
}

// rowsPerOperation is roughly how many rows can be copied in the time of one operation.
const rowsPerOperation = 16

// journalLength is the number of versions that a working copy retains when it releases older ones.
func (x *sharedExecution) journalLength() int { return len(x.recent) / 4 }

// reaches reports whether the copy is in this state or can roll back to it.
func (w *workingCopy) reaches(id stateID) bool {
	return w.floor <= id.version && id.version <= w.version && w.path[id.version-w.floor] == id
}

// push records the state after an operation, and bounds the journal.
func (w *workingCopy) push(n *historyNode, keep int) {
	if w.path = append(w.path, n.stateID); len(w.path) > 2*keep {
		w.path = slices.Delete(w.path, 0, keep)
		w.Release(w.path[0].version)
	}
	if start, complete := w.bundles.add(n, n.version, keep); complete && w.floor < start && start < w.version {
		w.path = slices.Delete(w.path, 0, int(start-w.floor))
		w.Release(start)
	}
}

// checkOut returns a working copy in the state of a node. It stays in that state until the next call.
func (x *sharedExecution) checkOut(n *historyNode) *workingCopy {
	for _, w := range x.copies {
		if w.version == n.version && w.reaches(n.stateID) {
			w.lastUsed = x.executed
			return w
		}
	}
	copyCost := n.count / rowsPerOperation
	w, fork := x.nearestCopy(n, copyCost)
	switch {
	case w == nil:
		w = x.addCopy(fork.base, []stateID{fork.stateID})
	case w.undone > copyCost:
		w.undone = 0
		// The new copy can roll back beyond the fork, as speculative replicas do when they abort.
		w = x.addCopy(w.State, slices.Clone(w.path[max(int(fork.version-w.floor)-x.journalLength()/4, 0):]))
	default:
		position := w.Position()
		w.revertTo(fork.version)
		w.undone += int(position - w.Position())
	}
	w.revertTo(fork.version)
	w.path = w.path[:fork.version-w.floor+1]
	missing := make([]*historyNode, 0, n.version-fork.version)
	for ; n != fork; n = n.parent {
		missing = append(missing, n)
	}
	for _, n := range slices.Backward(missing) {
		n.replay(w.State)
		w.push(n, x.journalLength())
	}
	w.lastUsed = x.executed
	return w
}

// nearestCopy returns the copy that is cheapest to move to n, and the ancestor of n to which it must roll back. Work
// that a copy has undone counts against it, so that idle copies are used. Without a copy, the ancestor has a base.
func (x *sharedExecution) nearestCopy(n *historyNode, copyCost int) (best *workingCopy, fork *historyNode) {
	minCost := math.MaxInt
	for replays := 0; replays < minCost && n != nil; replays, n = replays+1, n.parent {
		for _, w := range x.copies {
			if !w.reaches(n.stateID) {
				continue
			}
			if cost := replays + int(w.version-n.version) + min(w.undone, copyCost); cost < minCost {
				best, fork, minCost = w, n, cost
			}
		}
		if best == nil {
			fork = n
		}
	}
	return best, fork
}

// addCopy adds a copy of s that can roll back along path. At the bound it evicts the oldest copy.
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
		return x.executed-w.lastUsed > uint64(len(x.recent))
	})
}

// clone returns an independent state that can roll back to version floor. It builds its tree when a root is needed.
func (s *State) clone(floor uint64) *State {
	c := newState(s.config)
	c.version, c.floor, c.step = s.version, floor, s.step
	for i, t := range s.tables {
		t.copyTo(c.tables[i])
		t.copyJournalTo(c.tables[i], floor)
	}
	c.rareRoots = true
	c.unshare()
	return c
}

func (t *tableStore[K, V]) copyJournalTo(other anyTable, floor uint64) {
	other.(*tableStore[K, V]).undo = slices.Clone(journalAfter(&t.table, floor))
}

// journalAfter returns the journal entries of the operations after a version.
func journalAfter[K comparable, V any](t *table[K, V], version uint64) []undo[K, V] {
	kept := t.undo[t.head:]
	return kept[sort.Search(len(kept), func(i int) bool { return kept[i].step > lastStep(version) }):]
}
