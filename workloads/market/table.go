// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"iter"
	"slices"

	"github.com/edgebft/edgebft/internal/app/merkle"
)

// table is one table of the state: rows by key, an undo journal, and the set of rows that changed since the tree was
// last updated.
//
// Each mutation belongs to a numbered step. A transaction has one step for its envelope (nonce and fee) and one for its
// body, so that a rejected body can be rolled back alone. Reads never create journal entries; every write goes through
// mut, put or del. No output depends on map iteration order: listings and snapshots are sorted by encoded key.
type table[K comparable, V any] struct {
	id byte
	// rows has the slot of each key. Without pointers in it, the garbage collector skips the map.
	rows        map[K]uint32
	blocks      []*[rowBlock]row[K, V]
	views       []*tableView
	bytes       int64 // of the rows in a snapshot, as of the last flush
	key         func(*codec, *K)
	val         func(*codec, *V)
	step        *uint64
	undo        []undo[K, V]
	head        int // undo[:head] is released
	dirty       []*row[K, V]
	deletedKeys []K      // keys of deleted rows that the tree still holds
	free        []uint32 // unused slots
	// added and removed keep an index over the rows; they see undo and restore
	// like any other change. Either may be nil.
	added   func(K, *V)
	removed func(K, *V)

	// The methods of the table's tableStore.
	mut          func(K) *V
	put, replace func(K, V) *V
	del          func(K)
}

// tableStore has the methods that change a table. They are not methods of table because Go compiles the methods of all
// generic types that State refers to again in every package that uses State, which doubles the module's build time.
type tableStore[K comparable, V any] struct{ table[K, V] }

// row is a slot of a table.
type row[K comparable, V any] struct {
	step   uint64 // of the last journal entry
	dirty  int32  // position in table.dirty, or -1
	size   uint16 // this row's part of table.bytes
	inTree bool
	// Views read the remaining fields; call writable before changing them.
	used bool
	key  K
	val  V
}

type undoKind uint8

const (
	created undoKind = iota
	changed
	deleted
)

type undo[K comparable, V any] struct {
	key  K
	step uint64
	kind undoKind
	old  V
}

// maxKey bounds a table's number and an encoded key.
const maxKey = 49

// rowBlock is how many rows are allocated at once.
const rowBlock = 32

func newTable[K comparable, V any](s *State, id byte, key func(*codec, *K), val func(*codec, *V)) *table[K, V] {
	t := new(tableStore[K, V])
	t.table = table[K, V]{
		id: id, rows: make(map[K]uint32), key: key, val: val, step: &s.step,
		mut: t.mut, put: t.put, replace: t.replace, del: t.del,
	}
	s.tables = append(s.tables, t)
	return &t.table
}

// get returns the row for reading, or nil.
func (t *table[K, V]) get(k K) *V {
	if slot, ok := t.rows[k]; ok {
		return &t.blocks[slot/rowBlock][slot%rowBlock].val
	}
	return nil
}

// allRows iterates over the rows in the order of their slots, which differs between replicas.
func allRows[K comparable, V any](t *table[K, V]) iter.Seq2[K, *row[K, V]] {
	return func(yield func(K, *row[K, V]) bool) {
		for _, block := range t.blocks {
			for i := range block {
				if r := &block[i]; r.used && !yield(r.key, r) {
					return
				}
			}
		}
	}
}

// writable returns a slot after the open views have saved its contents.
func writable[K comparable, V any](t *table[K, V], slot uint32) *row[K, V] {
	r := &t.blocks[slot/rowBlock][slot%rowBlock]
	if len(t.views) > 0 {
		t.views = saveInViews(t.views, slot)
	}
	return r
}

// takeSlot returns an unused slot.
func takeSlot[K comparable, V any](t *table[K, V]) uint32 {
	if len(t.free) == 0 {
		t.blocks = append(t.blocks, new([rowBlock]row[K, V]))
		for i := range rowBlock {
			t.free = append(t.free, uint32(len(t.blocks)*rowBlock-1-i))
		}
	}
	slot := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	return slot
}

