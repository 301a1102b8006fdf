// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"iter"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
)

// table is one table of the state: rows by key, an undo journal, and the set of rows that changed since the Merkle tree
// was last updated.
//
// Each mutation belongs to a numbered step. A transaction has one step for its envelope (nonce and fee) and one for its
// body, so that a rejected body can be rolled back alone. Reads never create journal entries; every write goes through
// mut, put or del. No output depends on map iteration order: listings and snapshots are sorted by encoded key.
type table[K comparable, V any] struct {
	id byte
	// rows maps each key to its slot, the row's index in blocks. The map holds no pointers, so the garbage collector
	// does not scan it.
	rows          map[K]uint32
	blocks        []*[rowsPerBlock]row[K, V]
	views         []*tableView
	snapshotBytes int64 // encoded size of all rows, as of the last flush
	keyCodec      func(*codec, *K)
	valueCodec    func(*codec, *V)
	currentStep   *uint64
	undo          []undo[K, V]
	undoStart     int // entries of undo before this index are released
	dirty         []*row[K, V]
	deletedKeys   []K      // keys of deleted rows that the tree still holds
	freeSlots     []uint32 // unused slots
	removals      int      // rows removed since the last compaction
	// onAdd and onRemove maintain an index over the rows. They are also called during rollback and restore. Either may
	// be nil.
	onAdd    func(K, *V)
	onRemove func(K, *V)
	meter    *tableMeter // nil unless the rows count against a budget

	// The methods of the table's tableStore.
	mut          func(K) *V
	put, replace func(K, V) *V
	del          func(K)
}

// tableStore has the methods that change a table. In each package that uses State, Go recompiles the methods of every
// generic type to which State refers. Declaring these methods on table would therefore double the module's build time.
type tableStore[K comparable, V any] struct{ table[K, V] }

// row is the storage for one key and value of a table. It may be unused.
type row[K comparable, V any] struct {
	step       uint64 // step number of the row's last journal entry
	dirtyIndex int32  // position in table.dirty, or -1
	size       uint16 // this row's part of table.snapshotBytes
	inTree     bool
	// Snapshot views read the remaining fields, so call writableRow before changing these fields.
	used bool
	key  K
	val  V
}

type undoKind uint8

const (
	rowCreated undoKind = iota
	rowChanged
	rowDeleted
)

type undo[K comparable, V any] struct {
	key  K
	step uint64
	kind undoKind
	old  V
}

// maxKeyBytes is the maximum combined size of a table number and an encoded key.
const maxKeyBytes = 49

// rowsPerBlock is how many rows are allocated at once.
const rowsPerBlock = 32

func newTable[K comparable, V any](s *State, id byte, key func(*codec, *K), val func(*codec, *V)) *table[K, V] {
	t := new(tableStore[K, V])
	t.table = table[K, V]{
		id: id, rows: make(map[K]uint32), keyCodec: key, valueCodec: val, currentStep: &s.journalStep,
		mut: t.mut, put: t.put, replace: t.replace, del: t.del,
	}
	s.tables = append(s.tables, t)
	return &t.table
}

