// SPDX-License-Identifier: Apache-2.0

// Package explore searches for a schedule that makes a protocol violate its safety or liveness guarantees. It is the
// engine of edgebft check.
//
// A schedule is a random [scenario.Scenario], so it can be printed, replayed and shrunk. [Space.Draw] makes a schedule
// from a registered protocol and a seed. It draws the cluster size, protocol options, timers, topology, transport,
// clients and their contention, faults, and Byzantine replicas and clients. A [Strategy] is a named way of choosing the
// faults. Each schedule turns some features off and uses its own narrow or wide ranges, because drawing all schedules
// from the same distribution would almost never produce the extreme combinations.
//
// A run has two phases. Faults are injected in the safety phase, and each fault ends at its own time. The liveness
// phase begins at the global stabilisation time (GST, see [CalmAt]). From then on, links work, nodes are up and clocks
// run, but Byzantine nodes stay Byzantine. Requests continue after GST. Each request must be answered within [Bound] of
// its invocation or of GST, whichever is later.
//
// The verdict is ok, violation (an invariant was violated in either phase), no-progress, or excused. A run is excused
// if it failed under conditions that the protocol's guarantees do not cover. Each such excuse has a name, and is either
// derived from the scenario or observed during the run.
//
// [Campaign] runs a range of seeds, one simulation per core, and stops at the first finding (a failing schedule). It
// reports the lowest failing seed, regardless of the number of cores. [Shrink] then minimises the schedule by delta
// debugging over faults, adversaries, clients, requests and parameters. Each smaller candidate is run in full and must
// violate the same invariant. Each random draw of a run is derived from its own key, not taken from one shared
// sequence, so removing a fault does not affect the other draws.
//
// The faults of a schedule stay within the protocol's fault model. Over the whole run, at most f replicas in total are
// Byzantine or lose their disk. Schedules of crash-fault protocols have neither of these faults. Any number of replicas
// may crash and keep their disk. The strategies "disks" and "moments" are the exceptions to the total of f: several
// replicas lose their disks, but each only after the previous replica has recovered.
//
// Cross fault tolerant (XFT) protocols guarantee consistency only outside anarchy. In anarchy, at least one replica is
// Byzantine, and no majority is correct and synchronous. Anarchy is measured ([observe.Anarchy]) rather than inferred
// from the scenario. XFT protocols get three kinds of schedule:
//
//   - About a third have benign faults of any number and kind. All guarantees must hold.
//   - A quarter have a synchronous network, and at most f replicas that are Byzantine, lose their disks or crash.
//     Again, all guarantees must hold.
//   - The rest combine all kinds of faults, and half of them reach anarchy. Violations after that point are excused and
//     counted. Even then, a node must not equivocate, exceed its memory bounds or panic.
//
// Every correct replica must also catch up. It must reach the position that the most advanced replica had when the last
// request was answered. If a replica falls short, the run offers more requests, because a lagging replica detects its
// gap from further traffic.
//
// A Byzantine replica runs a generic attack, an attack that the protocol registers, or a twin (a second instance with
// the same identity). The checkers verify the results of requests, and verify that correct nodes do not equivocate. The
// protocol's own observers also check the evidence on which correct nodes act. In some strategies leaders fail
// repeatedly, and events may trigger faults. Some schedules have many requests and small protocol windows, such as the
// checkpoint interval. A few schedules run the marketplace, including the agents that advance ledger time.
//
// Two strategies each get up to a fifth of the seeds. In "fields", Byzantine nodes change any field of some message
// types and authenticate the result. In "moments", a chain of faults begins at events such as a client's acceptance or
// a recovery from a disk loss (moments.go).
//
// Throughput is an invariant, too, for protocols that declare a [protocols.ThroughputShare]. Every 200th seed tests it
// with default options and a steady load. The schedule is disturbed either by temporary faults or by Byzantine replicas
// other than the first leader. It runs once without the disturbance and once with it. The second run must reach the
// declared share of the first run's rate. Otherwise the verdict is no-progress, with the invariant [Throughput].
//
// Two more strategies each get a separate 1/80 of the seeds:
//
//   - In "devices", hundreds of mostly idle clients form an open loop. Up to f replicas may stay crashed, and replicas
//     are not required to catch up.
//   - In "epochs", f is 2 and the membership changes at least twice.
//
// For PBFT, Quorum, Chain, Aliph, RBFT and XPaxos, about a fifth of the seeds combine independently drawn features
// (combined.go). Examples are followers that read blocks, disk loss, gateways, and Byzantine clients that time their
// requests. These schedules have default timeouts and a timely network, so they are held to tighter invariants on
// leaders, waits and finality (timely.go, finality.go). [Coverage] counts the combinations and the rare paths that a
// campaign has reached.
//
// Gossip is explored under the name "pag". Gossip members crash, pause, leave, rejoin and attack while the replicas are
// almost idle. [observe.Gossip] checks the members.
//
// The strategy "followers" runs only if it is selected by name. It adds followers, which execute blocks but do not
// vote: relays gossip the blocks, and leaf followers fetch the blocks from relays. Correct followers must have only
// certified states and must reach the last certified block. No correct relay may be barred from gossip. Three more
// conditions apply after GST, even with a Byzantine replica. The followers' lag must be bounded, no follower may need a
// state transfer, and relays must gossip in most terms (periods with one list of members).
//
// Federations of ledgers are explored under the name "federation". Each ledger is a simulation with its own protocol,
// faults and checkers, but its replicas are not required to catch up. Package fedcheck attacks and audits the payments
// between the ledgers.
//
// If a schedule runs the marketplace, the agreed order is replayed on an extra copy of the marketplace. That copy is
// compared with an independent model.
//
// A campaign only samples the possible schedules, except with [Space.EnumerateTwins]. It reports how many schedules ran
// per strategy, and the parts of the protocol that it could not attack or check ([Gaps]).
//
// In the strategy "pctcp", random priorities decide the delivery order before GST ([netsim.Priorities]). Suppose that a
// run has k messages, that at most w of them are mutually concurrent (w is the width of their causal order), and that a
// bug depends on the order of d messages. Each schedule of this strategy then finds the bug with a probability of at
// least 1/(w(w+1)/2 * k^(d-1)). The strategy draws d from 1 to 3, and k from the powers of two from 16 to 512. The
// priorities do not affect faults, attacks or timers; timers fire when they are due. Losses and partitions apply when
// messages are sent.
//
// Topologies whose links are slower than 10 Mbit/s are not drawn: with a cluster's usual timeouts, the queues of such
// links grow without bound in any schedule. Narrowband radio is studied separately, with suitable timeouts.
package explore
