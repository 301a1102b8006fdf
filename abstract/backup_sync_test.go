// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/smr"
)

func TestSyncPointMustAdvanceTheMissedBackup(t *testing.T) {
	history := hereAfter(t, 3, 2).Init[0].History
	adopts := func(r *stubbedReplica, instance, ordered uint64) bool {
		m := &syncPoint{Instance: instance, Ordered: ordered, History: history}
		r.deliver(0, m)
		return hasSent(r.deliver(2, m), TagFetch)
	}
	r := startStubbed(t, stubSetup{adaptive: true}).enter(3)
	r.order(firstClient, 1, nil)
	require.False(t, adopts(r, 0, 5), "instance 0")
	require.False(t, adopts(r, 3, 5), "no request was missed")
	r.Lose(3)
	require.False(t, adopts(r, 6, 5), "another Backup")
	require.False(t, adopts(r, 3, 1), "the replica's own position")
	require.True(t, adopts(r, 3, 5))
	require.False(t, adopts(r, 3, 5), "the position being adopted")
	require.True(t, adopts(r, 3, 6))
}

func TestSyncRestartsTransferThatNeverCompletes(t *testing.T) {
	r := startStubbed(t, stubSetup{adaptive: true})
	proof := hereAfter(t, 3, 1).Init
	r.initInstance(proof)
	for range 64 {
		require.Empty(t, r.inner.commands)
		r.deliver(2, &smr.StateChunk{Digest: proof[0].History.Last().State})
		r.advance(2 * r.votePeriod())
	}
	require.Equal(t, []uint64{commandSync}, r.inner.commands)
}

func TestBackupPrunesHistoryOnlyIfPeersLagByAtMostOneMoreInterval(t *testing.T) {
	for peersAt, start := range map[uint64]uint64{4: 0, 6: 8} {
		r := startStubbed(t, stubSetup{adaptive: true}).enter(3).run(38).confirm(peersAt, 0).run(2)
		require.Equal(t, start, r.history.start(), "peers at %d", peersAt)
	}
}
