// SPDX-License-Identifier: Apache-2.0

// Package netsim is the deterministic simulator: it runs the nodes of a protocol
// unchanged on modelled hosts and networks, in virtual time. Same binary, same
// configuration, same seed: same trace hash, in any process and on any
// architecture.
//
// A simulation is one goroutine over a priority queue. New makes a [Sim]; AddHost, AddNode and AddClients fill it; Run
// advances it; Stats, Finish and TraceHash report the results. Sims share nothing: use the cores by running many at
// once. The Example shows a complete protocol in it.
//
// It is not a network emulator: no packets, routers or sockets are simulated, only the factors that determine the
// performance and the schedules of replication protocols. Scenario files, command line and statistics belong to
// experiments.
//
// # Message costs
//
// Every stage is a FIFO server described by the time until which it is busy:
//
//	step      done  = start + base + recv(bytes) + charged operations
//	sends     out_i = done + send_1 + ... + send_i          the CPU of the sender
//	disk      ready = max(out_i, durable)                   see Durability
//	egress    dep   = max(ready, NIC busy) + bytes/rate up
//	path      first = dep - bytes/rate + packet/rate + delay + jitter
//	ingress   rx    = max(max(first, NIC busy) + bytes/rate down, last + packet/rate down)
//	CPU       start = max(rx, lane busy, core busy)
//
// CPU work is counted in picoseconds and rounded up to nanoseconds twice per step: when its work is done, and when all
// its messages have been handed over. NICs carry fractions of a nanosecond over; a rate-limited NIC takes at least a
// nanosecond per message. Bytes are the exact encoding of the message in its frame, plus TLS, TCP and Ethernet overhead
// (WireBytes). How much a packet carries follows from the MTU of the sender's link. Times saturate at 36 years. Outputs
// leave when the work of the step is done, never during the handler.
//
// protocols.QueueDelay is an estimate from what the process has sent and the rate of its link (type uplink).
//
// Work of one step is never preempted. A step that waits for a core runs its handler at once, with the later time as
// Now: nothing can intervene. A host's cores are shared by all lanes and processes on it. On a host with one core, or
// without costs, admission (seals, parts) is part of the step that handles the message; on a host with several it runs
// on the least busy core (the lowest index on ties), keeps the order of each sender and class, and the message enters
// its lane afterwards.
//
// # Waking
//
// If the profile defines wake-up costs (profile.Wake), an idle process sleeps. New input then waits for the wake-up
// latency, which uses no CPU time, and the first step is charged the remaining cost. A read takes all data that has
// arrived from a peer process, so a receiver that was busy or waited for a core performs fewer reads than the sender
// performed writes.
//
// Processes with fewer than two cores each are single-threaded: admission is part of the step, and the processes share
// the cores by time slices. A runnable process waits for a core in FIFO order. It keeps the core until it is idle, or
// until its slice has expired at the end of a step while others wait. A core handed directly to another process needs
// no wake-up.
//
// Without such a profile processes do not sleep, cores are shared message by message, and every
// flush is a read.
//
// # Flushes
//
// All messages that a step hands to one peer share one flush, that is, one write by the sender and one read by the
// receiver; so do those of directly successive steps of a backlogged lane, 16 at most per flush. A lane that waited
// only for a core counts as backlogged if input was queued for it when its last step ended. The message that opens a
// flush pays for the write and the read; each pays per message and byte, and on the link for the TLS records and TCP
// segments that its bytes begin. A broadcast joins only the flush of an earlier broadcast to the same group; a message
// to a member of the group may join that, and counts for all. A lane tracks the open flushes of 64 peers (peers that
// share a slot replace each other) and of two groups. Datagrams share nothing: each is a system call on either side, at
// the price of io.udp where the profile has one. A host that is compared with the simulator has to follow the same
// rule.
//
// # Order
//
// With Transport Stream or TCP the messages of one connection (sending process, receiving process, class) never
// overtake each other; a message whose jitter would reorder it follows its predecessor's last packet, with its own
// length. The copies of one broadcast leave place by place, with the first place and the first member of each place
// drawn per message, so that no member is always last. Messages that depart simultaneously, as they may on an unlimited
// link, enter connections and lossy paths in the order in which they reached the NIC. Posts and messages to oneself
// keep the order in which the lane made them. With Sched Fair the copies of a large broadcast share the NIC packet by
// packet.
//
// The queue is a radix heap with digits of four bits: compared with one bucket per bit it moves an event about a third
// as often. Events of one instant are ordered by a seeded hash of channel and time, never by insertion, and on one
// channel by their position on it. Faults come before anything else at their time.
//
// # Modes
//
// Exact takes two queue events per message: arrival at the NIC, and the lane that becomes free. Fast handles a message
// ahead of time when it arrives at the NIC; that is exact for hosts with one lane and one core (or no costs) in runs
// without faults, and Auto uses it there. Timers and local messages that come before the end of a reception make that
// message fall back to Exact. Exact and Fast differ when a bounded queue overflows: the loss notice may reach a node
// after a message whose reception had begun, and an inbox may take twice as much. Observers receive events in
// virtual-time order in either mode; observers of replica and link state (protocols.SystemObserver) may see messages
// early.
//
// Streams keep one queue entry per broadcast and place; where copies have jitter of their own an entry yields each copy
// one nanosecond before its earliest arrival, and the copy becomes an event of its own (nothing is ever clamped). In
// runs with faults every copy has its own departure event, so that faults apply to it. In such runs Auto processes
// departures and messages ahead of time only across intervals in which no fault begins or ends and no loss could be
// reported. All modes, the wire mode and real cryptography give the same trace hash, which tests verify.
//
// Fault-free runs with 64 or more hosts simulate the hosts in sequence, in lookahead windows (windows.go): each host
// advances by the minimum delay of all paths, since no other host can affect it sooner. This takes less than half the
// time, because a replica's state stays in the caches. Streams are then off, and each copy is an event in the queue of
// the receiving host. If a full queue drops a message, the other end is notified one minimum delay later than without
// windows.
//
// With Config.Priorities messages arrive in an order of random priorities instead of after delays, which is for
// exploring schedules and never for measuring. With Config.Manual they arrive when the caller releases them, one at a
// time.
//
// # Durability
//
// Env.Log holds back the lane's later sends and posts until a sync completes that began after the record's step. A
// lane's input therefore depends only on durable records, and lanes that receive from other lanes inherit this
// guarantee. One sync runs per host at a time, on behalf of one process, and covers the records that this process had
// appended when the sync began. With a profile without disk costs, records are durable when their step ends. A crash
// loses exactly the non-durable records; with a torn log, some of the records being written survive.
//
// # Faults
//
// Faults are data ([Fault]), timed or triggered by an event. Decisions where
// sources are silent:
//
//   - A partition breaks stream connections: messages that depart during it are lost. The sender is notified at once,
//     and the receiver when the next message arrives. A clog, in contrast, holds messages back without losing them.
//   - A connection does not outlive its processes: a message in flight to a process that crashes is lost even if it
//     arrives after the restart, and no later message waits for it. A copy of which the sender's NIC had not sent the
//     last packet when the sender crashed is lost as a whole.
//   - A step in progress when a pause begins completes; its messages leave after the pause, as do those that waited for
//     the disk. A paused process verifies nothing: arriving messages are admitted after the pause.
//   - A fault has no effect after its end. Messages that a slow, rate-limited or clogged link holds up continue then at
//     the latest, and a slow CPU or disk finishes its current work at full speed. TCP segments that a lossy link
//     dropped arrive one retransmission timeout later.
//   - Nodes get no notices about lost datagrams.
//   - Loss, duplication and reordering also affect messages between two processes of one host; the loss of a topology
//     path does not.
//   - A client process that crashes loses its outstanding requests. The load, which models the users, survives and is
//     notified when the process restarts.
//   - A process that cannot write its log stops, because it could not make its votes durable. A process that finds a
//     corrupt log record at startup boots as Wiped. A torn record at the end of the log is truncated, since nothing
//     depends on it.
//   - A crash empties the NIC's queue if the process had the host to itself.
//
// # Bounds
//
// Inbox of a lane: Config.Inbox items, then messages are dropped with a notice. Messages held by priorities: 512, then
// delays decide. Outputs waiting for the disk: Config.Inbox, then the lane waits. Log of a lane: Config.Log records,
// then the run fails. NIC queues: Link.Queue bytes (DefaultQueue if 0), then copies are dropped with a notice. Known
// digests per node: 256. Notices: 4,096 peers per process. Checkpoints per node: 1024. The ring: RingRecords, about 12
// MB. Connections with jitter: 8 bytes per pair of processes and class up to 4,096 processes, beyond that only state
// for messages in flight; TCP and lossy paths: one entry per connection used. Nodes declare their own memory bounds,
// and violations are reported to observers (Config.BoundsEvery).
//
// # Randomness
//
// Every draw of the network and of faults is a pure function of seed, purpose, source, destination and the source's
// counter: an extra message disturbs no other draw. Whether a failpoint (Config.Points) fires is drawn from its name,
// the node and its pass count on that node. Env.Rand is an ordinary stream per lane, path and incarnation.
//
// # Trace
//
// Each process has a 64-bit hash chain over its steps (start, tie key, kind, content, digest of outputs) with
// checkpoints; clients of one process share one. The trace hash is SHA-256 over (node, steps, chain). Digests enter as
// numbers of their first occurrence at the node, seals not at all. A ring keeps the last records (Recent); a TraceSink
// gets all records of a time window.
package netsim
