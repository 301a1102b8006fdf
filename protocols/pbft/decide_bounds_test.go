// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// A replica discards its set P up to its stable checkpoint. A missing entry for such a slot therefore does not show
// that nothing was prepared there.
func TestChooseSlotIgnoresReplicasStableAtThatSlot(t *testing.T) {
	const slot = 8
	p := []Entry{{Seq: slot, Digest: protocols.Digest{1}}}
	for _, other := range []*ViewChange{{}, {Prepared: p, PrePrepared: p}} {
		for stable, want := range map[uint64]bool{slot - 1: true, slot: false} {
			_, _, ok := chooseSlot([]*ViewChange{other, other, {Stable: stable}}, slot, 3, 2)
			require.Equal(t, want, ok, "stable checkpoint %d", stable)
		}
	}
}
