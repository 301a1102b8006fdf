// SPDX-License-Identifier: Apache-2.0

// Package sites tests a hub and its sites as real processes, through the commands of docs/operations/federation.md.
// It also tests the outages, crashes and mixed releases of docs/marketplace/paid-calls.md on a single ledger.
package sites
