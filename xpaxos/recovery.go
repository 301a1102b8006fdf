// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// walState tracks replay and compaction of the write-ahead log.
//
// Invariant: while replaying is set, the replica neither logs records nor sends protocol messages.
type walState struct {
	replaying                 bool
	executedCount             uint64 // the requests that this incarnation has executed, by wrapper.LogWeight
	executedCountAtCompaction uint64 // the value of executedCount at the last Summary
	bundleWeight              uint64 // the weight above 1 per request, since the last stable checkpoint
}

// logRecord appends a record to the durable log, unless logging is disabled or the log is being replayed.
func (x *Replica) logRecord(m protocols.WireMessage) {
	if x.opt.logEnabled && !x.wal.replaying {
		x.env.Log(m)
	}
}

// Start implements protocols.Node. A replica that restarts with its log replays it and resumes. A replica that lost its
// log must first recover from its peers; see diskLoss.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.order = env, newViewOrder(x.cfg)
	x.timing.progress.ClientMax = x.opt.maxClientTimeout
	x.budget = budget.New(env, x.cfg.N, x.opt.resendInterval)
	x.timing.roundTripMeter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: x.cfg.Replicas, F: x.cfg.F, Min: x.opt.requestTimeout / minTimeoutRoundTrips,
		Max: x.opt.maxTimeout - x.opt.requestTimeout,
	})
	x.checkpoints.monitor = divergence.NewMonitor(env, x.cfg.F)
	own := boot.For(env.Path()).Records
	x.notary = smr.NewNotary(env, x.cfg, x.epoch.hooks, own, x.finalityRule())
	x.exec = x.notary.Executor()
	x.group, x.phase = x.groups.At(0), running
	for i := range x.catchUp.lastSentAt {
		x.catchUp.lastSentAt[i] = distantPast
	}
	x.fetch.transfer = smr.NewTransfer(env, 2*x.opt.resendInterval, func() uint64 {
		if x.epoch.awaitsState() {
			return 0
		}
		return x.log.stable.Seq + 1
	})
	x.fetch.transfer.StoreLarge()
	x.fetch.transfer.DecodeFor(x.exec, x.onState)
	lostDisk := boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !x.opt.logEnabled
	if boot.Kind != protocols.Fresh {
		env.Emit(protocols.Event{Kind: protocols.EventTransfer})
	}
	if !slices.ContainsFunc(own, hasState) && !x.notary.Inherit() {
		return
	}
	x.log.stableRequestCount, x.wal.replaying = x.exec.Executed(), true
	for _, r := range own {
		err := x.replay(r.Message)
		if errors.Is(err, errMissingBatch) {
			lostDisk = true
			break
		}
		if err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
	}
	x.wal.replaying = false
	x.finishLegacyReplay()
	if lostDisk {
		x.startDiskRecovery()
	}
	if boot.Kind != protocols.Fresh {
		x.catchUp.statusMessagesDue = 3
	}
	if x.epoch.awaitsState() {
		x.fetchInitialState()
	}
	if x.diskLoss.recovering() {
		env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.view, Seq: x.log.stable.Seq, Note: protocols.NoteLost,
		})
		x.multicast(x.cfg.Replicas, x.status())
	}
	x.resumeAfterReplay()
	if boot.Kind != protocols.Fresh && x.phase == running {
		x.emitView()
	}
	x.armStatusTimer()
	x.notary.Flush()
}

// hasState reports whether replaying a log record replaces the initial application state. Only a Summary with a stable
// checkpoint does.
func hasState(r protocols.Record) bool {
	s, ok := r.Message.(*Summary)
	return ok && !s.Stable.Digest.IsZero()
}

// emitView reports this replica's current view to the observers.
func (x *Replica) emitView() {
	ev := protocols.Event{Kind: protocols.EventNewView, View: x.view, Peer: x.group.Primary, Note: x.roleNote()}
	if ev.Note != "" {
		ev.Kind = protocols.EventViewChange
	}
	x.env.Emit(ev)
}

// roleNote returns the Note of EventViewChange, which gives this replica's role in the current view.
func (x *Replica) roleNote() string {
	switch {
	case x.diskLoss.recovering():
		return protocols.NoteLearns
	case x.active():
		return ""
	}
	return protocols.NoteFollows
}

// resumeAfterReplay restarts the timers and the protocol step that the restart interrupted.
func (x *Replica) resumeAfterReplay() {
	c := x.viewChange
	if c == nil || !x.active() || x.phase != changingView {
		if x.phase == recommitting {
			x.startViewChangeTimer()
		}
		x.commitAndExecute()
		x.tryFinishViewChange()
		x.propose(false)
		return
	}
	x.env.SetTimer(2*x.opt.delta, timerNet, x.view)
	x.timing.netTimerStart = x.env.Now()
	if f := c.ownVCFinal; f != nil {
		x.setOwnVCFinal(f)
		return
	}
	if n := len(x.views.suspectChain); n > 0 { // the replica may have crashed before it broadcast the SUSPECT
		x.broadcastSuspects(x.views.suspectChain[n-1:])
	}
	x.onViewChange(c.ownViewChange)
}

