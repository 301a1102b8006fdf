// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Start implements protocols.Node. A replica that restarts with its log goes on where it was.
// One that lost it may have promised anything: see lost.
func (x *Replica) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.points = env, protocols.PointsOf(env)
	x.budget = budget.New(env, x.cfg.N, x.opt.resend)
	x.meter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: x.cfg.Replicas, F: x.cfg.F, Min: x.opt.request / timeoutTrips, Max: x.opt.most - x.opt.request,
	})
	own := boot.For(env.Path()).Records
	x.notary = smr.NewNotary(env, x.cfg, x.changes, own, x.speculation())
	x.exec = x.notary.Executor()
	x.group, x.phase = x.groups.At(0), running
	for i := range x.answered {
		x.answered[i] = longAgo
	}
	x.transfer = smr.NewTransfer(env, 2*x.opt.resend, func() uint64 {
		if x.awaits() {
			return 0
		}
		return x.base.Seq + 1
	})
	x.transfer.StoreLarge()
	gone := boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !x.opt.log
	if boot.Kind != protocols.Fresh {
		env.Emit(protocols.Event{Kind: protocols.EventTransfer})
	}
	if !slices.ContainsFunc(own, hasState) && !x.notary.Inherit() {
		return
	}
	x.baseIndex, x.replaying = x.exec.Executed(), true
	for _, r := range own {
		err := x.replay(r.Message)
		if errors.Is(err, errGap) {
			gone = true
			break
		}
		if err != nil {
			env.Emit(protocols.Event{Kind: protocols.EventUnfit, Note: err.Error()})
			return
		}
	}
	x.replaying = false
	x.replayed()
	if gone {
		x.lose()
	}
	if boot.Kind != protocols.Fresh {
		x.statusLeft = 3
	}
	if x.awaits() {
		x.fetchFirst()
	}
	if x.lost.partly() {
		env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.view, Seq: x.base.Seq, Note: protocols.NoteLost})
		x.multicast(x.cfg.Replicas, x.status())
	}
	x.goOn()
	if boot.Kind != protocols.Fresh && x.phase == running {
		x.tellView()
	}
	x.wake()
	x.notary.Flush()
}

// hasState reports whether a record replaces the initial state. A summary before the first checkpoint does not.
func hasState(r protocols.Record) bool {
	s, ok := r.Message.(*Summary)
	return ok && !s.Stable.Digest.IsZero()
}

// tellView tells observers in which view this replica is.
func (x *Replica) tellView() {
	ev := protocols.Event{Kind: protocols.EventNewView, View: x.view, Peer: x.group.Primary, Note: x.role()}
	if ev.Note != "" {
		ev.Kind = protocols.EventViewChange
	}
	x.env.Emit(ev)
}

// role is the note of EventViewChange for the present view.
func (x *Replica) role() string {
	switch {
	case x.lost.partly():
		return protocols.NoteLearns
	case x.active():
		return ""
	}
	return protocols.NoteFollows
}

// goOn takes up again what the earlier life was about to do.
func (x *Replica) goOn() {
	c := x.change
	if c == nil || !x.active() || x.phase != changing {
		if x.phase == resuming {
			x.watchChange()
		}
		x.proceed()
		x.resumedAll()
		x.propose(false)
		return
	}
	x.env.SetTimer(2*x.opt.delta, timerNet, x.view)
	x.enteredAt = x.env.Now()
	if f := c.final; f != nil {
		x.sentFinal(f)
		return
	}
	if n := len(x.chain); n > 0 { // it may have ended before it could tell
		x.spread(x.chain[n-1:])
	}
	x.onViewChange(c.own)
}

// errGap is a log without a batch that a checkpoint in it rests on. Early versions did not log one that
// came after its entry. What the replica executed cannot be repeated then: the disk counts as lost.
var errGap = errors.New("a batch is missing")

