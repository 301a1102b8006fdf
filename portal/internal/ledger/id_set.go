// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"github.com/tidwall/btree"

	"github.com/edgebft/edgebft/workloads/market"
)

// IDSet is an ordered set of IDs. It replaces a sorted slice where the slice would be too long to shift on each
// insertion.
type IDSet struct{ tree *btree.BTreeG[market.ID] }

func newIDSet() IDSet {
	less := func(a, b market.ID) bool { return compareID(a, b) < 0 }
	return IDSet{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// update adds the ID of a created row, or removes the ID of a deleted row.
func (s IDSet) update(id market.ID, existed, exists bool) {
	if !exists {
		s.tree.Delete(id)
	} else if !existed {
		s.tree.Load(id)
	}
}

// Len is the number of IDs.
func (s IDSet) Len() int { return s.tree.Len() }

// All iterates in ascending order.
func (s IDSet) All(yield func(market.ID) bool) { s.tree.Scan(yield) }

// After returns at most limit IDs above cursor, in ascending order. IDs are hashes, so all are above the zero ID.
func (s IDSet) After(cursor market.ID, limit int) []market.ID {
	ids := make([]market.ID, 0, min(limit, s.Len()))
	s.tree.Ascend(cursor, func(id market.ID) bool {
		if id != cursor && len(ids) < limit {
			ids = append(ids, id)
		}
		return len(ids) < limit
	})
	return ids
}
