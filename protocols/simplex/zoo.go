// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism function addresses are only compared for equality, to find a rule

package simplex

import (
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Mistakes returns variants of Simplex and Minimmit, each with one injected bug.
func Mistakes() []zoo.Mistake {
	return []zoo.Mistake{
		{
			Name: "simplex-late-finalize", Of: Simplex(), Wrong: "a replica sends FINALIZE after NULLIFY",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBrokenRule(simplexSpec(), onNotarization, alwaysFinalize),
		},
		{
			Name: "simplex-any-parent", Of: Simplex(), Wrong: "a replica votes for a block that skips views without a nullification",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBrokenRule(simplexSpec(), onPropose, acceptAnyParent),
		},
		{
			Name: "minimmit-late-nullify", Of: Minimmit(), Wrong: "the timer makes a replica send NULLIFY after NOTARIZE",
			Breaks: "agreement", Source: zoo.Own, NewReplica: withBrokenRule(minimmitSpec(), onProposalTimeout, onTimeout),
		},
		{
			Name: "minimmit-split-vote", Of: Minimmit(), Wrong: "a replica never sends NULLIFY after NOTARIZE, even if 2f+1 replicas contradict it",
			Breaks: "liveness", Source: zoo.Own, NewReplica: withBrokenRule(minimmitSpec(), onContradiction, func(*blockchain.Chain) {}),
		},
		{
			Name: "minimmit-missed-vote", Of: Minimmit(), Wrong: "a replica leaves a view on a notarization without voting for the block",
			Breaks: "liveness", Source: zoo.Own, NewReplica: withBrokenRule(minimmitSpec(), onMNotarization, leaveWithoutVote),
		},
	}
}

// withBrokenRule returns a constructor of replicas that follow a broken rule instead of a correct one.
func withBrokenRule(s blockchain.Spec, correct, broken blockchain.Rule) func(*protocols.Config) []protocols.Node {
	at := slices.IndexFunc(s.Rules, func(r blockchain.Rule) bool {
		return reflect.ValueOf(r).Pointer() == reflect.ValueOf(correct).Pointer()
	})
	s.Rules[at] = broken
	return s.Entry().NewReplica
}

func alwaysFinalize(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		c.Enter(block.View + 1)
		c.Vote(finalize, block)
	}
}

func acceptAnyParent(c *blockchain.Chain) {
	if block, ok := c.Proposal(); ok && !c.Voted(nullify, block.View) {
		c.Vote(notarize, block)
	}
}

func leaveWithoutVote(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		c.Enter(block.View + 1)
	}
}
