// SPDX-License-Identifier: Apache-2.0

// Package gossip measures dissemination by package pag and its baselines: coverage and delay, the members' traffic, and
// convictions, both justified and wrongful. [Meter] measures a simulation and [Local] measures real processes. Both
// fill in the same section of a result.
package gossip
