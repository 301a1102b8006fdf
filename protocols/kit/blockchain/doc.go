// SPDX-License-Identifier: Apache-2.0

// Package blockchain runs BFT protocols in which rotating leaders propose blocks and all replicas broadcast signed
// votes, such as Simplex, Minimmit and Streamlet. Declare the kinds of vote in a [Spec], write the paper's rules as
// functions of a [Chain], and register the result:
//
//	func main() { edgebft.Main(spec.Entry()) }
//
// The package supplies the messages, the block tree, durable votes, certificates, timers, fetching and pruning. Package
// kit adds requests, checkpoints, state transfer and membership changes; use it directly for other message patterns.
//
// # Example
//
// This is a complete protocol, Simplex with one timer:
//
//	const (
//		notarize blockchain.Kind = iota
//		nullify
//		finalize
//	)
//
//	var spec = blockchain.Spec{
//		Name:  "mine",
//		Votes: []blockchain.VoteSpec{{Name: "NOTARIZE"}, {Name: "NULLIFY", Timeout: true}, {Name: "FINALIZE"}},
//		Rules: []blockchain.Rule{onCertificate, propose, vote},
//	}
//
//	func onCertificate(c *blockchain.Chain) {
//		for block := range c.Certificates(notarize) {
//			c.Enter(block.View + 1)
//			if !c.Voted(nullify, block.View) {
//				c.Vote(finalize, block)
//			}
//		}
//		for failed := range c.Certificates(nullify) {
//			c.Enter(failed.View + 1)
//		}
//		for block := range c.Certificates(finalize) {
//			c.Commit(block)
//		}
//	}
//
//	func propose(c *blockchain.Chain) {
//		parent := c.Committed()
//		for block := range c.Certificates(notarize) {
//			if block.View > parent.View {
//				parent = block
//			}
//		}
//		if mayExtend(c, parent) {
//			c.Propose(parent)
//		}
//	}
//
//	func vote(c *blockchain.Chain) {
//		if c.Expired(3) {
//			c.Vote(nullify, blockchain.Ref{View: c.View()})
//		} else if block, ok := c.Proposal(); ok && mayExtend(c, c.Parent(block)) {
//			c.Vote(notarize, block)
//		}
//	}
//
//	func mayExtend(c *blockchain.Chain, parent blockchain.Ref) bool {
//		for view := c.View() - 1; view > parent.View; view-- {
//			if !c.Require(nullify, blockchain.Ref{View: view}) {
//				return false
//			}
//		}
//		return true
//	}
//
// # Writing rules
//
// A rule tests conditions instead of handling messages, so the order in which messages arrive does not matter. A rule
// keeps no state. After a restart the Chain has the replica's votes, and the view, certificates and blocks on which
// those votes were based; derive a lock or the longest chain from [Chain.Certificates], [Chain.Parent] and
// [Chain.Height].
//
// A replica enters a view only on a certificate for the preceding view. If the paper advances views or epochs by
// synchronized clocks, declare a Timeout vote, cast it when [Chain.Expired] returns true, and enter the next view on a
// certificate of either kind. If a block is committed only through its descendants, set Spec.Chained.
//
// The Chain enforces one vote per kind and view, and offers only proposals whose parent is certified. All other safety
// conditions are up to the rules; test them with edgebft check.
//
// # Behaviour
//
//   - Certificates go to the next leader only, because forwarding them to all replicas costs a cubic number of bytes. A
//     replica that missed a certificate requests it (FETCH-CERTIFICATES) when a proposal depends on it, or receives it
//     in answer to STATUS after the retransmission period (option "resend"). Votes and proposals are repeated only in
//     answer to STATUS.
//   - A replica waits one round trip for a missing block before it requests the block (FETCH-ANCESTORS). A leader
//     requests it immediately.
//   - An idle cluster runs no timers and sends nothing. A leader proposes an empty block only if requests remain
//     uncommitted or another replica waits for a decision.
//   - A replica that lost its disk votes again after a commit in a later view than any in which it may have voted.
//
// # Limits
//
// Votes and proposals are accepted up to 16 views ahead, and everything below the committed block is pruned. After n+16
// views without a commit, blocks are empty, and views advance only while enough replicas for a commit take part, so a
// minority partition stops. After twice as many views, leaders slow down gradually to four blocks per
// round_timeout_max. A replica stores at most 65,536 uncommitted views, and does not vote in further views. At that
// rate and with the default options, the limit is reached after twelve days.
package blockchain
