// SPDX-License-Identifier: Apache-2.0

// Package choose recommends a protocol for a cluster. It builds a suite from a description of the nodes, links, load
// and requirements. The suite runs every protocol that tolerates the required faults: at the expected load, up to the
// highest load within the latency limit, and with the leader and f-1 other replicas crashing. [Advise] evaluates the
// results. A description with devices is simulated through portals, and checked by the rule of edgebft capacity; a run
// with twice as many devices replaces the search for the highest load.
//
// A protocol fits if it meets every requirement; its margin is the minimum over all requirements. Margin beyond a
// factor of two does not count: among the protocols that reach this factor, the cheapest is recommended. Costs within
// noise tie, and the lowest 99th percentile of the latency breaks the tie. If no protocol reaches the factor, the
// protocol with the largest margin is recommended, because it best tolerates conditions that are worse than expected.
// If no protocol fits, the advice is the smallest relaxation of the requirements that makes one fit.
//
// If the machines' Wi-Fi radios differ, all protocols run with the best radio at replica 0, the next at replica 1, and
// so on.
//
// The advice applies to one cluster, load and latency limit.
package choose
