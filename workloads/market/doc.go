// SPDX-License-Identifier: Apache-2.0

// Package market is the replicated IoT marketplace: a deterministic state machine that implements
// protocols.Application. It opens accounts, keeps a ledger time and a random beacon, registers devices and their
// ownership, sells access to device data by auction and by posted price, posts services and verifies them automatically
// (SAVS), and settles payment channels. That is tier 1. Tier 2 has charging sessions, energy slots, parcels with
// escrow, per-minute insurance, firmware and features.
//
// Execution is deterministic: the same transactions in the same order give the same root, under every protocol and
// every split into batches. It reads no clock, draws no randomness, uses integers only, and never depends on map
// iteration order. It is not a client: generators of load live in package workloads. Acceptance scenarios are in the
// subpackage stories.
//
// # Where to find things
//
// apply.go holds the table that defines each transaction type: its decoder, required signatures and handler.
// payload_*.go are the transactions' fields, record.go the state's rows, and one file per family holds the rules:
// account and rekey, committee, clock (with expiry queue and beacon), registry, readings, access, auction_open and
// auction, service and verdict (SAVS), channel; and for tier 2, whose rows are defined with its payloads, charging,
// energy, supply, insurance and firmware. invariant*.go check a single state, monitor*.go a state transition. table.go
// is a table with undo, tree.go the Merkle tree over all tables. Sign and Wallet build transactions.
//
// # Decisions
//
// These decisions apply where the marketplace specification is silent or contradictory. Numbers are result codes:
//
// Envelope. ValidUntil is the end of a half-open window: at that time the transaction is expired. It applies to a
// ClockTick too. Two signatures in one role by one signer are a duplicate co-signature (112); signatures in descending
// order are an encoding error (101); unexpected signatures are rejected like missing ones (112). Unknown kinds, modes,
// mechanisms, schemes, verdicts and role bits in a payload are encoding errors (101), except the topic's kind, which
// has a code of its own. The only signature scheme is number 1. A rejected ClockTick does not consume its tick number.
//
// ParamSet carries its m or more signatures all in the administrator's role, the sender's among them; too few is 112, a
// signer who is not an administrator 111, an unknown key or a value out of bounds 114. Values take effect at the
// position EffectiveAt, counting the transaction being applied.
//
// Registrars cannot grant the roles REPLICA and ADMIN (111): that would undermine the m-of-n administrator quorum.
//
// Outages. From version 6 of the rules, ledger time stands still during a gap between ticks (pause.go), so no other
// rule needs to know about outages. Only a reading's timestamp is bounded by the wall clock, which devices may follow.
//
// Beacon. A replica without a commitment for the current epoch (its first time, or after it missed one) reveals zero
// and only commits. A clock jump over several epochs ends them as one.
//
// The limit on open objects counts auctions, bids, channels, services and offers; it is checked last, with 114.
//
// Auctions. AuctionClose treats a candidate who missed the payment deadline as defaulted, in case the queue is behind.
// A grant that overlaps an older one of the same consumer on the same device never ends before the older one. A batch
// whose list is unsorted or over the limit gives 114. The winner of a device's key may read all its live topics for the
// term.
//
// Registry. The site of AnchorReadings is bound to a gateway by equal org number, and to a service by ServiceSite; the
// provider of a service anchors the current epoch as the slot, and any other slot is a replay (220). ReadingAppend by
// an unauthorised account gives 111; readings and purchases on a revoked device give 207.
//
// Services. Epoch 0 begins at the first epoch boundary at which there is a provider; a service that finds none in as
// many boundaries as it has epochs ends and returns its budget. Under version 1 of the rules an offer cannot be
// replaced while its stake is locked (402); an offer for an unknown or ended service gives 405. The promised quality
// counts as the first measured bucket. Reports need a due epoch without verdict; an epoch without a verdict at the end
// of the final window gets None. Panels are drawn from the last beacon value at the moment the epoch is due (from zero
// before the first). The bonus goes to the provider. An offer of equal value never replaces the active provider, even
// without hysteresis. An UptimeReport covers exactly one epoch, the next one (414). A leaving active provider's stake
// stays locked at least until the last verdict on it.
//
// Reads. An ordered read is a separate operation (NewRead), without envelope: it changes nothing. One query scans at
// most 16,384 devices and returns a cursor.
//
// The number of applied operations is not part of the root, because an operation that was refused changes nothing; a
// certificate covers both values.
//
// # Versions of the rules
//
// A ledger uses the version that Genesis.Rules chooses. The version is stored in the replicated parameter RulesVersion
// and is looked up for each transaction; a [Committee] can raise it. A ledger of version 1 has the codes, records,
// roots and snapshots that it had before there was another version. Fields that version 2 has added to a record are
// encoded only if they have a value (see enumWithExtensionFlag). docs/reference/ledger-rules.md lists the versions.
// Further decisions:
//
// A receipt is kept only for the sender, and only for a transaction that consumed its nonce.
//
// The key of a validator's account does not change before there is a Committee: its process signs the clock with the
// key that genesis names. Registrars cannot change an administrator's key, or they could take over the administrator
// quorum. An account has at most one pending key change from registrars: a later request replaces the earlier one and
// restarts the delay. The change is dropped if another account has the key by then.
//
// The limit on an auction's length includes all of the bidders' time windows; the owner's time to deliver the key has
// its own parameter. The term and price also bind the owner, who can change them by checking in again. A description
// cannot change while an auction is live.
//
// Organisations are equal if their numbers are, 0 included. A panel defined in genesis loses members with a conflict of
// interest when its epoch is due.
//
// A new offer never reduces a provider's stake, which must still back the epochs that await a verdict.
//
// Version 3 adds pruning; see prune.go. A service outlives the stakes of its providers.
//
// Version 4 adds tier 2. Each of its objects has at most one entry in the expiry queue, of a kind of its own, because
// senders choose the ids of parcels and could reuse a channel's id. The pots of tier 2 have no row until they first
// hold funds, so upgrading a ledger changes only one row.
//
// Version 5 verifies signatures by the cofactored rule of ZIP-215, which allows batch verification. Earlier versions
// use the rule of crypto/ed25519. Pass each check to protocols.SigCheck.Valid to get the verdict of the right rule.
//
// Version 5 also applies four principles to every transaction type (docs/reference/ledger-rules.md). A payer
// signs the terms. The terms of a sale belong to the owner. An account that decides about a party's money was chosen by
// that party. Occupying anything costs something and ends. Objects keep the terms of the version that opened them.
//
// Version 6 changes the services that are posted under it: service_contract.go has hired devices and notice, and
// panel.go replaces drawn panels with enrolled voters. A client that is also a provider gives notice as the client.
//
// Version 7 adds bundles (bundle.go). Each transaction of a bundle has its own position, because positions decide
// payments: a policy trusts a device's key only if it was installed before the policy opened. The difference between
// position and version is a row under the root, so a forged snapshot cannot shift positions.
//
// Version 7 also changes the services that are posted under it: service_queue.go has the choice of providers, and
// service_hold.go the hold cost, the fines and the unlocking of stake. federation.go connects it to the rules for
// payments between ledgers.
package market
