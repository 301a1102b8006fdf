// SPDX-License-Identifier: Apache-2.0

// Package profile defines the cost of work on a kind of host: hashing, MACs, signatures, applying operations, socket
// work, handling a message or timer, and making records durable. The simulator charges these costs and has no other
// model of a machine's speed.
//
// A profile is a file (see [Parse] for the format and data/ for the embedded ones) in integer picoseconds, because 0.46
// ns per byte is not a whole number of nanoseconds; the simulator rounds up once per step. [Load] takes the name of an
// embedded profile or of a file. [Measure] measures the host it runs on, which is what `edgebft calibrate` does.
//
// Origin indicates how reliable a profile is: measured on the named host, emulated (scaled from library cycle counts to
// a board that was not available), assumed, or none (the network-only model). Figures show the origin unless it is
// measured. Assumed lists individual keys that are assumptions, whatever the origin. [Profile.Constants] returns the
// basis of each constant.
//
// Decisions where the sources are silent:
//
//   - Operations are named after protocols.Op (digest, mac, ...), not after algorithms; the key "doc" names those.
//   - A profile must price every operation. A missing cost is a parse error, never an implicit zero.
//   - Sizes below a table's first entry have that entry's cost; above the last entry, the last slope is extrapolated.
//   - If the source of an emulated profile lacks a cost (socket work, steps, the fixed part of hashing), the measured
//     server's cost is scaled by the ratio of the two hosts' Ed25519 verification times.
//   - The keys ed25519 and ledger describe this project's code more than the hardware. The embedded profiles omit them,
//     and [Profile.Derived] supplies them.
//
// A profile models neither the network (see netsim/topology) nor memory.
package profile
