// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Minimmit returns the registry entry of Minimmit, which needs 5f+1 replicas.
func Minimmit() protocols.Entry { return withRuleChecker(minimmitSpec()) }

func minimmitSpec() blockchain.Spec {
	return blockchain.Spec{
		Name:     "minimmit",
		Doc:      "rotating leaders and one round of all-to-all votes; commits in two message delays, but needs 5f+1 replicas",
		Paper:    "Chou, Lewis-Pye, O'Grady: Minimmit: Fast Finality with Even Faster Blocks, 2025",
		Replicas: func(f int) int { return 5*f + 1 },
		Votes: []blockchain.VoteSpec{
			notarize: {Name: "NOTARIZE", Threshold: quorumM, Max: quorumL},
			nullify:  {Name: "NULLIFY", Threshold: quorumM, Timeout: true},
		},
		Rules: []blockchain.Rule{
			onMNotarization, onNullification, onLNotarization, onPropose, propose, onProposalTimeout, onContradiction,
		},
	}
}

// quorumM returns the number of votes that end a view. quorumL returns the number of votes that commit a block.
func quorumM(_, f int) int { return 2*f + 1 }
func quorumL(n, f int) int { return n - f }

// onMNotarization leaves a view once a block has M = 2f+1 votes. If this replica has not voted in that view, it also
// votes for the block. Without such votes, the block might never reach the L = n-f votes for a commit.
func onMNotarization(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		c.Enter(block.View + 1)
		if !c.Voted(nullify, block.View) {
			c.Vote(notarize, block)
		}
	}
}

// onLNotarization commits a block that has L = n-f votes, together with its ancestors. It does so even if the replica
// has left the block's view.
func onLNotarization(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		if c.Count(notarize, block) >= quorumL(c.Config().N, c.Config().F) {
			c.Commit(block)
		}
	}
}

// onProposalTimeout sends NULLIFY, unless this replica has sent NOTARIZE.
func onProposalTimeout(c *blockchain.Chain) {
	if !c.Voted(notarize, c.View()) && c.Expired(proposalTimeoutInDeltas) {
		c.Vote(nullify, blockchain.Ref{View: c.View()})
	}
}

// onContradiction sends NULLIFY after NOTARIZE once M = 2f+1 replicas have sent NULLIFY or voted for another block. The
// block that this replica voted for can then no longer reach the L = n-f votes for a commit.
func onContradiction(c *blockchain.Chain) {
	view, config := c.View(), c.Config()
	if !c.Voted(notarize, view) {
		return
	}
	var own blockchain.Ref
	for voter, block := range c.Votes(notarize, view) {
		if voter == config.Self {
			own = block
		}
	}
	against := make(map[protocols.NodeID]bool)
	for _, kind := range []blockchain.Kind{notarize, nullify} {
		for voter, subject := range c.Votes(kind, view) {
			if subject != own {
				against[voter] = true
			}
		}
	}
	if len(against) >= quorumM(config.N, config.F) {
		c.Vote(nullify, blockchain.Ref{View: view})
	}
}
