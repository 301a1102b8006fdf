// SPDX-License-Identifier: Apache-2.0

// Package result holds the results of one run: the summary (the stable JSON of `edgebft schema result`), the latency
// histograms, and per-second tables of the load and the replicas.
//
// Internally, times are integer nanoseconds and other quantities are integer millionths. On output they are converted
// exactly to decimal numbers, with the unit in the key name. No floating point is used, so equal runs give equal bytes
// on every architecture.
//
// Measurement rules:
//   - Latency counts from the intended send time. It covers every request whose intended time is in the measured
//     window, regardless of when the request ended.
//   - A request that timed out or could not be submitted is censored: it counts with the timeout as its latency.
//   - Committed requests are the requests answered in the window. They include rejected requests, which were also
//     ordered and executed. Throughput is their number divided by the length of the window.
//   - Percentiles are never averaged; histograms are merged instead ([Merge]).
//
// The tables are CSV compressed with zstd, not Parquet: parquet-go would add about 12 MB to the binary and noticeably
// slow a cold build, for tables of a few thousand rows. Every tool that reads Parquet also reads this format.
//
// Package stats evaluates runs, and package store stores them.
package result
