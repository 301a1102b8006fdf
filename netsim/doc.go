// SPDX-License-Identifier: Apache-2.0

// Package netsim is the deterministic simulator: it runs the nodes of a protocol unchanged on modelled hosts and
// networks, in virtual time. The same binary, configuration and seed give the same trace hash in any process and on any
// architecture.
//
// A simulation is one goroutine over a priority queue. New makes a [Sim]; AddHost, AddNode and AddClients populate it;
// Run advances it; Stats, Finish and TraceHash report the results. Sims share no state, so run several in parallel to
// use multiple cores. The Example simulates a complete protocol.
//
// A host is a machine at a place (a site of the topology), and it runs processes. A lane is one event loop of a
// process, a step is one handler call on a lane, and a post is a message between lanes. A copy is a sent message on its
// way to one recipient. Admission is the verification of an incoming message's seal (its MAC or signature) and of its
// authenticated parts.
//
// The transports Stream and Datagram move whole messages; TCP moves packets. Scenario files, command line and
// statistics are in the packages below experiments.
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
// These functions implement the stages:
//
//	step     step.go        step, finishStep
//	sends    send.go        send, multicast
//	disk     disk.go        scheduleLogAppend, beginSync, markDurable
//	egress   network.go     sendToRecipients, transmit
//	path     network.go     scheduleDeparture, propagate
//	ingress  arrive.go      onArrive, deliverToLane
//	CPU      admission.go   admit; then runLane (lane.go) starts the next step
//
// CPU work is counted in picoseconds and rounded up to nanoseconds twice per step: when its work is done, and when all
// its messages have been handed over. A NIC carries the remaining fraction of a nanosecond over to its next message; a
// rate-limited NIC takes at least a nanosecond per message. Bytes are the exact encoding of the message in its frame,
// plus TLS, TCP and Ethernet overhead (WireBytes). The MTU of the sender's link determines the payload per packet.
// Times saturate at 36 years. Outputs leave when the work of the step is done, never during the handler.
//
// protocols.QueueDelay is estimated from the bytes that the process has sent and the rate of its link (see
// uplinkEstimator).
//
// Work of one step is never preempted. If a step must wait for a core, the simulator calls its handler immediately,
// with Now set to the end of the wait; no other event can intervene. A host's cores are shared by all lanes and
// processes on it. On a host with one core, or without costs, admission is part of the step that handles the message.
// On a multi-core host, admission runs on the least busy core (the lowest index on ties) before the message enters its
// lane, and preserves the order per sender and traffic class.
//
// # Packets
//
// With Transport TCP, packets replace the stages egress, path and ingress:
//
//	flow.go      messages as bytes of a connection, written when their step ends; internal/tcp has window and recovery
//	port.go      which connection of a host sends next, by Config.Sched; protocols.QueueDelay from the real queues
//	packet.go    the route of a packet: link, bus, channel, site uplink, path, and the same in reverse order
//	channel.go   stations and their buses; internal/wifi has contention and aggregation
//
// The shared uplink of a place (site_uplink.go) is a drop-tail queue per direction, with a constant or recorded rate.
//
// A message departs, and meets link faults, when its first byte enters a segment. Only loss faults act on packets.
// After such a fault, a connection keeps its reduced window but not its backoff. The packets of several messages
// interleave, so traces have no RecordReceive.
//
// # Waking
//
// If the profile defines wake-up costs (profile.Wake), an idle process sleeps. New input then waits for the wake-up
// latency, which uses no CPU time, and the first step is charged the remaining cost. A read takes all data that has
// arrived from a peer process, so a receiver that was busy or waited for a core performs fewer reads than the sender
// performed writes.
//
// If a host has fewer than two cores per process, its processes are single-threaded: admission is part of the step, and
// the cores are time-sliced. A runnable process waits for a core in FIFO order. It releases the core when it becomes
// idle. If other processes are waiting, it also releases the core at the end of a step once its time slice has expired.
// A core handed directly to another process needs no wake-up.
//
// Without such a profile processes do not sleep, cores are shared message by message, and the receiver performs one
// read per write.
//
// # Flushes
//
// All messages that a step hands to one peer share one flush, that is, one write by the sender and one read by the
// receiver. Messages from consecutive steps of a backlogged lane also share a flush, up to 16 per flush. A lane whose
// next step was delayed only by the wait for a core also counts as backlogged, provided that it had queued input when
// its previous step ended. The message that opens a flush pays for the write and the read. Every message pays the
// per-message and per-byte costs, plus the link overhead of each TLS record and TCP segment that it starts. A broadcast
// can share a flush only with an earlier broadcast to the same group. A unicast to a member of that group may also join
// the flush; it then counts towards the flush's message limit for the whole group. A lane tracks open flushes for two
// groups and, in a 64-slot table, for individual peers; peers that map to the same slot evict each other. Datagrams are
// not batched: each takes a system call on both sides, which costs io.udp if the profile defines it. A real host must
// batch in the same way to be comparable with the simulator.
//
// # Order
//
// With Transport Stream or TCP the messages of one connection (sending process, receiving process, class) never
// overtake each other. If jitter would let a message overtake its predecessor, the message instead arrives one
// transmission time after the predecessor's last packet. A broadcast sends its copies in sequence, grouped by
// destination place. The first place, and the first member in each place, are chosen at random per message, so that no
// member is always last. On a link without a rate limit, several messages may depart at the same time; they enter
// connections and lossy paths in the order in which they reached the NIC. Posts and self-addressed messages are
// delivered in the order in which the lane sent them. With Sched Fair the copies of a large broadcast share the NIC
// packet by packet.
//
// The event queue is a radix heap with four-bit digits, which moves an event about a third as often as a heap with one
// bucket per bit. Simultaneous events are ordered by a seeded hash of source and time, never by insertion order;
// events of one source stay in their own order. A fault precedes all other events with the same timestamp.
//
// # Modes
//
// Exact mode uses two events per message: one when it arrives at the NIC, and one when its lane becomes free. Fast mode
// handles the message early, in the first event. Both modes give the same result if the run has no faults and the hosts
// have one lane and either one core or no CPU costs. Auto selects Fast in that case. A message falls back to Exact if a
// timer or local message is due before it has been fully received. Exact and Fast differ when a bounded queue
// overflows: the loss notice may reach a node after a message whose reception had begun, and an inbox may accept twice
// its limit. Observers receive events in virtual-time order in either mode; observers of replica and link state
// (protocols.SystemObserver) may see messages early.
//
// With [Streams] enabled, a broadcast takes one queue entry per destination place instead of one per copy. If the
// copies have independent jitter, each becomes a separate event one nanosecond before its earliest possible arrival, so
// arrival times are never clamped. In runs with faults every copy has its own departure event, so that faults apply to
// it. In such runs, Auto processes a departure or message early only if no fault begins or ends, and no loss could be
// reported, before its scheduled time. All modes, the wire mode and real cryptography give the same trace hash, which
// tests verify.
//
// Fault-free runs with 64 or more hosts simulate the hosts in sequence, in lookahead windows (windows.go): each host
// advances by the minimum delay of all paths, since no other host can affect it sooner. Windows more than halve the run
// time, because a replica's state stays in the CPU caches. Streams are then off, and each copy is an event in the queue
// of the receiving host. If a full queue drops a message, the other end is notified one minimum delay later than
// without windows.
//
// With Config.Priorities messages are delivered by random priority instead of by delay; use this to explore schedules,
// never to measure. With Config.Manual they arrive when the caller releases them, one at a time.
//
// # Durability
//
// After Env.Log, the lane's sends and posts are held until the record is durable. A record becomes durable when a sync
// completes, provided that the sync started after the step that logged the record. A lane's input therefore depends
// only on durable records, and lanes that receive from other lanes inherit this guarantee. One sync runs per host at a
// time, on behalf of one process, and covers the records that this process had appended when the sync began. If the
// profile has no disk costs, records are durable when their step ends. A crash loses exactly the non-durable records;
// with a torn log, some of the records being written survive.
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
//   - If a process is paused during a step, the step completes. Its messages, and any messages that were waiting for
//     the disk, are sent after the pause. A paused process verifies nothing: arriving messages are admitted after the
//     pause.
//   - A fault has no effect after its end. When it ends, messages delayed by a slow or clogged link are released, the
//     backlog of a rate limit drains at the rate of the host's link, and a slow CPU or disk finishes its current work at
//     full speed. TCP segments that a lossy link dropped arrive one retransmission timeout later.
//   - Consecutive link faults of one kind act as one fault whose value changes: held messages pass to the next.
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
//   - A lane's inbox holds Config.Inbox items. Further messages are dropped with a notice.
//   - Config.Priorities holds back at most 512 messages. Further messages arrive after their normal delays.
//   - A lane blocks when Config.Inbox of its outputs are waiting for the disk.
//   - A lane's log holds Config.Log records. Exceeding this limit fails the run.
//   - A NIC queue holds Link.Queue bytes (DefaultQueue if 0). Further copies are dropped with a notice; with TCP,
//     only on connections that hold more than an equal share.
//   - The simulator keeps 256 known digests and 1,024 checkpoints per node, and loss notices for 4,096 peers per
//     process.
//   - The trace ring buffer holds RingRecords records, about 12 MB.
//   - With up to 4,096 processes, connections with jitter take 8 bytes per process pair and traffic class. Larger runs
//     keep state only for messages in flight. Lossy datagram paths take one entry per process pair used.
//   - TCP takes about 1 kB per connection ever opened, and has at most 4 MiB in flight in each direction. Packets that
//     exceed the queue of a downlink, bus, access point or site uplink are dropped and retransmitted.
//
// Nodes declare their own memory bounds, and violations are reported to observers (Config.BoundsEvery).
//
// # Randomness
//
// Every random number for the network and for faults is a pure function of seed, purpose, source, destination and the
// source's counter: an additional message does not change any other random draw. Jitter is keyed by the two hosts and
// the time instead, unless the topology sets IndependentJitter, and backoff by the radio and its attempt.
//
// Whether a failpoint (Config.Points) fires depends on its name, the node and how often that node has reached it.
// Env.Rand is an ordinary stream per lane, path and incarnation.
//
// # Critical paths
//
// With Config.CriticalPathHorizon, every message, post, timer and check records the step that caused it, and
// [Sim.CriticalPath] splits the latency of each operation. Steps older than the horizon are released.
//
// # Trace
//
// Each process has a 64-bit hash chain, with checkpoints, that covers each step's start time, tie-breaking key, kind,
// content and output digest. The clients of one process share a chain. The trace hash is SHA-256 over (node, steps,
// chain). For hashing, digests are numbered in order of first occurrence at the node, and seals are omitted. A ring
// keeps the last records (Recent); a TraceSink gets all records of a time window.
package netsim
