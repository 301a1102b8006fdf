// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// catchUpState tracks the state transfers that the shell performs for a lagging or diverged replica. A checkpoint
// becomes the target only if f+1 replicas vouch for it, and fetching it does not by itself move the low watermark.
type catchUpState struct {
	// targetCheckpoint, unless it is zero, is fetched by state transfer if ordering does not reach it.
	targetCheckpoint CheckpointEntry
	// fetchedCheckpoint identifies the last state that was fetched or loaded at startup. It is not yet stable while it
	// is above the low watermark.
	fetchedCheckpoint CheckpointEntry
	divergedSlot      uint64 // slot at which the local state differed from a quorum's checkpoint
	// awaitingState is true while a new member has no application state; see AwaitState.
	awaitingState bool
}

// AwaitState is called after Begin if the shell has no state yet, not even the initial one. Until Jump supplies a
// state, the replica votes but delivers nothing, and does not suspect the primary for that lack of progress.
func (o *Orderer) AwaitState() { o.catchUp.awaitingState = true }

// startStateTransfer makes the shell fetch a checkpoint that this replica cannot reach by ordering.
func (o *Orderer) startStateTransfer(seq uint64, d protocols.Digest) {
	if seq <= o.deliveredSlot {
		return
	}
	if seq > o.catchUp.targetCheckpoint.Seq {
		o.catchUp.targetCheckpoint = CheckpointEntry{seq, d}
	}
	o.armResendTimer()
	o.executionLayer.Behind(seq, d, o.checkpointHolders(seq, d))
}

// Least implements smr.Orderer.
func (o *Orderer) Least() uint64 {
	switch {
	case o.catchUp.divergedSlot > o.lowWatermark:
		return o.catchUp.divergedSlot
	case o.catchUp.awaitingState:
		return 0
	}
	return o.deliveredSlot + 1
}

// Jump implements smr.Orderer. It continues delivery from a fetched, durable state, which may be an earlier slot if the
// local state had diverged. The low watermark h and the sets P and Q change only once the checkpoint is proven stable
// (stabiliseFetchedState); until then, nothing is ordered above h+L.
func (o *Orderer) Jump(seq uint64, d protocols.Digest) {
	if seq < o.Least() {
		return
	}
	o.catchUp.awaitingState = false
	if seq == 0 {
		// Slot 0 is the initial state, so the orderer's position and checkpoints need no update.
		o.forceStatus()
		o.deliver()
		o.armResendTimer()
		o.continueCatchUp()
		return
	}
	firstInvalid := seq // local checkpoints from this slot on have diverged or are superseded
	if o.catchUp.divergedSlot > o.lowWatermark {
		firstInvalid = o.catchUp.divergedSlot
	}
	o.catchUp.divergedSlot = 0
	for i, c := range o.checkpoints.ownEntries {
		if c.Seq >= firstInvalid {
			o.checkpoints.ownEntries = o.checkpoints.ownEntries[:i]
			break
		}
	}
	// Drop this replica's checkpoints beyond the window. They can only come from earlier state transfers, which the new
	// state supersedes.
	o.checkpoints.ownEntries = slices.DeleteFunc(o.checkpoints.ownEntries, func(c CheckpointEntry) bool { return !o.inWindow(c.Seq) })
	o.catchUp.fetchedCheckpoint = CheckpointEntry{seq, d}
	o.checkpoints.ownEntries = append(o.checkpoints.ownEntries, o.catchUp.fetchedCheckpoint)
	o.deliveredSlot, o.storage.snapshotSlot = seq, seq
	o.normal.lastAssignedSlot, o.normal.highestSlotInUse = max(o.normal.lastAssignedSlot, seq), max(o.normal.highestSlotInUse, seq)
	if o.catchUp.targetCheckpoint.Seq <= seq {
		o.catchUp.targetCheckpoint = CheckpointEntry{}
	}
	o.pruneDoneRequests()
	o.stabiliseFetchedState()
	if o.learner == nil { // other replicas may need this CHECKPOINT for a quorum
		o.env.Multicast(o.cfg.Replicas, &Checkpoint{Seq: seq, Digest: d})
	}
	o.deliver()
	o.forceStatus() // later slots have probably been ordered meanwhile
	o.sendStatus()
	o.armResendTimer()
	o.continueCatchUp()
}

// continueCatchUp starts another state transfer if the other replicas moved beyond the window during the last one.
func (o *Orderer) continueCatchUp() {
	if t := o.catchUp.targetCheckpoint; t.Seq > o.deliveredSlot && !o.inWindow(t.Seq) && o.Vouched(t.Seq, t.Digest) {
		o.startStateTransfer(t.Seq, t.Digest)
	}
}

// stabiliseFetchedState moves the low watermark towards a fetched state, as far as stability can be proven. Only one of
// the f+1 replicas that vouched for that state need be correct. If this replica pruned its log up to there, a later
// view change might find no checkpoint that 2f+1 logs reach back to. So h moves to a checkpoint only if
//
//   - 2f+1 replicas have sent it, so that f+1 correct replicas hold it, or
//   - f+1 replicas have sent it and f+1 report a stable checkpoint at least as high, so that a correct replica has such
//     a proof for this checkpoint or a later one.
func (o *Orderer) stabiliseFetchedState() {
	if o.catchUp.fetchedCheckpoint.Seq <= o.lowWatermark || o.storage.replaying {
		return
	}
	if o.inWindow(o.catchUp.fetchedCheckpoint.Seq) {
		o.countCheckpoint(int(o.cfg.Self), o.catchUp.fetchedCheckpoint.Seq, o.catchUp.fetchedCheckpoint.Digest)
	}
	peersStable := o.peers.highestReportedBy(o.weakQuorum, func(c *Status) uint64 { return c.Stable })
	best := CheckpointEntry{Seq: o.lowWatermark}
	consider := func(c CheckpointEntry) {
		if c.Seq <= best.Seq || c.Seq > o.catchUp.fetchedCheckpoint.Seq {
			return
		}
		votes := 0
		if o.inWindow(c.Seq) {
			if v := o.checkpoints.votes[c.Seq]; v != nil {
				votes = v.Count(c.Digest)
			}
		} else {
			for i := range o.checkpoints.highestBeyondWindow {
				if o.checkpoints.highestBeyondWindow[i] == c {
					votes++
				}
			}
			votes += int(boolByte(c == o.catchUp.fetchedCheckpoint))
		}
		if votes >= o.quorum || c.Seq <= peersStable && (votes >= o.weakQuorum || c == o.catchUp.fetchedCheckpoint) {
			best = c
		}
	}
	consider(o.catchUp.fetchedCheckpoint)
	for _, c := range o.checkpoints.highestBeyondWindow {
		consider(c)
	}
	k := uint64(o.cfg.Interval)
	for seq := o.lowWatermark + k; o.inWindow(seq); seq += k {
		if v := o.checkpoints.votes[seq]; v != nil {
			d, _ := v.Leader()
			consider(CheckpointEntry{seq, d})
		}
	}
	if best.Seq > o.lowWatermark {
		o.makeStable(best.Seq, best.Digest)
	}
}
