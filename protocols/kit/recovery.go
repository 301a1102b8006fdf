// SPDX-License-Identifier: Apache-2.0

package kit

import "github.com/edgebft/edgebft/protocols"

// CatchUp sends this replica's status to a peer that appears to be ahead. The peer answers through Protocol.Retransmit.
// CatchUp is rate-limited, so it may be called for every message from a future slot.
func (r *Replica) CatchUp(peer protocols.NodeID) { r.base().CatchUp(peer) }

// SendDecisions sends a peer up to eight decisions, starting after the given slot. It suits decisions that carry a
// commit certificate: the peer's Protocol.Receive verifies each, then calls [Replica.Decide] and
// [Replica.ContinueCatchUp].
func (r *Replica) SendDecisions(to protocols.NodeID, after uint64) { r.base().SendDecided(to, after) }

// ContinueCatchUp requests more decisions from a peer once this replica has decided all slots that the peer sent in its
// last [Replica.SendDecisions] call.
func (r *Replica) ContinueCatchUp(peer protocols.NodeID) { r.base().GotDecided(peer) }

// Resend sends m if the peer's retransmission budget allows it, and reports whether it did. x and y, such as slot and
// view, identify m among the messages of its type. Use Resend for every answer to a query, so that a Byzantine peer
// cannot saturate the uplink.
func (r *Replica) Resend(to protocols.NodeID, m protocols.WireMessage, x, y uint64) bool {
	return r.base().Budget.Send(to, m, x, y)
}

// AllowQuery counts a protocol-specific query, such as a request for a block, and reports whether the peer is within
// its rate limit.
func (r *Replica) AllowQuery(from protocols.NodeID) bool { return r.base().Allow(from) }

// NeedsState reports whether the other replicas are more than one log window (see [Replica.InWindow]) ahead. Fetching
// blocks is then pointless: the kit transfers a snapshot and calls Protocol.Restore.
func (r *Replica) NeedsState() bool { return r.base().Lost() }

// Recovering reports whether the replica lost its disk, and with it the record of its votes. Until
// [Replica.FinishRecovery] it follows the decisions of the others, but must neither propose nor vote.
func (r *Replica) Recovering() bool { return r.base().Learns() }

// RecoveryHorizon returns a position (Protocol.Position) that a quorum of peers had not passed when this replica lost
// its disk. ok is false if the replica is not recovering, or too few peers have answered. Call the method in every
// Step, because further answers can lower the horizon.
//
// If advancing by one position takes a quorum, the lost votes are for position+1 at most, and the replica may vote
// again once that position is decided.
func (r *Replica) RecoveryHorizon() (position uint64, ok bool) {
	if !r.Recovering() {
		return 0, false
	}
	return r.base().Horizon()
}

// FinishRecovery durably ends the recovery from a lost disk. The replica must never again vote at positions up to
// [Replica.RecoveryHorizon]. If the decided slots do not already ensure that, first log the restriction with
// [Replica.Persist].
func (r *Replica) FinishRecovery() { r.base().Graduate(r.protocol.View()) }
