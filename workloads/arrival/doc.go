// SPDX-License-Identifier: Apache-2.0

// Package arrival produces open-loop arrival times and skewed keys from seeds, with integers only.
//
// A [Process] yields the intended times of operations, in ascending order, as offsets from the start of the run. It
// never waits for replies, which makes the load an open loop. An operation's latency counts from its intended time. A
// [Config] names one of
//
//   - poisson: independent gaps, the baseline;
//   - constant: equal gaps, without drift;
//   - mmpp: a Markov-modulated Poisson process, in which a two-state Markov chain switches the rate between quiet and
//     burst. Devices that share one chain (Config.Background) together form one such process, at the sum of their
//     rates;
//   - diurnal: a Poisson process whose rate follows a cosine over the day, in
//     96 steps;
//   - workday: the same with two Gaussian peaks, modelling cars that arrive at chargers: 70 %
//     around 08:45, the rest around 17:30;
//   - piecewise: a rate that changes at given times;
//   - beta: a synchronised storm, N arrivals at Beta(3,4) times (3GPP TR 37.868
//     model 2, for example all devices coming back after an outage);
//   - uniform: the same with uniform times (model 1 of the same report);
//   - aligned: devices that fire at a clock edge plus a uniform jitter;
//   - timetable: a marker, meaning that each part of the workload has its own arrival process.
//
// [Zipf] draws keys with p(i) proportional to 1/i^theta, and [Sniper] draws how long before the close of an auction a
// bid is sent.
//
// # Why integers
//
// The simulator guarantees identical traces on every architecture, and compilers may fuse floating-point operations.
// Times are integer nanoseconds; rates are integer millionths of an operation per second; logarithms and powers are
// computed in fixed point (see fixed.go), with an error below 2e-8. A Beta(3,4) variable needs no transcendental
// function at all: it is the third smallest of six uniform variables.
//
// Equal configuration and seeds give equal sequences. The gaps and the states of the Markov chain are drawn from
// separate random generators, so that changing a rate does not move the bursts.
//
// This package does not submit operations (package load does), and does not model networks or devices.
package arrival
