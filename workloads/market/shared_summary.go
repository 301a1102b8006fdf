// SPDX-License-Identifier: Apache-2.0

package market

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// rowSum is the sum of the digests of a set of rows. It can be updated from the changed rows alone. Like other
// simulated digests, it avoids accidental collisions but is not cryptographically secure.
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

// stateID identifies a state, regardless of the history that led to that state.
type stateID struct {
	version        uint64
	rows           rowSum
	signingContext signingContext
}

// signingContext is the part of a state that determines how an operation is decoded and which keys must have signed it.
type signingContext struct {
	keys        rowSum // sum over the keys of all accounts
	rules, tier uint8
}

// stateSummary holds the properties of a state that a replica needs without reading its rows.
type stateSummary struct {
	stateID
	// The number of rows, their total size in a snapshot, and the number of tables in a snapshot.
	rowCount, rowBytes, tableCount int
	lastTick                       LastTick
}

// snapshotSize is the number of bytes that State.Snapshot writes.
func (s *stateSummary) snapshotSize() int {
	return len(snapshotMagic) + len(Hash{}) + 8 + 8*s.tableCount + s.rowBytes + len(Hash{})
}

// rowHasher computes a stateSummary by hashing rows.
type rowHasher struct {
	protocols.Hasher
	summary stateSummary
	out     codec
}

// summarize computes the summary of s from all its rows.
func (h *rowHasher) summarize(s *State) stateSummary {
	h.summary = stateSummary{}
	for _, t := range s.tables {
		t.sumRows(h)
	}
	return h.finish(s)
}

// advance returns the summary of s, given the summary from before the last operation.
func (h *rowHasher) advance(before stateSummary, s *State) stateSummary {
	h.summary = before
	for _, t := range s.tables {
		t.hashChangedRows(h, s.version)
	}
	return h.finish(s)
}

func (h *rowHasher) finish(s *State) stateSummary {
	h.summary.version, h.summary.tableCount = s.version, len(s.requiredTables())+len(s.optionalTablesInUse())
	h.summary.signingContext.rules, h.summary.signingContext.tier = uint8(s.rulesVersion()), uint8(s.Param(Tier))
	h.summary.lastTick = s.LastTick()
	return h.summary
}

func (t *tableStore[K, V]) sumRows(h *rowHasher) {
	for _, r := range allRows(&t.table) {
		t.sumRow(h, &r.key, &r.val, 1)
	}
}

// hashChangedRows updates h for the rows that the last operation changed: it subtracts their old values and adds their
// current values.
func (t *tableStore[K, V]) hashChangedRows(h *rowHasher, version uint64) {
	first := len(t.undo)
	for first > t.undoStart && t.undo[first-1].step >= firstJournalStep(version) {
		first--
	}
	if first == len(t.undo) {
		return
	}
	seen := make(map[K]bool, len(t.undo)-first)
	for i := first; i < len(t.undo); i++ {
		u := &t.undo[i]
		if seen[u.key] {
			continue
		}
		seen[u.key] = true
		if u.kind != rowCreated {
			t.sumRow(h, &u.key, &u.old, -1)
		}
		if v := t.get(u.key); v != nil {
			t.sumRow(h, &u.key, v, 1)
		}
	}
}

func (t *tableStore[K, V]) sumRow(h *rowHasher, k *K, v *V, sign int) {
	c := &h.out
	*c = codec{isEncoding: true, b: append(c.b[:0], t.id, 0)} // two bytes, like a row's length field in a snapshot
	t.keyCodec(c, k)
	keyEnd := len(c.b)
	c.b[1] = byte(keyEnd)
	t.valueCodec(c, v)
	a, _ := any(v).(*Account)
	h.addRow(keyEnd, a, sign)
}

// addRow adds the encoded row in h.out to the sum. The argument "a" is nil unless the row is an account.
func (h *rowHasher) addRow(keyEnd int, a *Account, sign int) {
	c := &h.out
	h.summary.rows.add(h.Digest(c.b), sign)
	h.summary.rowCount += sign
	h.summary.rowBytes += sign * len(c.b)
	if a != nil {
		if c.b = append(c.b[:keyEnd], a.Key[:]...); a.Keys != nil {
			c.b = append(c.b, a.Keys.First[:]...)
		}
		h.summary.signingContext.keys.add(h.Digest(c.b), sign)
	}
}
