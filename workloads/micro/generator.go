// SPDX-License-Identifier: Apache-2.0

package micro

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
)

// Generator creates operations of a fixed size. Each operation begins with a counter and the client number (12 bytes),
// so an operation of at least that size is unique within the run. Generator implements load.Generator.
type Generator struct {
	firstClient uint32
	opBytes     int
	opsByClient []uint64
	padding     []byte
}

// NewGenerator returns a generator for clients first to first+clients-1 of the run. size is the operation size in
// bytes, 0..protocols.MaxOperation.
func NewGenerator(size, first, clients int, seed1, seed2 uint64) (*Generator, error) {
	if size < 0 || size > protocols.MaxOperation {
		return nil, fmt.Errorf("request of %d bytes; allowed is 0 to %d", size, protocols.MaxOperation)
	}
	if limit := math.MaxUint32 - int64(clients); first < 0 || int64(first) > limit {
		return nil, fmt.Errorf("the first of %d clients is %d; allowed is 0 to %d", clients, first, limit)
	}
	g := &Generator{firstClient: uint32(first), opBytes: size, opsByClient: make([]uint64, clients), padding: make([]byte, size)}
	r := rand.NewPCG(seed1, seed2)
	for i := 0; i < size; i += 8 {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], r.Uint64())
		copy(g.padding[i:], b[:])
	}
	return g, nil
}

// Next implements load.Generator.
func (g *Generator) Next(client int, _ protocols.Time) (uint8, []byte, bool) {
	return 0, g.Make(client, 0, -1, g.opBytes), true
}

// Make returns an operation of size bytes. A negative size selects the generator's configured size.
func (g *Generator) Make(client int, _ uint8, _, size int) []byte {
	g.opsByClient[client]++
	if size < 0 {
		size = g.opBytes
	}
	if size == 0 {
		return nil
	}
	op := make([]byte, size)
	for n := 0; n < size && len(g.padding) > 0; {
		n += copy(op[n:], g.padding)
	}
	var id [12]byte
	binary.BigEndian.PutUint64(id[:], g.opsByClient[client])
	binary.BigEndian.PutUint32(id[8:], g.firstClient+uint32(client))
	copy(op, id[max(0, 8-size):]) // a short operation keeps the counter's low-order bytes
	return op
}

// Forget implements load.Forgetter: no operation depends on another.
func (*Generator) Forget(int) {}

// Result implements load.Generator. Every result counts as Done.
func (*Generator) Result(int, protocols.Time, []byte, []byte) protocols.Outcome {
	return protocols.Done
}
