// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"math/bits"
	"math/rand/v2"

	"filippo.io/edwards25519"
)

// weight is the random factor of an equation in a batch: a sum of weightDigits signed powers of two, no two of them
// adjacent. Multiplying the signature's point R by a weight takes one addition per digit and no table.
//
// An integer has only one such form, and all weights are within ±2^251, less than half the group order. So the
// C(weightSlots, weightDigits) * 2^weightDigits > 2^131 weights are distinct scalars. If a batch contains an invalid
// equation, the batch passes for at most one choice of that equation's weight.
type weight struct {
	positions [weightDigits]uint8
	signs     uint32 // bit i is 1 if digit i is negative
}

const weightSlots, weightDigits = 228, 24

// draw sets w to a uniformly random weight, and returns that weight as a scalar.
func (w *weight) draw(random *rand.ChaCha8) (value edwards25519.Scalar) {
	var slots [4]uint64
	for n := 0; n < weightDigits; {
		for i, r := 0, random.Uint64(); i < 8 && n < weightDigits; i, r = i+1, r>>8 {
			if slot := uint8(r); slot < weightSlots && slots[slot/64]>>(slot%64)&1 == 0 {
				slots[slot/64] |= 1 << (slot % 64)
				n++
			}
		}
	}
	w.signs = uint32(random.Uint64())
	var parts [2][32]byte // the positive and the negative digits
	n := 0
	for i, word := range slots {
		for ; word != 0; word, n = word&(word-1), n+1 {
			position := uint8(64*i + bits.TrailingZeros64(word) + n) // leaves a gap after each digit
			w.positions[n] = position
			parts[w.signs>>n&1][position/8] |= 1 << (position % 8)
		}
	}
	var negative edwards25519.Scalar
	_, _ = value.SetCanonicalBytes(parts[0][:]) // both are below the group order
	_, _ = negative.SetCanonicalBytes(parts[1][:])
	return *value.Subtract(&value, &negative)
}

// addWeighted adds [w]a.
func (s *sum) addWeighted(w *weight, a *addend) {
	for i, position := range w.positions {
		s.addTerm(uint(position), a, uint8(w.signs>>i&1))
	}
}
