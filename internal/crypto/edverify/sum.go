// SPDX-License-Identifier: Apache-2.0

package edverify

import (
	"encoding/binary"
	"math/bits"

	"filippo.io/edwards25519"
)

// sum collects terms of the form ±[2^position]P, and evaluates them with one series of doublings.
type sum struct {
	terms []term
	// last holds the 1-based index of the last term at each position, or 0 if the position has no term.
	last [scalarBits]int32
	// loaded is the target of the reads in prefetch.
	loaded addend
}

type term struct {
	addend   *addend
	previous int32 // 1-based index of the previous term at the same position
	negative uint8
}

func (s *sum) addTerm(position uint, a *addend, negative uint8) {
	s.terms = append(s.terms, term{a, s.last[position], negative})
	s.last[position] = int32(len(s.terms))
}

// addProduct adds [k]P for the point of t, or subtracts it if negative is 1. It splits k into signed odd digits that
// are at least a window apart.
func (s *sum) addProduct(k *edwards25519.Scalar, t *table, negative uint8) {
	var padded [scalarBits/8 + 8]byte
	copy(padded[:], k.Bytes())
	const reach = 48 // zero bits that can be skipped in a loaded word while a whole window remains
	mask, rowShift := uint64(1)<<t.window-1, uint(bits.TrailingZeros(t.span))
	// After a negative digit, carry is 1. It turns the following ones into zeros. k is below 2^253, so no carry is left.
	for position, carry := uint(0), uint64(0); position < scalarBits; {
		word := binary.LittleEndian.Uint64(padded[position/8:])>>(position%8) + carry
		zeros := uint(bits.TrailingZeros64(word | 1<<reach))
		if position += zeros; zeros == reach {
			continue
		}
		digit := word >> zeros & mask
		carry = digit >> (t.window - 1)
		index := uint((digit^-carry)&mask) >> 1 // index of the digit's absolute value among the odd numbers
		s.addTerm(position&(t.span-1), &t.multiples[position>>rowShift<<(t.window-2)+index], uint8(carry)^negative)
		position += t.window
	}
}

// prefetch reads a key's table in sequence. Otherwise evaluate would wait for one cache miss after the other.
func (s *sum) prefetch(t *table) {
	for i := range t.multiples {
		s.loaded = t.multiples[i]
	}
}

// evaluate returns the value of the sum and empties it.
func (s *sum) evaluate() point {
	p, scale := identity, 0 // p is yet to be doubled scale times
	for position := scalarBits - 1; position >= 0; position-- {
		i := s.last[position]
		if i == 0 {
			continue
		}
		p.double(scale - position)
		for scale = position; i != 0; i = s.terms[i-1].previous {
			p.accumulate(s.terms[i-1].addend, s.terms[i-1].negative)
		}
	}
	p.double(scale)
	clear(s.terms)
	*s = sum{terms: s.terms[:0]}
	return p
}
