// SPDX-License-Identifier: Apache-2.0

// Package run offers load to the simulation of a resolved scenario, lets observers check it and returns the
// measurements. Package assembly builds the simulation.
//
// # Phases of a run
//
// Load is offered during warm-up, window and cool-down. Then no new operations arrive, permanent faults stay active,
// and the run continues, also for arrivals that still wait for a client, until every operation is answered or the
// liveness bound has passed. Operations without an answer by then are counted, censored at the timeout. The latencies
// of Byzantine clients are not measured. Cost counters are their increase over the measured window, per
// request answered in it: messages and bytes of all nodes, clients and the agents of ledger time included;
// cryptographic operations and CPU time of the replicas.
//
// # Decisions
//
//   - Client hosts are not the bottleneck under study (see package assembly). The
//     utilisation of their event loop is a validity gate (thousandths of one core).
//   - The default liveness bound is one minute of virtual time. It applies to each request,
//     from its invocation or the end of the last fault. A late answer fails the run, but does not stop it.
//   - view_changes counts the views above 0 that some correct replica took part in.
//   - A run stops at its first safety violation.
//
// This package expands no suites and writes no files.
package run