// replay repeats what a record of the own log says.
func (x *Replica) replay(m protocols.WireMessage) error {
	switch m := m.(type) {
	case *smr.StateRecord, *smr.StoredState:
		return x.begins(smr.StateOf(m))
	case *Summary:
		return x.restart(m)
	case *Prepare:
		if m.View != x.view || m.Seq != x.prepared+1 {
			return fmt.Errorf("PREPARE of view %d and slot %d after view %d and slot %d", m.View, m.Seq, x.view, x.prepared)
		}
		x.prepare(m)
		if x.fast() && !x.leads() {
			x.proceed()
		} else if !x.leads() {
			x.vote(x.at(m.Seq))
		}
	case *CommittedRecord:
		x.relearn(m)
	case *ViewRecord:
		x.reenter(m)
	case *AdoptedRecord:
		if len(m.Snapshot) > 0 {
			if err := x.notary.Restore(smr.Attached(m.Snapshot, smr.Attachment{}), m.Stable.Digest); err != nil {
				return err
			}
			x.restored(&m.Stable)
		}
		for i := range m.Batches {
			x.keep(m.NewView.Chosen[i].Digest, m.Batches[i].Requests, m.NewView.Chosen[i].Seq)
		}
		x.began(m.NewView.View, m.Confirms)
		x.install(&m.NewView)
		if c := x.change; c != nil {
			c.newView = &m.NewView
		}
		if !x.fast() && !x.leads() {
			for seq := x.base.Seq + 1; seq <= x.resumed; seq++ {
				x.vote(x.at(seq))
			}
		}
		x.proceed()
		x.resumedAll()
	case *LazyCheckpoint:
		if !x.active() && x.executed < m.Proof.Seq { // an earlier checkpoint may have confirmed what entries waited for
			x.learn()
		}
		if s := x.at(x.executed + 1); s != nil && s.seq <= m.Proof.Seq && s.bare {
			return errGap
		}
		k := x.markAt(m.Proof.Seq)
		if k == nil || k.digest != m.Proof.Digest {
			return fmt.Errorf("the state at slot %d does not match its checkpoint", m.Proof.Seq)
		}
		x.stable(&m.Proof)
	case *LostRecord:
		x.lost.replay(m)
	}
	return nil
}

// relearn puts an entry of the own commit log back.
func (x *Replica) relearn(m *CommittedRecord) {
	e := &m.Entry
	if e.Seq <= x.base.Seq {
		return
	}
	for i := range m.Batches {
		x.keep(e.Digest, m.Batches[i].Requests, e.Seq)
	}
	s := x.open(e.Seq)
	x.enter(s, e)
	if !x.active() && s.ran && s.did != e.Digest {
		x.rollback(e.Seq - 1)
	}
	if x.active() && s.proposed && s.view == e.View && s.digest == e.Digest {
		s.votes = make([]*Commit, len(x.group.Followers))
		for i := 1; i < len(e.Signers); i++ {
			s.votes[i-1] = &Commit{View: e.View, Seq: e.Seq, Digest: e.Digest, Replies: e.Replies, Follower: e.Signers[i], Signature: e.Signatures[i]}
		}
	}
	x.proceed()
}

// reenter goes to a view that the earlier life had entered.
func (x *Replica) reenter(m *ViewRecord) {
	switch {
	case len(m.Final)+len(m.Confirm) > 0:
		if c := x.change; c != nil && x.active() {
			for i := range m.Final {
				c.final = &m.Final[i]
			}
			for i := range m.Confirm {
				c.said = &m.Confirm[i]
			}
		}
		for i := range m.Origin {
			x.remember(&m.Origin[i])
		}
		return
	case m.Proof.Seq > 0:
		x.chain, x.start = nil, m.Proof
	}
	x.chain = append(x.chain, m.Suspects...)
	x.view, x.group, x.phase, x.change = m.View, x.groups.At(m.View), running, nil
	clear(x.tallies)
	if len(m.Change) > 0 {
		own := m.Change[0]
		x.lost.early = x.lost.early || own.Forgot
		x.change = x.newChange(&own)
		if x.active() {
			x.phase = changing
		}
	}
}