// mut returns the row for writing, or nil.
func (t *tableStore[K, V]) mut(k K) *V {
	slot, ok := t.rows[k]
	if !ok {
		return nil
	}
	r := writable(&t.table, slot)
	t.journal(k, r)
	return &r.val
}

func (t *tableStore[K, V]) journal(k K, r *row[K, V]) {
	if r.step == *t.step {
		return
	}
	t.record(undo[K, V]{k, *t.step, changed, r.val})
	r.step = *t.step
	t.mark(r)
}

// record appends a journal entry. A full journal doubles: entries are large, and append grows a large slice by only a
// quarter, which copies each entry four times on average.
func (t *tableStore[K, V]) record(u undo[K, V]) {
	if len(t.undo) == cap(t.undo) {
		t.undo = slices.Grow(t.undo, len(t.undo))
	}
	t.undo = append(t.undo, u)
}

func (t *tableStore[K, V]) mark(r *row[K, V]) {
	if r.dirty < 0 {
		r.dirty = int32(len(t.dirty))
		t.dirty = append(t.dirty, r)
	}
}

// put stores a new row or replaces an old one.
func (t *tableStore[K, V]) put(k K, v V) *V {
	if old := t.mut(k); old != nil {
		*old = v
		return old
	}
	r := t.insert(k, v)
	r.step = *t.step
	if *t.step > 0 { // step 0 builds the genesis state, which is never rolled back
		t.record(undo[K, V]{key: k, step: *t.step, kind: created})
	}
	return &r.val
}

// replace overwrites a row. Unlike put, it updates the index, which may depend on the value.
func (t *tableStore[K, V]) replace(k K, v V) *V {
	t.del(k)
	return t.put(k, v)
}

// del removes a row; an absent one is left alone.
func (t *tableStore[K, V]) del(k K) {
	if old := t.get(k); old != nil {
		t.record(undo[K, V]{k, *t.step, deleted, *old})
		t.drop(k)
	}
}

func (t *tableStore[K, V]) insert(k K, v V) *row[K, V] {
	slot := takeSlot(&t.table)
	r := writable(&t.table, slot)
	r.used, r.key, r.val, r.dirty = true, k, v, -1
	t.rows[k] = slot
	t.mark(r)
	if t.added != nil {
		t.added(k, &r.val)
	}
	return r
}

func (t *tableStore[K, V]) drop(k K) {
	slot := t.rows[k]
	r := writable(&t.table, slot)
	if t.removed != nil {
		t.removed(k, &r.val)
	}
	if r.dirty >= 0 {
		last := t.dirty[len(t.dirty)-1]
		t.dirty[r.dirty] = last
		last.dirty = r.dirty
		t.dirty = t.dirty[:len(t.dirty)-1]
	}
	if r.inTree {
		t.deletedKeys = append(t.deletedKeys, k)
	}
	delete(t.rows, k)
	t.bytes -= int64(r.size)
	*r = row[K, V]{}
	t.free = append(t.free, slot)
}

// revert rolls back all changes made after step.
func (t *tableStore[K, V]) revert(step uint64) {
	for i := len(t.undo) - 1; i >= t.head && t.undo[i].step > step; i-- {
		u := &t.undo[i]
		switch u.kind {
		case created:
			t.drop(u.key)
		case changed:
			r := writable(&t.table, t.rows[u.key])
			r.val = u.old
			r.step = 0
			t.mark(r)
		case deleted:
			t.insert(u.key, u.old)
		}
		*u = undo[K, V]{}
		t.undo = t.undo[:i]
	}
}

