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
		r := newSolo(t, 3)
		for n := range uint64(4) {
			r.receive(&Commit{Seq: n + 1}, 0, 1, 2)
		}
		r.receive(sent[*Checkpoint](r.s, 3)[0], 1, 2)
		r.receive(&Checkpoint{slot, testDigest(1)}, 1, 2)
		require.Equal(t, name == "valid", r.o.Vouched(slot, testDigest(1)), name)
	}
}

func TestLateCheckpointDoesNotReplaceNewerOne(t *testing.T) {
	r := newSolo(t, 3)
	r.receive(&Checkpoint{16, testDigest(16)}, 1, 2)
	r.receive(&Checkpoint{12, testDigest(12)}, 1)
	require.True(t, r.o.Vouched(16, testDigest(16)))
}

func TestNewViewVouchesForItsCheckpoint(t *testing.T) {
	r := newSolo(t, 3)
	r.receive(&Checkpoint{4, testDigest(4)}, 1)
	require.False(t, r.o.Vouched(4, testDigest(4)))
	r.enter(&NewView{View: 1, Stable: 4, StableDigest: testDigest(4)})
	require.True(t, r.o.Vouched(4, testDigest(4)))
}

func TestCheckpointBelowFetchedStateNeedsWeakQuorum(t *testing.T) {
	r := newSolo(t, 3)
	r.o.Jump(16, testDigest(16))
	r.receive(&Status{Active: true, Stable: 12}, 1, 2)
	r.receive(&Checkpoint{12, testDigest(12)}, 1)
	require.Zero(t, r.o.status().Stable)
	r.receive(&Checkpoint{12, testDigest(12)}, 2)
	require.EqualValues(t, 12, r.o.status().Stable)
}

// transferCounter is a shell that counts state transfers instead of starting them.
type transferCounter struct {
	smr.Shell
	count int
}

func (c *transferCounter) Behind(uint64, protocols.Digest, []int) { c.count++ }

func TestStateTransferRetryNeedsWeakQuorumOfHolders(t *testing.T) {
	r := newSolo(t, 3)
	transfers := &transferCounter{Shell: r.o.shell}
	r.o.shell = transfers
	r.receive(&Checkpoint{12, testDigest(12)}, 1, 2)
	r.s.fire(timerResend, 3)
	require.Equal(t, 2, transfers.count)
	r.receive(&Checkpoint{16, testDigest(16)}, 1)
	r.s.fire(timerResend, 3)
	require.Equal(t, 2, transfers.count, "only replica 2 is still at slot 12")
}
