// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

func TestPrePrepareValidation(t *testing.T) {
	carry := func(m *PrePrepare, t protocols.Tag, round uint64) {
		m.Value.Round, m.Merges = 0, mergeReports(1, 0, 1, 0)
		m.Prepared, m.Prepares = round+1, certificate(t, 1, round, m.Value).Votes
	}
	for _, tc := range []struct {
		name     string
		from     protocols.NodeID
		change   func(*PrePrepare)
		prepares int
	}{
		{"new value", 1, func(*PrePrepare) {}, 1},
		{"prepared value", 1, func(m *PrePrepare) { carry(m, TagPrepare, 0) }, 1},
		{"from a backup", 2, func(*PrePrepare) {}, 0},
		{"from a client", protocols.FirstClient, func(*PrePrepare) {}, 0},
		{"padded authenticator", 1, func(m *PrePrepare) { m.Value.Requests[0].Auth = make([]byte, 65) }, 0},
		{"new value with another round", 1, func(m *PrePrepare) { m.Value.Round = 0 }, 0},
		{"new value although one is prepared", 1, func(m *PrePrepare) { m.Merges = mergeReports(1, 0, 1, 0) }, 0},
		{"too few MERGEs", 1, func(m *PrePrepare) { m.Merges = mergeReports(1, 0, 0) }, 0},
		{"MERGEs of another round", 1, func(m *PrePrepare) { m.Merges = mergeReports(2, 0, 0, 0) }, 0},
		{"prepared in the same round", 1, func(m *PrePrepare) { carry(m, TagPrepare, 1) }, 0},
		{"invalid PREPAREs", 1, func(m *PrePrepare) { carry(m, TagMerge, 0) }, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newReplica(t, 3)
			m := &PrePrepare{Slot: 1, Round: 1, Value: Value{Round: 1, Requests: requests(1)}, Merges: mergeReports(1, 0, 0, 0)}
			tc.change(m)
			r.deliver(tc.from, m)
			require.Len(t, scripted.Sent[*Prepare](r.host), tc.prepares)
		})
	}
}

func TestPrePrepareOfDecidedSlotIsIgnored(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(0, &Decision{certificate(TagCommit, 1, 0, valueOf(1))})
	r.requireIgnored(t, 1, &PrePrepare{Slot: 1, Round: 1, Value: Value{Round: 1}, Merges: mergeReports(1, 0, 0, 0)}, "decided")
	require.Zero(t, r.Round())
}

func TestSecondPrePrepareIsIgnored(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(1, &PrePrepare{Slot: 1, Round: 1, Value: Value{Round: 1}, Merges: mergeReports(1, 0, 0, 0)})
	second := &PrePrepare{Slot: 1, Round: 1, Value: Value{Round: 1, Requests: requests(1)}, Merges: mergeReports(1, 0, 0, 0, 0)}
	r.requireIgnored(t, 1, second, "the round has a proposal")
	require.Len(t, scripted.Sent[*Prepare](r.host), 1)
}

func TestVoteQuorums(t *testing.T) {
	r, v := newReplica(t, 3), valueOf(1)
	r.deliver(0, &PrePrepare{Slot: 1, Value: v})
	r.deliver(0, &Prepare{voteBy(0, TagPrepare, 1, 0, v)})
	r.requireIgnored(t, 0, &Prepare{voteBy(0, TagPrepare, 1, 0, valueOf(2))}, "second vote")
	r.requireIgnored(t, 2, &Prepare{voteBy(2, TagPrepare, 1, 2, v)}, "distant round")
	r.deliver(1, &Prepare{voteBy(2, TagPrepare, 1, 0, v)})
	require.Empty(t, scripted.Sent[*Commit](r.host), "two valid votes and a forged one")
	r.deliver(1, &Prepare{voteBy(1, TagPrepare, 1, 0, v)})
	require.Len(t, scripted.Sent[*Commit](r.host), 1)

	r.deliver(0, &Commit{voteBy(0, TagCommit, 1, 0, v)})
	r.deliver(1, &Commit{voteBy(1, TagPrepare, 1, 0, v)})
	require.Zero(t, r.Decided(), "a PREPARE is not a COMMIT")
	r.deliver(1, &Commit{voteBy(1, TagCommit, 1, 0, v)})
	require.EqualValues(t, 1, r.Decided())
}

func TestDecisionValidation(t *testing.T) {
	r, padded := newReplica(t, 3), valueOf(1)
	padded.Requests[0].Auth = make([]byte, 65)
	r.requireIgnored(t, 0, &Decision{certificate(TagCommit, 2, 0, valueOf(1))}, "another slot")
	r.requireIgnored(t, 0, &Decision{certificate(TagCommit, 1, 0, padded)}, "padded authenticator")
	r.deliver(0, &Decision{certificate(TagPrepare, 1, 0, valueOf(1))})
	require.Zero(t, r.Decided(), "PREPAREs in place of COMMITs")
	r.deliver(0, &Decision{certificate(TagCommit, 1, 0, valueOf(1))})
	require.EqualValues(t, 1, r.Decided())
}

