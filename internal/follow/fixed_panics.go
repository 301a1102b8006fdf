// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// maxSkipAttempts bounds the executions of one block in skipFixedPanics. It suffices for any subset of 8 operations.
// A larger block gets one attempt per operation, up to maxSingleAttempts, which covers a gateway's full batch.
const maxSkipAttempts, maxSingleAttempts = 256, 1024

// skipFixedPanics handles a block whose root differs because operations that panicked on the replicas succeed in this
// program. Blocks do not mark those operations, so it executes the block again from the version before, without each
// subset of them, smallest first. It reports whether it has reached the certified root, which proves the state correct.
func (m *machine) skipFixedPanics(
	before uint64, requests []protocols.Request, certified protocols.Digest,
	execute func(skipped []operationPart) protocols.Digest,
) bool {
	if _, ok := m.app.(divergence.PanicReporter); !ok {
		return false
	}
	parts := m.userParts(requests)
	attempts := max(maxSkipAttempts, min(len(parts), maxSingleAttempts))
	subsets := [][]operationPart{nil} // in the order of parts; each subset is tried when it is added
	for next := 0; next < len(subsets); next++ {
		base, first := subsets[next], 0
		if len(base) > 0 {
			first = slices.Index(parts, base[len(base)-1]) + 1
		}
		for _, p := range parts[first:] {
			if len(subsets) > attempts || m.app.Rollback(before) != nil {
				return false
			}
			skipped := append(slices.Clip(base), p)
			if execute(skipped) == certified {
				return true
			}
			subsets = append(subsets, skipped)
		}
	}
	return false
}

// operationPart is one call of the user's code in a block; see divergence.PartSkipper.
type operationPart struct{ request, part int }

func (m *machine) userParts(requests []protocols.Request) (parts []operationPart) {
	for i := range requests {
		if op := requests[i].Op; !bytes.HasPrefix(op, []byte(reservedPrefix)) {
			parts = append(parts, operationPart{i, 0})
		} else if compound, ok := m.app.(divergence.PartSkipper); ok {
			for k := range compound.Parts(op) {
				parts = append(parts, operationPart{i, k})
			}
		}
	}
	return parts
}
