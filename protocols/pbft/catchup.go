// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// catchUpState tracks the state transfers that the shell performs for a lagging or diverged replica. A checkpoint
// becomes the target only if f+1 replicas vouch for it, and fetching it does not by itself move the low watermark.
type catchUpState struct {
	target        CheckpointEntry // checkpoint to fetch if ordering does not reach it; zero if none
	fetched       CheckpointEntry // last state that was fetched or loaded at startup; not yet stable if above h
	divergedAt    uint64          // slot at which the local state differed from a quorum's checkpoint
	awaitingState bool            // the shell has no state yet; see AwaitState
}

// AwaitState is called after Begin if the shell has no state yet, not even the initial one. Until Jump supplies a
// state, the replica votes but delivers nothing, and does not suspect the primary for that lack of progress.
func (o *Orderer) AwaitState() { o.catchUp.awaitingState = true }

// startStateTransfer makes the shell fetch a checkpoint that this replica cannot reach by ordering.
func (o *Orderer) startStateTransfer(seq uint64, d protocols.Digest) {
	if seq <= o.delivered {
		return
	}
	if seq > o.catchUp.target.Seq {
		o.catchUp.target = CheckpointEntry{seq, d}
	}
	o.armResend()
	o.shell.Behind(seq, d, o.checkpointHolders(seq, d))
}

// Least implements smr.Orderer.
func (o *Orderer) Least() uint64 {
	switch {
	case o.catchUp.divergedAt > o.h:
		return o.catchUp.divergedAt
	case o.catchUp.awaitingState:
		return 0
	}
	return o.delivered + 1
}

// Jump implements smr.Orderer. It continues delivery from a fetched, durable state, which may be an earlier slot if the
// local state had diverged. The low watermark h and the sets P and Q change only once the checkpoint is proven stable
// (stabiliseFetched); until then, nothing is ordered above h+L.
func (o *Orderer) Jump(seq uint64, d protocols.Digest) {
	if seq < o.Least() {
		return
	}
	if o.catchUp.awaitingState = false; seq == 0 { // the initial state, from which the orderer started
		o.forceStatus()
		o.deliver()
		o.armResend()
		o.continueCatchUp()
		return
	}
	firstInvalid := seq // local checkpoints from this slot on have diverged or are superseded
	if o.catchUp.divergedAt > o.h {
		firstInvalid = o.catchUp.divergedAt
	}
	o.catchUp.divergedAt = 0
	for i, c := range o.checkpoints.own {
		if c.Seq >= firstInvalid {
			o.checkpoints.own = o.checkpoints.own[:i]
			break
		}
	}
	// A checkpoint beyond the window must stem from an earlier transfer, and the new state replaces it.
	o.checkpoints.own = slices.DeleteFunc(o.checkpoints.own, func(c CheckpointEntry) bool { return !o.inWindow(c.Seq) })
	o.catchUp.fetched = CheckpointEntry{seq, d}
	o.checkpoints.own = append(o.checkpoints.own, o.catchUp.fetched)
	o.delivered, o.storage.snapshotSlot = seq, seq
	o.normal.lastAssigned, o.normal.highestInUse = max(o.normal.lastAssigned, seq), max(o.normal.highestInUse, seq)
	if o.catchUp.target.Seq <= seq {
		o.catchUp.target = CheckpointEntry{}
	}
	o.pruneDone()
	o.stabiliseFetched()
	if o.learner == nil { // other replicas may need this CHECKPOINT for a quorum
		o.env.Multicast(o.cfg.Replicas, &Checkpoint{Seq: seq, Digest: d})
	}
	o.deliver()
	o.forceStatus() // later slots have probably been ordered meanwhile
	o.sendStatus()
	o.armResend()
	o.continueCatchUp()
}

// continueCatchUp starts another state transfer if the other replicas moved beyond the window during the last one.
func (o *Orderer) continueCatchUp() {
	if t := o.catchUp.target; t.Seq > o.delivered && !o.inWindow(t.Seq) && o.Vouched(t.Seq, t.Digest) {
		o.startStateTransfer(t.Seq, t.Digest)
	}
}

// stabiliseFetched moves the low watermark towards a fetched state, as far as stability can be proven. Only one of the
// f+1 replicas that vouched for that state need be correct. If this replica pruned its log up to there, a later view
// change might find no checkpoint that 2f+1 logs reach back to. So h moves to a checkpoint only if
//
//   - 2f+1 replicas have sent it, so that f+1 correct replicas hold it, or
//   - f+1 replicas have sent it and f+1 report a stable checkpoint at least as high, so that a correct replica has such
//     a proof for this checkpoint or a later one.
func (o *Orderer) stabiliseFetched() {
	if o.catchUp.fetched.Seq <= o.h || o.storage.replaying {
		return
	}
	if o.inWindow(o.catchUp.fetched.Seq) {
		o.countCheckpoint(int(o.cfg.Self), o.catchUp.fetched.Seq, o.catchUp.fetched.Digest)
	}
	peersStable := o.peers.reportedBy(o.weak, func(c *Status) uint64 { return c.Stable })
	best := CheckpointEntry{Seq: o.h}
	consider := func(c CheckpointEntry) {
		if c.Seq <= best.Seq || c.Seq > o.catchUp.fetched.Seq {
			return
		}
		votes := 0
		if o.inWindow(c.Seq) {
			if v := o.checkpoints.votes[c.Seq]; v != nil {
				votes = v.Count(c.Digest)
			}
		} else {
			for i := range o.checkpoints.beyondWindow {
				if o.checkpoints.beyondWindow[i] == c {
					votes++
				}
			}
			votes += int(boolByte(c == o.catchUp.fetched))
		}
		if votes >= o.quorum || c.Seq <= peersStable && (votes >= o.weak || c == o.catchUp.fetched) {
			best = c
		}
	}
	consider(o.catchUp.fetched)
	for _, c := range o.checkpoints.beyondWindow {
		consider(c)
	}
	k := uint64(o.cfg.Interval)
	for seq := o.h + k; o.inWindow(seq); seq += k {
		if v := o.checkpoints.votes[seq]; v != nil {
			d, _ := v.Leader()
			consider(CheckpointEntry{seq, d})
		}
	}
	if best.Seq > o.h {
		o.makeStable(best.Seq, best.Digest)
	}
}
