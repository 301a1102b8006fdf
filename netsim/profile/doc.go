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
// a board that was not available), assumed, or none (the network-only model). Figures print it unless it is measured.
// Assumed lists the keys of a profile that are assumed even so. [Profile.Constants] gives the basis of each constant.
//
// Decisions where the sources are silent:
//
//   - Operations are named as protocols.Op names them (digest, mac, ...), not by algorithm; the doc line names the
//     algorithms.
//   - A profile must price every operation. A missing one is an error when the
//     file is read and never a silent zero.
//   - A size below the first entry of a table costs what the first entry costs; above the last one the last slope is
//     extrapolated.
//   - The emulated profiles scale everything that their source does not give
//     (socket work, steps, fixed parts of hashing) by their ratio of Ed25519
//     verification to that of the measured server.
//   - The keys ed25519 and ledger describe this project's code more than the hardware. The embedded profiles omit them,
//     and [Profile.Derived] supplies them.
//
// A profile models neither the network (see netsim/topology) nor memory.
package profile
