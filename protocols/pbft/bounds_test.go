// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// A replica that fetches several states, none of which becomes stable, keeps only the last checkpoint.
func TestFetchedStatesReplaceEachOther(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	o := s.orderer(3)
	for i := range uint64(20) {
		o.Jump(100+4*i, protocols.Digest{byte(i)})
		require.Zero(t, o.lowWatermark)
		require.Equal(t, []CheckpointEntry{{100 + 4*i, protocols.Digest{byte(i)}}}, o.checkpoints.ownEntries)
		require.Equal(t, o.checkpoints.ownEntries[0], o.catchUp.fetchedCheckpoint)
	}
	s.requireWithinBounds()
}

// Violations are reported once per quantity, so names must be unique. A maximum of 0 indicates an unset field.
func TestEveryBoundIsDeclaredOnce(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	orderRequests(s, 0, 1, 3)
	seen := make(map[string]bool)
	for _, b := range s.replicas[1].replica.Bounds(nil) {
		require.False(t, seen[b.Quantity], "%s", b.Quantity)
		seen[b.Quantity] = true
		require.Positive(t, b.Max, "%s", b.Quantity)
	}
	require.GreaterOrEqual(t, len(seen), 18)
}
