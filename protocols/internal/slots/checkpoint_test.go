// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// stableReplica returns a replica that has decided three slots, and whose checkpoint at slot 2 is stable.
func stableReplica(t *testing.T) *replica {
	r := newReplica(t, protocols.Fresh)
	r.decide(3)
	r.Checkpoint(2, protocols.Digest{})
	r.receive(&Mark{Slot: 2}, 1, 2)
	return r
}

func TestFPlusOneValidCheckpointsVouchForAState(t *testing.T) {
	for _, c := range []struct {
		name    string
		mark    Mark
		senders protocols.Group
		vouched bool
	}{
		{"valid", Mark{Slot: 4}, protocols.Group{1, 2}, true},
		{"one sender", Mark{Slot: 4}, protocols.Group{1, 1}, false},
		{"below the stable checkpoint", Mark{Slot: 0}, protocols.Group{1, 2}, false},
		{"between checkpoints", Mark{Slot: 5}, protocols.Group{1, 2}, false},
		{"oversized note", Mark{Slot: 4, Note: []byte{1}}, protocols.Group{1, 2}, false},
	} {
		r := stableReplica(t)
		r.receive(&c.mark, c.senders...)
		require.Equal(t, c.vouched, r.Vouched(c.mark.Slot, c.mark.Digest), c.name)
	}
}

func TestOnlyThePeersFirstCheckpointOfASlotCounts(t *testing.T) {
	r, second := newReplica(t, protocols.Fresh), &Mark{Slot: 2, Digest: protocols.Digest{1}}
	r.receive(&Mark{Slot: 2}, 1)
	r.receive(second, 1, 2)
	require.False(t, r.Vouched(2, second.Digest))
	r.receive(second, 3)
	require.True(t, r.Vouched(2, second.Digest))
}

func TestOnlyThePeersLatestCheckpointsCount(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	for i := range uint64(r.checkpointsKeptPerPeer()) {
		r.receive(&Mark{Slot: 4 + 2*i}, 1)
	}
	r.receive(&Mark{Slot: 2}, 2, 1)
	require.False(t, r.Vouched(2, protocols.Digest{}))
	r.receive(&Mark{Slot: 4}, 2)
	require.True(t, r.Vouched(4, protocols.Digest{}))
}

func TestVouchedStateIsNotReplaced(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	r.F = 0 // a single peer is enough to vouch for a state
	r.receive(&Mark{Slot: 2}, 1)
	r.receive(&Mark{Slot: 2, Digest: protocols.Digest{1}}, 2)
	require.True(t, r.Vouched(2, protocols.Digest{}))
}

func TestCheckpointIsStableWhenAQuorumHasReachedIt(t *testing.T) {
	for _, c := range []struct {
		name    string
		mark    Mark
		senders protocols.Group
		stable  uint64
	}{
		{"quorum", Mark{Slot: 2}, protocols.Group{1, 2}, 2},
		{"quorum that is ahead", Mark{Slot: 4}, protocols.Group{1, 2}, 2},
		{"one short", Mark{Slot: 2}, protocols.Group{1, 1}, 0},
		{"own state differs", Mark{Slot: 2, Digest: protocols.Digest{1}}, protocols.Group{1, 2}, 0},
	} {
		r := newReplica(t, protocols.Fresh)
		r.decide(2)
		r.Checkpoint(2, protocols.Digest{})
		r.receive(&c.mark, c.senders...)
		require.Equal(t, c.stable, r.Stable().Slot, c.name)
		r.restart(c.stable)
		require.EqualValues(t, 2, r.Decided(), "%s: decisions are durable before CHECKPOINT is sent", c.name)
	}
}

func TestStableCheckpointCompactsTheLog(t *testing.T) {
	r := stableReplica(t)
	require.Len(t, r.host.Records, 1)
	r.restart(2)
	require.EqualValues(t, 2, r.Stable().Slot)
	require.EqualValues(t, 3, r.Decided())
}

func TestTransferredCheckpointIsDurableAndNeverLowered(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	r.receive(&Mark{Slot: 4}, 1, 2)
	r.Jump(4, protocols.Digest{})
	r.restart(4)
	require.EqualValues(t, 4, r.Decided())
	r.makeStable(Mark{Slot: 2})
	r.adoptCheckpoint(Mark{Slot: 2})
	require.EqualValues(t, 4, r.Stable().Slot)
}

func TestCheckpointOfTheLoadedStateIsAdoptedOnceVouched(t *testing.T) {
	r := newReplica(t, protocols.Fresh)
	r.Jump(4, protocols.Digest{})
	require.Zero(t, r.Stable().Slot)
	r.receive(&Mark{Slot: 4}, 1, 2)
	require.EqualValues(t, 4, r.Stable().Slot)
	require.EqualValues(t, 4, r.Decided())
}
