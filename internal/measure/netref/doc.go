// SPDX-License-Identifier: Apache-2.0

// Package netref compares the simulator's network with outside references, for edgebft validate --network.
//
// A Row describes a traffic pattern on a link, and the throughput or latency that was measured for it elsewhere.
// Builtin returns the rows measured with ns-3 and Linux, whose method is in README.md, and Parse reads a user's rows.
// Compare simulates the rows and reports the errors.
package netref
