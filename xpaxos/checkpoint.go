// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

// checkpointState holds the checkpoints that are not stable yet.
//
// Invariant: local is sorted by slot and covers only executed slots above the stable checkpoint. votes holds only
// messages of the current view.
type checkpointState struct {
	local        []localCheckpoint
	votes        map[uint64]*checkpointVotes // keyed by slot
	highestProof Proof                       // the highest proven checkpoint that this replica received while passive
	// monitor accumulates differences over views, because the first difference ends a view.
	monitor divergence.Monitor
}

// localCheckpoint identifies this replica's state at a checkpoint slot that is not stable yet.
type localCheckpoint struct {
	seq, executedCount uint64
	digest, root       protocols.Digest
	// committed is set once the slot is committed in the current view. Only then may PRECHK be sent.
	committed bool
}

// checkpointVotes holds the current view's PRECHK digests and CHKPTs for one slot, indexed like Group.Members.
type checkpointVotes struct {
	preChecks   []*protocols.Digest
	signedVotes []*Checkpoint
}

func (c *checkpointState) localAt(seq uint64) *localCheckpoint {
	i := slices.IndexFunc(c.local, func(m localCheckpoint) bool { return m.seq == seq })
	if i < 0 {
		return nil
	}
	return &c.local[i]
}

// pruneTo drops the local checkpoints and votes up to a stable checkpoint.
func (c *checkpointState) pruneTo(p *Proof) {
	c.monitor.Agreed(p.Seq)
	for seq := range c.votes {
		if seq <= p.Seq {
			delete(c.votes, seq)
		}
	}
	c.local = slices.DeleteFunc(c.local, func(m localCheckpoint) bool { return m.seq <= p.Seq })
}

// takeCheckpoint records the state digest after a slot, if the slot ends a checkpoint interval or the epoch.
func (x *Replica) takeCheckpoint(s *slot) {
	if s.seq%x.opt.checkpointInterval != 0 && !x.exec.Ended() {
		return
	}
	digest, root := x.exec.Digest()
	x.checkpoints.local = append(x.checkpoints.local, localCheckpoint{
		seq: s.seq, executedCount: s.executedCount, digest: digest, root: root,
	})
	if x.checkpoints.highestProof.Seq == s.seq {
		x.compareWithCheckpoint(x.checkpoints.highestProof)
	}
}

// announceCheckpoint sends PRECHK for a newly committed slot, if the slot has a local checkpoint.
func (x *Replica) announceCheckpoint(seq uint64) {
	m := x.checkpoints.localAt(seq)
	if m == nil {
		return
	}
	m.committed = true
	if x.exec.Ended() && !x.wal.replaying {
		// After the epoch's last request, timer_req no longer detects a stall. The last checkpoint therefore gets its
		// own timer.
		x.env.SetTimer(x.requestTimeout(), timerEpochEnd, x.view)
	}
	x.sendPreCheck(m)
	x.countCheckpointVotes(seq)
}

// sendPreCheck sends PRECHK.
func (x *Replica) sendPreCheck(m *localCheckpoint) {
	x.multicast(x.group.Members, &PreCheck{View: x.view, Seq: m.seq, Digest: m.digest})
}

// checkpointVotesAt returns the votes for a slot, or nil if the slot is outside the log window or cannot be a
// checkpoint.
func (x *Replica) checkpointVotesAt(seq uint64) *checkpointVotes {
	if seq%x.opt.checkpointInterval != 0 && x.epoch.hooks == nil || seq <= x.log.stable.Seq ||
		seq > x.highWatermark() {
		return nil
	}
	t := x.checkpoints.votes[seq]
	if t == nil {
		n := len(x.group.Members)
		t = &checkpointVotes{preChecks: make([]*protocols.Digest, n), signedVotes: make([]*Checkpoint, n)}
		x.checkpoints.votes[seq] = t
	}
	return t
}

// onPreCheck handles PRECHK.
func (x *Replica) onPreCheck(from protocols.NodeID, m *PreCheck) {
	k, t := x.group.Members.Index(from), x.checkpointVotesAt(m.Seq)
	if !x.active() || k < 0 || t == nil {
		return
	}
	d := m.Digest
	t.preChecks[k] = &d
	x.countCheckpointVotes(m.Seq)
}

// onCheckpoint handles CHKPT.
func (x *Replica) onCheckpoint(c *Checkpoint) {
	k, t := x.group.Members.Index(c.Replica), x.checkpointVotesAt(c.Seq)
	if !x.active() || k < 0 || t == nil {
		return
	}
	t.signedVotes[k] = c
	x.countCheckpointVotes(c.Seq)
}

// countCheckpointVotes sends CHKPT once all active replicas report the same state, and makes the checkpoint stable once
// all have signed it.
func (x *Replica) countCheckpointVotes(seq uint64) {
	m, t := x.checkpoints.localAt(seq), x.checkpointVotesAt(seq)
	if m == nil || !m.committed || t == nil || x.wal.replaying {
		return
	}
	self := x.group.Members.Index(x.env.Self())
	t.preChecks[self] = &m.digest
	same := 0
	for k, d := range t.preChecks {
		if d != nil && *d != m.digest {
			x.onDifference("states differ at a checkpoint", x.group.Members[k], seq, m.executedCount)
			return
		}
		if d != nil {
			same++
		}
	}
	if same == len(t.preChecks) && t.signedVotes[self] == nil {
		x.sendCheckpoint(m, t)
	}
	p := Proof{View: x.view, Seq: seq, Digest: m.digest}
	for _, c := range t.signedVotes {
		if c == nil || c.Digest != m.digest {
			return
		}
		p.Signers, p.Signatures = append(p.Signers, c.Replica), append(p.Signatures, c.Signature)
	}
	x.makeStable(&p)
	x.multicast(x.group.Passive, &LazyCheckpoint{Proof: p})
	x.propose(false)
}

