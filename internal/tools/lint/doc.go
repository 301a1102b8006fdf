// SPDX-License-Identifier: Apache-2.0

// Package lint holds the two static checks of edgebft that no general linter
// offers. Both are go/analysis passes and are run by cmd/edgebftlint.
//
// # determinism
//
// A simulated run is a pure function of scenario and seed: same binary, same seed, same trace hash, on
// every machine. [Determinism] rejects other inputs in the packages whose code affects a run (see [Deterministic]):
//
//   - range over a map (or over maps.Keys, maps.Values, maps.All), unless the
//     loop is provably independent of the order: it collects into a slice that is sorted in the same function before
//     anything else reads it, deletes, accumulates integers with one commutative operator, takes a minimum or maximum,
//     builds another map or set, or looks for the existence of an element;
//   - go statements, channels, select, and the packages of locks, atomics and
//     pools;
//   - the wall clock and its timers, process-wide random generators, and reads of
//     environment, host, process or garbage collector;
//   - operations that reveal addresses or per-process seeds: %p, hash/maphash, weak, unique;
//   - floating point where it could affect an event: conversions between floats and time, signatures that mix both,
//     float fields in messages and nodes, random floats, and functions of package math that are not exact.
//
// Test files are not checked. A false positive is silenced by a comment with a reason,
//
//	//lint:allow determinism <reason>
//
// on the line of the finding or the line above it. In the doc comment of a function it covers the whole function, and
// above the package clause it covers the whole file. A comment without a reason, or one that silences nothing, is
// itself a finding.
//
// Not detected, and left to review and to the comparison of trace hashes: a sort that leaves the order of ties
// unspecified (sort.Slice and slices.SortFunc with a comparison that is not a total order), ordering by address through
// unsafe, a callback handed to maps.DeleteFunc, and nondeterminism that another package hides behind a function. Purity
// is analysed inside one package; a call into another package counts as pure only if purity.go lists the function or
// its package.
//
// # layering
//
// [Layering] enforces the import rules of the architecture: no protocol imports a network, no network imports a
// protocol, and so on down the table in layers.go. It also bounds which third-party modules the lowest layers may use.
// Test files may import higher layers.
package lint
