// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// fullBundle has the prefix and the length of the largest bundle.
var fullBundle = append([]byte(bundle.Domain), make([]byte, bundle.MaxBytes-len(bundle.Domain))...)

func (r *stubbedReplica) runBundles(n int) *stubbedReplica {
	for range n {
		r.Execute(&protocols.Request{Client: firstClient, Timestamp: r.Length() + 1, Op: fullBundle})
	}
	return r
}

func (r *stubbedReplica) hasCompacted() bool { return r.wal.executedCountAtCompaction > 0 }

func TestBundlesFillHistoryOnlyAfterTwoCheckpointIntervals(t *testing.T) {
	for interval, limit := range map[int64]int{2: 32, 20: 40} {
		r := startStubbed(t, stubSetup{options: map[string]int64{"checkpoint": interval}})
		require.False(t, r.runBundles(limit-1).Full())
		require.True(t, r.runBundles(1).Full())
		require.False(t, r.historyReachesLimit(2), "batches in flight are accepted")
		r.history.truncate(uint64(limit - 1))
		require.False(t, r.Full())
	}
}

func TestBundlesFillHistoryIfPeersPreventPruning(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	require.False(t, r.runBundles(127).confirm(126, 0).Full())
	require.True(t, r.runBundles(1).Full())
	require.False(t, r.confirm(126, 2).Full())
}

func TestBundlesCauseCompactionOnceStable(t *testing.T) {
	r := startStubbed(t, stubSetup{}).runBundles(12)
	require.False(t, r.confirm(2, 0).confirm(4, 0).hasCompacted())
	require.True(t, r.confirm(6, 0).hasCompacted(), "another interval would reach the limit of eight bundles")
}

// emptyJournal records nothing.
type emptyJournal struct{ protocols.Journal }

func (emptyJournal) Checkpoint() (uint64, protocols.Digest)    { return 0, protocols.Digest{} }
func (emptyJournal) RecordCheckpoint(uint64, protocols.Digest) {}

func TestBackupComparesStatesBeforeCompactingAnIntervalOfBundles(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true, options: map[string]int64{"checkpoint": 20}}).enter(3)
	r.cfg.Journal = emptyJournal{}
	require.False(t, r.runBundles(20).hasCompacted())
	require.True(t, r.confirm(20, 0).hasCompacted())
}

func TestBackupHistoryIsLimitedInBytes(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true}).enter(3).runBundles(260)
	require.Equal(t, 256, len(r.history.items), "the peers lag")
	require.Equal(t, 16, len(r.confirm(260, 0).runBundles(2).history.items))
}

func TestRolledBackBundlesLeaveCacheAndLog(t *testing.T) {
	r := startStubbed(t, stubSetup{}).runBundles(40)
	r.initInstance(hereAfter(t, 2, 0).Init)
	require.True(t, r.hasCompacted())
	require.Equal(t, 40, len(r.catchUp.bodies.byDigest), "peers may fetch all of the last history")
	require.Equal(t, 32, len(r.enter(3).catchUp.bodies.byDigest))
}

func TestOrderedLogsPositionAfterIgnoredBundles(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	r.host.Records = nil
	for i := range 6 {
		r.order(firstClient, 1, fullBundle)
		require.Equal(t, i/2, len(r.host.Records))
	}
}

// A record between two fresh requests would end their batch at only some replicas.
func TestFreshBundlesDoNotCountAsIgnored(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true, options: map[string]int64{}}).enter(3)
	for i := range uint64(3) {
		r.order(firstClient, i+1, fullBundle)
	}
	require.Equal(t, 3, len(r.backup.unloggedBatch.requests))
}

// flushingStub discards its batch when it is flushed.
type flushingStub struct{ leaderStub }

func (s *flushingStub) Flush() { s.batch.Reset() }

func TestBatchOfBundlesIsLimitedInBytes(t *testing.T) {
	r := startStubbed(t, stubSetup{})
	s := &flushingStub{leaderStub{batch: NewBatch(r.Replica, maxBatchRequests)}}
	r.instances[0] = s
	for i := 1; i <= 40; i++ {
		s.batch.Add(&Req{Request: protocols.Request{Client: firstClient, Timestamp: uint64(i), Op: fullBundle}})
		require.Equal(t, i%16, len(s.batch.pending))
	}
}

func TestBundlesCountBySizeTowardsTheQuotaAcrossARestart(t *testing.T) {
	half := fullBundle[:stubQuota/2*bundleBytesPerQuota]
	r := startStubbed(t, stubSetup{}).enter(3)
	r.order(firstClient, 1, half)
	r = startStubbed(t, stubSetup{boot: protocols.Boot{Kind: protocols.Recovered, Records: r.host.Records}})
	require.False(t, r.current.stopped)
	r.order(firstClient, 2, half)
	require.True(t, r.current.stopped)
}

func TestOrderLogIsLimitedFromClusterVersion6(t *testing.T) {
	for version, want := range map[uint32]bool{5: false, 6: true} {
		b := new(backupStub)
		x := Replica{instances: []Instance{b}, epoch: epochState{hooks: &smr.Changes{Version: version}}}
		x.limitOrderLog()
		require.Equal(t, want, b.limited)
		require.Equal(t, want, x.quotaWeight(fullBundle) > 1)
	}
}
