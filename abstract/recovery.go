// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// walState controls the replay and compaction of the write-ahead log.
//
// Invariant: while replaying is set, the replica neither appends its records to the log nor compacts it.
type walState struct {
	replaying                 bool
	executedCount             uint64 // requests executed since the process started; for bundles, see countBundles
	lastBundleWeight          uint64 // the last amount that countBundles added
	executedCountAtCompaction uint64 // value of executedCount at the last compaction
	mismatch                  error  // set once the replay has contradicted the journal; the log is then not compacted

	// fetchedState is the stored state of the last RestoredRecord, until the log is compacted. It may be nil.
	fetchedState  *smr.State
	fetchedDigest protocols.Digest
}

func (w *walState) keepFetchedState(s *smr.State, digest protocols.Digest) {
	w.fetchedState.Release()
	w.fetchedState, w.fetchedDigest = s, digest
}

// Start implements protocols.Node. A replica that restarts with its log resumes where it stopped. A replica that lost
// its log abstains from the instances in which it may have replied (see decision 11 in doc.go).
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.budget = env, budget.New(env, x.cfg.N, x.opt.resendInterval)
	x.load.progress.ClientMax = x.opt.maxClientTimeout
	x.comparison = stateComparison{divergence.NewMonitor(env, x.cfg.F), make([][]announcement, x.cfg.N)}
	own := boot.For(env.Path()).Records
	x.notary = smr.NewNotary(env, x.cfg, x.epoch.hooks, own, x.finalityRule())
	x.exec = x.notary.Executor()
	if (len(own) == 0 || own[0].Message.Tag() != TagSummary) && !x.notary.Inherit() {
		return
	}
	x.resetHistory()
	x.transfer = smr.NewTransfer(env, 2*x.opt.resendInterval, func() uint64 {
		if x.catchUp.adoption == nil {
			return 0
		}
		return x.catchUp.adoption.history.Last().Position
	})
	x.transfer.StoreLarge()
	x.transfer.DecodeFor(x.exec, x.onState)
	lost := boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !x.opt.logEnabled
	x.limitOrderLog()
	x.wal.replaying = true
	for _, r := range own {
		if err := x.replay(r.Message); err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
		if x.wal.mismatch != nil {
			return
		}
	}
	x.wal.replaying = false
	if x.current.number > 0 && !x.current.stopped && x.inBackup() {
		x.notary.Final(x.exec.Executed())
	}
	if x.exec.Ended() {
		x.endEpoch()
	}
	if lost {
		// Log the disk loss before any other record. Otherwise the log would look intact after another crash.
		x.barrier.polling = true
		x.log(&LostRecord{})
	}
	if x.barrier.polling {
		x.current.number, x.barrier.peerInstances = 0, make(map[protocols.NodeID]uint64)
		if len(own) == len(boot.Records) {
			boot.Kind = protocols.Wiped // the inner protocol has not logged the disk loss yet
		}
	}
	if x.barrier.polling || x.barrier.barredThrough > 0 {
		env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: NoteLost})
	}
	for _, s := range x.instances {
		// Instances start only after the replay, because the inner protocol may deliver requests immediately.
		s.Start(env, boot)
	}
	x.startRejoin()
	if x.epoch.awaitsInitialState() {
		x.transfer.Fetch(0, x.epoch.hooks.Missing.State, x.epoch.hooks.Missing.Holders)
	}
	switch {
	case x.barrier.polling:
		x.pollPeerInstances()
	case x.epoch.awaitsInitialState():
	case x.current.number == 0 && x.barrier.barredThrough == 0: // nothing was logged, so the replica has never replied
		x.startFirstInstance()
	case x.current.number > 0 && !x.current.stopped:
		x.emitStarted()
		x.instance().Begin(true)
	case x.current.number > 0:
		// Report the stopped instance, so that the host marks the replica as ready. The next instance may not start
		// until a client sends a request.
		env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.current.number, Note: restartedWhileStoppedNote,
			Numbers: protocols.InstanceBegun{Instance: x.current.number, Out: x.isBarredFrom(x.current.number)},
		})
	}
	if boot.Kind != protocols.Fresh && !x.barrier.polling {
		env.Multicast(x.cfg.Replicas, &Where{Instance: x.current.number}) // the peers may be in a later instance
	}
	if x.current.stopped {
		x.scheduleHandover(0)
	}
	x.notary.Flush()
}

