// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpointState collects CHECKPOINTs until they form a stable certificate. All its entries are above the low
// watermark h; moveWindow prunes the others.
type checkpointState struct {
	ownEntries []CheckpointEntry // this replica's checkpoints, in ascending order
	// votes holds the received CHECKPOINTs of each checkpoint slot in the window.
	votes map[uint64]*smr.Votes
	// highestBeyondWindow holds each replica's highest CHECKPOINT above the high watermark, or the zero value.
	highestBeyondWindow []CheckpointEntry
	monitor             divergence.Monitor
}

func newCheckpointState(n int) checkpointState {
	return checkpointState{votes: make(map[uint64]*smr.Votes), highestBeyondWindow: make([]CheckpointEntry, n)}
}

// dropOwnUpTo discards this replica's checkpoints up to seq.
func (s *checkpointState) dropOwnUpTo(seq uint64) {
	keep := s.ownEntries[:0]
	for _, c := range s.ownEntries {
		if c.Seq > seq {
			keep = append(keep, c)
		}
	}
	s.ownEntries = keep
}

// Checkpoint implements smr.Orderer. It records and announces d as the digest of the shell's state after slot seq.
func (o *Orderer) Checkpoint(seq uint64, d protocols.Digest) {
	if seq <= o.lowWatermark {
		return
	}
	o.checkpoints.ownEntries = append(o.checkpoints.ownEntries, CheckpointEntry{seq, d})
	o.countCheckpoint(int(o.cfg.Self), seq, d)
	if o.learner == nil && !o.storage.replaying {
		o.logRecord(&CheckpointRecord{Seq: seq, Digest: d})
		if o.failpoints.Hit(&pointLateCheckpoint) {
			o.env.SetTimer(o.cfg.Resend, timerCheckpoint, 0)
			return
		}
		o.env.Multicast(o.cfg.Replicas, &Checkpoint{Seq: seq, Digest: d})
	}
}

// onCheckpointTimeout sends this replica's CHECKPOINTs above h, after pointLateCheckpoint has delayed one.
func (o *Orderer) onCheckpointTimeout() {
	if o.learner != nil {
		return
	}
	for _, c := range o.checkpoints.ownEntries {
		o.env.Multicast(o.cfg.Replicas, &Checkpoint{Seq: c.Seq, Digest: c.Digest})
	}
}

// onCheckpoint handles CHECKPOINT.
func (o *Orderer) onCheckpoint(from protocols.NodeID, m *Checkpoint) {
	if m.Seq <= o.lowWatermark || m.Seq%uint64(o.cfg.Interval) != 0 {
		return
	}
	if o.inWindow(m.Seq) {
		o.countCheckpoint(int(from), m.Seq, m.Digest)
		return
	}
	if m.Seq <= o.checkpoints.highestBeyondWindow[from].Seq {
		return
	}
	o.checkpoints.highestBeyondWindow[from] = CheckpointEntry{m.Seq, m.Digest}
	o.stabiliseFetchedState()
	if o.Vouched(m.Seq, m.Digest) {
		o.startStateTransfer(m.Seq, m.Digest)
	}
}

func (o *Orderer) countCheckpoint(from int, seq uint64, d protocols.Digest) {
	votes := o.checkpoints.votes[seq]
	if votes == nil {
		votes = new(smr.Votes)
		o.checkpoints.votes[seq] = votes
	}
	votes.Add(from, d)
	if seq > o.deliveredSlot && seq > o.catchUp.targetCheckpoint.Seq && votes.Count(d) >= o.weakQuorum {
		// A correct replica has reached this checkpoint. onResendTimeout fetches the state if ordering stalls.
		o.catchUp.targetCheckpoint = CheckpointEntry{seq, d}
		o.armResendTimer()
		if o.deliveredSlot > 0 && o.deliveredSlot == o.catchUp.fetchedCheckpoint.Seq &&
			(o.learner == nil || o.diskLoss.Known) {
			// Nothing has been delivered since the last state transfer, so the other replicas may have pruned the
			// missing slots. Fetch the state now: by the next resend timeout, they may have pruned even more.
			o.executionLayer.Behind(seq, d, o.checkpointHolders(seq, d))
		}
	}
	o.checkStable(seq, votes)
}

// checkStable makes a checkpoint stable when 2f+1 replicas agree on it and this
// replica has that state itself.
func (o *Orderer) checkStable(seq uint64, votes *smr.Votes) {
	d, count := votes.Leader()
	for _, own := range o.checkpoints.ownEntries {
		if own.Seq != seq {
			continue
		}
		if o.differingPeers(votes, own.Digest) >= o.weakQuorum {
			o.checkpoints.monitor.Raise(seq, 0)
		}
		if count < o.quorum {
			return
		}
		if own.Digest == d {
			o.makeStable(seq, d)
			return
		}
		o.catchUp.divergedSlot = seq
		o.executionLayer.Behind(seq, d, votes.Voters(d))
		return
	}
}

// differingPeers counts the other replicas that voted for another digest than own. After a state transfer, this
// replica's vote may still be for the replaced state.
func (o *Orderer) differingPeers(votes *smr.Votes, own protocols.Digest) int {
	n, self := votes.Len()-votes.Count(own), int(o.cfg.Self)
	if n > 0 && votes.Voted(self) && !slices.Contains(votes.Voters(own), self) {
		n--
	}
	return n
}

