// SPDX-License-Identifier: Apache-2.0

// Package federation moves money between marketplace ledgers. One ledger is the hub. Any number of other ledgers, the
// sites, pay each other through the hub.
//
// A ledger implements [Ledger]. It calls [Open], [Send], [Freeze] and [Withdraw] for the transactions of its accounts.
// The ledger passes to [Apply] every operation for which [IsOperation] returns true. A relayer (package relay) builds
// these operations and carries them between the ledgers.
//
// A hub and a site are each other's [Peer]. Each direction between them is a [Stream] of numbered packets, chained by
// their hashes. A [Packet] is a payment, or the return of an undeliverable payment. A site's backing is the money that
// the hub locks as collateral for that site.
//
//	OPEN      Open      both ledgers' administrators sign the same Terms; the hub locks the site's backing
//	SEND      Send      debits the sender and appends a payment to the stream
//	UPDATE    Update    follows the peer's reconfigurations
//	DELIVER   Delivery  proves packets and acknowledgements under a root that the peer's validators certified
//	FREEZE    Freeze    ends all traffic with a peer, and makes its backing unclaimed money
//
// UPDATE and DELIVER have no sender, because their proofs authorise them. A relayer cannot forge or redirect money.
//
// # Invariants
//
//   - The packets that a receiver has processed are a prefix of its peer's stream, so a payment completes at most once.
//   - A correct site's backing equals its money plus the packets in flight in both directions.
//   - A Byzantine site can take at most its backing out of the hub. That site's own users are not protected. All sites
//     trust the hub.
//   - A stream holds at most twice Terms.Window unacknowledged packets. Half of that capacity is reserved for returned
//     payments.
//
// # Decisions
//
//   - Nothing expires. Outages are normal, and the clocks of two ledgers drift apart during them.
//   - A receiver processes every packet at once, so one destination cannot block another.
//   - A ledger stores only the digest of its peer's [Validators], so that the rows of its state have a fixed size. Each
//     operation carries the full list.
//   - A delivery fails unless both ledgers called Open with the same terms. A site's backing therefore cannot be less
//     than its money. Nor can the site be confused with another ledger that has the same chain id (ledger identifier).
//   - Rows are keyed by the chain ids of both ledgers. A ledger that is restored from a backup has a new id, so it
//     freezes its old peers and can register them again with Open.
//   - A ledger freezes a peer that provably sent a packet that no correct peer would send.
//   - If ledger A has proof that its peer B has frozen A, A processes B's remaining packets and then freezes B too,
//     because further payments could never complete.
//   - Unclaimed money is kept per peer, so that the administrators can tell whose money it is.
//   - Signatures are verified by the rule of ZIP-215, which allows batch verification and accepts every signature that
//     the peer accepts.
package federation
