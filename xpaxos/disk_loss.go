// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// diskLoss is the recovery state of a replica that lost its disk, which the XFT model counts as a non-crash fault.
// Earlier incarnations may have signed anything in the views that they entered, and clients may have accepted results
// that depend on the lost commit log. The replica therefore requests the logs of all others, which answer with RECALL.
// It acts in no synchronous group until n-t intact replicas have answered from its current view.
//
// Invariant: the replica never contradicts an earlier incarnation. A correct replica ends a view only after n-t
// replicas have entered it (see suspectIfBarred and quorumEnteredView), and one of those is among any n-t that answer.
// So if v is the highest reported view, no earlier incarnation got beyond v+1, or beyond v if all active replicas of v
// answer that they are still in v. Up to that view, the replica is barred: it casts no vote, and ends the views in
// which it would be active. Here v+1 stands for the successor of v in viewOrder.
//
// The bar cannot cover views that Byzantine active replicas ended for the earlier incarnation alone, just before the
// loss. That incarnation cast no vote in them, because a view starts only after n-t replicas have entered it. It may
// have signed a VIEW-CHANGE, which can get the replica accused, but cannot hide a commit (see dropsCommitOf).
//
// Invariant: once recovered, the replica reports its log in every view change. The bar rests on unproved answers, so it
// must not withhold the log. In a barred view the VIEW-CHANGE has the flag Forgot, which makes it a supplement to any
// VIEW-CHANGE of an earlier incarnation. Either one holds every commit that the replica contributed to, because it
// contributes to none while it is barred. A false Recall.Last therefore costs only view changes: the bar ends at most
// n+1 views after the view in which it was set, also if a correct replica passed the value on.
//
// Invariant: the recovered log holds every commit that an earlier incarnation contributed to. Such a commit is in the
// logs of all other active replicas of its view. One of them is among the replicas that answer, and it has left that
// view, because the current view is either later or does not include this replica. So the answers contain the commit,
// just as n-t VIEW-CHANGEs do. That one replica may be Byzantine, so the recovery, like a view change, also gives the
// remaining replicas 2Δ to answer.
//
// Recovery needs no client load, because the others answer from their current state. If more than t replicas lose their
// disks, complete recovery is impossible, and the replica settles for the answers of all others.
type diskLoss struct {
	viewUnknown   bool      // set until firstSafeView has been determined
	logIncomplete bool      // set while the commit log may lack entries
	firstSafeView uint64    // the first view in which the replica may be active
	recalls       []*Recall // the RECALLs received in the current view, indexed by replica
	// recallDeadline is 2Δ after the first repetition of the request for the missing RECALLs, or 0 before that. The
	// original request does not count, because a peer's rate limit may drop it during a view change.
	recallDeadline protocols.Time
	// legacyLog is set while replaying the log of an old release, which joined views before recovery was complete.
	legacyLog bool
}

func (l *diskLoss) recovering() bool { return l.viewUnknown || l.logIncomplete }

// barredFrom reports whether the replica is forbidden to be active in a view.
func (l *diskLoss) barredFrom(view uint64) bool {
	return l.viewUnknown || l.logIncomplete && !l.legacyLog || view < l.firstSafeView
}

// joinsViewAfterRecovery reports whether the replica will join the change to a view once its recovery is complete.
func (l *diskLoss) joinsViewAfterRecovery(view uint64) bool {
	return l.logIncomplete && !l.viewUnknown && view >= l.firstSafeView
}

func (l *diskLoss) record() *LostRecord {
	return &LostRecord{Known: !l.viewUnknown, Barred: max(l.firstSafeView, 1) - 1, Whole: !l.recovering()}
}

func (l *diskLoss) replay(m *LostRecord) {
	*l = diskLoss{viewUnknown: !m.Known, logIncomplete: !m.Whole, firstSafeView: m.Barred + 1, legacyLog: l.legacyLog}
}

// hasQuorum reports whether n-t intact replicas, or all other replicas, have sent RECALL.
func (l *diskLoss) hasQuorum(c *protocols.Config) bool {
	all, intact := 0, 0
	for _, m := range l.recalls {
		if m != nil {
			all++
			if !m.Change.Forgot {
				intact++
			}
		}
	}
	return intact >= c.N-c.F || all == c.N-1
}

// awaitsRecalls reports whether the RECALL of a correct and synchronous replica may still be missing.
func (l *diskLoss) awaitsRecalls(c *protocols.Config, now protocols.Time) bool {
	for r, m := range l.recalls {
		if m == nil && protocols.NodeID(r) != c.Self {
			return l.recallDeadline == 0 || now < l.recallDeadline
		}
	}
	return false
}

// lastPossibleView returns the highest view that an earlier incarnation may have entered. exact is false if further
// answers could lower this bound.
func (l *diskLoss) lastPossibleView(g *Group, order viewOrder, n int) (view uint64, exact bool) {
	view = g.View
	answered := 0
	for r, m := range l.recalls {
		if m != nil {
			// The value is capped, because a Byzantine replica can report any view.
			view = max(view, min(m.Last, order.after(g.View, uint64(n))))
			if g.Has(protocols.NodeID(r)) {
				answered++
			}
		}
	}
	if view == g.View && answered == len(g.Members) {
		return view, true
	}
	return order.after(view, 1), false
}

