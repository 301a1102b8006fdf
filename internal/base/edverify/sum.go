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
	// lastTermIndex holds the 1-based index of the last term at each position, or 0 if the position has no term.
	lastTermIndex [scalarBits]int32
	// prefetchSink receives the values that prefetch reads, so that the compiler keeps those reads.
	prefetchSink addend
}

type term struct {
	addend        *addend
	previousIndex int32 // 1-based index of the previous term at the same position
	negative      uint8
}

func (s *sum) addTerm(position uint, a *addend, negative uint8) {
	s.terms = append(s.terms, term{a, s.lastTermIndex[position], negative})
	s.lastTermIndex[position] = int32(len(s.terms))
}

// addProduct adds [k]P to the sum, where t is the table of P. It subtracts [k]P instead if the parameter negative is 1.
// It splits k into signed odd digits that are at least t.window bits apart (windowed non-adjacent form).
func (s *sum) addProduct(k *edwards25519.Scalar, t *table, negative uint8) {
	var padded [scalarBits/8 + 8]byte
	copy(padded[:], k.Bytes())
	const reach = 48 // maximum zero bits to skip per 64-bit load, so that a whole window of bits remains
	mask, rowShift := uint64(1)<<t.window-1, uint(bits.TrailingZeros(t.span))
	// A negative digit sets carry to 1, which turns the following run of 1 bits into 0 bits. k is below 2^253, so no
	// carry remains at the end.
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

// prefetch loads a key's table into the CPU cache by reading it sequentially. Otherwise [sum.evaluate] would stall on
// each cache miss in turn.
func (s *sum) prefetch(t *table) {
	for i := range t.multiples {
		s.prefetchSink = t.multiples[i]
	}
}

// evaluate returns the value of the sum, and removes all terms.
func (s *sum) evaluate() point {
	p, scale := identity, 0 // scale is the number of doublings of p that are still pending
	for position := scalarBits - 1; position >= 0; position-- {
		i := s.lastTermIndex[position]
		if i == 0 {
			continue
		}
		p.double(scale - position)
		for scale = position; i != 0; i = s.terms[i-1].previousIndex {
			p.accumulate(s.terms[i-1].addend, s.terms[i-1].negative)
		}
	}
	p.double(scale)
	clear(s.terms)
	*s = sum{terms: s.terms[:0]}
	return p
}
