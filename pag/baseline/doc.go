// SPDX-License-Identifier: Apache-2.0

// Package baseline provides dissemination protocols to compare PAG with. They have the same sources, members and
// delivery interface as package pag, but no privacy or accountability:
//
//   - NewPush: PAG's underlying gossip. In each round, a member sends its recent updates to its publicly computable
//     successors.
//   - NewLedger: the gossip of permissioned ledgers. A member pushes each new update once to a few peers of its choice,
//     and periodically pulls missing updates.
//   - NewUnicast: the sources send to every member directly.
//
// All take a pag.Config and use its genesis membership (which stays fixed), relations, window, expiry, round length,
// Produce and Deliver. Each member verifies the source's signature once per update. Lost messages are not retransmitted
// beyond the gossip's own redundancy.
package baseline
