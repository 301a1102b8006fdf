// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// summary compacts the log and returns its first record.
func (r *stubbedReplica) summary() *Summary {
	r.compactLog()
	return r.host.Records[0].Message.(*Summary)
}

func bootWith(record protocols.WireMessage) protocols.Boot {
	return protocols.Boot{Kind: protocols.Recovered, Incarnation: 1, Records: []protocols.Record{{Message: record}}}
}

func TestSummaryKeepsRepliesOfPrecedingBackup(t *testing.T) {
	before := startStubbed(t, stubSetup{}).enter(3).run(2).enter(4).confirm(2, 2)
	require.EqualValues(t, 2, before.history.start(), "the whole init history is pruned")
	r, m := startStubbed(t, stubSetup{boot: bootWith(before.summary())}), &Panic{Instance: 4, Timestamp: 2}
	want := scripted.Sent[*Resp](before.deliver(firstClient, m))
	require.Len(t, want, 1)
	require.Equal(t, want, scripted.Sent[*Resp](r.deliver(firstClient, m)))
}

func TestSummaryDistinguishesInheritedFromServedRequests(t *testing.T) {
	for served, redirected := range []bool{true, false} {
		summary := startStubbed(t, stubSetup{}).run(1).enter(3).run(served).summary()
		r := startStubbed(t, stubSetup{boot: bootWith(summary)})
		require.Equal(t, redirected, hasSent(r.deliver(firstClient, &probe.Probe{Timestamp: 3}), TagHere))
	}
}

// barredReplica returns a replica that lost its disk and must abstain from the fast instances up to a number.
func barredReplica(t *testing.T, through uint64) *stubbedReplica {
	return startStubbed(t, stubSetup{boot: bootWith(&LostRecord{Barred: through})})
}

func TestRecoveryNeedsBackupAtMostOneInstanceBeforeBarrier(t *testing.T) {
	for barrier, recovers := range map[uint64]bool{4: true, 5: false} {
		h := barredReplica(t, barrier).deliver(0, hereAfter(t, 3, 0))
		require.Equal(t, recovers, len(h.Posts) > 0, "barred through %d", barrier)
	}
}

func TestRecoveryDoesNotRestartItsAdoption(t *testing.T) {
	r := barredReplica(t, 2)
	require.True(t, hasSent(r.deliver(0, hereAfter(t, 3, 1)), TagFetch))
	require.Len(t, scripted.Sent[*Fetch](r.advance(r.opt.resendInterval)), 1)
}

func TestRecoveryRequestsAbortsOfMissedBackup(t *testing.T) {
	r := barredReplica(t, 2)
	r.Lose(3)
	require.True(t, hasSent(r.deliver(0, hereAfter(t, 3, 0)), TagPanic))
	require.EqualValues(t, 3, r.Number())
	require.Empty(t, r.host.Posts, "the init history does not complete the recovery")
}