// startDiskRecovery marks the disk as lost and logs that fact.
func (x *Replica) startDiskRecovery() {
	x.diskLoss, x.viewChange, x.phase = diskLoss{viewUnknown: true, logIncomplete: true, firstSafeView: x.diskLoss.firstSafeView}, nil, running
	x.logRecord(x.diskLoss.record())
}

// finishLegacyReplay bars the replica from its current view if an old release joined that view before recovery was
// complete.
func (x *Replica) finishLegacyReplay() {
	if x.diskLoss.legacyLog && x.diskLoss.recovering() {
		x.diskLoss.firstSafeView, x.viewChange, x.phase = x.view+1, nil, running
		x.logRecord(x.diskLoss.record())
	}
	x.diskLoss.legacyLog = false
}

// missingRecalls returns the replicas that have not sent a RECALL with an intact log.
func (x *Replica) missingRecalls() (out []protocols.NodeID) {
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() &&
			(x.diskLoss.recalls == nil || x.diskLoss.recalls[r] == nil || x.diskLoss.recalls[r].Change.Forgot) {
			out = append(out, r)
		}
	}
	return out
}

// sendRecall sends this replica's logs to a replica that lost its disk.
func (x *Replica) sendRecall(to protocols.NodeID) {
	m := &Recall{
		Change: *x.withBatches(x.buildViewChange(x.view + 1)),
		Last:   max(x.view+1, x.diskLoss.firstSafeView) - 1,
	}
	x.sendBudgeted(to, m, x.view, x.log.stable.Seq)
}

// onRecall handles RECALL.
func (x *Replica) onRecall(from protocols.NodeID, r *Recall) {
	m := &r.Change
	if !x.diskLoss.recovering() || m.Replica != from || m.View <= x.view {
		return
	}
	if m.View > x.view+1 {
		x.sendStatus(from)
		return
	}
	if x.diskLoss.recalls == nil {
		x.diskLoss.recalls, x.diskLoss.recallDeadline = make([]*Recall, x.cfg.N), 0
	}
	if old := x.diskLoss.recalls[from]; old != nil && !old.Change.Forgot || !x.validViewChange(m) {
		return
	}
	x.diskLoss.recalls[from] = r
	x.catchUp.progressCount++
	x.continueDiskRecovery(false)
	x.notePeerView(from, m.View-1)
}

// continueDiskRecovery advances the recovery from a disk loss after a RECALL, a batch or a state has arrived. A passive
// replica that has a quorum of RECALLs still waits for the remaining ones, because they may allow it to resume signing
// one view earlier. timedOut ends this wait; it is set when the status timer has fired.
func (x *Replica) continueDiskRecovery(timedOut bool) {
	l := &x.diskLoss
	if timedOut && l.recalls != nil && l.recallDeadline == 0 {
		l.recallDeadline = x.env.Now().Add(2 * x.opt.delta)
	}
	if !l.recovering() || !l.hasQuorum(x.cfg) {
		return
	}
	if l.viewUnknown {
		last, exact := l.lastPossibleView(x.group, x.order, x.cfg.N)
		if !exact && !timedOut && !x.group.Has(x.env.Self()) && len(x.missingRecalls()) > 0 {
			return
		}
		l.viewUnknown, l.firstSafeView = false, max(l.firstSafeView, last+1)
		x.logRecord(l.record())
		x.suspectIfBarred()
	}
	// Check the quorum again, because suspectIfBarred may have changed the view.
	if l.hasQuorum(x.cfg) && (!x.group.Has(x.env.Self()) || x.view >= l.firstSafeView) && x.mergeRecalls() &&
		!l.awaitsRecalls(x.cfg, x.env.Now()) && !x.epoch.awaitsState() {
		x.rejoin()
	}
}

// suspectIfBarred ends the view if this replica is in its group but may not sign, once n-t replicas have entered it.
func (x *Replica) suspectIfBarred() {
	if x.group.Has(x.env.Self()) && !x.diskLoss.viewUnknown && x.view < x.diskLoss.firstSafeView &&
		x.quorumEnteredView() {
		x.suspect("lost its disk", protocols.Nobody)
	}
}

// mergeRecalls adopts the checkpoints and logs of the RECALLs, and reports whether the replica has all their data.
func (x *Replica) mergeRecalls() bool {
	for _, r := range x.diskLoss.recalls {
		if r == nil {
			continue
		}
		p := &r.Change.Stable
		if p.Seq > x.log.stable.Seq {
			x.onLazyCheckpoint(p)
		}
		if p.Seq > x.log.stable.Seq {
			if !x.fetch.running {
				x.fetchState(p)
			}
			return false
		}
	}
	for from, r := range x.diskLoss.recalls {
		if r == nil {
			continue
		}
		for i := range r.Change.Log {
			if r.Change.Log[i].Seq > x.highWatermark() {
				return false
			}
			x.storePeerEntry(protocols.NodeID(from), &r.Change.Log[i])
		}
	}
	if x.opt.detectFaults && !x.diskLoss.awaitsRecalls(x.cfg, x.env.Now()) { // a late RECALL may expose a forged log
		x.adoptPrepareLog()
	}
	x.commitAndExecute()
	return len(x.missingBatches()) == 0
}

