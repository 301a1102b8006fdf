// SPDX-License-Identifier: Apache-2.0

// Package load decides when the clients of one process submit operations, and records their results.
//
//   - [Closed]: every client has one outstanding operation (or Config.Outstanding), then
//     thinks, then submits the next. A closed loop finds a system's saturation throughput, but hides queueing delays.
//   - [Open]: operations arrive on their own (package arrival) and are given to a
//     pool of clients. While all of them are busy, arrivals wait in a bounded
//     queue. Latency counts from the intended time, so it includes queueing
//     (no coordinated omission); an arrival at a full queue gives a Dropped sample.
//   - [Planned]: an open loop whose times come from a [Planner], which decides when its sessions begin and
//     when each of their steps is due.
//
// The operations come from a [Generator], which sees every result and may therefore create operations that depend on
// the result of an earlier operation.
//
// # Rules
//
// An operation that still has no result when [Config.Timeout] has passed since its intended time gives one TimedOut
// sample whose latency is exactly the timeout. Its client stays busy until the protocol answers, because a protocol
// client cannot abandon a request; the late result reaches the generator and gives no second sample. An arrival that is
// still waiting at its timeout is abandoned in the same way and never submitted. Abandoned and dropped arrivals never
// reach the generator, which assigns classes, so their samples have the class Config.Unsent.
//
// A load ends at [Config.Until]: no operation is scheduled from then on, but queued ones are still submitted. The
// caller that stops a run calls Close, so that unfinished operations are recorded as censored samples instead of being
// omitted.
//
// When the generator has no operation for a client, the generator is polled again whenever an operation completes, and
// every [Retry] at the latest.
//
// The recorder, not this package, handles warm-up and the measurement window. Everything here is deterministic: it
// obeys the rules of a protocols.Node.
package load
