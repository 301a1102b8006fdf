// SPDX-License-Identifier: Apache-2.0

// Package run simulates a resolved scenario under load and returns the measurements. Observers check the run for
// violations. Package assembly builds the simulation.
//
// # Phases of a run
//
// Load is offered in three phases: warm-up, measurement window and cool-down. After that no new operations arrive, but
// permanent faults stay active. The run continues until every operation is answered, including those that still wait
// for a free client. The run ends earlier if the liveness bound, the time allowed for an answer, has passed. Operations
// that are still unanswered are counted, with the timeout as their latency. The latencies of Byzantine clients are not
// measured.
//
// A cost is the increase of a counter during the window, divided by the number of requests answered in the window.
// Messages and bytes are counted at all nodes, including clients and the agents that advance ledger time. Cryptographic
// operations and CPU time are counted only at the replicas.
//
// # Decisions
//
//   - Client hosts are not the bottleneck under study (see package assembly). A run is therefore invalid if their event
//     loop is too busy. The utilisation of that loop is measured in thousandths of one core.
//   - The default liveness bound is one minute of virtual time. For each request, it counts from the invocation or from
//     the end of the last fault, whichever is later. A late answer fails the run, but does not stop it.
//   - view_changes counts the views above 0 that some correct replica took part in.
//   - A run stops at its first safety violation.
//
// This package expands no suites and writes no files.
package run
