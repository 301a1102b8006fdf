// SPDX-License-Identifier: Apache-2.0

// Package stats evaluates runs and compares them by fixed rules.
//
//   - [Judge] tests whether one run reached a steady state. It also applies the validity gates, the conditions that a
//     run must meet for its measurements to count.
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
//   - A run is steady if the two halves of its measurement window differ by at most 10 %, or by at most three standard
//     deviations of a Poisson count. If conditions vary in a cycle, halves that cover different phases may differ by
//     more. A window that is too short for the latency is never steady.
//   - An open-loop run is saturated if its backlog grows significantly overall, and grows in both halves of the window.
//     The growth must exceed each of three limits: 1 % of the offered requests, ten requests, and three standard
//     deviations of a Poisson count. The run is also saturated if more than 1 % of the requests failed or timed out.
//
// Two gates reject a run whose load generator sent requests too late or dropped too many of them. In the simulator, the
// generator is late only when all clients are waiting for answers. Such a run normally had too few clients, so it
// measured the clients' limit instead of the system's. A simulated run is exempt from these two gates in three cases:
//   - The run is saturated or has a load spike, and some resource was busy for at least 90 % of the window. The
//     resources are shared channels and each replica's lanes (event loops), cores, disk and link.
//   - The run is saturated or has a load spike, and requests queue inside the system. The sign of queueing is that the
//     mean time from sending a request to its answer is at least four times the minimum.
//   - Devices send through portals (the marketplace's front ends), and the offered load keeps the devices busy for less
//     than 90 % of the window. Sending late is then realistic, because a real device also waits for its previous
//     transaction. The latency includes that wait.
package stats