func TestPrimaryNeedsQuorumOfMerges(t *testing.T) {
	r := newReplica(t, 1)
	r.Leave("test")
	r.deliver(0, mergeBy(0, 1, 1, 0))
	r.requireIgnored(t, 2, mergeBy(2, 2, 1, 0), "next slot")
	r.requireIgnored(t, 2, mergeBy(2, 1, 1, 2), "prepared in the new round")
	r.requireIgnored(t, 3, mergeBy(3, 1, 2, 0), "round of another primary")
	r.deliver(2, mergeBy(3, 1, 1, 0))
	require.Empty(t, scripted.Sent[*PrePrepare](r.host), "two valid MERGEs and a forged one")
	r.deliver(2, mergeBy(2, 1, 1, 0))
	require.Len(t, scripted.Sent[*PrePrepare](r.host), 1)
	require.Equal(t, mergeReports(1, 0, 0, 0), scripted.Sent[*PrePrepare](r.host)[0].Merges)
	r.Leave("test")
	r.requireIgnored(t, 3, mergeBy(3, 1, 1, 0), "earlier round")
}

func TestPrimaryCarriesPreparedValueOver(t *testing.T) {
	r, m := newReplica(t, 1), mergeBy(2, 1, 1, 1)
	r.deliver(0, mergeBy(0, 1, 1, 0))
	r.deliver(2, m)
	require.Empty(t, scripted.Sent[*PrePrepare](r.host), "the report has no proof")
	proven := *m
	proven.Proof = []Certified{certificate(TagPrepare, 1, 0, valueOf(1))}
	r.deliver(2, &proven)
	require.Len(t, scripted.Sent[*PrePrepare](r.host), 1)
	require.Equal(t, valueOf(1), scripted.Sent[*PrePrepare](r.host)[0].Value)
}

func TestIdlePrimaryJoinsWeakQuorum(t *testing.T) {
	for _, slot := range []uint64{1, 2} {
		r := newReplica(t, 0)
		for proposals, id := range []protocols.NodeID{1, 2} {
			r.deliver(id, &Prepare{voteBy(id, TagPrepare, slot, 0, Value{})})
			require.Len(t, scripted.Sent[*PrePrepare](r.host), proposals, "slot %d", slot)
		}
	}
}

func TestNewSlotFollowsWeakQuorum(t *testing.T) {
	for round, ahead := range []protocols.Group{{0}, {0, 1}} {
		r := newReplica(t, 3)
		for _, id := range ahead {
			r.deliver(id, mergeBy(id, 2, 1, 0))
		}
		r.deliver(0, &Decision{certificate(TagCommit, 1, 0, Value{})})
		require.EqualValues(t, round, r.Round())
	}
}

func TestVotesAreResentOnlyToReplicasThatNeedThem(t *testing.T) {
	r := newReplica(t, 3)
	r.deliver(0, &PrePrepare{Slot: 1, Value: valueOf(1)})
	r.requireIgnored(t, 1, &slots.Status{Answer: true, Position: 2}, "later slot")
	r.requireIgnored(t, 1, &slots.Status{Answer: true, Position: 1, Detail: [2]uint64{1}}, "later round")
	r.deliver(2, &slots.Status{Answer: true, Position: 1})
	require.Len(t, scripted.Sent[*Prepare](r.host), 2)
}

func TestRestartKeepsVotes(t *testing.T) {
	t.Run("PRE-PREPARE", func(t *testing.T) {
		r := newReplica(t, 0)
		r.currentSlot.participantCount = r.F + 1
		require.True(t, r.propose(r.roundFor(1, 0))) // the primary crashes before it logs its own PREPARE
		r.restart()
		r.Submit(&requests(2)[0])
		require.Empty(t, scripted.Sent[*PrePrepare](r.host))
	})
	t.Run("PREPARE", func(t *testing.T) {
		r := newReplica(t, 3)
		r.deliver(0, &PrePrepare{Slot: 1, Value: valueOf(1)})
		r.restart()
		r.deliver(0, &PrePrepare{Slot: 1, Value: valueOf(2)})
		require.Empty(t, scripted.Sent[*Prepare](r.host))
	})
	t.Run("COMMIT", func(t *testing.T) {
		r := newReplica(t, 3)
		r.deliver(0, &PrePrepare{Slot: 1, Value: valueOf(1)})
		for id := range protocols.NodeID(2) {
			r.deliver(id, &Prepare{voteBy(id, TagPrepare, 1, 0, valueOf(1))})
		}
		r.restart()
		r.Leave("test")
		m := scripted.Sent[*Merge](r.host)[0]
		require.EqualValues(t, 1, m.Prepared)
		require.Len(t, m.Proof, 1)
	})
	t.Run("MERGE", func(t *testing.T) {
		r := newReplica(t, 3)
		r.Leave("test")
		r.restart()
		r.deliver(0, &PrePrepare{Slot: 1, Value: valueOf(1)})
		require.Empty(t, scripted.Sent[*Prepare](r.host))
	})
}