// get returns the row for reading, or nil.
func (t *table[K, V]) get(k K) *V {
	if slot, ok := t.rows[k]; ok {
		return &t.blocks[slot/rowsPerBlock][slot%rowsPerBlock].val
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

// writableRow returns the row in a slot for modification. It first lets the open snapshot views copy the row, and tells
// the meter.
func writableRow[K comparable, V any](t *table[K, V], slot uint32) *row[K, V] {
	r := &t.blocks[slot/rowsPerBlock][slot%rowsPerBlock]
	if len(t.views) > 0 {
		t.views = saveInViews(t.views, slot)
	}
	if t.meter != nil {
		t.meter.stale = append(t.meter.stale, slot)
	}
	return r
}

// allocateSlot returns an unused slot.
func allocateSlot[K comparable, V any](t *table[K, V]) uint32 {
	if len(t.freeSlots) == 0 {
		t.blocks = append(t.blocks, new([rowsPerBlock]row[K, V]))
		for i := range rowsPerBlock {
			t.freeSlots = append(t.freeSlots, uint32(len(t.blocks)*rowsPerBlock-1-i))
		}
	}
	slot := t.freeSlots[len(t.freeSlots)-1]
	t.freeSlots = t.freeSlots[:len(t.freeSlots)-1]
	return slot
}

// mut returns the row for writing, or nil.
func (t *tableStore[K, V]) mut(k K) *V {
	slot, ok := t.rows[k]
	if !ok {
		return nil
	}
	r := writableRow(&t.table, slot)
	t.journalChange(k, r)
	return &r.val
}

func (t *tableStore[K, V]) journalChange(k K, r *row[K, V]) {
	if r.step == *t.currentStep {
		return
	}
	t.appendUndo(undo[K, V]{k, *t.currentStep, rowChanged, r.val})
	r.step = *t.currentStep
	t.markDirty(r)
}

// appendUndo appends a journal entry, and doubles the journal's capacity when it is full. The built-in append grows a
// large slice by only a quarter, which would copy each of these large entries four times on average.
func (t *tableStore[K, V]) appendUndo(u undo[K, V]) {
	if len(t.undo) == cap(t.undo) {
		t.undo = slices.Grow(t.undo, len(t.undo))
	}
	t.undo = append(t.undo, u)
}

func (t *tableStore[K, V]) markDirty(r *row[K, V]) {
	if r.dirtyIndex < 0 {
		r.dirtyIndex = int32(len(t.dirty))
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
	r.step = *t.currentStep
	if *t.currentStep > 0 { // step 0 builds the genesis state, which is never rolled back
		t.appendUndo(undo[K, V]{key: k, step: *t.currentStep, kind: rowCreated})
	}
	return &r.val
}

// replace overwrites a row. Unlike put, it updates the index, which may depend on the value.
func (t *tableStore[K, V]) replace(k K, v V) *V {
	t.del(k)
	return t.put(k, v)
}

// del removes a row, if it exists.
func (t *tableStore[K, V]) del(k K) {
	if old := t.get(k); old != nil {
		t.appendUndo(undo[K, V]{k, *t.currentStep, rowDeleted, *old})
		t.removeRow(k)
	}
}

func (t *tableStore[K, V]) insert(k K, v V) *row[K, V] {
	slot := allocateSlot(&t.table)
	r := writableRow(&t.table, slot)
	r.used, r.key, r.val, r.dirtyIndex = true, k, v, -1
	t.rows[k] = slot
	t.markDirty(r)
	if t.onAdd != nil {
		t.onAdd(k, &r.val)
	}
	return r
}

func (t *tableStore[K, V]) removeRow(k K) {
	slot := t.rows[k]
	r := writableRow(&t.table, slot)
	if t.onRemove != nil {
		t.onRemove(k, &r.val)
	}
	if r.dirtyIndex >= 0 {
		last := t.dirty[len(t.dirty)-1]
		t.dirty[r.dirtyIndex] = last
		last.dirtyIndex = r.dirtyIndex
		t.dirty = t.dirty[:len(t.dirty)-1]
	}
	if r.inTree {
		t.deletedKeys = append(t.deletedKeys, k)
	}
	delete(t.rows, k)
	t.removals++
	t.snapshotBytes -= int64(r.size)
	*r = row[K, V]{}
	t.freeSlots = append(t.freeSlots, slot)
}

// revert rolls back all changes made after step.
func (t *tableStore[K, V]) revert(step uint64) {
	for i := len(t.undo) - 1; i >= t.undoStart && t.undo[i].step > step; i-- {
		u := &t.undo[i]
		switch u.kind {
		case rowCreated:
			t.removeRow(u.key)
		case rowChanged:
			r := writableRow(&t.table, t.rows[u.key])
			r.val = u.old
			r.step = 0
			t.markDirty(r)
		case rowDeleted:
			t.insert(u.key, u.old)
		}
		*u = undo[K, V]{}
		t.undo = t.undo[:i]
	}
}

// release discards the journal entries up to and including step.
func (t *tableStore[K, V]) release(step uint64) {
	for t.undoStart < len(t.undo) && t.undo[t.undoStart].step <= step {
		t.undo[t.undoStart] = undo[K, V]{}
		t.undoStart++
	}
	// Compact the journal only when enough entries have been released to amortise the cost of moving the others.
	if t.undoStart > 64 && t.undoStart*2 >= len(t.undo) {
		n := copy(t.undo, t.undo[t.undoStart:])
		clear(t.undo[n:])
		t.undo = t.undo[:n]
		t.undoStart = 0
	}
}

// trim frees the buffers that grew while the initial state was loaded. Loading needs a buffer entry for every row,
// whereas an operation needs only a few entries.
func (t *tableStore[K, V]) trim() {
	if t.undoStart == len(t.undo) {
		t.undo, t.undoStart = nil, 0
	}
	if len(t.dirty) == 0 {
		t.dirty = nil
	}
	if len(t.deletedKeys) == 0 {
		t.deletedKeys = nil
	}
}

// flush passes the table's changes to the Merkle tree.
func (t *tableStore[K, V]) flush(tree *merkle.Tree, scratch []byte) []byte {
	if len(t.deletedKeys)+len(t.dirty) == 0 {
		return scratch
	}
	c := codec{isEncoding: true, b: scratch}
	for i := range t.deletedKeys { // a row that was created again is dirty, so it is added back below
		c.b = c.b[:0]
		t.keyCodec(&c, &t.deletedKeys[i])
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
	t.keyCodec(c, &r.key)
	keyEnd = len(c.b)
	t.valueCodec(c, &r.val)
	size := uint16(2 + len(c.b) - start)
	t.snapshotBytes += int64(size) - int64(r.size)
	r.size, r.dirtyIndex, r.inTree = size, -1, true
	return keyEnd
}

// read loads the rows from a snapshot. It allocates memory only for rows that it has read.
func (t *tableStore[K, V]) read(r *bufio.Reader, tree *merkle.Tree, buf []byte) error {
	var (
		k       K
		v, zero V
	)
	in := rowReader{r: r, tableID: t.id, buf: buf}
	for in.next() {
		v = zero
		t.keyCodec(&in.row, &k)
		keyLen := in.row.off
		if t.valueCodec(&in.row, &v); !in.accept(keyLen) {
			break
		}
		if t.insert(k, v); len(t.dirty) == txsPerFlush || in.rowsRead == in.totalRows {
			t.flush(tree, buf) // flush now, while the rows are still in the CPU cache
		}
	}
	return in.err
}

// clear empties the table and its journal. The caller must reset the index.
func (t *tableStore[K, V]) clear() {
	clear(t.rows)
	clear(t.undo)
	t.undo, t.undoStart = t.undo[:0], 0
	t.dirty, t.deletedKeys, t.freeSlots = nil, nil, nil
	t.blocks, t.views, t.snapshotBytes = nil, nil, 0 // open views keep the old blocks
}

func (t *tableStore[K, V]) unreleasedEntries() int { return len(t.undo) - t.undoStart }

// anyTable has the methods of a table that do not depend on its key and value types.
type anyTable interface {
	revert(step uint64)
	release(step uint64)
	flush(tree *merkle.Tree, scratch []byte) []byte
	view() (v *tableView, size int64)
	read(r *bufio.Reader, tree *merkle.Tree, buf []byte) error
	appendChanges(dst []byte) []byte
	markAllDirty()
	copyTo(empty anyTable)
	copyJournalTo(other anyTable, floor uint64)
	sumRows(h *rowHasher)
	hashChangedRows(h *rowHasher, version uint64)
	clear()
	unreleasedEntries() int
	trim()
}
