// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/app/merkle"
)

// sharedTree is one Tree for all copies of a Template. Each copy executes its own transactions and encodes the rows that
// changed. It reuses a root only if another copy started from the same root with byte-identical changes, so a copy that
// diverges still gets its own root.
//
// The tree holds one version. Every other version holds its difference to a neighbour that is closer to that one.
type sharedTree struct {
	tree     *merkle.Tree
	current  *treeVersion
	versions map[Hash]*treeVersion
	// steps are the remembered changes, oldest first, and bytes is their approximate size including the differences.
	steps           []treeStep
	bytes, maxBytes int
}

// sharedTreeBytes bounds the history. A copy that falls further behind builds its own tree.
const sharedTreeBytes = 32 << 20

type treeVersion struct {
	root Hash
	// Applying diff to the version toward gives this one. toward is nil for the current version and after eviction.
	toward *treeVersion
	diff   []merkle.Leaf   // a zero value removes the leaf
	next   map[string]Hash // by encoded changes
}

type treeStep struct {
	from    *treeVersion
	changes string
	bytes   int
}

func newSharedTree(tree *merkle.Tree) *sharedTree {
	first := &treeVersion{root: tree.Root()}
	return &sharedTree{tree: tree, current: first, versions: map[Hash]*treeVersion{first.root: first}, maxBytes: sharedTreeBytes}
}

// advance applies encoded changes to a version and returns the new root, or false if that version has been evicted.
func (s *sharedTree) advance(before Hash, changes []byte) (Hash, bool) {
	if len(changes) == 0 {
		return before, true
	}
	if v := s.versions[before]; v != nil {
		if root, known := v.next[string(changes)]; known {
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
	s.arrive(s.versions[root], diff)
	if from.next == nil {
		from.next = make(map[string]Hash)
	}
	step := treeStep{from, string(changes), len(changes) + 2*sha256.Size*cap(diff) + 512}
	from.next[step.changes] = root
	s.steps, s.bytes = append(s.steps, step), s.bytes+step.bytes
	s.evict()
	return root, true
}

// arrive records that the tree now holds v, and that undo restores the previous version.
func (s *sharedTree) arrive(v *treeVersion, undo []merkle.Leaf) {
	s.current.toward, s.current.diff = v, undo
	s.current, v.toward, v.diff = v, nil, nil
}

// checkOut brings the tree to the version with this root, if that is possible.
func (s *sharedTree) checkOut(root Hash) bool {
	var path []*treeVersion
	for v := s.versions[root]; v != s.current; v = v.toward {
		if v == nil {
			return false
		}
		path = append(path, v)
	}
	for _, v := range slices.Backward(path) {
		s.tree.Exchange(v.diff)
		s.arrive(v, v.diff)
	}
	return true
}

// evict drops the oldest steps, and those of their versions from which no other step starts.
func (s *sharedTree) evict() {
	for s.bytes > s.maxBytes && len(s.steps) > 1 {
		step := s.steps[0]
		s.steps[0], s.steps, s.bytes = treeStep{}, s.steps[1:], s.bytes-step.bytes
		to := s.versions[step.from.next[step.changes]]
		delete(step.from.next, step.changes)
		for _, v := range []*treeVersion{step.from, to} {
			if v != nil && v != s.current && len(v.next) == 0 {
				delete(s.versions, v.root)
				v.toward, v.diff = nil, nil
			}
		}
	}
}

// appendChanges is flush for a state without its own tree. A deleted row is a zero byte and its path. Any other row is
// the lengths of its key (1 byte) and value (2 bytes), followed by both.
func (t *tableStore[K, V]) appendChanges(dst []byte) []byte {
	if len(t.deletedKeys)+len(t.dirty) == 0 {
		return dst
	}
	c := codec{enc: true, b: dst}
	for i := range t.deletedKeys {
		head := len(c.b)
		c.b = append(c.b, 0, t.id)
		t.key(&c, &t.deletedKeys[i])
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

// sharedRoot brings s.root up to date. If it cannot, the state stops sharing.
func (s *State) sharedRoot() (ok bool) {
	s.buf = s.buf[:0]
	for _, t := range s.tables {
		s.buf = t.appendChanges(s.buf)
	}
	if s.root, ok = s.shared.advance(s.root, s.buf); !ok {
		s.unshare()
	}
	return ok
}

// currentTree returns the tree of the current state. It is valid until any copy of the same template is used.
func (s *State) currentTree() *merkle.Tree {
	if s.shared != nil && s.sharedRoot() {
		if s.shared.checkOut(s.root) {
			return s.shared.tree
		}
		s.unshare()
	}
	s.flush()
	return s.tree
}

// unshare gives a state without pending changes an empty tree, which the next flush fills.
func (s *State) unshare() {
	s.shared, s.tree = nil, new(merkle.Tree)
	for _, t := range s.tables {
		t.markAll()
	}
}

func (t *tableStore[K, V]) markAll() {
	t.dirty = slices.Grow(t.dirty, len(t.rows))
	for _, r := range allRows(&t.table) {
		r.inTree = false
		t.mark(r)
	}
}
