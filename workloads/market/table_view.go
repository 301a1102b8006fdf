// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"encoding/binary"
	"slices"
	"sync" //lint:allow determinism a view's bytes do not depend on when they are encoded
	"sync/atomic"
)

// anyView is a tableView of any type. The executing goroutine calls save; the encoder calls write and then close.
type anyView interface {
	// save copies a slot that is about to change. It returns false once the view is closed.
	save(slot uint32) bool
	// write encodes the table: a count, and then by ascending key each row's u16 length, key and value.
	write(w *bufio.Writer) error
	close()
}

// saveInViews saves a slot in the views that are still open, and returns those. It would otherwise be inlined into
// several methods of each table.
//
//go:noinline
func saveInViews(views []anyView, slot uint32) []anyView {
	return slices.DeleteFunc(views, func(v anyView) bool { return !v.save(slot) })
}

// tableView is a copy-on-write view of a table. It shares the table's blocks, and holds a copy of only the rows that
// have changed since. The copies are shallow, because slices and pointers in rows are replaced and never modified.
type tableView[K comparable, V any] struct {
	blocks []*[rowBlock]row[K, V]
	count  int
	key    func(*codec, *K)
	val    func(*codec, *V)
	closed atomic.Bool
	// stripes guard the blocks in turn, so that a descheduled encoder rarely holds the lock that execution needs.
	stripes []viewStripe[K, V]
}

// maxStripes bounds the time to take a view.
const maxStripes = 4096

type viewStripe[K comparable, V any] struct {
	sync.Mutex
	saved map[uint32]*row[K, V] // by slot
}

// view opens a view and returns its encoded size. The table must have no dirty rows.
func (t *tableStore[K, V]) view() (anyView, int64) {
	v := &tableView[K, V]{blocks: t.blocks, count: len(t.rows), key: t.key, val: t.val}
	v.stripes = make([]viewStripe[K, V], min(len(t.blocks), maxStripes))
	t.views = append(slices.DeleteFunc(t.views, func(v anyView) bool { return v.(*tableView[K, V]).closed.Load() }), v)
	return v, 8 + t.bytes
}

// lock locks the stripe of a slot.
func (v *tableView[K, V]) lock(slot uint32) *viewStripe[K, V] {
	s := &v.stripes[slot/rowBlock%maxStripes]
	s.Lock()
	return s
}

// at returns a slot as it was when the view was taken. The slot's stripe s must be locked.
func (v *tableView[K, V]) at(s *viewStripe[K, V], slot uint32) *row[K, V] {
	if s.saved != nil {
		if r := s.saved[slot]; r != nil {
			return r
		}
	}
	return &v.blocks[slot/rowBlock][slot%rowBlock]
}

func (v *tableView[K, V]) save(slot uint32) bool {
	if v.closed.Load() {
		return false
	}
	if int(slot/rowBlock) >= len(v.blocks) {
		return true
	}
	s := v.lock(slot)
	defer s.Unlock()
	if s.saved == nil {
		s.saved = make(map[uint32]*row[K, V])
	}
	if s.saved[slot] == nil {
		old := *v.at(s, slot)
		s.saved[slot] = &old
	}
	return true
}

func (v *tableView[K, V]) close() { v.closed.Store(true) }

func (v *tableView[K, V]) write(w *bufio.Writer) error {
	if _, err := w.Write(binary.BigEndian.AppendUint64(nil, uint64(v.count))); err != nil || v.count == 0 {
		return err
	}
	c, copies := codec{enc: true}, make([]row[K, V], min(v.count, rowBlock))
	for slots := range slices.Chunk(v.sortedSlots(), rowBlock) {
		for i, slot := range slots { // a short loop lets the cache misses overlap
			s := v.lock(slot)
			r := v.at(s, slot)
			copies[i].key = r.key
			copies[i].val = r.val
			s.Unlock()
		}
		c.b = c.b[:0]
		for i := range slots {
			head := len(c.b)
			c.b = append(c.b, 0, 0)
			v.key(&c, &copies[i].key)
			v.val(&c, &copies[i].val)
			binary.BigEndian.PutUint16(c.b[head:], uint16(len(c.b)-head-2))
		}
		if _, err := w.Write(c.b); err != nil {
			return err
		}
	}
	return nil
}

// sortedSlots returns the used slots by ascending encoded key.
func (v *tableView[K, V]) sortedSlots() []uint32 {
	keys, slots := newKeyList(v.count), make([]uint32, 0, v.count)
	for block := range uint32(len(v.blocks)) {
		s := v.lock(block * rowBlock)
		for slot := block * rowBlock; slot < (block+1)*rowBlock; slot++ {
			if r := v.at(s, slot); r.used {
				v.key(&keys.codec, &r.key)
				keys.endKey()
				slots = append(slots, slot)
			}
		}
		s.Unlock()
	}
	return sortedByKey(keys, slots)
}
