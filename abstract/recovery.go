// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Start implements protocols.Node. A replica that restarts with its log resumes where it stopped. A replica that lost
// its log has no record of its earlier replies; see barrier.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.budget = env, budget.New(env, x.cfg.N, x.opt.resend)
	own := boot.For(env.Path()).Records
	x.notary = smr.NewNotary(env, x.cfg, x.changes, own, x.speculation())
	x.exec = x.notary.Executor()
	if (len(own) == 0 || own[0].Message.Tag() != TagSummary) && !x.notary.Inherit() {
		return
	}
	x.genesis()
	x.transfer = smr.NewTransfer(env, 2*x.opt.resend, func() uint64 {
		if x.adoption == nil {
			return 0
		}
		return x.adoption.ih.Last().Position
	})
	x.transfer.StoreLarge()
	lost := boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !x.opt.log
	x.replaying = true
	for _, r := range own {
		if err := x.replay(r.Message); err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
	}
	x.replaying = false
	if x.number > 0 && !x.stopped && x.kindOf(x.number).Final {
		x.notary.Final(x.exec.Executed())
	}
	if x.exec.Ended() {
		x.end()
	}
	if lost { // before anything else is logged: a log with anything in it is no lost one
		x.barrier.up = true
		x.log(&LostRecord{})
	}
	if x.barrier.up {
		x.number, x.barrier.answers = 0, make(map[protocols.NodeID]uint64)
		if len(own) == len(boot.Records) {
			boot.Kind = protocols.Wiped // to the inner protocol, which has noted nothing yet
		}
	}
	if x.barrier.up || x.barrier.barred > 0 {
		env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: NoteLost})
	}
	for _, s := range x.slots { // an inner protocol may have something ordered at once
		s.Start(env, boot)
	}
	x.startRejoin()
	if x.blank() {
		x.transfer.Fetch(0, x.changes.Missing.State, x.changes.Missing.Holders)
	}
	switch {
	case x.barrier.up:
		x.askAround()
	case x.blank():
	case x.number == 0 && x.barrier.barred == 0: // no record is no promise
		x.first()
	case x.number > 0 && !x.stopped:
		x.announce()
		x.slot().Begin(true)
	case x.number > 0:
		// The next instance begins only with a client's request, and the host must report the replica ready before.
		env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.number, Note: noteRestartsStopped,
			Numbers: protocols.InstanceBegun{Instance: x.number, Out: x.bars(x.number)},
		})
	}
	if boot.Kind != protocols.Fresh && !x.barrier.up {
		env.Multicast(x.cfg.Replicas, &Where{Instance: x.number}) // the others may have gone on
	}
	if x.stopped {
		x.scheduleHandover(0)
	}
	x.notary.Flush()
}

// replay repeats what a record of the own log says.
func (x *Replica) replay(m protocols.WireMessage) error {
	switch m := m.(type) {
	case *smr.StateRecord, *smr.StoredState:
		return x.goesOn(smr.StateOf(m))
	case *Summary:
		return x.resume(m)
	case *InitRecord:
		if m.Instance == 1 && len(m.Init) == 0 {
			x.number = 1
			return nil
		}
		ih, err := x.proofs.follow(x.env.Auth(), m.Init, x.cfg.F) // it was verified before it was logged
		if err != nil {
			return err
		}
		if len(m.Snapshot) > 0 {
			if err := x.restore(&ih, smr.Attached(m.Snapshot, smr.Attachment{})); err != nil {
				return err
			}
		}
		if shared, ok := x.lh.common(x.env.Auth(), &ih); !ok || shared < x.lh.last().Position || shared+uint64(len(m.Bodies)) < ih.Len() {
			return fmt.Errorf("instance %d begins with a history that does not follow from the log", m.Instance)
		}
		x.take(&ih, m.Bodies, ih.Len())
		x.number, x.proof, x.streak = max(m.Instance, 1), m.Init, x.streakAfter(m.Init)
		x.stopped = x.awaitsBackup()
		x.begun, x.initDigest, x.initIndex, x.place.fresh = x.lh.len(), x.History(), x.exec.Executed(), 0
		x.follows()
		x.place.ordered, x.wentOn = m.Ordered, false
		clear(x.answers)
	case *RestoredRecord:
		if err := m.History.check(); err != nil {
			return err
		}
		snapshot := smr.Attached(m.Snapshot, m.Attachment)
		defer snapshot.Release()
		return x.restore(&m.History, snapshot)
	case *ExecutedRecord:
		x.place.ordered = m.Ordered
		requests := make([]*protocols.Request, len(m.Requests))
		for i := range m.Requests {
			requests[i] = &m.Requests[i]
		}
		if x.kindOf(x.number).Final {
			x.place.fresh += uint64(len(requests))
		}
		x.execute(requests, nil)
	case *StoppedRecord:
		if m.Instance != x.number {
			x.number, x.proof = m.Instance, m.Init
		}
		x.streak = m.Streak
		x.leave(m)
	case *StableRecord:
		x.settle(m.Position, false)
	case *LostRecord:
		x.barrier = barrier{up: m.Barred == 0, barred: m.Barred}
		if m.Barred == notBarred {
			x.barrier = barrier{}
		}
	}
	return nil
}

