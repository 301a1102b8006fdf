// SPDX-License-Identifier: Apache-2.0

// Package stats evaluates runs and compares them by fixed rules.
//
//   - [Judge] applies the steady-state test and the validity gates to one run.
//   - [Summarise] gives the median with its exact non-parametric confidence
//     interval; fewer than six runs get no interval.
//   - [Compare] is a Mann-Whitney test that prints ~ where no difference is shown.
//   - [Ratio] is a bootstrap interval, paired by seed and itself seeded, so that
//     figures are byte-stable.
//   - [Groups] puts repetitions together; [Evaluate] gives the verdicts on the
//     claims and thresholds of a suite.
//   - [PeakRule] defines the peaks and capacities of all tables, figures and claims.
//   - [Sections] and [SideBySide] make the tables of a sweep; [Scorecards] compares protocols under equal conditions,
//     and [Card.Conclusions] puts that comparison into sentences.
//
// Callers' slices are never sorted in place. Percentiles of several runs are
// never averaged: merge histograms (package result), or take the spread of the
// percentile across runs, which is what Summarise does.
//
// Decisions:
//   - A run is steady when the two halves of the window differ by at most a tenth,
//     or by no more than three standard deviations of a Poisson count. Halves that cover different phases of a cycle
//     may differ. A window that is too short for the latency is never steady.
//   - An open run is saturated when the backlog grows in both halves, by more than
//     a hundredth of what was offered, ten requests and three standard deviations of a Poisson count, or when more
//     than a hundredth of the requests failed or timed out.
//   - In the simulator the generator is late only because all clients wait. That is excused, and the run called
//     saturated instead of invalid, only where a lane, all cores, the disk or the link of a replica was busy for nine
//     tenths of the window. Otherwise there were simply too few clients, and the measured limit is theirs.
package stats
