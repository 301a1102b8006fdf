// SPDX-License-Identifier: Apache-2.0

// Package market is the replicated IoT marketplace: a deterministic state machine that implements
// protocols.Application. Its functions form two groups, called tiers:
//
//   - Tier 1 has accounts, a clock, a random beacon, a registry of devices and their owners, and payment channels. It
//     sells access to device data, by auction or at a posted price. It also has paid services, which are verified
//     automatically (SAVS).
//   - Tier 2 has charging sessions, energy slots, parcels with escrow, per-minute insurance, firmware and features.
//
// The root is the Merkle root of the whole state. Ledger time is the replicated clock, which advances only by ticks
// (ClockTick transactions). The expiry queue holds the deadlines on which the ledger acts by itself. A transaction's
// position is its sequence number in the ledger.
//
// Execution is deterministic: the same transactions in the same order give the same root, under every protocol and
// every split into batches. It reads no clock, draws no randomness, uses integers only, and never depends on map
// iteration order. This package contains no clients; the load generators are in package workloads. Acceptance scenarios
// are in the subpackage stories.
//
// # Where to find things
//
//   - apply.go defines each transaction type: its decoder, required signatures and handler.
//   - payload_*.go define the transactions' fields. Sign and Wallet build transactions.
//   - record.go defines the rows of the state. The rows of tier 2 are defined with its payloads.
//   - The rules of tier 1 are in files named for their subject: account, rekey, committee, clock (with expiry queue and
//     beacon), registry, readings, access, auction_open, auction, service, verdict (SAVS) and channel.
//   - The rules of tier 2 are in charging, energy, supply, insurance and firmware.
//   - invariant*.go check a single state, and monitor*.go check a state transition.
//   - table.go implements a table with undo, and tree.go the Merkle tree over all tables.
//
// # Decisions
//
// These decisions apply where the marketplace specification is silent or contradictory. Numbers are result codes (see
// [Code]).
//
// The envelope is the part that all transaction types have in common:
//
//   - A transaction is expired from the time ValidUntil on. This also holds for a ClockTick.
//   - Missing and unexpected signatures give 112. So do two signatures by one signer in the same role.
//   - Signatures in descending order are an encoding error (101).
//   - An unknown kind, mode, mechanism, scheme, verdict or role bit in a payload also gives 101. The exception is a
//     topic's kind, which has a code of its own.
//   - The only signature scheme is number 1.
//   - A rejected ClockTick does not consume its tick number.
//
// ParamSet needs the signatures of at least m of the n administrators. All their signatures, including the sender's,
// have the role RoleAdmin. Too few signatures give 112, and a signer who is not an administrator gives 111. An unknown
// key or a value out of bounds gives 114. The new values already apply to the transaction at the position EffectiveAt.
//
// Registrars, the accounts that open other accounts, cannot grant the roles REPLICA and ADMIN (111). That would
// undermine the m-of-n administrator quorum.
//
// Outages. From version 6 of the rules, ledger time pauses during a long gap between ticks (pause.go), so no other rule
// has to handle outages. The one exception is the timestamp of a device's reading. That timestamp is bounded by the
// wall clock instead of ledger time, because devices may follow the wall clock.
//
// Beacon. Replicas commit to a value in one beacon epoch and reveal it in the next. A replica has no commitment when it
// first takes part, or after it missed an epoch. It then reveals zero and only commits. If the clock jumps over several
// epochs, they end as a single epoch.
//
// The limit on open objects counts auctions, bids, channels, services and offers; it is checked last, and exceeding it
// gives 114.
//
// Auctions:
//
//   - AuctionClose treats a candidate who missed the payment deadline as defaulted, because the expiry queue may not
//     have processed that deadline yet.
//   - A consumer may get overlapping access grants for one device. The newer grant then never ends before the older.
//   - A batch whose list is unsorted or over the limit gives 114.
//   - The winner of a device's key may read all live topics of that device for the term of the grant.
//
// Registry:
//
//   - AnchorReadings names a site and a slot. A gateway may anchor only if its organisation number equals the site.
//   - A service's provider may anchor for the site that [ServiceSite] returns. The slot must be the service's current
//     epoch; any other slot counts as a replay (220).
//   - ReadingAppend by an unauthorised account gives 111.
//   - Readings and purchases on a revoked device give 207.
//
// Services. A client posts a service, and providers make offers, each backed by a stake. The service runs in periods
// called epochs, each of which gets one verdict. A panel is the set of accounts that vote on a verdict.
//
//   - Epoch 0 begins at the first epoch boundary at which there is a provider. A service of k epochs waits for at most
//     k boundaries. Without a provider, it then ends and returns its budget.
//   - Under version 1 of the rules, an offer cannot be replaced while its stake is locked (402).
//   - An offer for an unknown or ended service gives 405.
//   - An offer's promised quality is its first quality score, and counts towards the mean until newer scores evict it.
//   - A report is accepted only for an epoch that is due and has no verdict yet. An epoch that still has no verdict at
//     the end of the final window gets the verdict None.
//   - A panel is drawn when its epoch is due. The draw uses the latest beacon value, or zero if there is none yet.
//   - The bonus goes to the provider.
//   - An offer of equal value never replaces the active provider, even without hysteresis.
//   - An UptimeReport must cover exactly the next epoch (414).
//   - If the active provider leaves, its stake stays locked at least until the last verdict on that provider.
//
// Reads. An ordered read (NewRead) is a separate kind of operation, which has no envelope and changes nothing. One
// query scans at most 16,384 devices and returns a cursor.
//
// The number of applied operations is not part of the root, because a refused operation must change nothing. A block
// certificate covers both that number and the root.
//
// # Versions of the rules
//
// A ledger starts with the version that Genesis.Rules chooses, and a [Committee] can raise it. The version is stored in
// the replicated parameter RulesVersion and is looked up for each transaction. Later versions do not alter the codes,
// records, roots or snapshots of a version 1 ledger. Fields that version 2 has added to a record are therefore encoded
// only if they have a value (see enumWithExtensionFlag). docs/reference/ledger-rules.md lists the versions. Further
// decisions:
//
// A receipt is kept only for the sender, and only for a transaction that consumed its nonce.
//
// The key of a validator's account cannot change until the ledger has a Committee, because the validator signs its
// clock readings with the key from the genesis. Registrars cannot change an administrator's key, or they could take
// over the administrator quorum.
//
// A key change that registrars request takes effect after a delay. An account has at most one such change pending: a
// later request replaces it and restarts the delay. The change is dropped if another account has the new key when the
// delay ends.
//
// The limit on an auction's length includes all of the bidders' time windows; the owner's time to deliver the key has
// its own parameter. The term and price that an owner sets at check-in also apply to the owner's own auctions. The
// owner can change both by checking the device in again. A device's description cannot change while an auction is live.
//
// Two accounts are in the same organisation if their organisation numbers are equal, even if both are 0. A panel may be
// defined in the genesis. Members of such a panel who have a conflict of interest are removed when the panel's epoch is
// due.
//
// A new offer never reduces a provider's stake, which must still back the epochs that await a verdict.
//
// Version 3 adds pruning; see prune.go. A service is not pruned while any of its providers still has stake locked in
// it.
//
// Version 4 adds tier 2. Each object of tier 2 has at most one entry in the expiry queue. These entries have their own
// kinds (ExpiryKind), because a sender chooses a parcel's ID and could pick the ID of a channel. The money that is
// locked for objects is held in balances called pots. The pots of tier 2 have no row until they first hold funds, so
// upgrading a ledger changes only one row.
//
// Version 5 verifies signatures by the cofactored rule of ZIP-215, which allows batch verification. Earlier versions
// use the rule of crypto/ed25519. Pass each check to protocols.SigCheck.Valid to get the verdict of the right rule.
//
// Version 5 also applies four principles to every transaction type (docs/reference/ledger-rules.md):
//
//   - A payer signs the terms.
//   - The owner sets the terms of a sale.
//   - Each party chooses the accounts that decide about its money, such as an auditor.
//   - Occupying any resource has a cost and a time limit.
//
// An object keeps the terms of the version under which it was opened.
//
// Version 6 changes the rules for services that are posted under that version. service_contract.go has the rules for
// hiring a device and for giving notice. A client that is also a provider gives notice as the client. panel.go replaces
// drawn panels with enrolled voters.
//
// Version 7 adds bundles, which are operations that hold several transactions (bundle.go). Each transaction of a bundle
// has its own position, because positions decide payments: an insurance policy trusts a device's key only if the key
// was installed before the policy opened. [State.Position] can thus exceed [State.Version], which counts operations.
// The difference is stored in a row that the root covers, so a forged snapshot cannot shift positions.
//
// Version 7 also changes the rules for services that are posted under that version. service_queue.go chooses the
// providers. service_hold.go has the hold cost, the fines and the unlocking of stake. Finally, version 7 adds payments
// between ledgers; see federation.go.
//
// Version 8 adds the state budget (budget.go) and rewinds of the clock (rewind.go). It also pays the treasury two kinds
// of fines that a party to the trade could cause; see treasuryFinesVersion.
package market
