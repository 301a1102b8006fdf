// SPDX-License-Identifier: Apache-2.0

// Package blocks carries certified blocks from a committee to edge nodes by the gossip of package
// pag, so that many nodes have the state of the committee and can answer reads with proofs.
//
//	replica -> Validator    the block, with FETCH-BLOCK and BLOCK (smr.Reader)
//	Validator -> Edge       its pieces, by gossip (Validator.produce)
//	Edge                    applies complete blocks in order (Edge.advance)
//	reader -> Edge          READ, ANSWER: a result under a certified root (Answer.Verify)
//
// A [Validator] stands beside each replica. It cuts a block into pieces, all of them the same way. A
// piece is an update of package pag whose proof is no signature of a source, but the certificate of
// the block and a Merkle path to it. So any validator may inject it, and every node that gets it
// checks it, before it counts as received, with the keys of the replicas.
//
// # Who injects what
//
// Config.Turn is a public function. The first validator of a piece injects it, to the targets that
// the plan of package pag gives it, in the first round after its replica has the certificate. The
// next ones, F of them, look for the piece in the buffermaps of their own targets, which only nodes
// that have the content can fill. A validator that does not see it there until its turn injects it too. So a validator that is
// down, silent or serves only its friends costs Config.Patience rounds, and one that injects
// something false is convicted besides (pag.BadServe).
//
// # Who missed something
//
// Gossip leaves out a node now and then. An [Edge] that misses operations of a block for some rounds
// asks other members for them (FETCH, PIECE), and a validator only when all who had to inject them
// have had their turn. An edge node that has heard of no new block asks others for one every second
// round. Where nobody has the next block any more (an edge node keeps the last 16), as after a long
// absence, it fetches a state (FETCH-STATE, STATE), which is good if it leads to a certified root. All
// of that proves itself, so a node need not trust the nodes that it asks. One that sends something
// false is named in an event.
//
// # When the replicas change
//
// With Config.Members every node checks the chain of epochs from the founding record on (epoch.Trail), and a certificate by the members of its
// epoch. An edge node that is shown a certificate of a later epoch asks the sender for the links (ASK, LINKS), so one that slept needs no validator that
// it knew. The validator beside a new replica asks to be a source; that of a replica that left is dropped with the next epoch of the gossip.
//
// Nodes learn of a link at different times, and a verdict must not depend on that. So there the gossip checks the Merkle path of a piece and a signature
// of its source (pag.Certified.Signed), and only the edge node checks the certificate. A validator that injects a false one is named in an event by
// every edge node, and nothing is applied; it is not convicted.
//
// # Decisions
//
//   - An edge node executes the operations, with their signature checks, and compares its root with
//     the certified one. If they differ it keeps the old state: then more than F replicas lie.
//   - It keeps no log. After a restart it begins at genesis and fetches a state.
//   - The result of a read is that of Application.Query. What proves it under the root is up to the
//     application; without a proof an answer is the word of the edge node.
//   - An operation that is larger than a piece travels alone.
//   - A validator that was restarted asks for a new epoch, since a source takes part in the gossip
//     from the beginning of an epoch on. Until then others inject its pieces.
//   - The gossip counts as one source for each validator. Two validators that inject the same piece
//     make two updates of it, which costs bandwidth and nothing else.
//
// The committee orders who is a member: see package roster. Edge nodes that were evicted because they
// were silent ask to come back (Edge.petition).
package blocks
