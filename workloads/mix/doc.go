// SPDX-License-Identifier: Apache-2.0

// Package mix simulates the users and devices of the marketplace: it generates the transactions of workload mixes over
// workloads/market.
//
// A [World] is the population: accounts with their keys, device models, checked-in devices and running services. The
// World's genesis is the first state of every replica. A [Generator] (a load.Generator) creates the transactions of
// this population. This package uses these terms:
//
//   - A session is a sequence of related transactions, its steps, from several accounts. Examples are an auction, a
//     channel, a registration, a verdict and a transfer. Some steps wait for a certain ledger time.
//   - A family is a kind of session. A mix gives each family a weight.
//   - A tick is the periodic transaction that advances ledger time.
//
// # Order of transactions
//
// An account has at most one transaction in flight, so that its nonces are always right. Its other transactions wait in
// a queue. Any client may send for any account. Of the transactions that are due, the one with the earliest deadline is
// sent first. A transaction that has missed its deadline is not sent.
//
// If no transaction is due, the generator opens a new session, so that no client is idle. It draws the family such that
// each family's share of the ordered transactions matches its weight. Sometimes that family cannot open a session, for
// example because every device already has a live auction. Another family then takes its place.
//
// The random choices of a session (parties, amounts, how it ends) depend only on the seed and on the session's number
// within its family. Everything else depends on the ledger's results:
//
//   - A transaction that came too early is retried a tick later, a few times.
//   - A session that fails permanently is abandoned. The ledger's expiry queue cleans up after it.
//   - A transaction that was refused before it was charged (an envelope error) does not consume its nonce.
//
// # Time
//
// Deadlines are in ledger time, which lags the wall clock by up to one tick period plus the tick's commit latency. The
// generator reads its own wall clock, so the clocks of clients and replicas must agree to within a tick. All periods
// scale with [Config.Tick], which lets edge benchmarks compress time.
//
// A window is the period in which the ledger accepts a step, such as a bid. The generator sizes each session's windows
// by the mean and the deviation of the measured latency, so windows grow under overload. Auctions and services start
// only once the latency is known. Until then, a mix that has no other families sends transfers. A stepPacer spaces the
// later steps of sessions, which would otherwise come in waves.
//
// A service gets one verdict per period, called an epoch. Services that are verified by vote start at staggered times
// before the load, so that verdicts are due throughout the run; see [Config.Lead]. Their windows are fixed in the
// genesis. The window for committing to a vote may be several epochs long, so several epochs can be open at once. The
// generator then considers the epochs that leave enough time for a vote, and picks the epoch whose window ends first.
//
// # Steady start
//
// With [Config.Horizon], the sessions follow a script. The script's time advances by one second per transaction, and
// the replicas' clocks report that time. Windows are therefore counted in transactions, and the mix depends on neither
// rate nor latency. The genesis state already contains the effects of the script's first part, so the load begins with
// sessions at every stage. All clients share one script, so they must run in one process. The clock collector, which is
// the client that submits ticks, must run in that process or receive [World.SteadyTime] from it.
//
// # Stories
//
// [Config.Stories] adds less common use cases, in fixed, repeating cycles:
//
//   - registrations by certificate, and sales of devices;
//   - batch requests with full deposits, and auction winners that do not pay;
//   - services whose provider fails, is slashed and is replaced;
//   - channels that pay a device's owner.
//
// A generator cannot read the ledger to confirm such an event. Instead it sends a further transaction, which the ledger
// accepts only if the event took place. That transaction's result decides whether the event is counted.
// docs/research/workloads.md gives the share of each use case.
//
// # Tier 2
//
// A mix in which charging, supply chain, energy, insurance or firmware has a positive weight needs at least version 4
// of the rules. All other mixes also run under version 1.
//
// # Timetable
//
// With [Config.Day], the generator decides when each transaction is sent (it is a load.Planner), and families are not
// drawn by weight. Each family starts sessions by its own arrival process, at its share of the rate. Every step is sent
// when it is due. A step may depend on a reply, or on its account's previous transaction. Such a step is due as soon as
// the reply arrives or that transaction completes.
//
// # Choices
//
// Under a timetable, the times of auction bids follow a power law that favours late bids. Reveals are spread uniformly
// over the first part of their window. Without a timetable, the load decides when transactions are sent, and bids are
// due as soon as the auction opens.
//
// A mix may contain the closing transactions AuctionClose and ChannelSettle. The ledger's expiry queue would normally
// close these objects first, at the tick itself, and every closing transaction would be refused. The genesis of such a
// mix therefore slows the expiry queue down by setting the queue's batch size (the parameter k_exp) to 1.
//
// Voting panels are fixed in the genesis for the first [Config.Epochs] epochs, because a generator cannot read from the
// ledger which voters were drawn. Services that are posted during the run are verified by sampling.
//
// Bidders and payees may be drawn from a Zipf distribution, but even a popular account sends its transactions one by
// one. An account is therefore drawn at most once within twice the latency. Other accounts are drawn instead during
// that time, so the skew flattens under load.
//
// Promises, the off-ledger payments of a channel, are only counted. The exception is the last promise of each channel,
// which is also signed, and verified as the payee would verify it.
package mix
