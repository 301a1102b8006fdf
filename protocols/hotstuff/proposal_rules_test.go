// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

func TestReplicaVotesOnlyForValidProposals(t *testing.T) {
	for _, c := range []struct {
		name          string
		stored, voted bool
		change        func(*fixture, *Propose)
	}{
		{"valid", true, true, func(*fixture, *Propose) {}},
		{"known QC without its votes", true, true, func(f *fixture, p *Propose) {
			f.deliver(0, &Sync{QC: QC{p.Block.Justify, p.Votes}})
			p.Votes = kit.Certificate{}
		}},
		{"non-leader", false, false, func(_ *fixture, p *Propose) { p.Leader = 2 }},
		{"view of its own QC", false, false, func(f *fixture, p *Propose) {
			p.Block.Justify.View = 2
			p.Votes = f.votes(p.Block.Justify, 0, 1, 2)
		}},
		{"future view", false, false, func(_ *fixture, p *Propose) { p.Block.View += 8 }},
		{"old view", false, false, func(f *fixture, _ *Propose) { f.deliver(0, &Sync{QC: f.qc(f.proposal(20, nil, nil))}) }},
		{"second in its view", false, false, func(f *fixture, p *Propose) {
			first := *p
			first.Block.Requests = nil
			f.deliverAndCheckVote(&first)
		}},
		{"oversized batch", false, false, func(_ *fixture, p *Propose) { p.Block.Requests = requests(0, 1) }},
		{"QC one vote short", false, false, func(f *fixture, p *Propose) { p.Votes = f.votes(p.Block.Justify, 0, 1) }},
		{"QC with a forged vote", false, false, func(_ *fixture, p *Propose) { p.Votes.Proof[0] ^= 1 }},
		{"QC without signatures", false, false, func(_ *fixture, p *Propose) { p.Votes.Proof = nil }},
		{"committed height", false, false, func(_ *fixture, p *Propose) { p.Block.Height = 0 }},
		{"wrong height", true, false, func(_ *fixture, p *Propose) { p.Block.Height++ }},
		{"stale parent", true, false, func(_ *fixture, p *Propose) { p.Block.Parent, p.Block.Height = protocols.Digest{}, 1 }},
		{"unsigned request", true, false, func(_ *fixture, p *Propose) { p.Block.Requests[0].Signed = false }},
	} {
		for _, k := range []kind{threeChain, twoChain, kauriTree} {
			t.Run(c.name, func(t *testing.T) {
				f := newFixture(t, k, 3, nil)
				b := f.deliverChain(1)
				p := f.proposal(2, b[1], b[1])
				p.Block.Requests = requests(0)
				c.change(f, p)
				require.Equal(t, c.voted, f.deliverAndCheckVote(p))
				require.Equal(t, c.stored, f.o.blocks[f.ref(p).ID] != nil)
			})
		}
	}
}

func TestReplicaIgnoresProposalsInCommittedViews(t *testing.T) {
	f := newFixture(t, threeChain, 3, nil)
	f.deliverChain(5)
	f.start(f.host.Crash())
	require.EqualValues(t, 2, f.o.Decided())
	p := f.proposal(2, nil, nil)
	p.Block.Height = 9
	require.False(t, f.deliverAndCheckVote(p))
	require.Empty(t, f.o.proposals)
}

func TestRestoredBlockIsStoredOnce(t *testing.T) {
	f := newFixture(t, threeChain, 3, nil)
	b := f.deliverChain(1)
	f.start(f.host.Crash())
	f.deliver(0, b[1])
	require.Len(t, f.o.arrivalOrder, 1)
}

func TestOnlyLeavesAcceptForwardedProposals(t *testing.T) {
	inner, leaf := newFixture(t, kauriTree, 2, nil), newFixture(t, kauriTree, 3, nil)
	p := leaf.proposal(1, nil, nil)
	p.Block.Requests = requests(0)
	valid := &Forward{*leaf.sign(p)}
	inner.deliver(1, valid)
	inner.deliver(3, valid)
	require.Zero(t, inner.o.lastVoted)

	p.Block.Requests = requests(0)
	p.Block.Requests[0].Signed = false
	leaf.deliver(2, &Forward{*p})
	require.Zero(t, leaf.o.lastVoted)
	leaf.deliver(1, valid)
	require.Equal(t, leaf.ref(&valid.Propose), leaf.o.lastVoted, "a corrupted copy does not displace the valid one")
}

// After a timeout in view 2, the leader extends the genesis block although the TC reports a QC of view 1. The replica
// under test has that QC, but no lock.
func TestOlderQCAfterTC(t *testing.T) {
	for _, c := range []struct {
		name    string
		kind    kind
		high    uint64
		signers protocols.Group
		voted   bool
	}{
		{"HotStuff relies on the lock", threeChain, 1, protocols.Group{0, 1, 2}, true},
		{"TC without a higher QC", twoChain, 0, protocols.Group{0, 1, 2}, true},
		{"TC with a higher QC", twoChain, 1, protocols.Group{0, 1, 2}, false},
		{"TC one signer short", twoChain, 0, protocols.Group{0, 1}, false},
	} {
		f := newFixture(t, c.kind, 3, nil)
		f.deliver(0, &Sync{f.qc(f.deliverChain(1)[1]), f.tc(2, 1, 0, 1, 2)})
		p := f.proposal(3, nil, nil)
		p.TC = f.tc(2, c.high, c.signers...)
		require.Equal(t, c.voted, f.deliverAndCheckVote(p), c.name)
	}
}

