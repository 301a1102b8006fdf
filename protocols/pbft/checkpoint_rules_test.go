// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestCheckpointMustBeAtIntervalAboveWatermark(t *testing.T) {
	for name, slot := range map[string]uint64{"valid": 8, "already stable": 4, "between two intervals": 7} {
		r := newSoloReplica(t, 3)
		for n := range uint64(4) {
			r.receive(&Commit{Seq: n + 1}, 0, 1, 2)
		}
		r.receive(sentMessages[*Checkpoint](r.cluster, 3)[0], 1, 2)
		r.receive(&Checkpoint{slot, testDigest(1)}, 1, 2)
		require.Equal(t, name == "valid", r.orderer.Vouched(slot, testDigest(1)), name)
	}
}

func TestLateCheckpointDoesNotReplaceNewerOne(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.receive(&Checkpoint{16, testDigest(16)}, 1, 2)
	r.receive(&Checkpoint{12, testDigest(12)}, 1)
	require.True(t, r.orderer.Vouched(16, testDigest(16)))
}

func TestNewViewVouchesForItsCheckpoint(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.receive(&Checkpoint{4, testDigest(4)}, 1)
	require.False(t, r.orderer.Vouched(4, testDigest(4)))
	r.enterView(&NewView{View: 1, Stable: 4, StableDigest: testDigest(4)})
	require.True(t, r.orderer.Vouched(4, testDigest(4)))
}

func TestCheckpointBelowFetchedStateNeedsWeakQuorum(t *testing.T) {
	r := newSoloReplica(t, 3)
	r.orderer.Jump(16, testDigest(16))
	r.receive(&Status{Active: true, Stable: 12}, 1, 2)
	r.receive(&Checkpoint{12, testDigest(12)}, 1)
	require.Zero(t, r.orderer.status().Stable)
	r.receive(&Checkpoint{12, testDigest(12)}, 2)
	require.EqualValues(t, 12, r.orderer.status().Stable)
}

// transferCounter is a shell that counts state transfers instead of starting them.
type transferCounter struct {
	smr.Shell
	count int
}

func (c *transferCounter) Behind(uint64, protocols.Digest, []int) { c.count++ }

func TestStateTransferRetryNeedsWeakQuorumOfHolders(t *testing.T) {
	r := newSoloReplica(t, 3)
	transfers := &transferCounter{Shell: r.orderer.executionLayer}
	r.orderer.executionLayer = transfers
	r.receive(&Checkpoint{12, testDigest(12)}, 1, 2)
	r.cluster.fireTimer(timerResend, 3)
	require.Equal(t, 2, transfers.count)
	r.receive(&Checkpoint{16, testDigest(16)}, 1)
	r.cluster.fireTimer(timerResend, 3)
	require.Equal(t, 2, transfers.count, "only replica 2 is still at slot 12")
}
