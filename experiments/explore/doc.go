// SPDX-License-Identifier: Apache-2.0

// Package explore searches for a schedule that makes a protocol violate its safety or liveness guarantees. It is the
// engine of edgebft check.
//
// From a registered protocol and a seed, [Space.Draw] makes a scenario: cluster size, protocol options, timers,
// topology, transport, clients and their contention, faults, Byzantine replicas and clients. Every run draws its own
// configuration, with some features off and ranges narrow or wide, so that rare combinations are not averaged away. The
// result is data, an ordinary [scenario.Scenario]: it can be printed, replayed and shrunk.
//
// A run has two phases. Faults are injected in the safety phase, and each ends at its own time. The liveness phase
// begins at the global stabilisation time (GST, see [CalmAt]): links heal, nodes are up and clocks run, but Byzantine
// nodes stay Byzantine. Requests continue after GST, and each must be answered within [Bound] of its invocation or GST.
// The verdict is ok, violation (an invariant was violated in either phase), no-progress, or excused. An excused run
// failed outside the protocol's guarantees, for a named reason that is derived from the scenario or measured.
//
// [Campaign] runs a range of seeds, one simulation per core, and stops at the first finding (a failing schedule). It
// reports the lowest failing seed, regardless of the number of cores. [Shrink] then removes everything from the
// schedule that is not needed to show the finding, by delta debugging over faults, adversaries, clients, requests and
// parameters; every candidate is a complete run and must violate the same invariant. Because random draws of a run are
// keyed, removing one fault does not affect the other draws.
//
// The faults of a schedule stay within the protocol's fault model: at most f replicas are Byzantine or restart without
// their disk, counted together over the whole run; schedules of crash-fault protocols have neither. Any number of
// replicas may crash and keep their disk. Only the strategy disks has successive faults: each replica loses its disk
// after the previous one has recovered.
//
// Cross fault tolerant (XFT) protocols guarantee consistency only outside anarchy, which is measured
// ([observe.Anarchy]) rather than inferred from the scenario. About a third of their schedules have benign faults of
// any number and kind. A quarter have at most f replicas that are Byzantine, lose their disks or crash, on a
// synchronous network. In both cases all guarantees must hold. The other schedules combine all kinds of faults, and
// half of them reach anarchy. Later violations are excused and counted, except for the invariants of a single node: it
// must not equivocate, exceed its memory bounds or panic.
//
// Every correct replica must also catch up to the position that the most advanced replica had when the last request was
// answered. If it does not, more requests are offered, because a lagging replica detects its gap from further traffic.
//
// Byzantine replicas run generic attacks, protocol-specific attacks that the protocol registers, or a twin: a second
// instance with the same identity. The checks cover results, the messages of correct nodes (no equivocation) and,
// through the protocol's own observers, the evidence on which these nodes act. Leaders fail repeatedly in some
// strategies, and events may trigger faults. Some schedules have many requests and small windows, and a few run the
// marketplace with its clocks.
//
// Throughput is an invariant, too, for protocols that declare a [protocols.ThroughputShare]. Every 200th seed has a
// dedicated schedule: default options, a steady load, and either faults that end or Byzantine replicas other than the
// first leader. It runs once without them and once with them, and the second run must reach the declared share of the
// first one's rate. Otherwise the verdict is no-progress, with the invariant [Throughput].
//
// Two more strategies take every 80th seed each. In devices, hundreds of mostly idle clients form an open loop and up
// to f replicas may stay crashed; replicas are not required to catch up. In epochs, f is 2 and the membership changes
// at least twice.
//
// For PBFT, Quorum, Chain, Aliph, RBFT and XPaxos, about a fifth of the seeds combine independently drawn features,
// such as readers, disk loss, gateways and clients that choose their timing (combined.go). These schedules have default
// timeouts and a timely network, which allows for tighter invariants on leaders, waits and finality (timely.go,
// finality.go). [Coverage] counts the combinations and the rare paths that a campaign has reached.
//
// Gossip is explored under its own name (pag): members crash, pause, leave, rejoin and attack while the committee is
// almost idle, and [observe.Gossip] checks them.
//
// The strategy followers, which runs only if it is named, adds relays and leaves to a cluster. Correct followers must
// have only certified states and must reach the last certified block, and no correct relay may be barred. After GST,
// even with a Byzantine validator, their lag must be bounded, they must need no state transfer, and relays must gossip
// in most terms.
//
// Federations are explored under the name federation. Each ledger is a simulation with its own protocol, faults and
// checkers, but its replicas are not required to catch up. Package fedcheck attacks and audits the payments between
// them.
//
// In a schedule with the marketplace the agreed order is replayed on a further copy, which is compared with an
// independent model of it.
//
// A campaign is a sample, except with [Space.EnumerateTwins]. It reports how many schedules ran per strategy, and the
// parts of the protocol that it could not attack or check ([Gaps]).
//
// In the strategy pctcp, random priorities decide the delivery order before GST ([netsim.Priorities]). A bug that
// depends on the order of d messages is found with a probability of at least 1/(w(w+1)/2 * k^(d-1)) per schedule, with
// k messages of which w are unordered. The rest of the schedule is fixed: timers, which fire when they are due, faults
// and attacks. d is drawn from 1 to 3, k from the powers of two from 16 to 512. Losses and partitions apply when
// messages are sent.
//
// Topologies whose links are slower than 10 Mbit/s are not drawn: with a cluster's usual timeouts, their queues grow
// without bound in any schedule. Narrowband radio is studied separately, with suitable timeouts.
package explore
