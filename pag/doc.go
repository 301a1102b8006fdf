// SPDX-License-Identifier: Apache-2.0

// Package pag implements PAG: Decouchant, Ben Mokhtar, Petit, Quéma, "PAG: Private and Accountable Gossip", ICDCS 2016.
// Sources inject updates, and nodes forward them in rounds. Monitors detect free riders by comparing hashes of the
// updates that a node received and forwarded, without seeing the content. In edgebft, PAG carries blocks from a
// committee to edge nodes.
//
// # Steps
//
// In each round a node A serves its successors B, which the plan of the epoch gives it (Plan,
// Round). WB is the monitor of B that the plan designates for this exchange. The messages are those
// of the paper's second version, by number:
//
//	 1 KEY-REQUEST   A begins                                      request, onKeyRequest
//	 2 KEY-RESPONSE  B's secret for A, and B's buffermap           response, onKeyResponse
//	 3 SERVE         the updates that A received recently          serving, onServe, take
//	 4 (in 3)        A attests it under B's secret                 serving
//	 5 ACK           B acknowledges it under A's keys              take, onAck
//	 6,7 RECEIPT     B shows WB 4, 5 and the cofactor              take, onReceipt
//	 8 LIFT          WB tells B's monitors the hash under B's key  onReceipt, onLift
//	 9 ACK           WB passes 5 on to A's monitors                onReceipt, witness
//	10,11            the same a round later, with B as the sender
//	12               monitors compare the product of 8 with 5      review, examine, compare
//	13 REPORT        each node lists its exchanges                 close, onReport
//
// An exchange takes place even if there are no updates. The phases of a round (see steps) are deadlines, not start
// times: replies are sent immediately. An unanswered message is retransmitted at each step, at most three times.
//
// Disputes are resolved in the following two rounds:
//
//	ASK             a monitor requests a missing message          ask, onAsk
//	ACCUSE, ANSWER  an exchange takes place through monitors      accuse, onAccuse, defend, mediate
//	IDLE            a designated monitor is made to do its work   reportIdle, onIdle
//	WITHHELD        and to pass acknowledgements on               reportWithheld, onWithheld
//	STATEMENT       a monitor got no answer                       state, onStatement, decide
//	VERDICT         a proof that anybody can check                blame, offence, Prove
//	JOIN, EPOCH     a new membership                              begin, onEpoch, Announce
//
// Verdicts go to Config.Committee, which orders them and announces a new epoch without the convicted nodes. Registrar
// is a single-node committee.
//
// # Decisions
//
// Where the paper is silent:
//
//   - Relations. Successors, source targets and monitor rings are derived from the epoch's seed with SHA-256. A ring
//     position depends only on the member, so an eviction changes few monitors. With Relations.Regular, successors are
//     cyclic shifts of one node order.
//   - A source counts as one more predecessor of its targets. It has no predecessors and no
//     monitors, and its content is one batch of the round in which it was made.
//   - Ages. A Serve has one batch per round of the window. An update must be forwarded if it arrived as content and
//     stays valid for another window; updates that are already owned or expiring are exempt (forwards). The Serve
//     itself determines the class, so a sender cannot misclassify an update. The attestation has one hash per class.
//   - Counts. If two predecessors serve an update in the same round, their counts are added. A sum above 32 bits is
//     split into two items; rejecting it would let a node that inflates counts frame other nodes.
//   - Signatures. The Ack covers the digests of the attestation and the cofactor. The attestation covers the digests of
//     the salted Serve and the KeyResponse. Each message therefore has one signature, and proofs consist of the
//     messages themselves.
//   - Privacy. The host encrypts links with TLS. Messages relayed by monitors are encrypted end to end (encryption.go).
//     The monitors learn the attestation and the cofactor, as the designated monitor would have.
//   - An exchange relayed by monitors follows the normal steps. B forwards its updates one round later in a separate
//     batch, so B gains nothing from being served late.
//   - If B receives nothing from a predecessor, B's monitors ask the predecessor to serve or to present the Ack. If it
//     does neither, they notify the predecessor's monitors, which decide.
//   - Verdicts. Cheating is proved by messages that the accused signed. Refusal requires statements from a majority of
//     its monitors, signed late in the second round after the exchange, and the accused's report of that round as proof
//     that it was alive. Without the report the verdict is "unresponsive", so a pause never counts as refusal. A
//     monitor verifies its own proof before publishing it (blame).
//   - A node that crashed, paused for more than a round, or received an epoch too late stays silent until a new epoch
//     readmits it, because it could contradict its earlier signatures. It is unresponsive meanwhile, so the committee
//     must remove it before readmitting it. The node sends JOIN in every round; see Membership.
//   - The same applies to a node that receives no reply for a round (cutOff): it is partitioned or missed an epoch. If
//     it resumed immediately, it would appear to have refused messages that it never received.
//   - If nearly all nodes were absent, as after a network outage, they restart together in a new epoch and are not
//     blamed for earlier rounds (excused).
//   - A monitor compares only rounds in which it watched the same node. A new seed replaces nearly all monitors, so
//     forwarding of the updates from the preceding Window rounds goes unchecked. Keep the seed when evicting a member.
//   - Replays are ignored and prove nothing: the signature is about another round. A node that
//     replays instead of serving lacks an Ack.
//   - Signatures of sources are checked by the handler, and only for updates that are new.
//   - Secrets come from Env.Rand, so the host must seed it securely.
//
// # Known weaknesses
//
// Package disclosure estimates how much they disclose.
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
