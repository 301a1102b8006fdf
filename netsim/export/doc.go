// SPDX-License-Identifier: Apache-2.0

// Package export writes the trace of a simulated run to a file. Create an [Exporter], set it as netsim.Config.Sink, run
// the simulation, and close the exporter. The formats are:
//
//   - [Page]: a space-time diagram for the browser; [Beside] shows two runs;
//   - [JSONLines]: the project's own trace, one JSON object per line;
//   - [Perfetto]: Chrome trace JSON for ui.perfetto.dev: a process per node (or per group of clients that share one), a
//     thread per lane, a slice per step, an arrow per copy of a message, threads for the NIC, and counters of
//     queue lengths;
//   - [ShiViz]: text with vector clocks, for a few dozen nodes.
//
// [Create] selects the format by a file's extension, and compresses if the name ends in .zst. All exporters write
// during the run and use a bounded amount of memory. Records beyond [Options].Limit are omitted, and the file reports
// their number. Times are virtual; a trace never contains wall-clock time.
//
// A step is one call of a node's handler. The simulator records a step after its sends and events, because the step's
// duration is known only at its end. Exporters write the step first, so that cause precedes effect.
package export
