// SPDX-License-Identifier: Apache-2.0

package observe

import "math/bits"

// cliqueSearch finds the size of a maximum clique by branch and bound. The bound comes from greedy colouring: nodes
// that can be coloured with k colours contain no clique larger than k.
type cliqueSearch struct {
	neighbourMasks []uint64 // per node: the bit set of its neighbours
	bestSize       int
}

// maxCliqueSize returns the size of a maximum clique within the bit set candidates.
func maxCliqueSize(adjacent []uint64, candidates uint64) int {
	c := cliqueSearch{neighbourMasks: adjacent}
	c.grow(candidates, 0)
	return c.bestSize
}

// grow extends a clique of the given size with nodes from candidates, all of which are adjacent to the whole clique.
func (c *cliqueSearch) grow(candidates uint64, size int) {
	c.bestSize = max(c.bestSize, size)
	var order, colours [64]uint8
	n := 0
	for left, colour := candidates, uint8(1); left != 0; colour++ {
		for same := left; same != 0; n++ {
			v := bits.TrailingZeros64(same)
			same &^= 1<<v | c.neighbourMasks[v]
			left &^= 1 << v
			order[n], colours[n] = uint8(v), colour
		}
	}
	for n--; n >= 0 && size+int(colours[n]) > c.bestSize; n-- {
		v := order[n]
		c.grow(candidates&c.neighbourMasks[v], size+1)
		candidates &^= 1 << v
	}
}
