// SPDX-License-Identifier: Apache-2.0

// Package export turns the trace of a run into files for people and tools. An
// exporter is a netsim.TraceSink; put it into netsim.Config.Sink, run, and Close
// it.
//
//   - [Page]: a space-time diagram to look at in a browser; [Beside] shows two runs;
//   - [JSONLines]: the project's own trace, one JSON object per line;
//   - [Perfetto]: Chrome trace JSON for ui.perfetto.dev: a process per node (or per group of clients that share one), a
//     thread per lane, a slice per step, an arrow per copy of a message, threads for what the NIC sends and receives,
//     counters of inboxes and of the link's queue;
//   - [ShiViz]: text with vector clocks, for a few dozen nodes.
//
// [Create] picks one by the name of a file and compresses if it ends in .zst. All are written during the run, hold a
// bounded amount of memory, and are capped: records beyond the cap are omitted and counted in the file. Times are
// virtual nanoseconds; no wall-clock time is ever in a trace.
//
// A host reports what a step sent and emitted before the step itself, since it knows the length of a step only at its
// end. Exporters reverse this order, so that cause precedes effect.
package export