// The voting rule checks its own preconditions instead of relying on its callers. The test starts with block 1
// committed.
func TestSafeChecksItsPreconditions(t *testing.T) {
	f := newFixture(t, twoChain, 3, nil)
	b := f.deliverChain(3)
	safe := func(height, qcView uint64, blocks int) bool {
		p := f.proposal(5, b[1], b[1])
		p.Block.Height, p.Block.Justify.View = height, qcView
		n := f.o.nodeOf(&p.Block, Credit{})
		return f.o.isSafeToVote(&storedProposal{node: n, justified: true}, []*node{n}[:blocks])
	}
	require.True(t, safe(2, 1, 1))
	require.False(t, safe(1, 1, 0), "empty path")
	require.False(t, safe(2, 0, 1), "QC below the committed view")
	f.o.Window, f.o.Slack = 1, 0
	require.False(t, safe(2, 1, 1), "full window")
}

// Kauri's commit rule is safe only if all blocks that are certified in a turn form one chain. The replica has voted
// for block 1.
func TestKauriVotesForOneChainInFlight(t *testing.T) {
	for _, c := range []struct {
		name  string
		voted bool
		next  func(f *fixture, b1 *Propose) *Propose
	}{
		{"child", true, func(f *fixture, b1 *Propose) *Propose { return f.proposal(2, b1, nil) }},
		{"skipped view", false, func(f *fixture, b1 *Propose) *Propose { return f.proposal(3, b1, nil) }},
		{"child of a sibling", false, func(f *fixture, _ *Propose) *Propose {
			f.start(f.host.Crash()) // restart, so that the replica stores a second proposal of view 1
			sibling := f.proposal(1, nil, nil)
			sibling.Block.Requests = requests(0)
			require.False(t, f.deliverAndCheckVote(sibling))
			return f.proposal(2, sibling, nil)
		}},
		{"ancestor with a wrong height", false, func(f *fixture, b1 *Propose) *Propose {
			b2 := f.proposal(2, b1, nil)
			b2.Block.Height = 7
			require.False(t, f.deliverAndCheckVote(b2))
			b3 := f.proposal(3, b2, nil)
			b3.Block.Height = 3
			return b3
		}},
		{"QC outside the pipeline", false, func(f *fixture, p *Propose) *Propose {
			f.deliver(0, &Sync{QC: f.qc(p)})
			for view := uint64(2); view <= 4; view++ {
				p = f.proposal(view, p, nil)
				require.True(t, f.deliverAndCheckVote(p))
			}
			return f.proposal(5, p, nil)
		}},
	} {
		f := newFixture(t, kauriTree, 3, nil)
		require.Equal(t, c.voted, f.deliverAndCheckVote(c.next(f, f.deliverChain(1)[1])), c.name)
	}
}

func TestKauriCommitsThreeBlocksLinkedByQCsInOneTurn(t *testing.T) {
	for _, c := range []struct {
		name      string
		views     []uint64
		qcs       []int // for each block, the height of the block that its QC certifies
		committed uint64
	}{
		{"consecutive", []uint64{1, 2, 3}, []int{0, 1, 2}, 1},
		{"blocks in flight between them", []uint64{1, 2, 3, 4, 5, 6}, []int{0, 0, 1, 2, 3, 4}, 2},
		{"parent links only", []uint64{1, 2, 3, 4}, []int{0, 0, 1, 2}, 0},
		{"first link across turns", []uint64{1, stableTurnViews + 1, stableTurnViews + 2}, []int{0, 1, 2}, 0},
		{"second link across turns", []uint64{1, 2, stableTurnViews + 1}, []int{0, 1, 2}, 0},
	} {
		f, b := newFixture(t, kauriTree, 3, nil), []*Propose{nil}
		for i, view := range c.views {
			p := f.proposal(view, b[i], b[c.qcs[i]])
			if b = append(b, p); view == stableTurnViews+1 {
				p.TC = f.tc(stableTurnViews, 0, 0, 1, 2)
			}
			require.True(t, f.deliverAndCheckVote(p), c.name)
		}
		f.deliver(0, &Sync{QC: f.qc(b[len(b)-1])})
		require.Equal(t, c.committed, f.o.Decided(), c.name)
	}
}

func TestRecoveredReplicaDoesNotVoteInOldViewsAfterRestart(t *testing.T) {
	f := newFixture(t, threeChain, 3, settings{"turn": stableTurnViews})
	f.wipe()
	b := f.deliverChain(6)
	require.True(t, f.o.Learns())
	f.deliver(0, &Sync{QC: f.qc(b[6])})
	f.start(f.host.Crash())
	require.False(t, f.o.Learns())
	f.deliver(0, b[5])
	f.deliver(0, b[6])
	require.Empty(t, scripted.Sent[*Vote](f.host))
	require.True(t, f.deliverAndCheckVote(f.proposal(7, b[6], b[6])))
}
