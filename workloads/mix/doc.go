// SPDX-License-Identifier: Apache-2.0

// Package mix simulates the users and devices of the marketplace: it generates the transactions of workload mixes over
// workloads/market.
//
// A [World] is the population: accounts with their keys, models, devices that are checked in, services that are
// running. Its genesis is the first state of every replica. A [Generator] (a load.Generator) drives it: it opens
// sessions (an auction, a channel, a registration, a verdict, a transfer), each of which is a sequence of transactions
// of several accounts, some of which wait for ledger time.
//
// # Order of transactions
//
// An account has at most one transaction in flight, so that its nonces are always right; any client may send it.
// Transactions whose account is busy queue behind it. Of the transactions that are due, the one with the earliest
// deadline is sent first, and one that has missed its deadline is not sent. If none is due, a new session is opened, so
// that no client is idle. The family of a session is drawn such that the weights of the mix are shares of the ordered
// transactions. If a family cannot open a session now (every device has a live auction), another one does.
//
// The random choices of a session (parties, amounts, how it ends) depend only on the seed and on its number in its
// family. Results drive the rest. A transaction that came too early is sent again a tick later, a few times; a session
// that fails permanently is abandoned, and the ledger's expiry queue cleans up after it. A transaction that was refused
// before it was charged (envelope codes) does not consume its nonce.
//
// # Time
//
// Deadlines are ledger time, which lags the wall clock by up to one tick period plus the tick's commit latency. The
// generator reads its own wall clock, and plans each session by the mean and the deviation of the latency that it
// measures, so windows grow under overload. (The clocks of clients have to agree with those of replicas to within a
// tick.) Auctions and services start once the latency is known; until then a mix that has nothing else sends payments.
// A stepPacer spaces the later steps of sessions, which would otherwise come in waves. Edge benchmarks compress time;
// here everything scales with [Config.Tick].
//
// Services verified by vote start at staggered times before the load, so that verdicts are due throughout the run; see
// [Config.Lead]. Their windows are fixed in genesis. If commit windows are several epochs long, a vote takes the epoch
// whose window ends soonest among those that leave it enough time.
//
// # Steady start
//
// With [Config.Horizon] the sessions follow a script whose time advances by one second per transaction, and the
// replicas' clocks report that time. Windows are therefore counted in transactions, and the mix depends on neither rate
// nor latency. The script's beginning is executed into the genesis state, so a load finds sessions at every stage. All
// clients take their transactions from the one script, so they and the clock collector must run in one process.
//
// # Stories
//
// [Config.Stories] adds, in fixed rounds: registrations by certificate and sales of devices; batch requests with full
// deposits and winners that default; services whose provider fails, is slashed and is replaced; and channels that pay a
// device's owner. A generator cannot read the ledger, so each event is followed by a transaction that the ledger accepts
// only if the event took place, and is counted with that result. docs/research/workloads.md has the shares.
//
// # Tier 2
//
// A mix in which charging, supply chain, energy, insurance or firmware has a positive weight needs at least version 4
// of the rules. All other mixes also run under version 1.
//
// # Timetable
//
// With [Config.Day] the generator is a load.Planner: nothing is drawn by weight. The sessions of each family begin by
// an arrival process of their own, at the family's share of the rate, and every step is sent when it is due. A step
// that depends on a reply, or on its account's previous transaction, is due when that completes.
//
// # Choices
//
// Under a timetable, auction bids are placed by the power law of late bidding, and reveals uniformly in the first part
// of their window. Other loads decide when transactions are sent, and bids follow the opening at once.
//
// Where the mix contains the closing transactions of the workload table (AuctionClose, ChannelSettle), genesis sets
// k_exp to 1: the ledger's queue otherwise acts first, at the tick itself, and every one of them would be refused.
//
// Voting panels are fixed in genesis for the first [Config.Epochs] epochs, because a generator cannot read from the
// ledger which voters were drawn. Services that are posted during the run are verified by sampling.
//
// A bidder or payee of Zipf popularity sends its transactions one by one. It is drawn at most once in two latencies,
// and others take its place meanwhile, so the skew flattens under load.
//
// Off-ledger promises are counted; the last one of each channel is signed and checked by the receiver's rules.
package mix
