// SPDX-License-Identifier: Apache-2.0

package kv

import (
	"fmt"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Mix holds the relative shares of the kinds of operation.
type Mix struct{ Get, Put, CAS int }

// Classes names the classes of the generator's operations by their index.
func Classes() []string { return []string{"get", "put", "cas"} }

// Generator creates operations on randomly drawn keys. Every written value is unique across all processes, which makes
// histories more informative. It implements load.Generator.
type Generator struct {
	mix            Mix
	firstClient    uint64
	pickKey        func(x uint64) int
	r              *rand.PCG
	writesByClient []uint64
	// lastSeenValues[k] is the last value of key k that any client observed. The next compare-and-swap on k expects this
	// value.
	lastSeenValues []uint64
}

// MaxClients bounds the total number of clients across all generators of a run.
const MaxClients = 1<<24 - 1

// NewGenerator returns a generator for a store with the given number of keys. It serves clients first to
// first+clients-1. A run has at most MaxClients clients, and no two generators may share a client. The function pick
// maps a uniform 64-bit value to a key.
func NewGenerator(mix Mix, keys, first, clients int, pick func(x uint64) int, seed1, seed2 uint64) (*Generator, error) {
	if keys < 1 || keys > MaxKeys {
		return nil, fmt.Errorf("kv: %d keys; allowed is 1 to %d", keys, MaxKeys)
	}
	if sum := mix.Get + mix.Put + mix.CAS; mix.Get < 0 || mix.Put < 0 || mix.CAS < 0 || sum < 1 || sum > 1<<30 {
		return nil, fmt.Errorf("kv: mix of %d gets, %d puts, %d swaps; shares must not be negative, nor all 0", mix.Get, mix.Put, mix.CAS)
	}
	if first < 0 || clients < 0 || first+clients > MaxClients {
		return nil, fmt.Errorf("kv: clients %d to %d; allowed is 0 to %d", first, first+clients-1, MaxClients-1)
	}
	return &Generator{mix: mix, firstClient: uint64(first), pickKey: pick, r: rand.NewPCG(seed1, seed2), writesByClient: make([]uint64, clients), lastSeenValues: make([]uint64, keys)}, nil
}

// Next implements load.Generator.
func (g *Generator) Next(client int, _ protocols.Time) (uint8, []byte, bool) {
	key := g.pickKey(g.r.Uint64())
	total := uint64(g.mix.Get + g.mix.Put + g.mix.CAS)
	kind := CAS
	switch x := int(g.r.Uint64() >> 32 * total >> 32); {
	case x < g.mix.Get:
		kind = Get
	case x < g.mix.Get+g.mix.Put:
		kind = Put
	}
	class := uint8(kind - Get)
	return class, g.Make(client, class, key, -1), true
}

// Make returns an operation of the given class on key. If key is negative, a random key is drawn.
func (g *Generator) Make(client int, class uint8, key, _ int) []byte {
	if key < 0 {
		key = g.pickKey(g.r.Uint64())
	}
	in := Input{Kind: Get + Kind(class), Key: uint32(key)}
	if in.Kind == CAS {
		in.Expected = g.lastSeenValues[key]
	}
	if in.Kind != Get {
		g.writesByClient[client]++
		in.Value = (g.firstClient+uint64(client)+1)<<40 | g.writesByClient[client]
	}
	return in.Append(nil)
}

// Forget implements load.Forgetter. A lost result is harmless, because lastSeenValues holds only guesses.
func (*Generator) Forget(int) {}

// Result implements load.Generator. A compare-and-swap mismatch counts as Done, not as Rejected.
func (g *Generator) Result(_ int, _ protocols.Time, op, result []byte) protocols.Outcome {
	in, out, err := Decode(op, result)
	if err != nil || out.Unknown || out.Status > Mismatch {
		return protocols.Rejected
	}
	_, g.lastSeenValues[in.Key] = Step(out.Previous, in, out)
	return protocols.Done
}
