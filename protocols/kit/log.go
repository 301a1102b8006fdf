// SPDX-License-Identifier: Apache-2.0

package kit

import "github.com/edgebft/edgebft/protocols"

// Decide commits a batch, which may be empty, in slot Decided()+1. The kit executes each request once and replies to
// its client. The digest identifies the value and must be equal at all replicas. The given decision message is logged
// and passed to Protocol.Replay after a restart, so it must contain the batch. Update the protocol's state first,
// because Decide may call Protocol.Checkpoint.
func (r *Replica) Decide(
	view uint64, digest protocols.Digest, batch []protocols.Request, decision protocols.WireMessage,
) {
	r.base().Decide(view, digest, batch, decision)
}

// Decided returns the last decided slot. The first slot is 1.
func (r *Replica) Decided() uint64 { return r.base().Decided() }

// Decision returns the decision and digest of a slot, or nil if the slot is undecided or pruned.
func (r *Replica) Decision(slot uint64) (protocols.WireMessage, protocols.Digest) {
	return r.base().Kept(slot)
}

// InWindow reports whether the next slot is close enough to the stable checkpoint to propose or vote for it, which
// bounds the log. Empty slots have a larger window, so that a protocol that commits through later blocks can finish.
func (r *Replica) InWindow(withRequests bool) bool { return r.base().Room(withRequests) }

// Persist logs a record, which is durable before any later message leaves the replica. Call it before sending a
// proposal or vote. Protocol.Start receives the records after a restart. The record must not be modified afterwards.
//
// To compact the log, the kit periodically replaces this record and all earlier ones with the summary that the callback
// returns. The callback may be nil if each record holds the whole voting state.
func (r *Replica) Persist(record protocols.WireMessage, summary func() protocols.WireMessage) {
	if summary == nil {
		summary = func() protocols.WireMessage { return record }
	}
	r.base().Promise(record, summary)
}

// PersistLazily logs a record without delaying any message. The record is durable no later than the next record that is
// passed to Persist.
func (r *Replica) PersistLazily(record protocols.WireMessage) { r.base().Keep(record) }