// adoptPrepareLog adopts the most recent credible prepare log among the RECALLs. That log contains every entry that an
// earlier incarnation signed, so fault detection will not accuse this replica.
func (x *Replica) adoptPrepareLog() {
	var best *ViewChange
	var attached map[protocols.Digest][]protocols.Request
	for _, r := range x.diskLoss.recalls {
		if r == nil {
			continue
		}
		m := &r.Change
		if best != nil && (m.Pre < best.Pre || m.Pre == best.Pre && m.lastPreparedSlot() <= best.lastPreparedSlot()) {
			continue
		}
		if batches, complete := x.attachedBatches(m); complete && !x.isForgedPrepareLog(m) {
			best, attached = m, batches
		}
	}
	if best == nil || best.Pre < x.log.prepareView {
		return
	}
	for i := range best.Prepares {
		p := &best.Prepares[i]
		if p.Seq <= x.log.stable.Seq || p.Seq > x.highWatermark() {
			continue
		}
		if batch := attached[p.Digest]; batch != nil {
			x.storeBatch(p.Digest, batch, p.Seq)
		}
		if s := x.log.extendTo(p.Seq); !s.proposed || s.view != best.Pre || s.digest != p.Digest {
			x.setProposal(s, best.Pre, p.Digest, p.Signature)
		}
	}
	x.log.prepareView = best.Pre
	if best.Pre > 0 {
		x.storeViewOrigin(&Origin{View: best.Pre, End: best.lastPreparedSlot(), Confirms: best.Confirms})
	}
}

// isForgedPrepareLog reports whether a RECALL has a prepare log that contradicts the commit log, or comes from a
// primary that proposed other batches to a follower. This replica would be accused of the faults in such a log.
func (x *Replica) isForgedPrepareLog(m *ViewChange) bool {
	own := *m // the sender may have signed further entries since it answered, but this replica has not
	own.Replica = x.env.Self()
	for _, s := range x.log.slots {
		if s.entry != nil && contradictionKind(&own, s.entry) != 0 {
			return true
		}
	}
	return m.Replica == m.Primary && slices.ContainsFunc(x.diskLoss.recalls, func(r *Recall) bool {
		return r != nil && r.Change.Pre == m.Pre && slices.ContainsFunc(r.Change.Prepares, func(c Chosen) bool {
			p := m.prepareAt(c.Seq)
			return p != nil && p.Digest != c.Digest
		})
	})
}

// lastPreparedSlot returns the last slot of the prepare log, or the stable checkpoint's slot if that log is empty.
func (m *ViewChange) lastPreparedSlot() uint64 {
	if n := len(m.Prepares); n > 0 {
		return m.Prepares[n-1].Seq
	}
	return m.Stable.Seq
}

// joinViewChangeLate sends the VIEW-CHANGE for a barred view that the replica entered before it had recovered. It is
// called when the recovery ends, and when an active replica requests a message that a crash has discarded.
func (x *Replica) joinViewChangeLate() {
	if x.viewChange != nil || x.view == 0 || x.diskLoss.recovering() || !x.diskLoss.barredFrom(x.view) ||
		!x.validViewChange(x.buildViewChange(x.view)) { // invalid if the log shows that the view has started
		return
	}
	m := x.signedViewChange()
	x.logRecord(&ViewRecord{View: x.view, Change: []ViewChange{*m}})
	x.startViewChange(m)
	x.sendViewChange(m)
}

// rejoinedSignal is a message that a replica posts to itself. It arrives once the recovery from disk loss is durable.
type rejoinedSignal struct {
	unexecutedSlot uint64 // the last slot of the recovered commit log if it is not executed yet, and otherwise 0
}

// Tag implements protocols.Message.
func (*rejoinedSignal) Tag() protocols.Tag { return 0 }

// rejoin makes this replica a full member again.
func (x *Replica) rejoin() {
	snapshot, err := x.exec.SnapshotTo(x.env, x.log.stableRequestCount)
	if err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.log.stable.Seq, Note: err.Error()})
		return
	}
	defer snapshot.Release()
	x.diskLoss = diskLoss{firstSafeView: x.diskLoss.firstSafeView}
	var m *ViewChange
	if x.view > 0 && !x.diskLoss.barredFrom(x.view) {
		m = x.signedViewChange()
		x.startViewChange(m)
	}
	x.writeSummary(snapshot)
	signal := new(rejoinedSignal)
	for _, s := range x.log.slots {
		if s.entry != nil && !s.executed {
			signal.unexecutedSlot = s.seq
		}
	}
	x.env.Post(x.env.Lane(), signal)
	if x.phase == running {
		x.emitView()
	}
	if m != nil {
		x.sendViewChange(m)
	}
	x.joinViewChangeLate()
	x.handleDeferred()
	x.catchUp.progressCount++
}
