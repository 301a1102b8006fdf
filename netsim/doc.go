// SPDX-License-Identifier: Apache-2.0

// Package netsim is the deterministic simulator: it runs the nodes of a protocol
// unchanged on modelled hosts and networks, in virtual time. Same binary, same
// configuration, same seed: same trace hash, in any process and on any
// architecture.
//
// A simulation is one goroutine over a priority queue. New makes a [Sim]; AddHost, AddNode and AddClients populate it;
// Run advances it; Stats, Finish and TraceHash report the results. Sims share nothing: use the cores by running many at
// once. The Example simulates a complete protocol.
//
// A host is a machine at a place (a site of the topology), and it runs processes. A lane is one event loop of a
// process, a step is one handler call on a lane, and a post is a message between lanes. Admission is the verification
// of an incoming message's seal (its MAC or signature) and of its authenticated parts.
//
// The simulator is not a network emulator: no packets, routers or sockets are simulated, only the factors that
// determine the performance and the schedules of replication protocols. Scenario files, command line and statistics
// are in the packages below experiments.
//
// # Message costs
//
// A message passes through these stages. Each is a FIFO server, whose state is the time at which it becomes free:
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
// protocols.QueueDelay is estimated from the bytes that the process has sent and the rate of its link (type uplink).
//
// Work of one step is never preempted. If a step must wait for a core, the simulator calls its handler immediately,
// with Now set to the end of the wait; no other event can intervene. A host's cores are shared by all lanes and
// processes on it. On a host with one core, or without costs, admission is part of the step that handles the message.
// On a multi-core host, admission runs on the least busy core (the lowest index on ties) before the message enters its
// lane, and preserves the order per sender and traffic class.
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
// Without such a profile processes do not sleep, cores are shared message by message, and the receiver performs one
// read per write.
//
// # Flushes
//
// All messages that a step hands to one peer share one flush, that is, one write by the sender and one read by the
// receiver. Messages from consecutive steps of a backlogged lane also share a flush, up to 16 per flush. A lane that
// waited only for a core counts as backlogged if input was queued for it when its last step ended. The message that
// opens a flush pays for the write and the read. Every message pays the per-message and per-byte costs, plus the link
// overhead of each TLS record and TCP segment that it starts. A broadcast can share a flush only with an earlier
// broadcast to the same group. A message to one member may also join that flush, and is then counted in it for the
// whole group. A lane tracks the open flushes of 64 peers (peers that share a slot replace each other) and of two
// groups. Datagrams are not batched: each takes a system call on both sides, which costs io.udp if the profile defines
// it. A real host must batch in the same way to be comparable with the simulator.
//
// # Order
//
// With Transport Stream or TCP the messages of one connection (sending process, receiving process, class) never
// overtake each other. If jitter would reorder a message, it arrives after its predecessor's last packet, plus its own
// transmission time. The copies of one broadcast are sent to one place after another. The first place, and the first
// member in each place, are chosen at random per message, so that no member is always last. Messages that depart
// simultaneously, as they may on an unlimited link, enter connections and lossy paths in the order in which they
// reached the NIC. Posts and messages to oneself keep the order in which the lane made them. With Sched Fair the copies
// of a large broadcast share the NIC packet by packet.
//
// The event queue is a radix heap with four-bit digits, which moves an event about a third as often as a heap with one
// bucket per bit. Simultaneous events are ordered by a seeded hash of channel and time, never by insertion order;
// events on the same channel stay in channel order. Faults come before anything else at their time.
//
// # Modes
//
// Exact mode uses two events per message: one when it arrives at the NIC, and one when its lane becomes free. Fast mode
// handles the message early, in the first event. The result is the same for hosts with one lane and one core (or no
// costs) in runs without faults, so Auto selects Fast in that case. A message falls back to Exact if a timer or local
// message is due before it has been fully received. Exact and Fast differ when a bounded queue overflows: the loss
// notice may reach a node after a message whose reception had begun, and an inbox may accept twice its limit. Observers
// receive events in virtual-time order in either mode; observers of replica and link state (protocols.SystemObserver)
// may see messages early.
//
// With [Streams] enabled, a broadcast takes one queue entry per destination place instead of one per copy. If the
// copies have independent jitter, each becomes a separate event one nanosecond before its earliest possible arrival, so
// arrival times are never clamped. In runs with faults every copy has its own departure event, so that faults apply to
// it. In such runs Auto processes departures and messages ahead of time only across intervals in which no fault begins
// or ends and no loss could be reported. All modes, the wire mode and real cryptography give the same trace hash, which
// tests verify.
//
// Fault-free runs with 64 or more hosts simulate the hosts in sequence, in lookahead windows (windows.go): each host
// advances by the minimum delay of all paths, since no other host can affect it sooner. This takes less than half the
// time, because a replica's state stays in the caches. Streams are then off, and each copy is an event in the queue of
// the receiving host. If a full queue drops a message, the other end is notified one minimum delay later than without
// windows.
//
// With Config.Priorities messages are delivered by random priority instead of by delay; use this to explore schedules,
// never to measure. With Config.Manual they arrive when the caller releases them, one at a time.
//
// # Durability
//
// After Env.Log, the lane's sends and posts are held until the record is durable. This requires a complete sync that
// starts after the step that logged the record. A lane's input therefore depends only on durable records, and lanes
// that receive from other lanes inherit this guarantee. One sync runs per host at a time, on behalf of one process, and
// covers the records that this process had appended when the sync began. With a profile without disk costs, records are
// durable when their step ends. A crash loses exactly the non-durable records; with a torn log, some of the records
// being written survive.
//
// # Faults
//
// Faults are data ([Fault]), timed or triggered by an event. The model makes these decisions where the literature
// specifies none:
//
//   - A partition breaks stream connections: messages that depart during it are lost. The sender is notified at once,
//     and the receiver when the next message arrives. A clog, in contrast, holds messages back without losing them.
//   - A connection does not outlive its processes: a message in flight to a process that crashes is lost even if it
//     arrives after the restart, and no later message waits for it. If the sender crashes before its NIC has sent a
//     message's last packet, the whole message is lost.
//   - A step in progress when a pause begins completes; its messages leave after the pause, as do those that waited for
//     the disk. A paused process verifies nothing: arriving messages are admitted after the pause.
//   - A fault has no effect after its end. When it ends, messages delayed by a slow, rate-limited or clogged link are
//     released, and a slow CPU or disk finishes its current work at full speed. TCP segments that a lossy link dropped
//     arrive one retransmission timeout later.
//   - Nodes get no notices about lost datagrams.
//   - Loss, duplication and reordering also affect messages between two processes of one host; the packet loss
//     configured in the topology does not.
//   - A client process that crashes loses its outstanding requests. The load, which models the users, survives and is
//     notified when the process restarts.
//   - A process that cannot write its log stops, because it could not make its votes durable. A process that finds a
//     corrupt log record at startup boots as Wiped. A torn record at the end of the log is truncated, since nothing
//     depends on it.
//   - A crash empties the NIC's queue if the process had the host to itself.
//
// # Bounds
//
// Inbox of a lane: Config.Inbox items, then messages are dropped with a notice. Messages held by Config.Priorities:
// 512, then messages arrive after their normal delays. Outputs waiting for the disk: Config.Inbox, then the lane waits.
// Log of a lane: Config.Log records, then the run fails. NIC queues: Link.Queue bytes (DefaultQueue if 0), then copies
// are dropped with a notice. Known digests per node: 256. Loss notices: 4,096 peers per process. Checkpoints per node:
// 1024. Trace ring buffer: RingRecords, about 12 MB. Connections with jitter: 8 bytes per pair of processes and class
// up to 4,096 processes, beyond that only state for messages in flight; TCP and lossy paths: one entry per connection
// used. Nodes declare their own memory bounds, and violations are reported to observers (Config.BoundsEvery).
//
// # Randomness
//
// Every random number for the network and for faults is a pure function of seed, purpose, source, destination and the
// source's counter: an extra message disturbs no other draw. Whether a failpoint (Config.Points) fires depends on its
// name, the node and how often that node has reached it. Env.Rand is an ordinary stream per lane, path and incarnation.
//
// # Trace
//
// Each process has a 64-bit hash chain over its steps (start, tie key, kind, content, digest of outputs) with
// checkpoints; clients of one process share one. The trace hash is SHA-256 over (node, steps, chain). For hashing,
// digests are numbered in order of first occurrence at the node, and seals are omitted. A ring keeps the last records
// (Recent); a TraceSink gets all records of a time window.
package netsim
