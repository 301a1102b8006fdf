// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"encoding/binary"
	"slices"
	"sync" //lint:allow determinism a view's bytes do not depend on when they are encoded
	"sync/atomic"
)

// saveInViews copies the row in a slot into each view that is still open, and returns the open views. Without the
// noinline directive, this function would be inlined into several methods of each table.
//
//go:noinline
func saveInViews(views []*tableView, slot uint32) []*tableView {
	return slices.DeleteFunc(views, func(v *tableView) bool { return !v.save(slot) })
}

// tableView is a copy-on-write view of a table. It shares the table's blocks, and copies only the rows that change
// after the view was opened. The copies are shallow, because slices and pointers in rows are replaced and never
// modified.
//
// The executing goroutine calls save; the encoder calls write and then close.
type tableView struct {
	rowAccess
	blockCount, usedRows int
	closed               atomic.Bool
	// stripes holds the locks, which are assigned to the blocks round-robin. With many locks, a descheduled encoder
	// rarely holds the lock that execution needs.
	stripes []viewStripe
}

// rowRef is a *row of the view's table.
type rowRef = any

// rowAccess is the part of a view that depends on the table's types. The rest of the view is not generic, and so is
// compiled only once for all tables. This keeps the daemon's binary small.
type rowAccess struct {
	currentRow func(slot uint32) rowRef
	// copyRow copies src to dst and returns dst. It allocates a new row if dst is nil.
	copyRow func(dst, src rowRef) rowRef
	// encode writes the row to c. It returns false for an unused slot.
	encode func(c *codec, r rowRef, withValue bool) bool
}

// maxStripes limits the number of locks per view, and thus the time to open a view.
const maxStripes = 4096

type viewStripe struct {
	sync.Mutex
	savedRows map[uint32]rowRef // by slot
}

// view opens a view and returns its encoded size. The table must have no dirty rows.
func (t *tableStore[K, V]) view() (*tableView, int64) {
	blocks := t.blocks
	return openView(&t.views, len(blocks), len(t.rows), rowAccess{
		currentRow: func(slot uint32) rowRef { return &blocks[slot/rowsPerBlock][slot%rowsPerBlock] },
		copyRow: func(dst, src rowRef) rowRef {
			if dst == nil {
				dst = new(row[K, V])
			}
			to, from := dst.(*row[K, V]), src.(*row[K, V])
			to.used, to.key = from.used, from.key
			to.val = from.val
			return dst
		},
		encode: func(c *codec, slot rowRef, withValue bool) bool {
			r := slot.(*row[K, V])
			if r.used {
				if t.keyCodec(c, &r.key); withValue {
					t.valueCodec(c, &r.val)
				}
			}
			return r.used
		},
	}), 8 + t.snapshotBytes
}

// openView appends a new view to *views, and removes the closed views from that list.
func openView(views *[]*tableView, blocks, count int, rows rowAccess) *tableView {
	v := &tableView{rowAccess: rows, blockCount: blocks, usedRows: count, stripes: make([]viewStripe, min(blocks, maxStripes))}
	*views = append(slices.DeleteFunc(*views, func(v *tableView) bool { return v.closed.Load() }), v)
	return v
}

// lock locks the stripe of a slot.
func (v *tableView) lock(slot uint32) *viewStripe {
	s := &v.stripes[slot/rowsPerBlock%maxStripes]
	s.Lock()
	return s
}

// rowAt returns the row that a slot held when the view was opened. The slot's stripe s must be locked.
func (v *tableView) rowAt(s *viewStripe, slot uint32) rowRef {
	if s.savedRows != nil {
		if r := s.savedRows[slot]; r != nil {
			return r
		}
	}
	return v.currentRow(slot)
}

// save copies a slot that is about to change. It returns false once the view is closed.
func (v *tableView) save(slot uint32) bool {
	if v.closed.Load() {
		return false
	}
	if int(slot/rowsPerBlock) >= v.blockCount {
		return true
	}
	s := v.lock(slot)
	defer s.Unlock()
	if s.savedRows == nil {
		s.savedRows = make(map[uint32]rowRef)
	}
	if s.savedRows[slot] == nil {
		s.savedRows[slot] = v.copyRow(nil, v.currentRow(slot))
	}
	return true
}

func (v *tableView) close() { v.closed.Store(true) }

// write encodes the table: a count, and then by ascending key each row's u16 length, key and value.
func (v *tableView) write(w *bufio.Writer) error {
	if _, err := w.Write(binary.BigEndian.AppendUint64(nil, uint64(v.usedRows))); err != nil || v.usedRows == 0 {
		return err
	}
	c, copies := codec{isEncoding: true}, make([]rowRef, min(v.usedRows, rowsPerBlock))
	for slots := range slices.Chunk(v.sortedSlots(), rowsPerBlock) {
		for i, slot := range slots { // a short loop lets the cache misses overlap
			s := v.lock(slot)
			copies[i] = v.copyRow(copies[i], v.rowAt(s, slot))
			s.Unlock()
		}
		c.b = c.b[:0]
		for i := range slots {
			head := len(c.b)
			c.b = append(c.b, 0, 0)
			v.encode(&c, copies[i], true)
			binary.BigEndian.PutUint16(c.b[head:], uint16(len(c.b)-head-2))
		}
		if _, err := w.Write(c.b); err != nil {
			return err
		}
	}
	return nil
}

// sortedSlots returns the used slots by ascending encoded key.
func (v *tableView) sortedSlots() []uint32 {
	keys, slots := newKeyList(v.usedRows), make([]uint32, 0, v.usedRows)
	for block := range uint32(v.blockCount) {
		s := v.lock(block * rowsPerBlock)
		for slot := block * rowsPerBlock; slot < (block+1)*rowsPerBlock; slot++ {
			if v.encode(&keys.codec, v.rowAt(s, slot), false) {
				keys.endKey()
				slots = append(slots, slot)
			}
		}
		s.Unlock()
	}
	return sortedByKey(keys, slots)
}