// errMissingBatch reports that the log lacks a batch that a logged checkpoint depends on. Old releases did not log a
// batch that arrived after its entry. Such a log cannot be replayed, so the disk is treated as lost.
var errMissingBatch = errors.New("a batch is missing")

// replay applies one record of the durable log.
func (x *Replica) replay(m protocols.WireMessage) error {
	switch m := m.(type) {
	case *smr.StateRecord, *smr.StoredState:
		state, digest := smr.StateOf(m)
		defer state.Release()
		return x.restoreInitialState(state, digest)
	case *Summary:
		return x.replaySummary(m)
	case *Prepare:
		if m.View != x.view || m.Seq != x.log.lastPrepared+1 {
			return fmt.Errorf("PREPARE of view %d and slot %d after view %d and slot %d",
				m.View, m.Seq, x.view, x.log.lastPrepared)
		}
		x.prepare(m)
		if x.singleFollower() && !x.isPrimary() {
			x.commitAndExecute()
		} else if !x.isPrimary() {
			x.sendCommit(x.log.slotAt(m.Seq))
		}
	case *CommittedRecord:
		x.replayCommitted(m)
	case *ViewRecord:
		x.replayView(m)
	case *AdoptedRecord:
		if len(m.Snapshot) > 0 {
			if err := x.notary.Restore(smr.Attached(m.Snapshot, smr.Attachment{}), m.Stable.Digest); err != nil {
				return err
			}
			x.onStateRestored(&m.Stable)
		}
		for i := range m.Batches {
			x.storeBatch(m.NewView.Chosen[i].Digest, m.Batches[i].Requests, m.NewView.Chosen[i].Seq)
		}
		x.detection.setConfirms(m.NewView.View, m.Confirms)
		x.installNewView(&m.NewView)
		if c := x.viewChange; c != nil {
			c.newView = &m.NewView
		}
		if !x.singleFollower() && !x.isPrimary() {
			for seq := x.log.stable.Seq + 1; seq <= x.log.initialLogEnd; seq++ {
				x.sendCommit(x.log.slotAt(seq))
			}
		}
		x.commitAndExecute()
		x.tryFinishViewChange()
	case *LazyCheckpoint:
		// Replaying an earlier checkpoint may have made more of the logged entries executable.
		if !x.active() && x.log.lastExecuted < m.Proof.Seq {
			x.executePeerEntries()
		}
		if s := x.log.slotAt(x.log.lastExecuted + 1); s != nil && s.seq <= m.Proof.Seq && s.batchUnlogged {
			return errMissingBatch
		}
		k := x.checkpoints.localAt(m.Proof.Seq)
		if k == nil {
			return fmt.Errorf("the state at slot %d does not match its checkpoint", m.Proof.Seq)
		}
		if k.digest != m.Proof.Digest {
			return divergence.ReplayError(k.executedCount)
		}
		x.makeStable(&m.Proof)
	case *Chain: // releases up to 0.3 ignore this record
		x.views.suspectChainStart = m.Proof
	case *LostRecord:
		x.diskLoss.replay(m)
	}
	return nil
}

// replayCommitted restores a commit log entry.
func (x *Replica) replayCommitted(m *CommittedRecord) {
	e := &m.Entry
	if e.Seq <= x.log.stable.Seq {
		return
	}
	for i := range m.Batches {
		x.storeBatch(e.Digest, m.Batches[i].Requests, e.Seq)
	}
	s := x.log.extendTo(e.Seq)
	x.setEntry(s, e)
	if !x.active() && s.executed && s.executedDigest != e.Digest {
		x.rollback(e.Seq - 1)
	}
	if x.active() && s.proposed && s.view == e.View && s.digest == e.Digest {
		s.votes = make([]*Commit, len(x.group.Followers))
		for i := 1; i < len(e.Signers); i++ {
			s.votes[i-1] = &Commit{
				View: e.View, Seq: e.Seq, Digest: e.Digest, Replies: e.Replies, Follower: e.Signers[i],
				Signature: e.Signatures[i],
			}
		}
	}
	x.commitAndExecute()
}

// replayView restores the entry into a view, or the VC-FINAL or VC-CONFIRM that the replica sent in it.
func (x *Replica) replayView(m *ViewRecord) {
	switch {
	case len(m.Final)+len(m.Confirm) > 0:
		if c := x.viewChange; c != nil && x.active() {
			for i := range m.Final {
				c.ownVCFinal = &m.Final[i]
			}
			for i := range m.Confirm {
				c.ownConfirm = &m.Confirm[i]
			}
		}
		for i := range m.Origin {
			x.storeViewOrigin(&m.Origin[i])
		}
		return
	case m.Proof.Seq > 0:
		x.views.suspectChain, x.views.suspectChainStart = nil, m.Proof
	}
	x.views.suspectChain = append(x.views.suspectChain, m.Suspects...)
	x.view, x.group, x.phase, x.viewChange = m.View, x.groups.At(m.View), running, nil
	clear(x.checkpoints.votes)
	if len(m.Change) > 0 {
		own := m.Change[0]
		x.diskLoss.legacyLog = x.diskLoss.legacyLog || own.Forgot && x.diskLoss.recovering()
		x.viewChange = x.newViewChangeState(&own)
		if x.active() {
			x.phase = changingView
		}
	}
}

