// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestCheckpointThatIsStableBeforeItIsReachedCanBeSaved(t *testing.T) {
	source := newTestReplica(1, catchUpOptions)
	source.commit(request(0, 1))
	for client := range 2 { // the request of client 1 leads to another state
		x := newTestReplica(0, catchUpOptions)
		x.Stable(1, source.stateDigest())
		require.False(t, x.Save(1))
		x.commit(request(client, 1))
		x.CheckpointDue(1)
		require.Equal(t, client == 0, x.Save(1))
	}
}

func TestStableCheckpointIsSavedOnce(t *testing.T) {
	x := newTestReplica(0, catchUpOptions)
	x.commit(request(0, 1))
	require.False(t, x.stabilize())
	require.Empty(t, x.checkpoints.unstable)
	require.False(t, x.Stable(1, x.stateDigest()))
	require.True(t, x.Save(1))
	require.Len(t, x.host.Records, 1)
	x.host.Records = nil
	x.host.Advance(x, time.Hour)
	require.True(t, x.Stable(1, x.stateDigest()))
	require.True(t, x.Save(1))
	require.Empty(t, x.host.Records)
}

func TestSnapshotOfADivergedCheckpointIsReleased(t *testing.T) {
	x, env := newTestReplica(0, catchUpOptions), newDiskEnv(t)
	x.checkpoints.unstable = []checkpoint{{slot: 2, digest: digest(1), snapshot: &State{stored: env.NewState()}}}
	x.Stable(1, digest(2))
	require.Equal(t, 1, env.openStateCount)
	require.False(t, x.Stable(2, digest(2)))
	require.Zero(t, env.openStateCount)
}

func TestSignatureResultsAreKeptUntilTheLastSlotOfTheirBatchIsStable(t *testing.T) {
	for stable, rechecked := range []bool{false, false, true} {
		x, batch := newTestReplica(0, catchUpOptions), []protocols.Request{*request(0, 1)}
		x.delayExecution()
		x.Accepted(1, digest(1), batch)
		x.Accepted(2, digest(1), batch)
		x.finishChecks()
		x.Stable(uint64(stable), digest(9))
		x.Accepted(3, digest(1), batch)
		require.Equal(t, rechecked, len(x.host.Posts) > 0, "stable slot %d", stable)
	}
}

func TestNullBatchesCountTowardsTheSnapshotInterval(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{SnapshotEvery: 2})
	for _, durable := range []bool{false, true, false, true} {
		x.stub.slot++
		x.Deliver(x.stub.slot, 0, protocols.Digest{}, nil)
		require.Equal(t, durable, x.stabilize(), "slot %d", x.stub.slot)
	}
}

func TestReplicaServesTheOldestSufficientCheckpoint(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{SnapshotEvery: 1, Trusting: true})
	x.commit(request(0, 1))
	x.stabilize()
	x.handle(1, &FetchState{Slot: 1}) // a snapshot that is being fetched is retained
	x.commit(request(0, 2))
	x.stabilize()
	x.commit(request(0, 3))
	x.CheckpointDue(3)
	x.lastSnapshotAt = x.host.Now // the rate limit allows no further snapshot
	for slot := uint64(1); slot <= 3; slot++ {
		sent := x.handle(2, &FetchState{Slot: slot})
		require.Len(t, sent, 1, "slot %d", slot)
		require.Equal(t, slot, sent[0].(*StateChunk).Slot)
	}
	require.Empty(t, x.handle(2, &FetchState{Slot: 4}))
}
