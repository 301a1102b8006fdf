// SPDX-License-Identifier: Apache-2.0

// Package scenario defines the scenario file and its resolved Go form. A scenario describes one run, in the same format
// for the simulator, a local cluster and remote hosts.
//
// A scenario is parsed strictly (package strict). Overrides from --set key=value use the same paths and the same
// checks. The scenario is then resolved against a [Catalog]: names are looked up, options get their values, n is
// derived from f and the protocol, and files are read. A resolved scenario has a canonical JSON form whose SHA-256
// identifies the cell, that is, the run and its stored result ([Scenario.ID]). The hash covers the seed and the mode,
// but not the code revision.
//
// Design decisions:
//   - The key "duration" is shorthand for window.measure. The warm-up defaults to a tenth of the duration, at most 5 s,
//     and the cool-down to a fiftieth, at most 2 s; both are added to the duration. Fault times count from the start of
//     the run, warm-up included.
//   - An open load needs one client for each request in flight. The default is one client for each request offered per
//     second (64 to 4096), so that a one-second fault does not stall the generator. A closed load defaults to 16
//     clients.
//   - Rates are stored in millionths of a request per second, because edge workloads are slower than one request per
//     second.
//   - The canonical form identifies a topology or costs file by the hash of its content, never by its path.
//   - Options equal to their default are omitted from the canonical form, so that adding an option does not change the
//     ids of recorded cells.
//   - The keys "loss", "duplicate" and "reorder" need an explicit transport, which determines whether the protocol sees
//     a lost packet as a loss (datagram) or as a delay (tcp). These keys are rejected with the transport "stream".
//   - The setting "schedule.kind: pctcp" and failpoints (the key "points") are rejected in measured runs
//     ([Catalog].Explores).
//   - More than f adversaries require the setting "beyond_f: true".
//
// This package does not run scenarios: it imports no simulator, network or plotting code, so that the edge daemon can
// import it.
package scenario
