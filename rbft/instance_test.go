// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// masterAtSlot1 returns a master instance whose callback has received request 1 in slot 1. Its orderer still expects
// that slot.
func masterAtSlot1(t *testing.T) *testLane[*instance] {
	l := startInstance(t, 0)
	l.node.Deliver(1, 0, protocols.Digest{}, []protocols.Request{identOf(1).request()})
	return l
}

func TestInstanceFetchesABoundedNumberOfRequests(t *testing.T) {
	l := startInstance(t, 0)
	l.node.missingRequests = distinctIdents(maxMissingRequests - 1)
	for _, r := range []protocols.Request{identOf(1).request(), identOf(2).request()} {
		require.False(t, l.node.Ready(&r, false))
	}
	l.Advance(l.node, l.node.resendInterval)
	missing := postedTo[*missingRequestsPost](l.Host, lanePropagation)[0].idents
	require.Equal(t, []Ident{identOf(1)}, missing[maxMissingRequests-1:])
}

func TestMasterSkipsOnlyToATransferredState(t *testing.T) {
	for transferred, next := range map[bool]uint64{false: 1, true: 2} {
		l := masterAtSlot1(t)
		l.post(&checkpointPost{1, protocols.Digest{1}, transferred})
		require.Equal(t, next, l.node.orderer.Least())
		require.Equal(t, transferred, l.node.Save(1))
		require.Equal(t, transferred, len(l.node.checkpoint.Ordered) == 0)
	}
}

func TestMasterReportsDivergenceIfItsOrdererNeedsADeliveredSlot(t *testing.T) {
	for divergedAt, l := range []*testLane[*instance]{startInstance(t, 0), masterAtSlot1(t)} {
		l.node.Behind(1, protocols.Digest{1}, []int{0, 1})
		require.EqualValues(t, divergedAt, postedTo[*stateTransferPost](l.Host, laneExecution)[0].divergedAt)
	}
}

func TestInstanceRejectsARepeatedProposalUntilItsSlotIsStable(t *testing.T) {
	l, r := masterAtSlot1(t), identOf(1).request()
	require.False(t, l.node.Ready(&r, false))
	l.node.Stable(1, protocols.Digest{1})
	require.True(t, l.node.Ready(&r, false))
}
