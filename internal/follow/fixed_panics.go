// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// maxSkipAttempts limits how often skipFixedPanics re-executes one block. The limit suffices to try all subsets of a
// block with 8 operations. A block with more than maxSkipAttempts operations gets one attempt per operation, up to
// maxSingleSkipAttempts. That number is enough for a gateway's full batch.
const maxSkipAttempts, maxSingleSkipAttempts = 256, 1024

// skipFixedPanics tries to recover from a root mismatch that a bug fix has caused: an operation panicked on the
// replicas, but succeeds in this program. Blocks do not mark the operations that panicked. skipFixedPanics therefore
// rolls the block back and re-executes it with different subsets of operations skipped, smallest subsets first. It
// reports whether an attempt reached the certified root, which proves the state correct.
func (m *machine) skipFixedPanics(
	before uint64, requests []protocols.Request, certified protocols.Digest,
	execute func(skipped []operationPart) protocols.Digest,
) bool {
	if _, ok := m.app.(divergence.PanicReporter); !ok {
		return false
	}
	parts := m.userParts(requests)
	attempts := max(maxSkipAttempts, min(len(parts), maxSingleSkipAttempts))
	subsets := [][]operationPart{nil} // breadth-first queue of the subsets tried so far, each sorted like parts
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
type operationPart struct{ requestIndex, partIndex int }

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
