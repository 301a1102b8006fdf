// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// selectedLog is the initial log of a view: a checkpoint, and a batch for each slot after it.
type selectedLog struct {
	checkpoint   Proof
	batchDigests []protocols.Digest
}

// selectLog computes the initial log of a view from VIEW-CHANGEs: the highest proven checkpoint, and for each later
// slot the commit log entry with the highest view. With fault detection, a prepare log of a strictly higher view takes
// precedence. A slot that is in no log gets an empty batch.
func selectLog(set []*ViewChange) *selectedLog {
	s := new(selectedLog)
	for _, m := range set {
		if p := &m.Stable; p.Seq > s.checkpoint.Seq || p.Seq == s.checkpoint.Seq && p.View > s.checkpoint.View {
			s.checkpoint = *p
		}
	}
	type candidate struct {
		known    bool
		prepared bool
		view     uint64
		digest   protocols.Digest
	}
	var best []candidate
	offer := func(seq uint64, c candidate) {
		if seq <= s.checkpoint.Seq || seq-s.checkpoint.Seq > 2*MaxWindow {
			return
		}
		at := int(seq - s.checkpoint.Seq - 1)
		for len(best) <= at {
			best = append(best, candidate{})
		}
		b := &best[at]
		// Ties are broken by digest. Two fully signed batches for one view and slot can exist only in anarchy.
		if !b.known || c.view > b.view || c.view == b.view &&
			(b.prepared && !c.prepared || b.prepared == c.prepared && slices.Compare(c.digest[:], b.digest[:]) < 0) {
			*b = c
		}
	}
	for _, m := range set {
		for j := range m.Log {
			offer(m.Log[j].Seq, candidate{true, false, m.Log[j].View, m.Log[j].Digest})
		}
		for j := range m.Prepares {
			offer(m.Prepares[j].Seq, candidate{true, true, m.Pre, m.Prepares[j].Digest})
		}
	}
	s.batchDigests = make([]protocols.Digest, len(best))
	for i := range best {
		s.batchDigests[i] = best[i].digest
	}
	return s
}

// tryMergeVCFinals selects the initial log, or starts fault detection, once all active replicas have sent VC-FINAL.
func (x *Replica) tryMergeVCFinals() {
	c := x.viewChange
	if c.selection != nil || c.mergedViewChanges != nil || slices.Contains(c.vcFinals, nil) {
		return
	}
	if x.opt.detectFaults {
		x.detectFaults()
		return
	}
	set, _ := unionOfVCFinals(x.env.Auth(), c.vcFinals)
	c.selection = selectLog(set)
	x.onLogSelected()
}

// onLogSelected stores the selected batches that arrived with VIEW-CHANGEs, builds NEW-VIEW at the primary, and tries
// to adopt it.
func (x *Replica) onLogSelected() {
	c := x.viewChange
	for i, d := range c.selection.batchDigests {
		if batch := c.attachedBatches[d]; batch != nil {
			x.storeBatch(d, batch, c.selection.checkpoint.Seq+uint64(i)+1)
		}
	}
	if x.isPrimary() {
		auth := x.env.Auth()
		m := &NewView{View: x.view, Primary: x.env.Self(), Base: c.selection.checkpoint.Seq}
		for i, d := range c.selection.batchDigests {
			seq := m.Base + uint64(i) + 1
			m.Chosen = append(m.Chosen, Chosen{
				Seq: seq, Digest: d, Signature: auth.Sign(TagPrepare, prepareDigest(auth, x.view, seq, d)),
			})
		}
		c.newView = m
	}
	x.tryAdoptNewView()
}

// onNewView handles NEW-VIEW.
func (x *Replica) onNewView(m *NewView) {
	c := x.viewChange
	if !x.active() || x.isPrimary() || c == nil || x.phase != changingView || m.Primary != x.group.Primary ||
		c.newView != nil {
		return
	}
	c.newView = m
	x.catchUp.progressCount++
	x.tryAdoptNewView()
}

// matches reports whether a NEW-VIEW proposes exactly the selected log.
func (m *NewView) matches(s *selectedLog) bool {
	if m.Base != s.checkpoint.Seq || len(m.Chosen) != len(s.batchDigests) {
		return false
	}
	for i := range m.Chosen {
		if m.Chosen[i].Seq != m.Base+uint64(i)+1 || m.Chosen[i].Digest != s.batchDigests[i] {
			return false
		}
	}
	return true
}

// tryAdoptNewView checks NEW-VIEW against this replica's selection and adopts it. If the checkpoint's state or a batch
// is missing, it requests the missing data instead.
func (x *Replica) tryAdoptNewView() {
	c := x.viewChange
	if c == nil || c.selection == nil || c.newView == nil || x.phase != changingView || !x.active() {
		return
	}
	if !c.newView.matches(c.selection) {
		x.suspect("NEW-VIEW proposes something else", protocols.Nobody)
		return
	}
	if base := &c.selection.checkpoint; base.Seq > x.log.stable.Seq {
		if m := x.checkpoints.localAt(base.Seq); m == nil || m.digest != base.Digest || x.log.lastExecuted < base.Seq {
			x.fetchState(base)
			return
		}
		x.makeStable(base)
	}
	if len(x.missingBatches()) > 0 {
		x.fetchBatches()
		return
	}
	x.adoptNewView()
}

