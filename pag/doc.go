// SPDX-License-Identifier: Apache-2.0

// Package pag implements PAG: Decouchant, Ben Mokhtar, Petit, Quéma, "PAG: Private and Accountable Gossip", ICDCS 2016.
// Sources inject updates, and nodes forward them in rounds. Monitors detect free riders by comparing hashes of the
// updates that a node received and forwarded, without seeing the content. In edgebft, PAG carries blocks from a
// committee to edge nodes.
//
// To run PAG, fill in a [Config], call [Config.Check], and register [MessageTypes] with the host. Then start a [Node]
// from [New] for each member and source. Sources obtain updates from Config.Produce, and members pass them to
// Config.Deliver. Verdicts go to Config.Committee, which announces a new [Epoch] without the convicted nodes;
// [Registrar] is a single-node committee. [Prove] verifies a verdict offline.
//
// # Steps
//
// In each round, a node A serves each successor B that the epoch's [Plan] assigns to it. This is one exchange. WB is
// the monitor of B that the plan designates for the exchange. B draws a secret per predecessor and one round key. A
// cofactor converts ("lifts") a hash under a secret into the hash under the round key; see package sethash. The message
// numbers follow the second version of the protocol:
//
//	Message          Purpose                                              Implemented by
//	1 KEY-REQUEST    A starts the exchange                                sendKeyRequest, onKeyRequest
//	2 KEY-RESPONSE   B sends a secret and its buffermap                   keyResponseFor, onKeyResponse
//	3 SERVE          A sends its recently received updates                buildServe, onServe
//	4 (part of 3)    A attests their hash under B's secret                buildServe
//	5 ACK            B acknowledges their hash under A's round keys       acceptServe, onAck
//	6, 7 RECEIPT     B sends messages 4 and 5 and the cofactor to WB      acceptServe, onReceipt
//	8 LIFT           WB sends the lifted hash to B's other monitors       onReceipt, onLift
//	9 ACK            WB forwards message 5 to A's monitors                onReceipt, recordAck
//	10, 11           B serves its own successors in the next round        as above
//	12               B's monitors compare the lifts with these ACKs       reviewRounds, compareBatches
//	13 REPORT        each node lists its exchanges for its monitors       closeRound, onReport
//
// Disputes are resolved in the following two rounds:
//
//	Message          Purpose                                              Implemented by
//	ASK              a monitor requests a missing message                 sendAsk, onAsk
//	ACCUSE, ANSWER   B's monitors relay a failed exchange                 accuse, answerAccusation, mediate
//	IDLE             WB's monitors demand a missing LIFT                  reportIdleMonitor, onIdle
//	WITHHELD         WB's monitors demand a missing ACK                   reportWithheldAck, onWithheld
//	STATEMENT        a monitor certifies that it got no answer            issueStatement, remindOrConvict
//	VERDICT          a node publishes the proof of an offence             publishVerdict, onVerdict, Prove
//	JOIN, EPOCH      the membership changes                               beginRound, onEpoch, Node.Announce
//
// The next four sections list the decisions that the paper leaves open.
//
// # Safety: correct nodes are not convicted
//
//   - Verdicts. Cheating is proved by messages that the accused signed. Refusal requires statements from a majority of
//     its monitors, signed late in the second round after the exchange, and the accused's report of that round as proof
//     that it was alive. Without the report the verdict is "unresponsive", so a pause never counts as refusal. A
//     monitor verifies its own proof before publishing it (publishVerdict).
//   - Signatures. The Ack covers the digests of the attestation and the cofactor. The attestation covers the digests of
//     the salted Serve and the KeyResponse. Each message therefore has one signature, and proofs consist of the
//     messages themselves.
//   - Counts. If two predecessors serve an update in the same round, their counts are added. A sum above 32 bits is
//     split into two items; rejecting it would let a node that inflates counts frame other nodes.
//   - A node that crashed, paused for more than a round, or received an epoch too late stays silent until a new epoch
//     readmits it, because it could contradict its earlier signatures. It is unresponsive meanwhile, so the committee
//     must remove it before readmitting it. The node sends JOIN in every round; see Membership.
//   - The same applies to a node that receives no reply for a round (isIsolated): it is partitioned or missed an epoch.
//     If it resumed immediately, it would appear to have refused messages that it never received.
//   - If nearly all nodes were absent, as after a network outage, they restart together in a new epoch and are not
//     blamed for earlier rounds (isExemptFromChecks).
//   - Replayed messages are ignored and prove nothing, because their signatures cover another round. A node that
//     replays instead of serving obtains no Ack.
//
// # Liveness: updates spread and free riders are detected
//
//   - An exchange takes place even if there are no updates.
//   - A source counts as an additional predecessor of its targets. It has no predecessors or monitors, and serves one
//     batch with the current round's updates.
//   - Batches. A Serve has one batch per round of the window. An update must be forwarded if it arrived in full and
//     stays valid for another window; updates that are already owned or expiring are exempt (mustForward). The Serve
//     itself determines the class, so a sender cannot misclassify an update. The attestation has one hash per class.
//   - A late exchange, which monitors relay, follows the normal steps. B forwards its updates one round later in a
//     separate batch, so B gains nothing from being served late.
//   - If B receives nothing from a predecessor, B's monitors ask the predecessor to serve or to present the Ack. If it
//     does neither, they notify the predecessor's monitors, which decide.
//   - A monitor compares only rounds in which it watched the same node. A new seed replaces nearly all monitors, so
//     forwarding of the updates from the preceding Window rounds goes unchecked. Keep the seed when evicting a member.
//
// # Privacy
//
//   - The host encrypts links with TLS. Messages relayed by monitors are encrypted end to end (encryption.go). The
//     monitors learn the attestation and the cofactor, as the designated monitor would have.
//   - Secrets come from Env.Rand, so the host must seed it securely.
//
// # Tuning
//
//   - Successors, source targets and monitor rings are derived from the epoch's seed with SHA-256. A ring position
//     depends only on the member, so an eviction changes few monitors. With Relations.Regular, successors are cyclic
//     shifts of one node order.
//   - The steps of a round (stepOffsets) are deadlines, not start times: replies are sent immediately. An unanswered
//     message is retransmitted at each step, at most three times. Config.Reliable makes an exception for updates.
//   - The SERVE handler, not the host, verifies the sources' signatures, and only for new updates.
//
// # Known weaknesses
//
// Package disclosure estimates how much these weaknesses disclose.
//
//   - With the modexp schemes, two monitors (or one that is designated twice) can recover the secrets from their
//     cofactors. ristretto255 is not affected.
//   - A monitor and a successor together hold the lifted hashes and the key, and can test guesses.
//   - A predecessor and a monitor can do the same if the node has three predecessors.
//   - An attacker who can factor the modulus can erase forwarding obligations. The commitments of ristretto255 prevent
//     this; modexp-512 and -1024 are for comparison only.
//   - Equal sets have equal hashes, which reveals relations between sets.
//   - If a node has one predecessor, its monitor sees the hash under the key directly.
//
// Collusion is outside the model: C may acknowledge updates that B never sent, but then owes them to its own
// successors. If most of a node's monitors are idle or Byzantine, the node can refuse undetected or be falsely accused
// of refusal. A correct node can never be convicted of cheating.
package pag
