// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

func TestProposalValidation(t *testing.T) {
	polka := func(t protocols.Tag, round uint64) func(*Proposal) {
		return func(m *Proposal) { m.Valid, m.Polka = round, certificate(t, 1, round, m.Requests).Votes }
	}
	for _, tc := range []struct {
		name     string
		from     protocols.NodeID
		change   func(*Proposal)
		accepted bool
	}{
		{"new value", 1, func(*Proposal) {}, true},
		{"valid value", 1, polka(TagPrevote, 1), true},
		{"from another replica", 2, func(*Proposal) {}, false},
		{"from a client", protocols.FirstClient, func(*Proposal) {}, false},
		{"distant round", 1, func(m *Proposal) { m.Round = 6 }, false},
		{"oversized batch", 1, func(m *Proposal) { m.Requests = requests(1, 2, 3) }, false},
		{"forged request", 1, func(m *Proposal) { m.Requests[0].Auth[0] ^= 1 }, false},
		{"polka of the same round", 1, polka(TagPrevote, 2), false},
		{"invalid polka", 1, polka(TagPrecommit, 1), false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, m := newReplica(t, 3), &Proposal{Height: 1, Round: 2, Requests: requests(1)}
			r.enterRound(2)
			tc.change(m)
			r.deliver(tc.from, m)
			votes := scripted.Sent[*Prevote](r.host)
			require.Equal(t, tc.accepted, len(votes) > 0 && !votes[0].Vote.ID.IsZero())
		})
	}
}

func TestVoteQuorums(t *testing.T) {
	r, v := newReplica(t, 3), requests(1)
	r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: v})
	r.requireIgnored(t, 0, &Proposal{Height: 1, Round: 1, Requests: requests(2)}, "second proposal")
	r.deliver(0, &Prevote{voteBy(0, TagPrevote, 1, 1, v)})
	r.requireIgnored(t, 0, &Prevote{voteBy(0, TagPrevote, 1, 1, requests(2))}, "second vote")
	r.requireIgnored(t, 2, &Prevote{voteBy(2, TagPrevote, 1, 3, v)}, "distant round")
	r.deliver(1, &Prevote{voteBy(2, TagPrevote, 1, 1, v)})
	require.Empty(t, scripted.Sent[*Precommit](r.host), "two valid votes and a forged one")
	r.deliver(1, &Prevote{voteBy(1, TagPrevote, 1, 1, v)})
	require.Len(t, scripted.Sent[*Precommit](r.host), 1)
	for decided, id := range []protocols.NodeID{0, 1} {
		r.deliver(id, &Precommit{voteBy(id, TagPrecommit, 1, 1, v)})
		require.EqualValues(t, decided, r.Decided())
	}
}

func TestPrevoteTimerNeedsQuorum(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: requests(1)})
	for precommits, id := range []protocols.NodeID{0, 1} {
		r.deliver(id, &Prevote{voteBy(id, TagPrevote, 1, 1, requests(2))})
		r.host.Advance(r.node, r.MaxRoundTimeout())
		require.Len(t, scripted.Sent[*Precommit](r.host), precommits)
	}
}

func TestPolkaValidation(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(0, &Polka{certificate(TagPrevote, 1, 2, requests(1))})
	r.requireIgnored(t, 0, &Polka{certificate(TagPrevote, 2, 3, requests(2))}, "another height")
	r.requireIgnored(t, 0, &Polka{certificate(TagPrevote, 1, 1, requests(2))}, "earlier round")
	r.requireIgnored(t, 0, &Polka{certificate(TagPrevote, 1, 3, requests(1, 2, 3))}, "oversized batch")
	for range 100 {
		r.deliver(0, &Polka{certificate(TagPrecommit, 1, 3, nil)})
	}
	r.requireIgnored(t, 0, &Polka{certificate(TagPrevote, 1, 3, requests(2))}, "after a flood of invalid polkas")
	r.enterRound(4)
	r.Step()
	require.Equal(t, requests(1), scripted.Sent[*Proposal](r.host)[0].Requests)
}

func TestDecisionValidation(t *testing.T) {
	r := newReplica(t, 3)
	r.requireIgnored(t, 0, &Decision{certificate(TagPrecommit, 2, 1, requests(1))}, "another height")
	r.requireIgnored(t, 0, &Decision{certificate(TagPrecommit, 1, 1, requests(1, 2, 3))}, "oversized batch")
	for decided, tag := range []protocols.Tag{TagPrevote, TagPrecommit} {
		r.deliver(0, &Decision{certificate(tag, 1, 1, requests(1))})
		require.EqualValues(t, decided, r.Decided())
	}
}

