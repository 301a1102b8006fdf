// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/app/usage"

const (
	// A ledger with a budget looks for a table to compact after this many operations.
	operationsPerCompaction = 256
	// minBlocksToCompact exempts small tables, whose size swings widely.
	minBlocksToCompact = 32
)

// compactTables compacts one table that has shrunk. Without that, every table would keep the memory of its largest size,
// and a ledger whose mix of objects changes would need a multiple of its budget. The meter must be up to date.
func (s *State) compactTables() {
	for _, t := range s.tables {
		if t.compact() {
			return
		}
	}
}

// compact moves the rows into new storage if a quarter of the slots are unused, and reports whether it did. The rows
// that were deleted since the last compaction amortise the cost.
func (t *tableStore[K, V]) compact() bool {
	if len(t.blocks) < minBlocksToCompact || len(t.rows) > len(t.blocks)*rowsPerBlock*3/4 {
		return false
	}
	oldBlocks := t.blocks
	t.rows = make(map[K]uint32, len(t.rows))
	t.blocks, t.views, t.freeSlots = nil, nil, nil // open views keep the old blocks, which no longer change
	var charges []*usage.Charge
	for oldSlot := range uint32(len(oldBlocks) * rowsPerBlock) {
		old := &oldBlocks[oldSlot/rowsPerBlock][oldSlot%rowsPerBlock]
		if !old.used {
			continue
		}
		slot := allocateSlot(&t.table) // ascending from 0
		r := &t.blocks[slot/rowsPerBlock][slot%rowsPerBlock]
		*r = *old
		t.rows[r.key] = slot
		if r.dirtyIndex >= 0 {
			t.dirty[r.dirtyIndex] = r
		}
		if t.meter != nil {
			charges = append(charges, t.meter.chargeOf(oldSlot))
		}
	}
	clear(t.dirty[len(t.dirty):cap(t.dirty)]) // these pointers would keep old blocks alive
	if t.meter != nil {
		t.meter.charges = charges
	}
	return true
}
