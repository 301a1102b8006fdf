// SPDX-License-Identifier: Apache-2.0

package chain

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Replica j computes a MAC for replica s exactly if s verifies a MAC from j.
func TestSuccessorAndPredecessorSetsMatch(t *testing.T) {
	for f := 1; f <= 4; f++ {
		n := 3*f + 1
		for j := range n {
			from, to := successors(j, n, f)
			require.Equal(t, min(f+1, n-1-j), to-from+1, "replica %d of %d makes MACs for the next f+1", j, n)
			for s := range n {
				first, last := predecessors(s, f)
				require.Equal(t, s >= from && s <= to, j >= first && j <= last, "f=%d: %d makes one for %d, and %d checks it", f, j, s, s)
			}
		}
	}
	// With f = 1, replica 0 computes MACs for 1 and 2, replica 1 for 2 and 3, and replica 2 for 3.
	for j, want := range [][2]int{{1, 2}, {2, 3}, {3, 3}} {
		from, to := successors(j, 4, 1)
		require.Equal(t, want, [2]int{from, to})
	}
}
