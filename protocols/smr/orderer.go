// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// Orderer is a total-order protocol without its application: it puts requests,
// which it does not interpret, into slots 1, 2, 3, ... It runs on its shell's lane:
// the two call each other.
//
// Members can join a running cluster only if the orderer also has the method AwaitState(). The shell calls it between
// Begin and Start when it has no state yet. The orderer must then deliver nothing until Jump, whose slot may be 0.
// Package kit implements all of this for BFT protocols.
type Orderer interface {
	protocols.Node
	// Begin is called before Start with the shell and the slot of the shell's recovered durable state (0 at genesis).
	// That is the latest state that Stable or Save persisted or that a state transfer installed.
	Begin(shell Shell, slot uint64, digest protocols.Digest)
	// Submit offers an authentic request for ordering; Shell.Done must be false for it. Repeated calls are harmless.
	// The orderer may suspect its primary only for ignoring a signed request. A MAC vector that is valid at this
	// replica may be invalid at the primary.
	Submit(r *protocols.Request)
	// Pending returns the request with this key that waits to be ordered, or nil.
	Pending(k protocols.RequestKey) *protocols.Request
	// Recheck signals that Ready may now answer differently.
	Recheck()
	// Checkpoint answers Shell.CheckpointDue.
	Checkpoint(slot uint64, digest protocols.Digest)
	// Vouched reports whether enough replicas vouch for this checkpoint that one
	// of them is correct.
	Vouched(slot uint64, digest protocols.Digest) bool
	// Least returns the lowest slot whose state is worth fetching; this replica has already ordered all lower slots.
	Least() uint64
	// Jump signals that the shell has durably installed the vouched-for state at this slot. Slots up to it are no
	// longer delivered.
	Jump(slot uint64, digest protocols.Digest)
	// View is the current view, Primary its primary.
	View() uint64
	Primary() protocols.NodeID
}

// Shell hosts an Orderer and executes the requests that it orders.
type Shell interface {
	// Ready reports whether this replica may vote for the request. sealed is true if the host found the client's
	// authenticator valid.
	Ready(r *protocols.Request, sealed bool) bool
	// Accepted announces a batch that will probably be delivered at slot, so that
	// its signature checks can begin.
	Accepted(slot uint64, digest protocols.Digest, batch []protocols.Request)
	// Deliver hands over the batch of the next slot: every slot once, in order.
	// An empty batch is a null request.
	Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request)
	// CheckpointDue asks for the checkpoint digest right after the delivered slot;
	// the answer is Orderer.Checkpoint, now or later.
	CheckpointDue(slot uint64)
	// Stable signals that the checkpoint at slot is proven. It reports whether the state at that slot has been made
	// durable: only then may the orderer compact its log up to it. It may prune its in-memory data in any case. A state
	// transfer may already have taken the shell beyond slot.
	Stable(slot uint64, digest protocols.Digest) bool
	// Save asks for the state at the last stable slot to be made durable, because the
	// orderer's log has grown, and reports whether it is.
	Save(slot uint64) bool
	// Behind asks the shell to fetch the state at slot, which this replica cannot reach by ordering. holders lists the
	// replicas that vouch for that state.
	Behind(slot uint64, digest protocols.Digest, holders []int)
	// Done reports whether a request no longer needs ordering: it has been delivered, or it can never be executed. A
	// pending request can become Done, for example when its client's next request is executed. An orderer must
	// therefore check again before it proposes the request or suspects a primary for it.
	Done(k protocols.RequestKey) bool
	// MayPropose reports whether this replica may propose the request as primary. If not, the orderer drops the request
	// until the client resends it in an acceptable form.
	MayPropose(r *protocols.Request) bool
	// Abandoned signals that this replica proposed the batch as primary, but the view changed before the batch was
	// prepared.
	Abandoned(batch []protocols.Request)
}
