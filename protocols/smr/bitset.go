// SPDX-License-Identifier: Apache-2.0

package smr

import "math/bits"

// Bitset is a set of small integers. The zero value is empty. Up to 64 members
// it needs no allocation.
type Bitset struct {
	firstWord  uint64
	extraWords []uint64
	count      int
}

// Add puts i into the set and reports whether it was new.
func (b *Bitset) Add(i int) bool {
	if i < 64 {
		if b.firstWord&(1<<i) != 0 {
			return false
		}
		b.firstWord |= 1 << i
		b.count++
		return true
	}
	w := i>>6 - 1
	for len(b.extraWords) <= w {
		b.extraWords = append(b.extraWords, 0)
	}
	if b.extraWords[w]&(1<<(i&63)) != 0 {
		return false
	}
	b.extraWords[w] |= 1 << (i & 63)
	b.count++
	return true
}

// Has reports whether i is a member.
func (b *Bitset) Has(i int) bool {
	if i < 64 {
		return b.firstWord&(1<<i) != 0
	}
	w := i>>6 - 1
	return w < len(b.extraWords) && b.extraWords[w]&(1<<(i&63)) != 0
}

// Len is the number of members.
func (b *Bitset) Len() int { return b.count }

// Clear empties the set and keeps its storage.
func (b *Bitset) Clear() {
	b.firstWord, b.count = 0, 0
	clear(b.extraWords)
}

// AppendMembers appends the members in ascending order.
func (b *Bitset) AppendMembers(dst []int) []int {
	for w := -1; w < len(b.extraWords); w++ {
		word, base := b.firstWord, 0
		if w >= 0 {
			word, base = b.extraWords[w], 64*(w+1)
		}
		for word != 0 {
			dst = append(dst, base+bits.TrailingZeros64(word))
			word &= word - 1
		}
	}
	return dst
}
