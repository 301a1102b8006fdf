// SPDX-License-Identifier: Apache-2.0

// Package gossip measures members that follow a committee by package pag, or by the baselines that it is compared with:
// how far and how fast content spreads, the traffic of the members, and correct and wrongful convictions. [Meter] does
// so in a simulation, [Local] among real processes; both fill in the same section of a result.
package gossip
