// SPDX-License-Identifier: Apache-2.0

package raft

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Orderer)(nil)

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	add("requests that wait to be ordered", o.pending.Len(), o.pending.Max())
	add("requests under way", len(o.inFlight), o.cfg.Pipeline*o.cfg.BatchMax)
	add("announced snapshots", len(o.announcedSnapshots), maxAnnouncedSnapshots)
	add("members", len(o.members.Voters), o.cfg.N)
	return dst
}

// Backlog implements protocols.Queued.
func (o *Orderer) Backlog() int { return o.pending.Len() + len(o.inFlight) }