// onDifference suspects the view because an active peer reports another outcome of the same batches. A replica that has
// already diverged leaves that to its peers and timers. Otherwise replicas that all differ would change views as fast
// as the network allows, and fill their logs.
func (x *Replica) onDifference(reason string, peer protocols.NodeID, seq, index uint64) {
	if x.checkpoints.monitor.Diverged() {
		return
	}
	if !x.wal.replaying { // a logged COMMIT may predate a fix of the application
		x.checkpoints.monitor.Differs(peer, seq, index)
	}
	x.suspect(reason, protocols.Nobody)
}

// sendCheckpoint sends CHKPT.
func (x *Replica) sendCheckpoint(m *localCheckpoint, t *checkpointVotes) {
	auth := x.env.Auth()
	c := &Checkpoint{View: x.view, Seq: m.seq, Digest: m.digest, Replica: x.env.Self()}
	c.Signature = auth.Sign(TagCheckpoint, checkpointDigest(auth, c.View, c.Seq, c.Digest))
	t.signedVotes[x.group.Members.Index(c.Replica)] = c
	x.multicast(x.group.Members, c)
}

// valid reports whether p is the genesis proof, or its signers are exactly the active replicas of its view. It does not
// verify signatures.
func (p *Proof) valid(g *Groups) bool {
	return p.Seq == 0 && len(p.Signers) == 0 && p.Digest.IsZero() && p.View == 0 ||
		p.Seq > 0 && slices.Equal(p.Signers, g.At(p.View).Members)
}

// makeStable logs a checkpoint proof and garbage-collects up to it. The replica must have the matching local
// checkpoint.
func (x *Replica) makeStable(p *Proof) {
	m := x.checkpoints.localAt(p.Seq)
	x.logRecord(&LazyCheckpoint{Proof: *p})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventFinal, Seq: m.seq, Index: m.executedCount, Digest: m.root, Root: true,
	})
	x.env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, View: p.View, Seq: m.seq, Digest: m.digest})
	x.pruneTo(p, m.executedCount)
	x.notary.Release(x.log.stableRequestCount)
	x.compactIfDue()
	x.tryEndEpoch()
}

// pruneTo makes p the stable checkpoint and discards all data that it supersedes.
func (x *Replica) pruneTo(p *Proof, index uint64) {
	x.log.pruneTo(p, index)
	x.checkpoints.pruneTo(p)
	x.views.pruneTo(p)
	for seq := range x.normal.earlyPrepares {
		if seq <= p.Seq {
			delete(x.normal.earlyPrepares, seq)
		}
	}
	x.detection.viewOrigins = slices.DeleteFunc(x.detection.viewOrigins, func(o Origin) bool {
		return o.View != x.log.prepareView && o.View != x.view && o.End <= p.Seq
	})
	x.catchUp.progressCount++
}

// onLazyCheckpoint handles a checkpoint proof from LAZYCHK or from any other message.
func (x *Replica) onLazyCheckpoint(p *Proof) {
	if p.Seq == 0 || !p.valid(&x.groups) {
		return
	}
	if p.View > x.view {
		x.skipToView(p)
	}
	if p.Seq <= x.log.stable.Seq {
		return
	}
	if p.Seq > x.log.lastExecuted && !x.active() && !x.wal.replaying {
		x.lazyBuffer.addProof(p)
	}
	if x.epoch.awaitsState() {
		x.fetchState(p)
		return
	}
	if x.active() { // an active replica accepts only a checkpoint that it has committed in this view
		m := x.checkpoints.localAt(p.Seq)
		if x.phase != changingView && m != nil && m.committed && m.digest == p.Digest {
			x.makeStable(p)
			x.propose(false)
		}
		return
	}
	if p.Seq > x.checkpoints.highestProof.Seq {
		x.checkpoints.highestProof = *p
	}
	if x.log.lastExecuted >= p.Seq {
		x.compareWithCheckpoint(*p)
	} else if x.fetch.running {
		x.fetchState(p)
	}
}

// compareWithCheckpoint makes a proven checkpoint stable at a passive replica if the local state matches it, and
// otherwise fetches the correct state.
func (x *Replica) compareWithCheckpoint(p Proof) {
	m := x.checkpoints.localAt(p.Seq)
	if m == nil || x.active() {
		return
	}
	if m.digest != p.Digest {
		if x.executedBatchesOf(&p) { // otherwise a view change may have replaced batches that this replica executed
			x.checkpoints.monitor.Raise(p.Seq, m.executedCount)
		}
		x.fetchState(&p)
		return
	}
	x.makeStable(&p)
}

// executedBatchesOf reports whether this replica is certain to have executed the batches that lead to a checkpoint.
func (x *Replica) executedBatchesOf(p *Proof) bool {
	for seq := x.log.stable.Seq + 1; seq <= p.Seq; seq++ {
		if s := x.log.slotAt(seq); s == nil || s.entry == nil || s.entry.View < p.View || s.entry.Digest != s.executedDigest {
			return false
		}
	}
	return true
}