// release discards the journal entries up to and including step.
func (t *tableStore[K, V]) release(step uint64) {
	for t.head < len(t.undo) && t.undo[t.head].step <= step {
		t.undo[t.head] = undo[K, V]{}
		t.head++
	}
	// Compact the journal only when the released entries amortise the copy.
	if t.head > 64 && t.head*2 >= len(t.undo) {
		n := copy(t.undo, t.undo[t.head:])
		clear(t.undo[n:])
		t.undo = t.undo[:n]
		t.head = 0
	}
}

// trim frees the buffers that grew while the initial state was loaded. They have an entry per row, whereas operations
// need only a few.
func (t *tableStore[K, V]) trim() {
	if t.head == len(t.undo) {
		t.undo, t.head = nil, 0
	}
	if len(t.dirty) == 0 {
		t.dirty = nil
	}
	if len(t.deletedKeys) == 0 {
		t.deletedKeys = nil
	}
}

// flush passes the changes to the tree.
func (t *tableStore[K, V]) flush(tree *merkle.Tree, scratch []byte) []byte {
	if len(t.deletedKeys)+len(t.dirty) == 0 {
		return scratch
	}
	c := codec{enc: true, b: scratch}
	for i := range t.deletedKeys { // a row that exists again is also dirty
		c.b = c.b[:0]
		t.key(&c, &t.deletedKeys[i])
		tree.Remove(t.id, c.b)
	}
	for _, r := range t.dirty {
		c.b = c.b[:0]
		keyEnd := t.encodeDirty(&c, r)
		tree.Set(t.id, c.b[1:keyEnd], c.b[keyEnd:])
	}
	t.dirty, t.deletedKeys = t.dirty[:0], t.deletedKeys[:0]
	return c.b
}

// encodeDirty appends the table's number, the key and the value of a row, and marks the row as clean. It returns the
// offset of the value.
func (t *tableStore[K, V]) encodeDirty(c *codec, r *row[K, V]) (keyEnd int) {
	c.b = append(c.b, t.id)
	start := len(c.b)
	t.key(c, &r.key)
	keyEnd = len(c.b)
	t.val(c, &r.val)
	size := uint16(2 + len(c.b) - start)
	t.bytes += int64(size) - int64(r.size)
	r.size, r.dirty, r.inTree = size, -1, true
	return keyEnd
}

// read loads the rows from a snapshot. It allocates memory only for rows that it has read.
func (t *tableStore[K, V]) read(r *bufio.Reader, tree *merkle.Tree, buf []byte) error {
	var (
		k       K
		v, zero V
	)
	in := rowReader{r: r, table: t.id, buf: buf}
	for in.next() {
		v = zero
		t.key(&in.row, &k)
		keyLen := in.row.off
		if t.val(&in.row, &v); !in.accept(keyLen) {
			break
		}
		if t.insert(k, v); len(t.dirty) == flushInterval || in.done == in.count {
			t.flush(tree, buf) // while the rows are in the CPU cache
		}
	}
	return in.err
}

// clear empties the table and its journal. The caller must reset the index.
func (t *tableStore[K, V]) clear() {
	clear(t.rows)
	clear(t.undo)
	t.undo, t.head = t.undo[:0], 0
	t.dirty, t.deletedKeys, t.free = nil, nil, nil
	t.blocks, t.views, t.bytes = nil, nil, 0 // open views keep the old blocks
}

func (t *tableStore[K, V]) unreleased() int { return len(t.undo) - t.head }

// anyTable has the methods of a table that do not depend on its key and value types.
type anyTable interface {
	revert(step uint64)
	release(step uint64)
	flush(tree *merkle.Tree, scratch []byte) []byte
	view() (v *tableView, size int64)
	read(r *bufio.Reader, tree *merkle.Tree, buf []byte) error
	appendChanges(dst []byte) []byte
	markAll()
	copyTo(empty anyTable)
	copyJournalTo(other anyTable, floor uint64)
	sumRows(h *rowHasher)
	sumChanges(h *rowHasher, version uint64)
	clear()
	unreleased() int
	trim()
}
