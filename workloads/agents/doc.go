// SPDX-License-Identifier: Apache-2.0

// Package agents implements a ledger's auxiliary nodes, for tasks outside the protocol. Currently the only task is the
// clock: ledger time advances only by ordered ticks that carry clock readings signed by replicas.
//
//   - A [Clock] runs next to each replica and signs, with the replica's
//     application key, readings for the tick that the replica's ledger expects next.
//   - A [Collector] is a client. It asks the clocks (CLOCK-REQUEST), gathers a
//     quorum of readings (CLOCK-REPORT), submits the tick through the ordinary
//     protocol client that it wraps, and moves on when the tick was applied.
//
// The agents access the ledger through the functions of [Ledger] only. For them, ledger time is the reading of the last
// tick; the marketplace subtracts its outages from that.
//
// # Faulty collectors
//
// A clock takes the tick number and the time to exceed from its replica's ledger, never from a request. A
// reading for tick k+1 is therefore younger than the execution of tick k, and while nothing is executed, only one tick
// can be collected. A clock signs that tick again for a later request, so an early request cannot make the readings of
// others stale. This is safe, because no correct reading is in the future. The clock thus needs no disk, and follows its
// replica through rollbacks, state transfers and restores.
//
// The view is the executed state, not the final one, because some protocols finalize only at checkpoints. A faulty
// collector can split the views of speculative replicas. A collector that gets answers but no quorum for one tick
// therefore orders a query, which makes the protocol reconcile the replicas, and continues from its result. It retries
// lost requests, and joins f+1 clocks that report a later tick.
//
// Only one collector should be active at a time, because two make Quorum abort. Standbys ([Collector.Standby],
// [Collector.Reserve]) take over when ticks are overdue, and sooner once late ticks have paused the ledger for more than
// 1/32 of the time.
//
// # Clocks without a view
//
// Such a clock trusts its collectors: one that requests ticks early can stop time or hide an outage. The clock signs
// each tick number once, in ascending order, when its reading exceeds the time in the request. It logs the reading, and
// answers a request for an earlier tick with the logged reading and its last one. After a disk loss, it learns the
// current tick from the first request whose collector saw the previous tick applied, and skips that tick and the next.
//
// # Reconfiguration
//
// After a reconfiguration, the collector switches to the clocks of the current replicas ([CollectorConfig.Present]) and
// asks for the same tick again.
//
// The ledger chooses the median, not this package. The agents submit no BeaconReveal.
package agents
