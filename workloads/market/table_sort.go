// SPDX-License-Identifier: Apache-2.0

package market

import (
	"encoding/binary"
	"slices"
)

// keyList holds the encoded keys of one table back to back. No key is a prefix of another.
type keyList struct {
	codec
	offsets []uint32 // key i is b[offsets[i]:offsets[i+1]]
}

func newKeyList(count int) *keyList {
	return &keyList{codec{isEncoding: true}, make([]uint32, 1, count+1)}
}

// endKey completes the key that was written to the codec.
func (l *keyList) endKey() {
	if len(l.offsets) == 1 { // keys mostly have the same length
		l.b = slices.Grow(l.b, len(l.b)*cap(l.offsets))
	}
	l.offsets = append(l.offsets, uint32(len(l.b)))
}

// sort sorts the entries by key. The parameter depth is the length of a prefix that all their keys share. The low 32
// bits of an entry hold the key's index. The function stores the key's next four bytes in the high 32 bits, so that
// comparisons cause no cache misses.
func (l *keyList) sort(entries []uint64, depth int) {
	if len(entries) < 2 || depth >= maxKeyBytes {
		return
	}
	for i, e := range entries {
		index := uint32(e)
		key := l.b[l.offsets[index]:l.offsets[index+1]]
		var digits [4]byte
		copy(digits[:], key[min(depth, len(key)):])
		entries[i] = uint64(binary.BigEndian.Uint32(digits[:]))<<32 | uint64(index)
	}
	slices.Sort(entries)
	for len(entries) > 0 {
		ties := 1
		for ties < len(entries) && entries[ties]>>32 == entries[0]>>32 {
			ties++
		}
		l.sort(entries[:ties], depth+4)
		entries = entries[ties:]
	}
}

// sortedByKey returns the items by ascending key, where item i has key i.
func sortedByKey[T any](keys *keyList, items []T) []T {
	entries := make([]uint64, len(items))
	for i := range entries {
		entries[i] = uint64(i)
	}
	keys.sort(entries, 0)
	sorted := make([]T, len(items))
	for i, e := range entries {
		sorted[i] = items[uint32(e)]
	}
	return sorted
}

// sortedRows returns all rows by ascending encoded key.
func sortedRows[K comparable, V any](t *table[K, V]) []*row[K, V] {
	keys, rows := newKeyList(len(t.rows)), make([]*row[K, V], 0, len(t.rows))
	for _, r := range allRows(t) {
		t.keyCodec(&keys.codec, &r.key)
		keys.endKey()
		rows = append(rows, r)
	}
	return sortedByKey(keys, rows)
}
