// SPDX-License-Identifier: Apache-2.0

// Package commute determines which operations commute from the keys that they access. Two operations commute if, on
// every key they share, both use the same commutative access mode. Each application declares the keys and modes of its
// operations.
package commute

import "math/bits"

// Mode is the way in which an operation touches a key.
type Mode uint8

// Modes. Any two operations conflict on a key, except both in mode Read, or both in mode
// Add.
const (
	// Exclusive: what it does there depends on the order, whatever the others do.
	Exclusive Mode = iota
	// Read: it depends on what is there, and leaves it as it is.
	Read
	// Add: it adds something of its own, and does not depend on what others add.
	Add
	// Modes counts them.
	Modes
)

// Touch is one key that an operation touches. An operation has each key once.
type Touch struct {
	Key  uint64
	Mode Mode
}

// Func appends what an operation touches; one that cannot be decoded touches nothing.
type Func func(dst []Touch, op []byte) []Touch

// Nothing is the Func of operations without effect.
func Nothing(dst []Touch, _ []byte) []Touch { return dst }

// Key is the key of an object: space tells apart objects of different kinds with one id.
// Two objects have one key with a probability of 2^-64.
func Key(space uint8, id []byte) uint64 {
	h := uint64(space)<<56 ^ uint64(len(id)) ^ 0x9e3779b97f4a7c15
	for len(id) > 0 {
		var word uint64
		n := min(len(id), 8)
		for _, b := range id[:n] {
			word = word<<8 | uint64(b)
		}
		id = id[n:]
		hi, lo := bits.Mul64(h^word, 0xd6e8feb86659fd93)
		h = hi ^ lo ^ word
	}
	return h
}
