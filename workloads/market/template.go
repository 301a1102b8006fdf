// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// Template is a genesis state that is built, hashed and checked once and then copied. A template and all its
// copies must be used by one goroutine at a time.
type Template struct {
	state *State // never changed
	memo  *hashMemo
}

// NewTemplate builds the state of a genesis, or returns the error of New.
func NewTemplate(g *Genesis) (*Template, error) {
	s, err := New(g)
	if err != nil {
		return nil, err
	}
	return &Template{s, newHashMemo()}, nil
}

// New returns an independent state that equals the one that the function New builds from the genesis. Copies share a
// hashMemo, the configuration, and the slices and pointers inside rows. Those are replaced and never changed in place;
// the undo journal relies on the same rule.
func (t *Template) New() *State {
	from := t.state
	s := newState(from.config)
	s.step = from.step
	s.index.byKey = make(map[Key]uint64, len(from.index.byKey))
	for i, table := range from.tables {
		table.copyTo(s.tables[i])
	}
	s.tree = from.tree.clone()
	s.tree.hasher.memo = t.memo
	return s
}

// copyTo copies the rows of a flushed table into the same table of another state, and adds them to that state's index.
func (t *table[K, V]) copyTo(empty anyTable) {
	to := empty.(*table[K, V])
	to.rows = make(map[K]*row[K, V], len(t.rows))
	block := make([]row[K, V], 0, len(t.rows))
	for k, r := range t.rows { //lint:allow determinism neither the rows nor the index depend on the order of insertion
		block = append(block, *r)
		own := &block[len(block)-1]
		to.rows[k] = own
		if to.added != nil {
			to.added(k, &own.val)
		}
	}
}

// clone copies a tree that has not changed since the last call of Root.
func (t *Tree) clone() *Tree {
	return &Tree{
		root: t.root, hash: t.hash, count: t.count,
		inner: t.inner.clone(), hashes: t.hashes.clone(), leaves: t.leaves.clone(),
	}
}

func (p *pool[T]) clone() pool[T] {
	c := pool[T]{blocks: make([][]T, len(p.blocks)), used: p.used, free: slices.Clone(p.free)}
	for i, b := range p.blocks {
		c.blocks[i] = append(make([]T, 0, cap(b)), b...)
	}
	return c
}
