// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/mutation"
	"github.com/edgebft/edgebft/protocols"
)

// sentByAlter returns the encodings of the messages that the attack "alter" sends for 16 votes, by receiver.
func sentByAlter(t *testing.T, self protocols.NodeID, options map[string]int64) map[protocols.NodeID][]string {
	b := startAttack(t, "alter", self, options, 0, 1)
	for range 16 {
		b.inner.env.Multicast(allNodes, newVote(3))
	}
	sent := make(map[protocols.NodeID][]string)
	for _, s := range b.takeSent() {
		sent[s.to] = append(sent[s.to], encode(t, s.m))
	}
	return sent
}

func TestAlter(t *testing.T) {
	honest := sentByAlter(t, 0, map[string]int64{"altered": 0, "withheld": 0})
	require.Len(t, honest[2], 16)
	require.Equal(t, encode(t, newVote(3)), honest[2][15])
	var altered, withheld int
	for plan := range int64(20) {
		options := map[string]int64{"plan": plan, "altered": 1000, "withheld": 0}
		sent := sentByAlter(t, 0, options)
		require.Equal(t, honest[1], sent[1], "a colluding node receives the originals")
		require.Equal(t, sent[2], sentByAlter(t, 1, options)[2], "colluding nodes send matching mutants")
		if len(sent[2]) != 16 || sent[2][15] != honest[2][15] {
			altered++
		}
		options["withheld"] = 1000
		if len(sentByAlter(t, 0, options)[2]) < 16 {
			withheld++
		}
		options["class"] = 3
		require.Equal(t, honest, sentByAlter(t, 0, options), "votes are not bulk messages")
	}
	require.Greater(t, altered, 10)
	require.Greater(t, withheld, 10)
}

// Two attackers that turn each other's answers into requests would otherwise use up the budget of a schedule.
func TestAlterLimitsOnlyTheMutantsForOtherByzantineNodes(t *testing.T) {
	const byzantine, correct = 1, 2
	original := encode(t, newVote(3))
	var attacked int
	for plan := range int64(10) {
		b := startAttack(t, "alter", 0, map[string]int64{"plan": plan, "altered": 1000, "withheld": 0})
		b.node.(*node).lane.Collude(&mutation.Accomplices{Nodes: protocols.Group{0, byzantine}})
		countMutants := func() map[protocols.NodeID]int {
			for range 4 * maxByzantineDeliveries {
				b.inner.env.Multicast(allNodes, newVote(3))
			}
			mutants := make(map[protocols.NodeID]int)
			for _, s := range b.takeSent() {
				if encode(t, s.m) != original {
					mutants[s.to]++
				}
			}
			return mutants
		}
		early, late := countMutants(), countMutants()
		require.Zero(t, late[byzantine], "plan %d", plan)
		require.Equal(t, early[correct] > 0, late[correct] > 0, "plan %d", plan)
		if early[byzantine] > 0 && early[correct] > 0 {
			attacked++
		}
	}
	require.Positive(t, attacked)
}

// The attack "mutate" uses a type's declared mutations, and also changes the fields that they leave alone.
func TestMutateAddsToTheDeclaredMutations(t *testing.T) {
	b := startAttack(t, "mutate", 0, nil)
	for range 200 {
		b.inner.env.Send(2, newVote(3))
	}
	var declared, otherResult int
	for _, s := range b.takeSent() {
		if v := s.m.(*vote); v.Timestamp == 4 || v.View == 2 {
			declared++
		} else if len(v.Result) > 0 {
			otherResult++
		}
	}
	require.Greater(t, declared, 80)
	require.Positive(t, otherResult)
}
