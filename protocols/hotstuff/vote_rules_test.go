// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

var firstBlock = Ref{1, protocols.Digest{1}}

// forEachSignatureScheme runs a test on a Kauri replica twice: with individual and with aggregate signatures.
func forEachSignatureScheme(t *testing.T, self protocols.NodeID, test func(*testing.T, *fixture)) {
	for i, name := range []string{votesEd25519, votesBLS} {
		t.Run(name, func(t *testing.T) { test(t, newFixture(t, kauriTree, self, settings{"votes": int64(i)})) })
	}
}

func TestQCNeedsAQuorumOfValidVotes(t *testing.T) {
	forEachSignatureScheme(t, 0, func(t *testing.T, f *fixture) {
		f.deliver(1, &Vote{firstBlock, []byte{1}})
		f.deliver(1, f.vote(1, firstBlock))
		f.deliver(2, f.vote(2, firstBlock))
		f.deliver(2, f.vote(2, firstBlock))
		require.Zero(t, f.o.qc, "duplicate vote")
		for _, share := range f.o.votesByView[0].tallies[0].parts {
			require.False(t, share.verified, "shares are not verified before a quorum has voted")
		}
		f.deliver(3, f.vote(2, firstBlock))
		require.Zero(t, f.o.qc, "signature of another replica")
		f.deliver(3, f.vote(3, firstBlock))
		require.Equal(t, QC{firstBlock, f.votes(firstBlock, 1, 2, 3)}, f.o.qc)
	})
}

func TestInnerNodeDoesNotRelayDuplicateVotes(t *testing.T) {
	forEachSignatureScheme(t, 1, func(t *testing.T, f *fixture) {
		block := f.ref(f.deliverChain(1)[1])
		f.deliver(3, f.vote(3, block))
		f.deliver(3, f.vote(3, block))
		require.Equal(t, []*Aggregate{{block, f.votes(block, 1, 3)}}, scripted.Sent[*Aggregate](f.host))
	})
}

func TestRootCountsOnlyValidAggregates(t *testing.T) {
	forEachSignatureScheme(t, 0, func(t *testing.T, f *fixture) {
		f.deliver(3, &Aggregate{firstBlock, f.votes(firstBlock, 1, 2, 3)})
		require.Zero(t, f.o.qc, "sent by a leaf")
		f.deliver(1, &Aggregate{firstBlock, f.votes(firstBlock, 1, 2, 3, 4)})
		require.Zero(t, f.o.qc, "signer outside the cluster")
		f.deliver(1, &Aggregate{firstBlock, f.votes(Ref{View: 1}, 1, 2, 3)})
		require.Zero(t, f.o.qc, "signatures for another block")
		for range 2 {
			f.deliver(1, &Aggregate{firstBlock, f.votes(firstBlock, 1, 3)})
		}
		require.Equal(t, 2, f.o.votesByView[0].tallies[0].signerCount, "duplicate aggregate")
		f.deliver(2, &Aggregate{firstBlock, f.votes(firstBlock, 2)})
		require.Equal(t, firstBlock, f.o.qc.Block)
	})
}

// Replica 0 collects the votes of views 4, 8, 12 and so on.
func TestCollectorStoresOnlyUsefulVotes(t *testing.T) {
	for _, c := range []struct {
		name         string
		qc, tc, view uint64
		polls        int
	}{
		{"current view", 3, 0, 4, 1},
		{"previous view", 3, 4, 4, 1},
		{"certified view", 4, 0, 4, 0},
		{"old view", 3, 5, 4, 0},
		{"distant view", 2, 0, 12, 0},
		{"view of another collector", 3, 0, 5, 0},
	} {
		f := newFixture(t, twoChain, 0, nil)
		f.deliver(1, &Sync{f.qc(f.proposal(c.qc, nil, nil)), f.tc(c.tc, 0, 1, 2, 3)})
		for id := range byte(2) {
			f.deliver(1, f.vote(1, Ref{c.view, protocols.Digest{id}}))
		}
		require.Len(t, f.o.votesByView, c.polls, c.name)
		for _, p := range f.o.votesByView {
			require.Len(t, p.tallies, 1, "a voter may name one new block per view")
		}
	}
}

func TestVoteIsBroadcastAfterTCUnderReputation(t *testing.T) {
	f := newFixture(t, twoChain, 3, withReputation())
	f.deliverChain(1)
	p := f.proposal(2, nil, nil)
	p.TC = f.tc(1, 0, 0, 1, 2)
	require.True(t, f.deliverAndCheckVote(p))
	require.Equal(t, protocols.Group{1}, f.host.Sends[0].To)
	require.Equal(t, protocols.Group{0, 1, 2}, f.host.Sends[1].To)
}

func TestSyncNeedsAValidQC(t *testing.T) {
	forEachSignatureScheme(t, 3, func(t *testing.T, f *fixture) {
		valid := &Sync{QC: QC{firstBlock, f.votes(firstBlock, 0, 1, 2)}}
		f.deliver(0, &Sync{QC: QC{firstBlock, f.votes(firstBlock, 0, 1)}})
		require.Zero(t, f.o.qc, "one vote short")
		f.deliver(0, &Sync{QC: QC{firstBlock, f.votes(Ref{View: 1}, 0, 1, 2)}})
		require.Zero(t, f.o.qc, "signatures for another block")
		f.deliver(4, valid)
		require.Zero(t, f.o.qc, "sender outside the cluster")
		f.deliver(0, valid)
		require.Equal(t, valid.QC, f.o.qc)
	})
}

func TestVoteIsResentOnlyIfNeeded(t *testing.T) {
	for _, c := range []struct {
		name   string
		status slots.Status
		copies int
	}{
		{"same view, up to the budget", slots.Status{Position: 1}, 3},
		{"later turn", slots.Status{Position: 3}, 0},
		{"has the QC", slots.Status{Position: 2, Detail: [2]uint64{1}}, 0},
	} {
		f := newFixture(t, threeChain, 3, nil)
		f.deliverChain(1)
		f.host.Sends = nil
		for range 10 {
			f.deliver(0, &c.status)
		}
		require.Len(t, scripted.Sent[*Vote](f.host), c.copies, c.name)
	}
}

func TestFetchServesCommittedBlocksWithinTheRateLimit(t *testing.T) {
	f := newFixture(t, twoChain, 3, withReputation())
	b := f.deliverChain(3)
	require.EqualValues(t, 1, f.o.Decided())
	for range 100 {
		f.deliver(0, &Fetch{})
	}
	f.deliver(0, &Fetch{ID: f.ref(b[1]).ID})
	require.Empty(t, scripted.Sent[*CreditedBlocks](f.host))
	f.deliver(1, &Fetch{ID: f.ref(b[1]).ID})
	require.Equal(t, []*CreditedBlocks{{Blocks{[]Block{b[1].Block}}, []Credit{{}}}}, scripted.Sent[*CreditedBlocks](f.host))
}

func TestIntersectsComparesSetsOfDifferentLengths(t *testing.T) {
	require.True(t, intersects(slots.Set{0b01}, slots.Set{0b11, 0b01}))
	require.False(t, intersects(slots.Set{0b01}, slots.Set{0b10, 0b01}))
	require.False(t, intersects(slots.Set{0b10, 0b01}, slots.Set{0b01}))
}
