// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/contract/usage"

const (
	// A ledger with a budget looks for a table to compact after this many operations.
	operationsPerCompaction = 256
	// minBlocksToCompact exempts small tables, whose size swings widely.
	minBlocksToCompact = 32
	// maxTurnovers is how often a table's rows may be replaced before it is compacted. A Go map of constant size keeps
	// growing while its keys change.
	maxTurnovers = 16
)

// compactTables compacts at most one table, and reports whether it did. Otherwise every table would keep the memory of
// its largest size, and a changing mix of objects would need a multiple of the budget. The meter must be up to date.
//
// It lists only the tables that lose many rows, because each instance of compact adds to the size of the daemon.
func (s *State) compactTables() bool {
	return compact(s.expiryEntries) || compact(s.auctions) || compact(s.bids) || compact(s.grants) ||
		compact(s.channels) || compact(s.anchors) || compact(s.services) || compact(s.offers) || compact(s.judgements) ||
		compact(s.votes) || compact(s.ownershipLinks) || compact(s.beacons) || compact(s.parcels) || compact(s.events) ||
		compact(s.shipments) || compact(s.sessions) || compact(s.slots) || compact(s.orders) ||
		compact(s.insurancePolicies) || compact(s.packets)
}

// compact moves the rows into new storage if a quarter of the slots are unused, or after maxTurnovers. It reports
// whether it did. The rows that were deleted since the last compaction amortise the cost.
func compact[K comparable, V any](t *table[K, V]) bool {
	hasShrunk := len(t.rows) <= len(t.blocks)*rowsPerBlock*3/4
	if len(t.blocks) < minBlocksToCompact || !hasShrunk && t.removals/maxTurnovers < len(t.rows) {
		return false
	}
	t.removals = 0
	oldBlocks := t.blocks
	t.rows = make(map[K]uint32, len(t.rows))
	t.blocks, t.views, t.freeSlots = nil, nil, nil // open views keep the old blocks, which no longer change
	var charges []*usage.Charge
	for oldSlot := range uint32(len(oldBlocks) * rowsPerBlock) {
		old := &oldBlocks[oldSlot/rowsPerBlock][oldSlot%rowsPerBlock]
		if !old.used {
			continue
		}
		slot := allocateSlot(t) // ascending from 0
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