// replay applies one record of the replica's log.
func (x *Replica) replay(m protocols.WireMessage) error {
	switch m := m.(type) {
	case *smr.StateRecord, *smr.StoredState:
		state, digest := smr.StateOf(m)
		defer state.Release()
		return x.restoreEpochState(state, digest)
	case *Summary:
		return x.replaySummary(m)
	case *InitRecord:
		if m.Instance == 1 && len(m.Init) == 0 {
			x.current.number = 1
			return nil
		}
		// The proof was verified before it was logged.
		ih, err := x.proofRules.extractVerified(x.env.Auth(), m.Init, x.cfg.F)
		if err != nil {
			return err
		}
		if len(m.Snapshot) > 0 {
			if err := x.restoreSnapshot(&ih, smr.Attached(m.Snapshot, smr.Attachment{})); err != nil {
				return err
			}
		}
		if shared, ok := x.history.commonPrefix(x.env.Auth(), &ih); !ok || shared < x.Stable() ||
			shared+uint64(len(m.Bodies)) < ih.Len() {
			return fmt.Errorf("instance %d begins with a history that does not follow from the log", m.Instance)
		}
		x.installHistory(&ih, m.Bodies, ih.Len())
		x.current.number, x.current.proof, x.current.backupStreak = max(m.Instance, 1), m.Init,
			x.backupStreakFromProof(m.Init)
		x.current.stopped = x.awaitsBackupStart()
		x.current.setInitHistory(x.history.len(), x.History(), x.exec.Executed())
		x.recordPrecedingBackup()
		x.backup.cursor = orderCursor{position: m.Ordered}
	case *RestoredRecord:
		if err := m.History.check(); err != nil {
			return err
		}
		snapshot := smr.Attached(m.Snapshot, m.Attachment)
		defer snapshot.Release()
		return x.restoreSnapshot(&m.History, snapshot)
	case *ExecutedRecord:
		x.backup.cursor.position = m.Ordered
		requests := make([]*protocols.Request, len(m.Requests))
		for i := range m.Requests {
			requests[i] = &m.Requests[i]
			if x.inBackup() {
				x.backup.cursor.freshRequests += x.quotaWeight(requests[i].Op)
			}
		}
		x.execute(x.itemsOf(requests, false), nil)
	case *StoppedRecord:
		stopped := *m
		if m.Instance != x.current.number {
			x.current.number, x.current.proof = m.Instance, m.Init
		} else if !x.current.stopped {
			stopped.History = x.withReplayedStates(m.History)
		}
		x.current.backupStreak = m.Streak
		x.recordStop(&stopped)
	case *StableRecord:
		x.markStable(m.Position, false)
	case *LostRecord:
		x.barrier = diskLossBarrier{polling: m.Barred == 0, barredThrough: m.Barred}
		if m.Barred == notBarred {
			x.barrier = diskLossBarrier{}
		}
	}
	return nil
}

// compactLogIfDue compacts the log once it has grown enough and its snapshot has been written.
func (x *Replica) compactLogIfDue() {
	weight := wrapper.ProjectedWeight(x.wal.executedCount-x.wal.executedCountAtCompaction, x.wal.lastBundleWeight)
	if x.notary.SnapshotDue(weight, x.compactionThreshold()) {
		x.writeSummary(x.notary.SnapshotForLog)
	}
}

