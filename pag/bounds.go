// SPDX-License-Identifier: Apache-2.0

package pag

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Node)(nil)

// Bounds implements protocols.Bounded. Per-round state is not listed: the node retains Window+5 rounds, and the plan
// limits the predecessors, successors and watched nodes of each round.
func (n *Node) Bounds(dst []protocols.Bound) []protocols.Bound {
	first, last := n.plans[0], n.plans[len(n.plans)-1]
	most := uint64(len(last.Sources) * MaxUpdates * (n.Expiry + 2))
	return append(
		dst,
		protocols.Bound{
			Quantity: "updates that may still be forwarded", Value: uint64(len(n.updates.byArrival)), Max: most,
		},
		protocols.Bound{
			Quantity: "messages of a round that has not begun", Value: uint64(len(n.earlyMessages)),
			Max: maxEarlyMessages,
		},
		protocols.Bound{
			Quantity: "statements that are repeated", Value: uint64(len(n.ownStatements)), Max: maxOwnStatements,
		},
		protocols.Bound{
			Quantity: "convicted nodes", Value: uint64(len(n.convictions.convictionRounds)),
			Max: uint64(len(first.Members)+len(last.Members)+len(last.Sources)) + 1,
		},
		protocols.Bound{Quantity: "epochs", Value: uint64(len(n.plans)), Max: maxEpochs},
		protocols.Bound{
			Quantity: "announced epochs", Value: uint64(len(n.announcements)), Max: uint64(len(n.Committee)),
		},
	)
}
