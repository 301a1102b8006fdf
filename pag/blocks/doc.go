// SPDX-License-Identifier: Apache-2.0

// Package blocks carries certified blocks from a committee to edge nodes by the gossip of package
// pag, so that many nodes have the state of the committee and can answer reads with proofs. Callers fill in a
// [Config], call its Check method, and run [NewValidator] for each replica and [NewEdge] for each edge node.
//
//	Nodes                   Data or action
//	replica -> Validator    the block, with FETCH-BLOCK and BLOCK (smr.Reader)
//	Validator -> Edge       its pieces, by gossip (Validator.piecesToInject)
//	Edge                    applies complete blocks in order (Edge.onPiece)
//	reader -> Edge          READ, ANSWER: a result under a certified root (Answer.Verify)
//
// A [Validator] runs next to each replica and splits blocks deterministically into pieces. A piece is a PAG update that
// is authenticated by the block's certificate and a Merkle path instead of a source's signature. Any validator can
// therefore inject it, and each node verifies it with the replicas' keys before accepting it.
//
// # Injection
//
// The public function Config.Turn orders the validators for each piece. The first validator sends the piece to its PAG
// targets in the first round after its replica has the certificate. The next F validators look for the piece in their
// own targets' buffermaps, whose entries cannot be forged without the content, and inject it if it is still missing at
// their turn. A validator that is down, silent or selective thus costs Config.Patience rounds. A validator that injects
// an invalid piece is also convicted (pag.BadServe).
//
// # Repair
//
// Gossip occasionally misses a node. Edge nodes and validators contain the follower that relays, leaves and portals
// also run. It verifies and applies the pieces, and pulls what is still missing after three rounds: from other members,
// and from a validator only after all injectors have had their turn. A node that lags beyond the retained blocks
// fetches a state and checks it against a certified root. A transfer that is too slow moves to another peer. With
// Config.Protocol, validators serve states too, so the edge nodes recover even if all of them restart. All responses
// are verifiable, so peers need not be trusted. The sender of invalid data is reported in an event.
//
// # Reconfiguration
//
// With Config.Members, every node verifies the chain of epochs from the genesis record (epoch.Trail), and each
// certificate against the members of its epoch. An edge node that receives a certificate from a later epoch asks the
// sender for the missing links, so it can catch up even if all validators have been replaced. A new
// replica's validator asks to become a source; a removed replica's validator is dropped in the next gossip epoch.
//
// Nodes receive links at different times, and verdicts must not depend on that timing. With Config.Members, the gossip
// layer therefore verifies only a piece's Merkle path and its source's signature (pag.Certified.Signed), and the edge
// node verifies the certificate. Edge nodes reject an invalid certificate and report its validator in an event, but the
// validator is not convicted.
//
// # Decisions
//
//   - An edge node executes the operations, including signature checks, and compares its root with the certified root.
//     A mismatch means that more than F replicas are Byzantine; the node keeps its old state and stops following.
//   - An edge node keeps no log. After a restart it begins at genesis and fetches a state.
//   - A read returns the result of Application.Query. The application provides the proof; without one, the reader must
//     trust the edge node.
//   - An operation that is larger than a piece gets a piece of its own.
//   - A validator that was restarted asks for a new epoch, because a source can join the gossip only at the start of
//     an epoch. Until then, other validators inject its pieces.
//   - Each validator is a separate gossip source. A piece injected by two validators becomes two updates, which costs
//     only bandwidth.
//
// The committee orders membership changes; see package roster. Edge nodes that were evicted as unresponsive ask to
// rejoin (Edge.requestRejoin).
//
// Deprecated: This block gossip runs only in the simulator. Deployed clusters use relays and leaves instead
// (docs/operations/followers.md). Select them in a scenario with gossip.roster: signed.
package blocks
