// SPDX-License-Identifier: Apache-2.0

// Package stats evaluates runs and compares them by fixed rules.
//
//   - [Judge] applies the steady-state test and the validity gates to one run.
//   - [Summarise] returns the median with its exact non-parametric confidence interval; fewer than six runs get no
//     interval.
//   - [Compare] is a Mann-Whitney test that prints ~ if the difference is not significant.
//   - [Ratio] computes a bootstrap interval, with runs paired by seed. The bootstrap has a fixed seed, so that figures
//     are reproducible byte for byte.
//   - [Groups] groups the repetitions of each configuration; [Evaluate] checks the claims and thresholds of a suite.
//   - [PeakRule] defines the peaks and capacities of all tables, figures and claims.
//   - [Sections] and [SideBySide] build the tables of a sweep; [Scorecards] compares protocols under equal conditions,
//     and [Card.Conclusions] puts that comparison into sentences.
//
// Callers' slices are never sorted in place. Percentiles of several runs are never averaged: either merge histograms
// (package result), or report the spread of the percentile across runs, as Summarise does.
//
// Design decisions:
//   - A run is steady when the two halves of the window differ by at most 10 %, or by at most three standard deviations
//     of a Poisson count. Halves that cover different phases of a cycle may differ. A window that is too short for the
//     latency is never steady.
//   - An open-loop run is saturated when the backlog grows in both halves, and its growth exceeds three limits: 1 % of
//     the offered requests, ten requests, and three standard deviations of a Poisson count. It is also saturated when
//     more than 1 % of the requests failed or timed out.
//
// In the simulator, the generator sends late only when all clients are waiting for answers. A run that sent too late
// or dropped too many arrivals is normally invalid: it had too few clients, and measured their limit instead of the
// system's. A simulated run is exempt from these two gates in three cases:
//   - The run is saturated or has a load spike, and some resource was busy for at least 90 % of the window. The
//     resources are a replica's lanes, cores, disk and link, and shared channels.
//   - The run is saturated or has a load spike, and requests queue inside the system: the mean time from sending a
//     request to its answer is at least four times the minimum.
//   - Devices send through portals, and the offered load keeps them busy for less than 90 % of the window. A real
//     device also waits for its previous transaction, and the latency includes that wait.
package stats
