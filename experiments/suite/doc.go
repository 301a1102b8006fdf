// SPDX-License-Identifier: Apache-2.0

// Package suite reads suite files: a base scenario, axes to vary (their cross
// product), cells to exclude, profiles that scale the suite down, and the
// claims, thresholds and figures that evaluate the results. A suite is plain data,
// without templates or expressions. [Suite.Expand] turns it into cells,
// [Suite.ExpandJSON] prints them, and a file with such a list of cells is a suite
// too, so that other tools can generate or filter them.
//
//	suite: peak
//	base: {protocol: pbft, ...}                  a scenario
//	matrix:                                      cross product, in this order
//	  protocol: [pbft, raft]
//	  workload.rate: [1k/s, 5k/s, auto]          auto: find saturation, see Auto
//	  clients: [auto]                            the same for a closed loop, with points around the knee
//	  seed: {count: 7, from: 1}
//	  variant: {calm: {}, crash: {faults: [..]}} named sets of overrides
//	runs: [{name: x, set: {..}, matrix: {..}}]   cells in addition to the matrix
//	exclude: [{protocol: raft, fault_class: byzantine}]
//	profiles: {laptop: {matrix.seed: {count: 3}, base.window.measure: 1s}}
//	modes: {local: {matrix.f: [1], runs: []}}    overrides that --mode applies
//	auto: {cap: 500ms, metric: latency_p99, from: 100/s, precision: 5%}
//	tune: {objective: goodput, where: {n: 4}}    tune every protocol first, see Tuning
//	thresholds: [{metric: latency_p99, max: 500ms}] a plain number uses the metric's unit
//	claims, published, figures                   see their types
//
// Package sweep runs the cells, and package stats evaluates them.
package suite
