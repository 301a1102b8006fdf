// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Follow enables reconfiguration (package epoch). The master's order determines where an epoch ends, so only the
// execution lane tracks it.
func (x *execution) Follow(c *smr.Changes) {
	x.reconfiguration = c
	x.Replica.Follow(c)
	if c.LegacyBatchDigest {
		for k, in := range x.instances {
			oc := ordererConfig(x.cfg, k)
			oc.LegacyBatchDigest = true
			in.orderer = pbft.NewOrderer(oc)
		}
	}
}

// AwaitState holds back ordered batches until Jump reports the initial state. The instances vote meanwhile, since
// voting needs no application state.
func (r *masterProxy) AwaitState() { r.awaitingState = true }

// Settle is called after the last request of an epoch was executed. Nothing more has to be logged: the log already
// holds the master's order, and each body was logged when it was passed to the execution lane.
func (r *masterProxy) Settle() { r.epochEnded = true }

// EachPending calls f for every request that is ready and not executed.
func (r *masterProxy) EachPending(f func(*protocols.Request)) {
	for _, id := range slices.SortedFunc(maps.Keys(r.bodies), func(a, b Ident) int { return compareKeys(a.key(), b.key()) }) {
		f(r.bodies[id])
	}
}
