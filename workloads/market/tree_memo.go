// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// hashMemo shares the results of pairHash between trees that go through the same changes, as those of simulated
// replicas do. A result is reused only if the complete input matches, so a tree that differs still gets its own root.
//
// A lookup by input would cost as much as the hash. Equal trees hash their nodes in the same order, though, so the memo
// keeps the calls of each update as a list, under the hash that the tree had before.
type hashMemo struct {
	updates map[Hash][]hashCall // the lists are never changed
	keys    []Hash              // of updates, oldest first
	calls   int                 // in all lists
}

// memoMaxCalls bounds a memo to about 25 MB.
const memoMaxCalls = 1 << 18

// hashCall is the input and the result of one call of pairHash.
type hashCall struct {
	a, b, sum Hash
	tag       byte
}

func newHashMemo() *hashMemo { return &hashMemo{updates: make(map[Hash][]hashCall)} }

// put stores a copy of the calls of a new update, and evicts the oldest updates if the memo is full.
func (m *hashMemo) put(before Hash, calls []hashCall) {
	if len(calls) == 0 {
		return
	}
	m.updates[before], m.keys = slices.Clone(calls), append(m.keys, before)
	for m.calls += len(calls); m.calls > memoMaxCalls; m.keys = m.keys[1:] {
		m.calls -= len(m.updates[m.keys[0]])
		delete(m.updates, m.keys[0])
	}
}

// hasher computes pairHash for one tree. The zero value has no memo.
type hasher struct {
	memo      *hashMemo
	before    Hash
	expected  []hashCall // the rest of the list that another tree recorded for this update
	recording bool       // no other tree has recorded this update
	recorded  []hashCall
}

// begin starts the update of a tree that had the hash before.
func (h *hasher) begin(before Hash) {
	if h.memo != nil {
		h.before, h.expected = before, h.memo.updates[before]
		h.recording = h.expected == nil
	}
}

// sum returns pairHash(tag, a, b).
func (h *hasher) sum(tag byte, a, b *Hash) Hash {
	if len(h.expected) > 0 {
		c := &h.expected[0]
		h.expected = h.expected[1:]
		if c.tag == tag && c.a == *a && c.b == *b {
			return c.sum
		}
	}
	sum := pairHash(tag, a, b)
	if h.recording && len(h.recorded) < memoMaxCalls {
		h.recorded = append(h.recorded, hashCall{*a, *b, sum, tag})
	}
	return sum
}

// end finishes an update.
func (h *hasher) end() {
	if h.recording {
		h.memo.put(h.before, h.recorded)
	}
	h.expected, h.recording, h.recorded = nil, false, h.recorded[:0]
}
