// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/internal/proxy"
	"github.com/edgebft/edgebft/protocols"
)

func TestOrderedDefersRequestsAfterGap(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true}).enter(3)
	require.True(t, r.order(firstClient, 1, nil))
	r.Lose(3)
	require.False(t, r.order(firstClient, 3, nil))
	require.EqualValues(t, 1, r.Place())
}

func TestOrderedIgnoresCommandsOfNonMembers(t *testing.T) {
	for submitter, answered := range map[protocols.NodeID]bool{3: true, 4: false} {
		r := startStubbed(t, stubSetup{adaptive: true}).enter(3)
		require.True(t, r.order(proxy.Of(submitter), commandSync, nil))
		require.Equal(t, answered, hasSent(r.host, tagSyncPoint))
	}
}

func TestOrderedLogsPositionAfterIgnoredRequests(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	r.host.Records = nil
	for range maxUnloggedRequests {
		r.order(firstClient, 1, nil)
	}
	require.Empty(t, r.host.Records)
	r.order(firstClient, 1, nil)
	require.Len(t, r.host.Records, 1)
	require.EqualValues(t, maxUnloggedRequests, r.host.Records[0].Message.(*ExecutedRecord).Ordered)
}

func TestOrderedLogsFullBufferImmediately(t *testing.T) {
	for size, records := range map[int]int{protocols.MaxOperation - 1: 0, protocols.MaxOperation: 1} {
		r := startStubbed(t, stubSetup{adaptive: true}).enter(3)
		r.host.Records = nil
		r.order(firstClient, 1, make([]byte, size))
		require.Equal(t, records, len(r.host.Records), "%d bytes", size)
	}
}

func TestQuotaGrowsOnlyWithClientsAfterStableCheckpoint(t *testing.T) {
	for stable, streak := range map[uint64]uint32{0: 4, 2: 2, 4: 0} {
		r := startStubbed(t, stubSetup{kinds: []int{0, 2}})
		for i := range protocols.NodeID(4) {
			r.request(firstClient+i, 1)
		}
		r.confirm(stable, 0).Stop(Panicked)
		require.Equal(t, streak, r.Streak(), "stable at %d", stable)
	}
}
