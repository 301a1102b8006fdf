// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// maxSkipAttempts bounds the executions of one block in skipFixedPanics. It suffices for any subset of 8 operations,
// and for a single one among 256.
const maxSkipAttempts = 256

// skipFixedPanics handles a block whose root differs because operations that panicked on the replicas succeed in this
// program. Blocks do not mark those operations, so it executes the block again from the version before, without each
// subset of them, smallest first. It reports whether it has reached the certified root, which proves the state correct.
func (m *machine) skipFixedPanics(
	before uint64, requests []protocols.Request, certified protocols.Digest,
	execute func([]protocols.Request) protocols.Digest,
) bool {
	if _, ok := m.app.(divergence.PanicReporter); !ok {
		return false
	}
	subsets := [][]int{nil} // ascending indexes into requests; each subset is tried when it is added
	for next := 0; next < len(subsets); next++ {
		base, first := subsets[next], 0
		if len(base) > 0 {
			first = base[len(base)-1] + 1
		}
		for i := first; i < len(requests); i++ {
			if bytes.HasPrefix(requests[i].Op, []byte(reservedPrefix)) {
				continue
			}
			if len(subsets) > maxSkipAttempts || m.app.Rollback(before) != nil {
				return false
			}
			skipped, attempt := append(slices.Clip(base), i), slices.Clone(requests)
			for _, k := range skipped {
				attempt[k].Op = []byte(divergence.NoOp)
			}
			if execute(attempt) == certified {
				return true
			}
			subsets = append(subsets, skipped)
		}
	}
	return false
}