// save replaces the log by a summary when it has grown. The state at the base is in it.
func (x *Replica) save() {
	if !x.opt.log || x.replaying || x.work-x.saved < x.opt.saveEvery {
		return
	}
	snapshot, err := x.exec.SnapshotTo(x.env, x.baseIndex)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.base.Seq, Note: err.Error()})
		return
	}
	x.summarize(snapshot)
	snapshot.Release()
}

// summarize writes down everything that counts, with the state at the base.
func (x *Replica) summarize(snapshot *smr.State) {
	if !x.opt.log || x.replaying {
		return
	}
	x.saved = x.work
	stable := x.base
	if stable.Seq == 0 {
		stable.Digest = x.first
	}
	s := &Summary{View: x.view, Stable: stable, Chain: slices.Clone(x.chain), Pre: x.pre, Resumed: x.resumed, Origins: slices.Clone(x.origins)}
	s.Snapshot, s.Attachment = snapshot.Attach()
	for _, l := range x.log {
		if l.entry != nil {
			s.Log = append(s.Log, CommittedRecord{Entry: *l.entry, Batches: x.batches(l.entry.Digest)})
		}
		if l.proposed && l.view == x.pre {
			s.Prepared = append(s.Prepared, Prepare{View: l.view, Seq: l.seq, Digest: l.digest, Signature: l.proposal, Requests: x.requests(l.digest)})
		}
	}
	if c := x.change; c != nil {
		s.Change = []ViewChange{*c.own}
		if c.final != nil {
			s.Final = []VCFinal{*c.final}
		}
		if c.said != nil {
			s.Confirm = []Confirm{*c.said}
		}
		if c.newView != nil {
			s.NewView = []NewView{*c.newView}
		}
	}
	if x.lost.partly() || x.lost.bars(x.view) {
		s.Lost = []LostRecord{*x.lost.record()}
	}
	x.env.Compact(s)
	x.notary.Compacted(x.baseIndex)
}

// restart goes on from a summary.
func (x *Replica) restart(s *Summary) error {
	snapshot := smr.Attached(s.Snapshot, s.Attachment)
	defer snapshot.Release()
	switch {
	case s.Stable.Seq > 0:
		if err := x.notary.Restore(snapshot, s.Stable.Digest); err != nil {
			return err
		}
		x.restored(&s.Stable)
	case !s.Stable.Digest.IsZero():
		if err := x.begins(snapshot, s.Stable.Digest); err != nil {
			return err
		}
	}
	for i := range s.Lost {
		x.lost.replay(&s.Lost[i])
	}
	x.reenter(&ViewRecord{View: s.View, Suspects: s.Chain, Change: s.Change})
	if len(s.Final) > 0 {
		x.reenter(&ViewRecord{View: s.View, Final: s.Final, Confirm: s.Confirm})
	}
	if c := x.change; c != nil && len(s.NewView) > 0 {
		c.newView = &s.NewView[0]
	}
	x.pre, x.resumed, x.origins = s.Pre, s.Resumed, s.Origins
	begun := x.active() && x.pre == x.view
	if begun {
		x.phase = resuming
	}
	x.prepared, x.committed = x.base.Seq, x.base.Seq
	for i := range s.Prepared {
		p := &s.Prepared[i]
		x.keep(p.Digest, p.Requests, p.Seq)
		x.place(x.open(p.Seq), p.View, p.Digest, p.Signature)
		if !begun {
			continue
		}
		x.prepared = p.Seq
		if !x.fast() && !x.leads() {
			x.vote(x.at(p.Seq))
		}
	}
	for i := range s.Log {
		x.relearn(&s.Log[i])
	}
	x.proceed()
	x.resumedAll()
	return nil
}
