// SPDX-License-Identifier: Apache-2.0

package market

import (
	"maps"
	"slices"
)

// Template is a genesis state that is built, hashed and checked once and then copied. A template and all its
// copies must be used by one goroutine at a time.
type Template struct {
	state *State // its rows never change
	root  Hash
	tree  *sharedTree
}

// NewTemplate builds the state of a genesis, or returns the error of New.
func NewTemplate(g *Genesis) (*Template, error) { return NewTemplateAfter(g, nil) }

// NewTemplateAfter is like NewTemplate, but the state at version 0 includes the effects of prelude, if that is not nil.
func NewTemplateAfter(g *Genesis, prelude Prelude) (*Template, error) {
	s, err := NewAfter(g, prelude)
	if err != nil {
		return nil, err
	}
	return &Template{s, s.tree.Root(), newSharedTree(s.tree)}, nil
}

// New returns an independent state that equals the one that the function New builds from the genesis. Copies share a
// sharedTree, the configuration, and the slices and pointers inside rows. Those are replaced and never changed in place;
// the undo journal relies on the same rule.
func (t *Template) New() *State {
	from := t.state
	s := newState(from.config)
	s.step = from.step
	s.index.byKey = make(map[Key]uint64, len(from.index.byKey))
	for i, table := range from.tables {
		table.copyTo(s.tables[i])
	}
	s.shared, s.root = t.tree, t.root
	return s
}

// copyTo copies the rows into the same table of another state, and adds them to that state's index. None is marked dirty.
func (t *tableStore[K, V]) copyTo(empty anyTable) {
	to := empty.(*tableStore[K, V])
	to.rows, to.free, to.bytes = maps.Clone(t.rows), slices.Clone(t.free), t.bytes
	blocks := make([][rowBlock]row[K, V], len(t.blocks))
	for i, block := range t.blocks {
		blocks[i] = *block
		to.blocks = append(to.blocks, &blocks[i])
	}
	for k, r := range allRows(&to.table) {
		r.dirty = -1
		if to.added != nil {
			to.added(k, &r.val)
		}
	}
}