func TestIdleProposerJoinsWeakQuorum(t *testing.T) {
	for _, height := range []uint64{1, 2} {
		r := newReplica(t, 0)
		for proposals, id := range []protocols.NodeID{1, 2} {
			r.deliver(id, &Prevote{voteBy(id, TagPrevote, height, 1, nil)})
			require.Len(t, scripted.Sent[*Proposal](r.host), proposals, "height %d", height)
		}
	}
}

func TestNewHeightFollowsWeakQuorum(t *testing.T) {
	for skipped, ahead := range []protocols.Group{{0}, {0, 1}} {
		r := newReplica(t, 3)
		for _, id := range ahead {
			r.deliver(id, &Prevote{voteBy(id, TagPrevote, 2, 2, nil)})
		}
		r.deliver(0, &Decision{certificate(TagPrecommit, 1, 1, nil)})
		require.EqualValues(t, 1+skipped, r.state.Round)
	}
}

func TestVotesAreResentOnlyToReplicasThatNeedThem(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(0, &Proposal{Height: 1, Round: 1})
	r.requireIgnored(t, 1, &slots.Status{Answer: true, Position: 2, Detail: [2]uint64{1}}, "later height")
	r.requireIgnored(t, 1, &slots.Status{Answer: true, Position: 1, Detail: [2]uint64{2}}, "later round")
	r.deliver(2, &slots.Status{Answer: true, Position: 1, Detail: [2]uint64{1}})
	require.Len(t, scripted.Sent[*Prevote](r.host), 2)
}

func TestRestartKeepsVotes(t *testing.T) {
	t.Run("PROPOSAL", func(t *testing.T) {
		r := newReplica(t, 0)
		r.currentHeight.participantCount = r.F + 1
		require.True(t, r.propose(r.roundFor(1, 1))) // the proposer crashes before it logs its own PREVOTE
		r.restart()
		r.Submit(&requests(2)[0])
		require.Empty(t, scripted.Sent[*Proposal](r.host))
	})
	t.Run("PREVOTE", func(t *testing.T) {
		r := newReplica(t, 3)
		r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: requests(1)})
		r.restart()
		r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: requests(2)})
		require.Empty(t, scripted.Sent[*Prevote](r.host))
	})
	t.Run("PRECOMMIT", func(t *testing.T) {
		r := newReplica(t, 3)
		r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: requests(1)})
		for id := range protocols.NodeID(2) {
			r.deliver(id, &Prevote{voteBy(id, TagPrevote, 1, 1, requests(1))})
		}
		r.restart()
		r.enterRound(2)
		r.deliver(1, &Proposal{Height: 1, Round: 2, Requests: requests(2)})
		require.Zero(t, scripted.Sent[*Prevote](r.host)[0].Vote.ID, "the replica is still locked")
	})
}

func TestOwnPrecommitCountsAfterRestart(t *testing.T) {
	r, v := newReplica(t, 3), requests(1)
	r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: v})
	for id := range protocols.NodeID(2) {
		r.deliver(id, &Prevote{voteBy(id, TagPrevote, 1, 1, v)})
	}
	r.restart()
	r.deliver(0, &Proposal{Height: 1, Round: 1, Requests: v})
	for id := range protocols.NodeID(2) {
		r.deliver(id, &Precommit{voteBy(id, TagPrecommit, 1, 1, v)})
	}
	require.EqualValues(t, 1, r.Decided())
}

// The peers are at height 1, so the lost disk may have held votes for height 2.
func TestRecoveryLastsUntilTheHeightAfterTheHorizonIsDecided(t *testing.T) {
	r := newReplica(t, 3)
	r.boot(r.Config.Config, protocols.Boot{Kind: protocols.Wiped, Incarnation: 1})
	for id := range protocols.NodeID(3) {
		r.deliver(id, &slots.Status{Position: 1, Life: 1, Answer: true})
	}
	for height := uint64(1); height <= 2; height++ {
		require.True(t, r.kit.Recovering(), "height %d", height)
		r.deliver(0, &Decision{certificate(TagPrecommit, height, 1, nil)})
	}
	require.False(t, r.kit.Recovering())
}
