// SPDX-License-Identifier: Apache-2.0

// Package agents implements a ledger's auxiliary nodes, for tasks outside the protocol. Currently the only task is to
// advance ledger time. Ledger time advances by ticks. A tick is a numbered transaction that carries clock readings
// signed by replicas.
//
//   - A [Clock] runs next to each replica. It signs readings for the tick that the replica's ledger expects next, using
//     the replica's application key.
//   - A [Collector] wraps an ordinary protocol client. It asks the clocks (CLOCK-REQUEST), gathers a quorum of readings
//     (CLOCK-REPORT) and submits the tick. Once the tick is applied, it continues with the next tick.
//
// The agents access the ledger only through the functions of [Ledger]. In this package, ledger time means the reading
// of the last tick. The marketplace's own time is that reading minus the length of past outages.
//
// # Faulty collectors
//
// A clock has a read-only view of its replica's ledger. This view shows the number and the time of the last tick. The
// next reading must exceed that time. The clock takes both values from its view, never from a request. A reading for
// tick k+1 is therefore taken after tick k was executed. While nothing is executed, only one tick can be collected.
//
// If another request for that tick arrives later, the clock signs a fresh reading for the same tick. An early request
// thus cannot leave other collectors with stale readings. Signing again is safe, because no correct reading is in the
// future. The clock therefore needs no disk, and follows its replica through rollbacks, state transfers and restores.
//
// The view shows the executed state even if it is not yet final, because some protocols finalize only at checkpoints.
// If replicas execute speculatively, a faulty collector can make their views differ. A correct collector then gets
// answers, but no quorum for any one tick. In that case it submits an ordered query, which makes the protocol reconcile
// the replicas, and continues from the query's result. A collector also retries lost requests, and skips ahead if f+1
// clocks report a later tick.
//
// Only one collector should be active at a time, because concurrent requests make the Quorum protocol abort. Standby
// collectors ([Collector.Standby], [Collector.Reserve]) take over when ticks are overdue. They take over sooner if late
// ticks have paused the ledger for more than 1/32 of the time.
//
// # Clocks that are set back
//
// A clock that is far behind the last tick for five seconds, measured on the monotonic clock, signs its low reading. A
// quorum of low readings makes a rewind: a tick that adds no ledger time, and from whose reading later ticks continue.
// The clock waits again after each rewind. Correct clocks are never that far apart, so they never sign a rewind.
//
// # Clocks without a view
//
// A clock without a view of the ledger must trust its collectors. A collector that requests ticks early can then stop
// time or hide an outage.
//
// Such a clock signs each tick number once, in ascending order. It signs when its reading exceeds the time in the
// request, and logs the reading. If a request names an earlier tick, the clock returns both the reading logged for that
// tick and its latest reading. After a disk loss, it waits for a request from a collector that saw the previous tick
// applied. It takes the current tick number from that request, and skips that tick and the next.
//
// # Reconfiguration
//
// After a reconfiguration, the collector switches to the clocks of the current replicas ([CollectorConfig.Present]) and
// asks for the same tick again.
//
// The ledger, not this package, computes the median of the readings. The agents do not submit the marketplace's
// BeaconReveal transactions.
package agents
