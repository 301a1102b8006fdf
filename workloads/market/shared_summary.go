// SPDX-License-Identifier: Apache-2.0

package market

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// rowSum is the sum of the digests of a set of rows, so an operation updates it from the changed rows alone. Like a
// modelled digest, it does not collide by accident and resists no attacker.
type rowSum [2]uint64

// add adds a digest if sign is 1, and subtracts it if sign is -1.
func (s *rowSum) add(d protocols.Digest, sign int) {
	for i := range s {
		s[i] += uint64(sign) * (binary.LittleEndian.Uint64(d[8*i:]) ^ binary.LittleEndian.Uint64(d[16+8*i:]))
	}
}

func (s rowSum) digest() (d protocols.Digest) {
	for i := range len(d) / 8 {
		binary.LittleEndian.PutUint64(d[8*i:], s[i%len(s)]*uint64(2*i+1))
	}
	return d
}

// stateID identifies a state, whichever history led to it.
type stateID struct {
	version uint64
	rows    rowSum
	signing signingContext
}

// signingContext is the part of a state that determines how an operation is decoded and which keys must have signed it.
type signingContext struct {
	keys        rowSum // of all accounts
	rules, tier uint8
}

// stateSummary holds the properties of a state that a replica needs without reading its rows.
type stateSummary struct {
	stateID
	// count is the number of rows, bytes their size in a snapshot, and tables the number of tables in a snapshot.
	count, bytes, tables int
	lastTick             LastTick
}

// snapshotSize is the number of bytes that State.Snapshot writes.
func (s *stateSummary) snapshotSize() int {
	return len(snapshotMagic) + len(Hash{}) + 8 + 8*s.tables + s.bytes + len(Hash{})
}

// rowHasher computes summaries.
type rowHasher struct {
	protocols.Hasher
	sum stateSummary
	out codec
}

// summarize reads the whole state.
func (h *rowHasher) summarize(s *State) stateSummary {
	h.sum = stateSummary{}
	for _, t := range s.tables {
		t.sumRows(h)
	}
	return h.finish(s)
}

// advance updates a summary by the last operation of s.
func (h *rowHasher) advance(before stateSummary, s *State) stateSummary {
	h.sum = before
	for _, t := range s.tables {
		t.sumChanges(h, s.version)
	}
	return h.finish(s)
}

func (h *rowHasher) finish(s *State) stateSummary {
	h.sum.version, h.sum.tables = s.version, len(s.requiredTables())+len(s.optional())
	h.sum.signing.rules, h.sum.signing.tier = uint8(s.rules()), uint8(s.Param(Tier))
	h.sum.lastTick = s.LastTick()
	return h.sum
}

func (t *tableStore[K, V]) sumRows(h *rowHasher) {
	for _, r := range allRows(&t.table) {
		t.sumRow(h, &r.key, &r.val, 1)
	}
}

// sumChanges replaces the old values of the rows that the last operation changed by their current values.
func (t *tableStore[K, V]) sumChanges(h *rowHasher, version uint64) {
	first := len(t.undo)
	for first > t.head && t.undo[first-1].step >= firstStep(version) {
		first--
	}
	if first == len(t.undo) {
		return
	}
	seen := make(map[K]bool)
	for i := first; i < len(t.undo); i++ {
		u := &t.undo[i]
		if seen[u.key] {
			continue
		}
		seen[u.key] = true
		if u.kind != created {
			t.sumRow(h, &u.key, &u.old, -1)
		}
		if v := t.get(u.key); v != nil {
			t.sumRow(h, &u.key, v, 1)
		}
	}
}

func (t *tableStore[K, V]) sumRow(h *rowHasher, k *K, v *V, sign int) {
	c := &h.out
	*c = codec{enc: true, b: append(c.b[:0], t.id, 0)} // as long as the length field of a row in a snapshot
	t.key(c, k)
	keyEnd := len(c.b)
	c.b[1] = byte(keyEnd)
	t.val(c, v)
	a, _ := any(v).(*Account)
	h.addRow(keyEnd, a, sign)
}

// addRow adds the encoded row in h.out to the sum. a is the row if it is an account.
func (h *rowHasher) addRow(keyEnd int, a *Account, sign int) {
	c := &h.out
	h.sum.rows.add(h.Digest(c.b), sign)
	h.sum.count += sign
	h.sum.bytes += sign * len(c.b)
	if a != nil {
		if c.b = append(c.b[:keyEnd], a.Key[:]...); a.Keys != nil {
			c.b = append(c.b, a.Keys.First[:]...)
		}
		h.sum.signing.keys.add(h.Digest(c.b), sign)
	}
}
