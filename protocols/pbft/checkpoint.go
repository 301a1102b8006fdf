// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpointState collects CHECKPOINTs until they form a stable certificate. All its entries are above the low
// watermark h; moveWindow prunes the others.
type checkpointState struct {
	own          []CheckpointEntry     // this replica's checkpoints, in ascending order
	votes        map[uint64]*smr.Votes // by slot, for the multiples of K in the window
	beyondWindow []CheckpointEntry     // per replica: its highest CHECKPOINT above h+L, or zero
}

func newCheckpointState(n int) checkpointState {
	return checkpointState{votes: make(map[uint64]*smr.Votes), beyondWindow: make([]CheckpointEntry, n)}
}

// dropOwn discards this replica's checkpoints up to seq.
func (s *checkpointState) dropOwn(seq uint64) {
	keep := s.own[:0]
	for _, c := range s.own {
		if c.Seq > seq {
			keep = append(keep, c)
		}
	}
	s.own = keep
}

// Checkpoint implements smr.Orderer. It records and announces d as the digest of the shell's state after slot seq.
func (o *Orderer) Checkpoint(seq uint64, d protocols.Digest) {
	if seq <= o.h {
		return
	}
	o.checkpoints.own = append(o.checkpoints.own, CheckpointEntry{seq, d})
	o.countCheckpoint(int(o.cfg.Self), seq, d)
	if o.learner == nil && !o.storage.replaying {
		o.logRecord(&CheckpointRecord{Seq: seq, Digest: d})
		if o.points.Hit(&pointLateCheckpoint) {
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
	for _, c := range o.checkpoints.own {
		o.env.Multicast(o.cfg.Replicas, &Checkpoint{Seq: c.Seq, Digest: c.Digest})
	}
}

// onCheckpoint handles CHECKPOINT.
func (o *Orderer) onCheckpoint(from protocols.NodeID, m *Checkpoint) {
	if m.Seq <= o.h || m.Seq%uint64(o.cfg.Interval) != 0 {
		return
	}
	if o.inWindow(m.Seq) {
		o.countCheckpoint(int(from), m.Seq, m.Digest)
		return
	}
	if m.Seq <= o.checkpoints.beyondWindow[from].Seq {
		return
	}
	o.checkpoints.beyondWindow[from] = CheckpointEntry{m.Seq, m.Digest}
	o.stabiliseFetched()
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
	if seq > o.delivered && seq > o.catchUp.target.Seq && votes.Count(d) >= o.weak {
		// A correct replica has reached this checkpoint. onResendTimeout fetches the state if ordering stalls.
		o.catchUp.target = CheckpointEntry{seq, d}
		o.armResend()
		if o.delivered > 0 && o.delivered == o.catchUp.fetched.Seq && (o.learner == nil || o.diskLoss.Known) {
			// Nothing has been delivered since the last state transfer, so fetch immediately. The other replicas may
			// have pruned the slots up to this checkpoint, and by the next resend timeout later slots too.
			o.shell.Behind(seq, d, o.checkpointHolders(seq, d))
		}
	}
	o.checkStable(seq, votes)
}

// checkStable makes a checkpoint stable when 2f+1 replicas agree on it and this
// replica has that state itself.
func (o *Orderer) checkStable(seq uint64, votes *smr.Votes) {
	d, count := votes.Leader()
	if count < o.quorum {
		return
	}
	for _, own := range o.checkpoints.own {
		if own.Seq != seq {
			continue
		}
		if own.Digest == d {
			o.makeStable(seq, d)
			return
		}
		o.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, Seq: seq, Digest: own.Digest, Note: protocols.NoteWrongState,
		})
		o.catchUp.divergedAt = seq
		o.shell.Behind(seq, d, votes.Voters(d))
		return
	}
}

// Vouched implements smr.Orderer. It reports whether f+1 replicas have sent this checkpoint.
func (o *Orderer) Vouched(seq uint64, d protocols.Digest) bool {
	return len(o.checkpointHolders(seq, d)) >= o.weak
}

