// SPDX-License-Identifier: Apache-2.0

// Package netref implements "edgebft validate --network", which compares the simulator's network with external
// reference measurements.
//
// A Row describes a traffic pattern on a link, and the throughput or latency that was measured for it elsewhere.
// Builtin returns the rows measured with ns-3 and Linux, and README.md describes how they were measured. Parse reads a
// user's rows. Compare simulates the rows and reports how far each result deviates from its reference.
package netref
