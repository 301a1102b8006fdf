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

// New returns an independent copy of the genesis state. All copies share a sharedTree, the configuration, and the
// slices and pointers inside rows. Sharing the slices and pointers is safe because their contents are never changed in
// place. The undo journal relies on the same rule.
func (t *Template) New() *State {
	from := t.state
	s := newState(from.config)
	s.journalStep = from.journalStep
	s.index.accountByKey = make(map[Key]uint64, len(from.index.accountByKey))
	for i, table := range from.tables {
		table.copyTo(s.tables[i])
	}
	s.sharedTree, s.root = t.tree, t.root
	return s
}

// copyTo copies the rows into the corresponding table of another state, and adds them to that state's index. The copied
// rows are not marked dirty.
func (t *tableStore[K, V]) copyTo(empty anyTable) {
	to := empty.(*tableStore[K, V])
	to.rows, to.freeSlots, to.snapshotBytes = maps.Clone(t.rows), slices.Clone(t.freeSlots), t.snapshotBytes
	blocks := make([][rowsPerBlock]row[K, V], len(t.blocks))
	for i, block := range t.blocks {
		blocks[i] = *block
		to.blocks = append(to.blocks, &blocks[i])
	}
	for k, r := range allRows(&to.table) {
		r.dirtyIndex = -1
		if to.onAdd != nil {
			to.onAdd(k, &r.val)
		}
	}
}