// compactIfDue compacts the durable log once it has grown enough and its snapshot has been written.
func (x *Replica) compactIfDue() {
	weight := wrapper.ProjectedWeight(x.wal.executedCount-x.wal.executedCountAtCompaction, x.wal.bundleWeight)
	x.wal.bundleWeight = 0
	if !x.opt.logEnabled || x.wal.replaying || !x.notary.SnapshotDue(weight, x.opt.snapshotEvery) {
		return
	}
	snapshot, err := x.notary.SnapshotForLog(x.log.stableRequestCount, x.log.stable.Digest)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.log.stable.Seq, Note: err.Error()})
	} else if snapshot != nil {
		x.writeSummary(snapshot)
		snapshot.Release()
	}
}

// writeSummary replaces the durable log with a Summary. snapshot is the state at the stable checkpoint.
func (x *Replica) writeSummary(snapshot *smr.State) {
	if !x.opt.logEnabled || x.wal.replaying {
		return
	}
	x.wal.executedCountAtCompaction = x.wal.executedCount
	stable := x.log.stable
	if stable.Seq == 0 {
		stable.Digest = x.epoch.initialStateDigest
	}
	s := &Summary{
		View: x.view, Stable: stable, Chain: slices.Clone(x.views.suspectChain), Pre: x.log.prepareView,
		Resumed: x.log.initialLogEnd, Origins: slices.Clone(x.detection.viewOrigins),
	}
	s.Snapshot, s.Attachment = snapshot.Attach()
	for _, l := range x.log.slots {
		if l.entry != nil {
			s.Log = append(s.Log, CommittedRecord{Entry: *l.entry, Batches: x.log.batchList(l.entry.Digest)})
		}
		if l.proposed && l.view == x.log.prepareView {
			s.Prepared = append(s.Prepared, Prepare{
				View: l.view, Seq: l.seq, Digest: l.digest, Signature: l.primarySig, Requests: x.log.requests(l.digest),
			})
		}
	}
	if c := x.viewChange; c != nil {
		s.Change = []ViewChange{*c.ownViewChange}
		if c.ownVCFinal != nil {
			s.Final = []VCFinal{*c.ownVCFinal}
		}
		if c.ownConfirm != nil {
			s.Confirm = []Confirm{*c.ownConfirm}
		}
		if c.newView != nil {
			s.NewView = []NewView{*c.newView}
		}
	}
	if x.diskLoss.recovering() || x.diskLoss.barredFrom(x.view) {
		s.Lost = []LostRecord{*x.diskLoss.record()}
	}
	x.env.Compact(s)
	if start := x.views.suspectChainStart; start.View > stable.View { // a Summary has no field for it
		x.env.Log(&Chain{Proof: start})
	}
	x.notary.Compacted(x.log.stableRequestCount)
}

// replaySummary restores the replica from a Summary.
func (x *Replica) replaySummary(s *Summary) error {
	snapshot := smr.Attached(s.Snapshot, s.Attachment)
	defer snapshot.Release()
	switch {
	case s.Stable.Seq > 0:
		if err := x.notary.Restore(snapshot, s.Stable.Digest); err != nil {
			return err
		}
		x.onStateRestored(&s.Stable)
	case !s.Stable.Digest.IsZero():
		if err := x.restoreInitialState(snapshot, s.Stable.Digest); err != nil {
			return err
		}
	}
	for i := range s.Lost {
		x.diskLoss.replay(&s.Lost[i])
	}
	x.replayView(&ViewRecord{View: s.View, Suspects: s.Chain, Change: s.Change})
	if len(s.Final) > 0 {
		x.replayView(&ViewRecord{View: s.View, Final: s.Final, Confirm: s.Confirm})
	}
	if c := x.viewChange; c != nil && len(s.NewView) > 0 {
		c.newView = &s.NewView[0]
	}
	x.log.prepareView, x.log.initialLogEnd, x.detection.viewOrigins = s.Pre, s.Resumed, s.Origins
	begun := x.active() && x.log.prepareView == x.view
	if begun {
		x.phase = recommitting
	}
	x.log.lastPrepared, x.log.lastCommitted = x.log.stable.Seq, x.log.stable.Seq
	for i := range s.Prepared {
		p := &s.Prepared[i]
		x.storeBatch(p.Digest, p.Requests, p.Seq)
		x.setProposal(x.log.extendTo(p.Seq), p.View, p.Digest, p.Signature)
		if !begun {
			continue
		}
		x.log.lastPrepared = p.Seq
		if !x.singleFollower() && !x.isPrimary() {
			x.sendCommit(x.log.slotAt(p.Seq))
		}
	}
	for i := range s.Log {
		x.replayCommitted(&s.Log[i])
	}
	x.commitAndExecute()
	x.tryFinishViewChange()
	return nil
}
