// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/base/merkle"
)

// sharedTree is one Merkle tree for all copies of a Template. Each copy executes its own transactions and encodes the
// rows that changed. A cached root is reused only if another copy made byte-identical changes to the same previous
// root. A copy that diverges therefore still gets its own root.
//
// The tree holds only the current version. Every other version is stored as a diff against a neighbouring version that
// is closer to the current version.
type sharedTree struct {
	tree     *merkle.Tree
	current  *treeVersion
	versions map[Hash]*treeVersion
	// steps holds the cached changes, oldest first. The field "bytes" is their approximate size, including the diffs.
	steps           []treeStep
	bytes, maxBytes int
}

// maxTreeHistoryBytes bounds the history of a sharedTree. A state whose version was evicted builds its own tree.
const maxTreeHistoryBytes = 32 << 20

type treeVersion struct {
	root Hash
	// Applying diff to diffBase gives this version. diffBase is nil for the current version and after eviction.
	diffBase         *treeVersion
	diff             []merkle.Leaf   // a zero value removes the leaf
	rootAfterChanges map[string]Hash // maps encoded changes to the resulting root
}

type treeStep struct {
	from    *treeVersion
	changes string
	bytes   int
}

func newSharedTree(tree *merkle.Tree) *sharedTree {
	first := &treeVersion{root: tree.Root()}
	return &sharedTree{tree: tree, current: first, versions: map[Hash]*treeVersion{first.root: first}, maxBytes: maxTreeHistoryBytes}
}

// advance applies encoded changes to a version and returns the new root, or false if that version has been evicted.
func (s *sharedTree) advance(before Hash, changes []byte) (Hash, bool) {
	if len(changes) == 0 {
		return before, true
	}
	if v := s.versions[before]; v != nil {
		if root, known := v.rootAfterChanges[string(changes)]; known {
			return root, true
		}
	}
	if !s.checkOut(before) {
		return Hash{}, false
	}
	from, diff := s.current, hashChanges(changes)
	s.tree.Exchange(diff)
	root := s.tree.Root()
	if s.versions[root] == nil {
		s.versions[root] = &treeVersion{root: root}
	}
	s.setCurrent(s.versions[root], diff)
	if from.rootAfterChanges == nil {
		from.rootAfterChanges = make(map[string]Hash)
	}
	step := treeStep{from, string(changes), len(changes) + 2*sha256.Size*cap(diff) + 512}
	from.rootAfterChanges[step.changes] = root
	s.steps, s.bytes = append(s.steps, step), s.bytes+step.bytes
	s.evict()
	return root, true
}

// setCurrent records that the tree now holds version v. The parameter undo is the diff that leads back to the previous
// version.
func (s *sharedTree) setCurrent(v *treeVersion, undo []merkle.Leaf) {
	s.current.diffBase, s.current.diff = v, undo
	s.current, v.diffBase, v.diff = v, nil, nil
}

// checkOut brings the tree to the version with this root, if that is possible.
func (s *sharedTree) checkOut(root Hash) bool {
	var path []*treeVersion
	for v := s.versions[root]; v != s.current; v = v.diffBase {
		if v == nil {
			return false
		}
		path = append(path, v)
	}
	for _, v := range slices.Backward(path) {
		s.tree.Exchange(v.diff)
		s.setCurrent(v, v.diff)
	}
	return true
}

// evict drops the oldest steps until the history fits into maxBytes. It also drops the versions before and after each
// such step, unless a version is current or another step starts from it.
func (s *sharedTree) evict() {
	for s.bytes > s.maxBytes && len(s.steps) > 1 {
		step := s.steps[0]
		s.steps[0], s.steps, s.bytes = treeStep{}, s.steps[1:], s.bytes-step.bytes
		to := s.versions[step.from.rootAfterChanges[step.changes]]
		delete(step.from.rootAfterChanges, step.changes)
		for _, v := range []*treeVersion{step.from, to} {
			if v != nil && v != s.current && len(v.rootAfterChanges) == 0 {
				delete(s.versions, v.root)
				v.diffBase, v.diff = nil, nil
			}
		}
	}
}

// appendChanges encodes the changed rows and marks them clean. A state with a shared tree calls appendChanges instead
// of flush. A deleted row is encoded as a zero byte and the row's tree path. Any other row is encoded as the key length
// (1 byte), the value length (2 bytes), the key and the value.
func (t *tableStore[K, V]) appendChanges(dst []byte) []byte {
	if len(t.deletedKeys)+len(t.dirty) == 0 {
		return dst
	}
	c := codec{isEncoding: true, b: dst}
	for i := range t.deletedKeys {
		head := len(c.b)
		c.b = append(c.b, 0, t.id)
		t.keyCodec(&c, &t.deletedKeys[i])
		path := sha256.Sum256(c.b[head+1:])
		c.b = append(c.b[:head+1], path[:]...)
	}
	for _, r := range t.dirty {
		head := len(c.b)
		c.b = append(c.b, 0, 0, 0)
		value := t.encodeDirty(&c, r)
		c.b[head] = byte(value - head - 3)
		binary.BigEndian.PutUint16(c.b[head+1:], uint16(len(c.b)-value))
	}
	clear(t.dirty)
	t.dirty, t.deletedKeys = t.dirty[:0], t.deletedKeys[:0]
	return c.b
}

func hashChanges(b []byte) (diff []merkle.Leaf) {
	for len(b) > 0 {
		if b[0] == 0 {
			diff, b = append(diff, merkle.Leaf{Path: Hash(b[1:])}), b[1+sha256.Size:]
			continue
		}
		value := 3 + int(b[0])
		end := value + int(binary.BigEndian.Uint16(b[1:]))
		diff = append(diff, merkle.Leaf{Path: sha256.Sum256(b[3:value]), Value: sha256.Sum256(b[value:end])})
		b = b[end:]
	}
	return diff
}

// updateSharedRoot updates s.root from the shared tree. If the state's version was evicted from that tree, the state
// switches to its own tree and the result is false.
func (s *State) updateSharedRoot() (ok bool) {
	s.buf = s.buf[:0]
	for _, t := range s.tables {
		s.buf = t.appendChanges(s.buf)
	}
	if s.root, ok = s.sharedTree.advance(s.root, s.buf); !ok {
		s.detachFromSharedTree()
	}
	return ok
}

// currentTree returns the Merkle tree of the current state. The tree is valid only until the next use of any state from
// the same Template.
func (s *State) currentTree() *merkle.Tree {
	if s.sharedTree != nil && s.updateSharedRoot() {
		if s.sharedTree.checkOut(s.root) {
			return s.sharedTree.tree
		}
		s.detachFromSharedTree()
	}
	s.flush()
	return s.tree
}

// detachFromSharedTree gives the state its own empty tree, which the next flush fills. The state must have no unflushed
// changes.
func (s *State) detachFromSharedTree() {
	s.sharedTree, s.tree = nil, new(merkle.Tree)
	for _, t := range s.tables {
		t.markAllDirty()
	}
}

func (t *tableStore[K, V]) markAllDirty() {
	t.dirty = slices.Grow(t.dirty, len(t.rows))
	for _, r := range allRows(&t.table) {
		r.inTree = false
		t.markDirty(r)
	}
}