// Proven returns the highest checkpoint at or above seq that f+1 replicas have sent, and those replicas. Its Seq is 0
// if there is none. A shell that has the order but cannot execute it, for example because it lacks request bodies, can
// fetch that state instead.
func (o *Orderer) Proven(seq uint64) (best CheckpointEntry, holders []int) {
	consider := func(c CheckpointEntry) {
		if c.Seq >= seq && c.Seq > best.Seq && o.Vouched(c.Seq, c.Digest) {
			best = c
		}
	}
	for _, c := range o.checkpoints.beyondWindow {
		consider(c)
	}
	k := uint64(o.cfg.Interval)
	for n := o.h + k; o.inWindow(n); n += k {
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
	for i, a := range o.checkpoints.beyondWindow {
		if a.Seq == seq && a.Digest == d {
			out = append(out, i)
		}
	}
	if nv := o.viewChange.newView; len(out) < o.weak && nv != nil && nv.Stable == seq && nv.StableDigest == d {
		// f+1 VIEW-CHANGEs contain the NEW-VIEW's checkpoint. If the NEW-VIEW was accepted through STATUS reports, this
		// replica may not have those messages, so any other replica is a possible holder.
		for _, ref := range nv.ViewChanges {
			if vc := o.findViewChange(nv.View, ref); vc != nil && hasCheckpoint(vc, seq, d) &&
				!slices.Contains(out, int(ref.Replica)) {
				out = append(out, int(ref.Replica))
			}
		}
		for i := 0; i < o.cfg.N && len(out) < o.weak; i++ {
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

// makeStable moves the low watermark h to seq and prunes the log up to it. The StableRecord is logged before the shell
// can save the state, because recovery treats a state without that record as fetched and not yet stable.
func (o *Orderer) makeStable(seq uint64, d protocols.Digest) {
	o.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: o.view, Seq: seq, Digest: d})
	o.logRecord(&StableRecord{Seq: seq, Digest: d})
	if o.shell.Stable(seq, d) {
		o.storage.snapshotSlot = max(o.storage.snapshotSlot, seq)
	}
	o.moveWindow(seq, d)
}

// moveWindow sets the low watermark to seq, prunes slots and checkpoint votes up to it, and resumes the work that was
// waiting for the window.
func (o *Orderer) moveWindow(seq uint64, d protocols.Digest) {
	old := o.h
	o.h, o.hDigest = seq, d
	o.normal.highestInUse = max(o.normal.highestInUse, seq)
	for n := old + 1; n > old && n <= old+uint64(o.cfg.Window) && n <= seq; n++ {
		s := o.log.peek(n)
		if s == nil {
			continue
		}
		if s.held != nil {
			o.normal.held.count--
		}
		for i := range s.batch {
			delete(o.normal.inFlight, s.batch[i].Key())
		}
		s.reset(0)
	}
	o.checkpoints.dropOwn(seq)
	for n := old + 1; n <= seq; n++ {
		if n%uint64(o.cfg.Interval) == 0 {
			delete(o.checkpoints.votes, n)
		}
		if n-old > uint64(o.cfg.Window) {
			break
		}
	}
	if o.catchUp.target.Seq <= seq {
		o.catchUp.target = CheckpointEntry{}
	}
	// Votes that were beyond the window may be inside now.
	for i := range o.checkpoints.beyondWindow {
		if a := o.checkpoints.beyondWindow[i]; a.Seq != 0 && (a.Seq <= seq || o.inWindow(a.Seq)) {
			o.checkpoints.beyondWindow[i] = CheckpointEntry{}
			if a.Seq > seq {
				o.countCheckpoint(i, a.Seq, a.Digest)
			}
		}
	}
	if o.h == seq {
		o.stabiliseFetched()
	}
	if o.h != seq { // a nested call made a later checkpoint stable
		return
	}
	o.tryRejoin()
	o.applyChosen()
	if !o.storage.replaying {
		o.prepareChosen()
		o.tryNewView()
	}
	if o.storage.snapshotSlot >= o.h {
		o.compact()
	}
	o.tryPropose()
}
