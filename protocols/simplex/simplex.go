// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Kinds of vote. Minimmit has only the first two.
const (
	notarize blockchain.Kind = iota
	nullify
	finalize
)

// Timeouts, in multiples of the assumed bound on the message delay (the papers' delta).
const (
	proposalTimeoutInDeltas = 2
	viewTimeoutInDeltas     = 3
)

// Simplex returns the registry entry of Simplex.
func Simplex() protocols.Entry { return withRuleChecker(simplexSpec()) }

func simplexSpec() blockchain.Spec {
	return blockchain.Spec{
		Name:  "simplex",
		Doc:   "rotating leaders and all-to-all votes; proposes a block every two message delays and commits it in three",
		Paper: "Chan, Pass: Simplex Consensus: A Simple and Fast Consensus Protocol, TCC 2023",
		Votes: []blockchain.VoteSpec{
			notarize: {Name: "NOTARIZE"},
			nullify:  {Name: "NULLIFY", Timeout: true},
			finalize: {Name: "FINALIZE", Excludes: []blockchain.Kind{nullify}},
		},
		Rules: []blockchain.Rule{onNotarization, onNullification, onFinalization, onPropose, propose, onTimeout},
	}
}

// propose extends the highest notarized block. Non-leaders run this rule too, so that they have fetched any missing
// certificates by the time they lead.
func propose(c *blockchain.Chain) {
	parent := c.Committed()
	for block := range c.Certificates(notarize) {
		if block.View > parent.View {
			parent = block
		}
	}
	if nullifiedSince(c, parent) {
		c.Propose(parent)
	}
}

// nullifiedSince reports whether every view between a block and the current view has a nullification.
func nullifiedSince(c *blockchain.Chain, parent blockchain.Ref) bool {
	for view := c.View() - 1; view > parent.View; view-- {
		if !c.Require(nullify, blockchain.Ref{View: view}) {
			return false
		}
	}
	return true
}

// onPropose sends NOTARIZE for a proposal if all views between the proposal and its parent are nullified. The Chain has
// already checked that the parent is notarized.
func onPropose(c *blockchain.Chain) {
	if block, ok := c.Proposal(); ok && !c.Voted(nullify, block.View) && nullifiedSince(c, c.Parent(block)) {
		c.Vote(notarize, block)
	}
}

// onNotarization leaves a view that has a notarized block. It also sends FINALIZE for that block, unless this replica
// has sent NULLIFY for the view.
func onNotarization(c *blockchain.Chain) {
	for block := range c.Certificates(notarize) {
		c.Enter(block.View + 1)
		if !c.Voted(nullify, block.View) {
			c.Vote(finalize, block)
		}
	}
}

// onTimeout sends NULLIFY for the current view. This cannot conflict with a FINALIZE for the same view, because a
// replica sends FINALIZE only after leaving the view.
func onTimeout(c *blockchain.Chain) {
	if _, proposed := c.Proposal(); !proposed && c.Expired(proposalTimeoutInDeltas) || c.Expired(viewTimeoutInDeltas) {
		c.Vote(nullify, blockchain.Ref{View: c.View()})
	}
}

// onNullification leaves a view that has a certificate of NULLIFY votes.
func onNullification(c *blockchain.Chain) {
	for nullified := range c.Certificates(nullify) {
		c.Enter(nullified.View + 1)
	}
}

// onFinalization commits a block that has a certificate of FINALIZE votes, together with its ancestors.
func onFinalization(c *blockchain.Chain) {
	for block := range c.Certificates(finalize) {
		c.Commit(block)
	}
}
