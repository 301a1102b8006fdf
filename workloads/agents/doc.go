// SPDX-License-Identifier: Apache-2.0

// Package agents implements a ledger's auxiliary nodes, for tasks outside the protocol. Currently the only task is the
// clock: ledger time advances only by ordered ticks that carry clock readings signed by replicas.
//
//   - A [Clock] runs next to each replica and signs, with the replica's
//     application key, at most one reading per tick number.
//   - A [Collector] is a client. It asks the clocks (CLOCK-REQUEST), gathers a
//     quorum of readings (CLOCK-REPORT), submits the tick through the ordinary
//     protocol client that it wraps, and moves on when the tick was applied.
//
// The agents access the ledger through the functions of [Ledger] only. For them, ledger time is the reading of the last
// tick; the marketplace subtracts its outages from that.
//
// # Liveness of ledger time
//
// A clock never signs twice for one tick number: it logs the reading before it sends the report, and answers repeated
// requests with the logged reading. A tick whose readings are not ahead of ledger time could therefore never be
// retried. To prevent this, a request carries the collector's view of ledger time, and a clock delays its reply until
// its reading is later. A collector that claims a time far in the future gets no replies; a collector that requests
// tick numbers early wastes them. Collectors are thus trusted for liveness but not for correctness, and clocks answer
// only configured collectors.
//
// The collector tolerates lost messages and crashed clocks by retrying, until a quorum has answered. A clock that is
// asked for a tick below its last one sends its last one too; when enough of them agree that time has advanced (another
// collector, or an earlier incarnation of this one), the collector continues from there. The log of its last tick
// usually makes that unnecessary.
//
// A clock that lost its disk has no record of its earlier signatures. It learns the current tick from the first request
// whose collector itself saw the previous tick applied. It does not sign that tick, the next one (the request may be a
// delayed duplicate), or any earlier one.
//
// Only one collector should be active at a time. Standbys ([Collector.Reserve]) take over when it fails. Two active
// collectors are usually harmless, but each has only an estimate of the ledger time of the other's ticks. If clock skew
// exceeds the tick period, one may then collect readings that do not advance time, or cause a clock that lost its disk
// to sign a tick twice.
//
// After a reconfiguration, the collector switches to the clocks of the current replicas ([CollectorConfig.Present]) and
// asks for the same tick again.
//
// The ledger chooses the median, not this package, and there is no beacon yet.
package agents
