// SPDX-License-Identifier: Apache-2.0

// Package commute uses the keys that operations access to determine which operations commute. Two operations commute
// if, on every key they share, both use the same commutative access mode. Each application declares the keys and modes
// of its operations.
package commute

import "math/bits"

// Mode is the access mode of an operation on a key.
type Mode uint8

// Access modes. Two operations conflict on a key unless both use Read or both use Add.
const (
	// Exclusive means that the effect depends on the order, regardless of the other operations' modes.
	Exclusive Mode = iota
	// Read means that the operation depends on the value but does not change it.
	Read
	// Add means that the operation adds to the value, independently of other additions.
	Add
	// Modes is the number of modes.
	Modes
)

// Touch is an operation's access to one key. An operation lists each key at most once.
type Touch struct {
	Key  uint64
	Mode Mode
}

// Func appends an operation's key accesses to dst. A malformed operation accesses no keys.
type Func func(dst []Touch, op []byte) []Touch

// Nothing is the Func of operations without effect.
func Nothing(dst []Touch, _ []byte) []Touch { return dst }

// Key returns the key of an object. The parameter space distinguishes objects of different kinds that have the same ID.
// Two objects collide with a probability of 2^-64.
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
