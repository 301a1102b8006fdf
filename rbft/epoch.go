// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Follow lets the members change (package epoch). The master's order decides where an epoch ends, so the execution alone knows of it.
func (x *execution) Follow(c *smr.Changes) {
	x.changes = c
	x.Replica.Follow(c)
	if c.LegacyBatchDigest {
		for k, in := range x.instances {
			oc := orderer(x.cfg, k)
			oc.LegacyBatchDigest = true
			in.orderer = pbft.NewOrderer(oc)
		}
	}
}

// AwaitState holds back what the master orders until Jump brings a state. The instances need none to vote.
func (r *remote) AwaitState() { r.awaits = true }

// Settle hears that the last request of an epoch was executed. The log has all that leads there: the master's order, and each body from
// the moment at which the execution got it.
func (r *remote) Settle() { r.over = true }

// EachPending calls f for every request that is ready and not executed.
func (r *remote) EachPending(f func(*protocols.Request)) {
	for _, id := range slices.SortedFunc(maps.Keys(r.bodies), func(a, b Ident) int { return compareKeys(a.key(), b.key()) }) {
		f(r.bodies[id])
	}
}
