// SPDX-License-Identifier: Apache-2.0

// Package federation moves money between marketplace ledgers: one hub and any number of sites. A ledger implements
// [Ledger], calls [Open], [Send], [Freeze] and [Withdraw] for the transactions of its accounts, and passes each
// operation for which [IsOperation] is true to [Apply]. Package relay builds and carries these operations.
//
// A hub and a site are each other's [Peer]. Each direction is a [Stream] of numbered packets, chained by their hashes.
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
//   - A receiver has taken a prefix of its peer's stream, so a payment ends at most once.
//   - A correct site's backing equals its money plus the packets in flight in both directions.
//   - A Byzantine site takes at most its backing out of the hub. Its own users are not protected, and all trust the hub.
//   - A stream has at most two windows of unacknowledged packets, of which the second is reserved for returns.
//
// # Decisions
//
//   - Nothing expires. Outages are normal, and the clocks of two ledgers drift apart during them.
//   - A receiver takes every packet at once, so one destination cannot block another.
//   - A ledger stores only the digest of its peer's [Validators], and each operation carries them. Rows then have a
//     fixed size.
//   - A delivery fails unless the peer has opened with the same terms. A site can therefore not be backed with less than
//     its money, or confused with another ledger of the same chain id.
//   - Rows are keyed by both chain ids. A ledger that is restored from a backup has a new id, so it freezes its old
//     peers and can open them again.
//   - A proven packet that no correct peer would send freezes the peer. So does the proof that the peer has frozen this
//     ledger, once all its packets are taken, because further payments could never end.
//   - Unclaimed money is kept per peer, which tells the administrators whose it is.
//   - Signatures are verified by ZIP-215, which allows batches and accepts every signature that the peer accepts.
package federation
