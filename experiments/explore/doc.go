// SPDX-License-Identifier: Apache-2.0

// Package explore searches for a schedule that makes a protocol break its
// promise. It is the engine of edgebft check.
//
// From a registered protocol and a seed, [Space.Draw] makes a scenario: cluster size, protocol options,
// timers, topology, transport, clients and their contention, faults, Byzantine replicas and clients. Every
// run draws its own configuration, with some features off and ranges narrow or wide, so that rare
// combinations are not averaged away. The result is data, an ordinary [scenario.Scenario]: it can be
// printed, replayed and shrunk.
//
// A run has two phases. In the safety phase all faults are on. They end, each at
// its own time, and the calm phase begins (see [CalmAt]): links heal, nodes are
// up, clocks run, Byzantine nodes stay Byzantine. Requests go on into the calm
// phase, and all of them must be answered within a bound (see [Bound]). The
// verdict is ok, violation (an invariant broke in either phase), no-progress, or
// excused: with an excuse that has a name and is proven from the scenario, or measured.
//
// [Campaign] runs a range of seeds, one kernel per core, and stops at the first finding: the one of the
// lowest seed, whatever the number of cores. [Shrink] then removes everything from the schedule that is not
// needed to show the finding, by delta debugging over faults, adversaries, clients, requests and
// parameters; every candidate is a complete run and must break the same invariant. Because random draws of
// a run are keyed, removing one fault leaves all other draws as they were.
//
// The faults of a schedule stay within those that the protocol promises to withstand: at most f replicas
// are Byzantine or come back without their disk, together and over the whole run; schedules of crash-fault
// protocols have neither. Any number of replicas may crash and keep their disk. Successive faults are
// therefore never drawn: a replica that lost its disk, recovered from that, and votes while another one is
// faulty, or loses its disk again.
//
// Cross-fault protocols promise consistency outside anarchy only, which is measured ([observe.Anarchy]) and
// not guessed from the scenario. About a third of their schedules have benign faults of any number and
// kind, and a quarter at most f replicas that lie, lose their disks or crash on a network that keeps its
// bound: there the protocol has to keep all its promises. The others have all kinds of faults at once, and
// half of them end up in anarchy. Violations after that are excused and counted, except for the duties of
// every single node: to contradict no earlier message of its own, to keep its bounds, and not to panic.
//
// All replicas must catch up, too: every correct one must come as far as the first one had when the last
// request was answered. If it does not by itself, more requests are offered, because a replica that missed
// some learns that from further traffic.
//
// Byzantine replicas get generic attacks, attacks that the protocol registers itself and that know its
// messages, or a twin: a second instance with their identity. Judged are not only the results, but also the
// messages of correct nodes (no promise is contradicted) and, by the protocol's own observers, the evidence
// on which they act. Leaders fail repeatedly in some strategies, and faults may wait for an event; a part
// of the schedules has many requests and small windows, and a few run the marketplace with its clocks.
//
// Throughput is an invariant, too, for protocols that declare a [protocols.ThroughputShare]. Every 200th seed has a
// schedule of its own kind for it: default options, a steady load, and either faults that end or Byzantine replicas
// other than the first leader. It runs once without them and once with them, and the second run must reach the declared
// share of the first one's rate. Otherwise the verdict is no-progress, with the invariant [Throughput].
//
// The gossip is explored under its own name (pag): its members crash, pause, leave, come back and lie
// beside a committee that has next to nothing to do, and [observe.Gossip] judges them.
//
// In a schedule with the marketplace the agreed order is replayed on a further copy, which is compared with
// an independent model of it.
//
// A campaign is a sample. It says how many schedules ran per strategy, and never
// that it was exhaustive.
//
// In strategy pctcp random priorities decide in the safety phase which message is delivered next
// ([netsim.Priorities]): a bug that shows whenever d messages come in one order is found with a probability
// of at least 1/(w(w+1)/2 * k^(d-1)) per schedule, with k messages of which w are unordered. The rest of
// the schedule is given: timers, which fire when they are due, faults and lies. d is drawn from 1 to 3, k
// from the powers of two from 16 to 512. Losses and partitions strike when messages are sent.
//
// Topologies whose links are slower than 10 Mbit/s are not drawn: with the timers
// of a cluster their queues grow without end, whatever the schedule. Narrowband
// radio is studied with timers that are made for it.
package explore