// Vouched implements smr.Orderer. It reports whether f+1 replicas have sent this checkpoint.
func (o *Orderer) Vouched(seq uint64, d protocols.Digest) bool {
	return len(o.checkpointHolders(seq, d)) >= o.weakQuorum
}

// Proven returns the highest checkpoint at or above seq that f+1 replicas have sent, and those replicas. Its Seq is 0
// if there is none. A shell can fetch that checkpoint's state if it cannot execute the ordered requests itself, for
// example because it lacks their bodies.
func (o *Orderer) Proven(seq uint64) (best CheckpointEntry, holders []int) {
	consider := func(c CheckpointEntry) {
		if c.Seq >= seq && c.Seq > best.Seq && o.Vouched(c.Seq, c.Digest) {
			best = c
		}
	}
	for _, c := range o.checkpoints.highestBeyondWindow {
		consider(c)
	}
	k := uint64(o.cfg.Interval)
	for n := o.lowWatermark + k; o.inWindow(n); n += k {
		if v := o.checkpoints.votes[n]; v != nil {
			d, _ := v.Leader()
			consider(CheckpointEntry{n, d})
		}
	}
	return best, o.checkpointHolders(best.Seq, best.Digest)
}

// checkpointHolders lists the replicas that sent this checkpoint.
func (o *Orderer) checkpointHolders(seq uint64, d protocols.Digest) []int {
	var out []int
	if votes := o.checkpoints.votes[seq]; votes != nil {
		out = votes.Voters(d)
	}
	for i, a := range o.checkpoints.highestBeyondWindow {
		if a.Seq == seq && a.Digest == d {
			out = append(out, i)
		}
	}
	if nv := o.viewChange.newView; len(out) < o.weakQuorum && nv != nil && nv.Stable == seq && nv.StableDigest == d {
		// Look for further holders in the NEW-VIEW's VIEW-CHANGEs, f+1 of which contain its checkpoint. This replica
		// may lack those messages if it accepted the NEW-VIEW through STATUS reports. It then treats every other
		// replica as a possible holder.
		for _, ref := range nv.ViewChanges {
			if vc := o.findViewChange(nv.View, ref); vc != nil && hasCheckpoint(vc, seq, d) &&
				!slices.Contains(out, int(ref.Replica)) {
				out = append(out, int(ref.Replica))
			}
		}
		for i := 0; i < o.cfg.N && len(out) < o.weakQuorum; i++ {
			if i != int(o.cfg.Self) && !slices.Contains(out, i) {
				out = append(out, i)
			}
		}
	}
	return out
}

func hasCheckpoint(vc *ViewChange, seq uint64, d protocols.Digest) bool {
	for _, c := range vc.Checkpoints {
		if c.Seq == seq && c.Digest == d {
			return true
		}
	}
	return false
}

// makeStable moves the low watermark to seq and prunes the log up to it. It logs the StableRecord before the state can
// be saved. Otherwise recovery could find the state without that record, and treat it as not yet stable.
func (o *Orderer) makeStable(seq uint64, d protocols.Digest) {
	o.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: o.view, Seq: seq, Digest: d})
	o.logRecord(&StableRecord{Seq: seq, Digest: d})
	if o.executionLayer.Stable(seq, d) {
		o.storage.snapshotSlot = max(o.storage.snapshotSlot, seq)
	}
	o.moveWindow(seq, d)
}

// moveWindow sets the low watermark to seq, prunes slots and checkpoint votes up to it, and resumes the work that was
// waiting for the window.
func (o *Orderer) moveWindow(seq uint64, d protocols.Digest) {
	old := o.lowWatermark
	o.lowWatermark, o.stableDigest = seq, d
	o.checkpoints.monitor.Agreed(seq)
	o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, seq)
	for n := old + 1; n > old && n <= old+uint64(o.cfg.Window) && n <= seq; n++ {
		s := o.log.peek(n)
		if s == nil {
			continue
		}
		if s.heldProposal != nil {
			o.normal.heldProposals.count--
		}
		for i := range s.batch {
			delete(o.normal.inFlight, s.batch[i].Key())
		}
		s.reset(0)
	}
	o.checkpoints.dropOwnUpTo(seq)
	for n := old + 1; n <= seq; n++ {
		if n%uint64(o.cfg.Interval) == 0 {
			delete(o.checkpoints.votes, n)
		}
		if n-old > uint64(o.cfg.Window) {
			break
		}
	}
	if o.catchUp.targetCheckpoint.Seq <= seq {
		o.catchUp.targetCheckpoint = CheckpointEntry{}
	}
	// Votes that were beyond the window may be inside now.
	for i := range o.checkpoints.highestBeyondWindow {
		if a := o.checkpoints.highestBeyondWindow[i]; a.Seq != 0 && (a.Seq <= seq || o.inWindow(a.Seq)) {
			o.checkpoints.highestBeyondWindow[i] = CheckpointEntry{}
			if a.Seq > seq {
				o.countCheckpoint(i, a.Seq, a.Digest)
			}
		}
	}
	if o.lowWatermark == seq {
		o.stabiliseFetchedState()
	}
	if o.lowWatermark != seq { // a nested call made a later checkpoint stable
		return
	}
	o.tryRejoin()
	o.applyChosenSlots()
	if !o.storage.replaying {
		o.prepareChosenSlots()
		o.tryNewView()
	}
	if o.storage.snapshotSlot >= o.lowWatermark {
		o.compact()
	}
	o.tryPropose()
}