// save replaces the log by a summary when it has grown.
func (x *Replica) save() {
	if x.executed-x.saved >= x.opt.saveEvery {
		x.summarize()
	}
}

func (x *Replica) summarize() {
	if !x.opt.log || x.replaying || x.exec.Ended() {
		return
	}
	x.flushOrdered()
	base := x.lh.last()
	snapshot, err := x.exec.SnapshotTo(x.env, base.index)
	if err != nil {
		x.refuse(protocols.Nobody, err)
		return
	}
	s := &Summary{
		Instance: x.number, Init: x.proof, Stopped: x.stopped, Streak: x.streak, History: x.lh.history(0),
		Begun: x.begun, Ordered: x.place.ordered, Fresh: x.place.fresh, Barred: x.barrier.barred,
	}
	s.Snapshot, s.Attachment = snapshot.Attach()
	for i := base.Position - x.lh.start(); i < uint64(len(x.lh.items)); i++ {
		s.Bodies = append(s.Bodies, *x.lh.items[i].request)
	}
	for _, b := range x.pipeline.batches { // the summary replaces their records, too
		s.Bodies = append(s.Bodies, b.requests...)
	}
	for i := range x.former {
		s.Former = append(s.Former, x.former[i].StoppedInstance)
	}
	x.env.Compact(s)
	x.notary.Compacted(base.index)
	snapshot.Release()
	x.saved = x.executed
}

// resume goes on from a summary.
func (x *Replica) resume(s *Summary) error {
	if err := s.History.check(); err != nil {
		return err
	}
	snapshot := smr.Attached(s.Snapshot, s.Attachment)
	defer snapshot.Release()
	if err := x.restore(&s.History, snapshot); err != nil {
		return err
	}
	x.number, x.proof, x.stopped, x.streak = s.Instance, s.Init, s.Stopped, s.Streak
	x.place, x.barrier.barred = place{s.Ordered, s.Fresh}, s.Barred
	for i := range s.Bodies {
		x.append(&s.Bodies[i], x.kindOf(x.number).Final && x.lh.len() >= s.Begun)
		x.markHere()
	}
	x.former = x.former[:0]
	for i := range s.Former {
		x.former = append(x.former, former{StoppedInstance: s.Former[i], told: x.pause(), crowd: x.gather(&s.Former[i].History)})
	}
	x.begun, x.begunAt = s.Begun, x.env.Now()
	if s.Begun >= x.lh.start() {
		x.initDigest, x.initIndex = x.lh.at(s.Begun)
		x.follows()
	}
	for i := range x.lh.items {
		it, position := &x.lh.items[i], x.lh.start()+uint64(i)+1
		if position > s.Begun {
			x.answers[it.Client] = answer{it.Timestamp, position, it.history}
		}
	}
	return nil
}

// barrier keeps a replica that lost its disk out of every instance that it may have taken
// part in: its forgotten answers may be part of a commit there. 2f+1 others say where they
// are, with proof. If this replica had begun instance i, f+1 correct replicas signed ABORTs
// of i-1, one of whom is among those; so it may have begun the one after the latest that it
// is told of, and none later. Until tryRejoin succeeds it counts among the f faulty. Backup
// is excepted: what a replica says there follows from the total order alone.
type barrier struct {
	up      bool   // nothing is known yet
	barred  uint64 // the last instance that this replica stays out of
	answers map[protocols.NodeID]uint64
}

// bars reports whether this replica has to stay out of an instance.
func (x *Replica) bars(instance uint64) bool {
	return x.barrier.up || instance == 0 || instance <= x.barrier.barred && !x.kindOf(instance).Final
}

func (x *Replica) askAround() {
	if x.barrier.up {
		x.env.Multicast(x.cfg.Replicas, &Where{})
		x.env.SetTimer(x.opt.resend, timerBarrier, 0)
	}
}

// onAnswer handles HERE behind the barrier.
func (x *Replica) onAnswer(from protocols.NodeID, m *Here) {
	if m.Instance > 1 {
		if _, err := x.proofs.check(x.env.Auth(), x.env.Path(), m.Init, x.cfg.N, x.cfg.F); err != nil {
			x.refuse(from, err)
			return
		}
	}
	x.barrier.answers[from] = m.Instance
	// 2f+1 with n = 3f+1; with more replicas it takes more to meet one of the f others that
	// signed beside this one.
	if len(x.barrier.answers) < x.cfg.N-x.cfg.F {
		return
	}
	latest := uint64(0)
	for i := range x.cfg.Replicas {
		latest = max(latest, x.barrier.answers[protocols.NodeID(i)])
	}
	x.barrier = barrier{barred: latest + 1}
	x.log(&LostRecord{Barred: x.barrier.barred})
	if x.adaptive() && x.number == 0 && latest == 1 {
		x.Lose(1) // if that is a Backup, no command in the order starts it
	}
	x.release()
}