// compactLog compacts the log now, even if that blocks the lane. It needs no new snapshot directly after a transfer.
func (x *Replica) compactLog() {
	x.writeSummary(func(index uint64, digest protocols.Digest) (*smr.State, error) {
		if s := x.wal.fetchedState; s != nil && x.wal.fetchedDigest == digest {
			x.wal.fetchedState = nil
			return s, nil
		}
		return x.exec.SnapshotTo(x.env, index)
	})
}

// writeSummary replaces the log with a Summary, if takeSnapshot returns the state of the last stable checkpoint.
func (x *Replica) writeSummary(takeSnapshot func(index uint64, digest protocols.Digest) (*smr.State, error)) {
	if !x.opt.logEnabled || x.wal.replaying || x.wal.mismatch != nil || x.exec.Ended() {
		return
	}
	x.flushOrdered()
	base := x.history.lastStable()
	snapshot, err := takeSnapshot(base.executedCount, base.State)
	if err != nil {
		x.reportSuspect(protocols.Nobody, err)
	}
	if snapshot == nil {
		return
	}
	s := &Summary{
		Instance: x.current.number, Init: x.current.proof, Stopped: x.current.stopped, Streak: x.current.backupStreak,
		History: x.history.export(0),
		Begun:   x.current.initLength, Ordered: x.backup.cursor.position, Fresh: x.backup.cursor.freshRequests,
		Barred: x.barrier.barredThrough,
	}
	s.Snapshot, s.Attachment = snapshot.Attach()
	for i := base.Position - x.history.start(); i < uint64(len(x.history.items)); i++ {
		s.Bodies = append(s.Bodies, *x.history.items[i].request)
	}
	for _, b := range x.pipeline.batches { // the summary also replaces the records of unexecuted batches
		s.Bodies = append(s.Bodies, b.requests...)
		for i := 0; x.opt.recordsBatches && i < len(b.items); i++ {
			s.History.Entries = append(s.History.Entries, b.items[i].Entry)
		}
	}
	for i := range x.stoppedInstances {
		s.Former = append(s.Former, x.stoppedInstances[i].StoppedInstance)
	}
	x.env.Compact(s)
	x.wal.keepFetchedState(nil, protocols.Digest{})
	x.notary.Compacted(base.executedCount)
	snapshot.Release()
	x.wal.executedCountAtCompaction = x.wal.executedCount
}

// replaySummary restores the replica from a Summary record.
func (x *Replica) replaySummary(s *Summary) error {
	if err := s.History.check(); err != nil {
		return err
	}
	snapshot := smr.Attached(s.Snapshot, s.Attachment)
	defer snapshot.Release()
	if err := x.restoreSnapshot(&s.History, snapshot); err != nil {
		return err
	}
	x.current.number, x.current.proof, x.current.stopped, x.current.backupStreak = s.Instance, s.Init, s.Stopped, s.Streak
	x.backup.cursor, x.barrier.barredThrough = orderCursor{s.Ordered, s.Fresh}, s.Barred
	for i := range s.Bodies {
		x.executeRecorded(&s.History, &s.Bodies[i], x.inBackup() && x.history.len() >= s.Begun)
		x.takeCheckpointIfDue()
	}
	x.stoppedInstances = x.stoppedInstances[:0]
	for i := range s.Former {
		x.stoppedInstances = append(x.stoppedInstances, retainedInstance{
			StoppedInstance: s.Former[i], peerResendThrottle: x.newResendThrottle(),
			clientThrottle: x.newAbortThrottle(&s.Former[i].History),
		})
	}
	x.current.initLength, x.current.startedAt = s.Begun, x.env.Now()
	if s.Begun >= x.history.start() {
		x.current.initDigest, x.current.initExecutedCount = x.history.digestAndCountAt(s.Begun)
		x.recordPrecedingBackup()
	}
	for i := range x.history.items {
		it, position := &x.history.items[i], x.history.start()+uint64(i)+1
		if position > s.Begun {
			x.current.lastExecuted[it.client()] = replyPosition{it.Timestamp, position, it.historyDigest}
		}
	}
	return nil
}