// missingBatches returns the digests of the selected batches that this replica lacks. During recovery from disk loss,
// it also returns the missing batches of the commit and prepare logs.
func (x *Replica) missingBatches() []protocols.Digest {
	var out []protocols.Digest
	if c := x.viewChange; c != nil && c.selection != nil && x.phase == changingView {
		for _, d := range c.selection.batchDigests {
			if !x.log.hasBatch(d) {
				out = append(out, d)
			}
		}
	}
	if x.diskLoss.recovering() {
		for _, s := range x.log.slots {
			if s.entry != nil && !x.log.hasBatch(s.entry.Digest) {
				out = append(out, s.entry.Digest)
			}
			if x.opt.detectFaults && s.proposed && s.view == x.log.prepareView && !x.log.hasBatch(s.digest) {
				out = append(out, s.digest)
			}
		}
	}
	return out
}

// adoptNewView logs and installs NEW-VIEW, and starts to commit its slots again.
func (x *Replica) adoptNewView() {
	c := x.viewChange
	rec := &AdoptedRecord{NewView: *c.newView, Stable: x.log.stable}
	for i := range c.newView.Chosen {
		rec.Batches = append(rec.Batches, Batch{Requests: x.log.requests(c.newView.Chosen[i].Digest)})
	}
	if x.opt.detectFaults {
		for _, m := range c.confirms {
			rec.Confirms = append(rec.Confirms, *m)
		}
		x.detection.setConfirms(x.view, rec.Confirms)
	}
	x.logRecord(rec)
	c.sentAt = x.env.Now()
	x.installNewView(c.newView)
	if x.isPrimary() {
		// NEW-VIEW is sent only after it is logged. The prepare log then has every signed entry, even after a crash.
		x.multicast(x.group.Followers, c.newView)
	}
	if !x.singleFollower() && !x.isPrimary() {
		for seq := x.log.stable.Seq + 1; seq <= x.log.initialLogEnd; seq++ {
			x.sendCommit(x.log.slotAt(seq))
		}
	}
	x.commitAndExecute()
	x.tryFinishViewChange()
	x.handleDeferred()
	x.catchUp.progressCount++
}

// installNewView makes NEW-VIEW the prepare log, and rolls back executed slots that differ from it. NEW-VIEW may start
// below the stable checkpoint, because a later checkpoint can become stable while batches are fetched.
func (x *Replica) installNewView(m *NewView) {
	chosen := m.Chosen
	for len(chosen) > 0 && chosen[0].Seq <= x.log.stable.Seq {
		chosen = chosen[1:]
	}
	end := x.log.stable.Seq + uint64(len(chosen))
	same := x.log.stable.Seq
	for ; same < min(end, x.log.lastExecuted); same++ {
		if s := x.log.slotAt(same + 1); s == nil || s.executedDigest != chosen[same-x.log.stable.Seq].Digest {
			break
		}
	}
	x.rollback(same)
	for i := range chosen {
		s := x.log.extendTo(chosen[i].Seq)
		s.votes = nil
		if b := x.log.batches[chosen[i].Digest]; b != nil {
			b.highestSlot = max(b.highestSlot, s.seq)
		}
		x.setProposal(s, m.View, chosen[i].Digest, chosen[i].Signature)
	}
	x.phase, x.log.prepareView, x.log.lastPrepared, x.log.lastCommitted, x.log.initialLogEnd = recommitting, m.View, end, x.log.stable.Seq, end
	clear(x.normal.inFlight)
	for i := range x.checkpoints.local {
		x.checkpoints.local[i].committed = false
	}
	dropped := slices.Clone(x.log.slots[end-x.log.stable.Seq:])
	clear(x.log.slots[end-x.log.stable.Seq:])
	x.log.slots = x.log.slots[:end-x.log.stable.Seq]
	for _, s := range dropped {
		// This slot was not committed. If the new primary has the batch, it queues the requests again.
		// Without their signatures it cannot propose them, and waits for the clients to retransmit.
		if b := x.log.batches[s.digest]; b != nil && s.proposed && x.isPrimary() &&
			slices.ContainsFunc(b.requests, hasSignature) {
			for i := range b.requests {
				x.normal.pending.Add(&b.requests[i], x.env.Now())
			}
		}
		x.log.releaseBatch(s.digest)
	}
}

// tryFinishViewChange resumes the normal case once all selected slots have been committed again.
func (x *Replica) tryFinishViewChange() {
	if x.phase != recommitting ||
		x.log.lastCommitted < x.log.initialLogEnd && !(x.exec.Ended() && x.log.lastCommitted == x.log.lastExecuted) {
		return
	}
	x.phase = running
	x.env.Emit(protocols.Event{Kind: protocols.EventNewView, View: x.view, Peer: x.group.Primary})
	x.resumeResentRequests()
	x.propose(false)
}
