// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"maps"
	"sort"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// viewChangeState holds the messages of view changes in progress and the result of the last completed one. It stores at
// most one VIEW-CHANGE per sender and view, and none from before the sender's last accepted disk loss.
type viewChangeState struct {
	ownMessage *ViewChange // this replica's latest VIEW-CHANGE
	// messages holds this replica's VIEW-CHANGEs and those received directly from their senders.
	messages map[viewChangeKey]storedViewChange
	// acks holds the VIEW-CHANGE-ACKs that this replica has received as the primary of a new view.
	acks          map[viewChangeKey]*smr.Votes
	fetchedCopies map[viewChangeKey]*viewChangeCopies // VIEW-CHANGEs fetched from third parties
	// unverifiedNewViews holds each sender's latest NEW-VIEW until that message is accepted.
	unverifiedNewViews []*NewView

	newView        *NewView // the last accepted NEW-VIEW; nil in view 0
	newViewDigest  protocols.Digest
	lastChosenSlot uint64 // highest slot that newView covers; new proposals start above it

	timer protocols.TimerID // limits the wait for NEW-VIEW
	// timerStart is the time at which a quorum had announced the new view.
	timerStart protocols.Time
	// timerShortened is true if the wait for NEW-VIEW was shortened because the new primary had not announced the view.
	timerShortened bool

	enteredAt, leftAt protocols.Time // when this replica last entered a view, and last left one
}

type viewChangeKey struct {
	view    uint64
	replica protocols.NodeID
}

type storedViewChange struct {
	message *ViewChange
	digest  protocols.Digest
}

// viewChangeCopies holds a fetched VIEW-CHANGE and the replicas that vouched for it.
type viewChangeCopies struct {
	votes    smr.Votes
	messages []storedViewChange
}

func newViewChangeState(n int) viewChangeState {
	return viewChangeState{
		messages:           make(map[viewChangeKey]storedViewChange),
		acks:               make(map[viewChangeKey]*smr.Votes),
		fetchedCopies:      make(map[viewChangeKey]*viewChangeCopies),
		unverifiedNewViews: make([]*NewView, n),
	}
}

// dropMatching discards the VIEW-CHANGEs whose key matches, with their acknowledgements and copies.
func (s *viewChangeState) dropMatching(match func(viewChangeKey) bool) {
	maps.DeleteFunc(s.messages, func(k viewChangeKey, _ storedViewChange) bool { return match(k) })
	maps.DeleteFunc(s.acks, func(k viewChangeKey, _ *smr.Votes) bool { return match(k) })
	maps.DeleteFunc(s.fetchedCopies, func(k viewChangeKey, _ *viewChangeCopies) bool { return match(k) })
}

// dropBelow discards the stored messages for views below low.
func (s *viewChangeState) dropBelow(low uint64) {
	s.dropMatching(func(k viewChangeKey) bool { return k.view < low })
	for i, m := range s.unverifiedNewViews {
		if m != nil && m.View < low {
			s.unverifiedNewViews[i] = nil
		}
	}
}

// pruneOldViews discards the view change messages and buffered messages of views below the current one.
func (o *Orderer) pruneOldViews() {
	o.viewChange.dropBelow(o.view)
	o.futureViews.dropBelow(o.view)
}

// dropViewChangesOf discards the VIEW-CHANGEs and the STATUS of a replica that has lost its disk; see noteIncarnation.
func (o *Orderer) dropViewChangesOf(r protocols.NodeID) {
	o.viewChange.dropMatching(func(k viewChangeKey) bool { return k.replica == r })
	o.peers.highestViewChange[r], o.peers.latestStatus[r] = 0, Status{}
}

// Leave starts a view change to view, if that is above the current view. Shells that monitor the primary call it.
func (o *Orderer) Leave(view uint64) {
	if view > o.view {
		o.startViewChange(view)
	}
}

// startViewChange stops voting in the current view and multicasts VIEW-CHANGE for view v.
func (o *Orderer) startViewChange(v uint64) {
	if v <= o.view && (v != o.view || o.active ||
		o.viewChange.ownMessage != nil && o.viewChange.ownMessage.View == v) ||
		o.learner != nil {
		return
	}
	if o.active && o.cfg.Primary(o.voteView) == o.cfg.Self {
		o.log.each(o.lowWatermark, func(s *slot) {
			if s.accepted && !s.prepared && s.seq > o.viewChange.lastChosenSlot {
				o.executionLayer.Abandoned(s.batch)
			}
		})
	}
	if !o.cfg.ExternalTrigger {
		// Back off the progress timeout. With ExternalTrigger this is skipped, because the shell then suspects
		// primaries with a timeout of its own.
		o.progress.timeouts.Fail(o.env.Now())
	}
	o.view, o.active, o.viewChange.leftAt = v, false, o.env.Now()
	o.cancelTimer(&o.viewChange.timer)
	o.cancelTimer(&o.progress.timer)
	o.cancelTimer(&o.normal.batchTimer)
	o.progress.awaitingDelivery = false
	o.pruneOldViews()
	o.viewChange.ownMessage = o.viewChangeMessage(v)
	o.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: v, Peer: o.Primary()})
	o.logRecord(o.viewChange.ownMessage)
	o.countViewRecord()
	o.storeViewChange(o.viewChange.ownMessage)
	o.env.Multicast(o.cfg.Replicas, o.viewChange.ownMessage)
	o.resetResendBackoff()
	o.armResendTimer()
	o.watchViewChange()
	o.tryNewView()
	o.tryAcceptNewViews()
}

// viewChangeMessage composes VIEW-CHANGE from the log: the sets C, P and Q.
func (o *Orderer) viewChangeMessage(v uint64) *ViewChange {
	m := &ViewChange{View: v, Replica: o.cfg.Self, Life: o.diskLoss.Life, Stable: o.lowWatermark}
	m.Checkpoints = append(m.Checkpoints, CheckpointEntry{o.lowWatermark, o.stableDigest})
	for _, c := range o.checkpoints.ownEntries {
		// A fetched checkpoint may be beyond the window, and would make the VIEW-CHANGE invalid.
		if o.inWindow(c.Seq) {
			m.Checkpoints = append(m.Checkpoints, c)
		}
	}
	o.log.each(o.lowWatermark, func(s *slot) {
		if s.hasPreparedEntry {
			m.Prepared = append(m.Prepared, s.preparedEntry)
		}
		at := len(m.PrePrepared)
		m.PrePrepared = append(m.PrePrepared, s.prePreparedEntries...)
		q := m.PrePrepared[at:]
		sort.Slice(q, func(i, j int) bool { return lessDigest(q[i].Digest, q[j].Digest) })
	})
	return m
}

// storeViewChange stores the first VIEW-CHANGE of each replica for each view, and reports whether m matches the stored
// message. At most four views are kept per replica: the current view and the three highest others.
func (o *Orderer) storeViewChange(m *ViewChange) (storedViewChange, bool) {
	k := viewChangeKey{m.View, m.Replica}
	if e, ok := o.viewChange.messages[k]; ok {
		return e, e.digest == o.digestOf(m)
	}
	var views []uint64
	for kk := range o.viewChange.messages {
		if kk.replica == m.Replica && kk.view != o.view {
			views = append(views, kk.view)
		}
	}
	if len(views) >= 3 && m.View != o.view {
		sort.Slice(views, func(i, j int) bool { return views[i] < views[j] })
		if m.View < views[0] {
			return storedViewChange{}, false
		}
		delete(o.viewChange.messages, viewChangeKey{views[0], m.Replica})
	}
	e := storedViewChange{m, o.digestOf(m)}
	o.viewChange.messages[k] = e
	o.peers.highestViewChange[m.Replica] = max(o.peers.highestViewChange[m.Replica], m.View)
	return e, true
}

// onViewChange handles VIEW-CHANGE. It stores the message, acknowledges it to the new primary, and joins the view
// change once f+1 replicas have announced later views.
func (o *Orderer) onViewChange(from protocols.NodeID, m *ViewChange) {
	if m.Replica != from || m.View < o.view || m.View == 0 || !m.validate(o.cfg.Window, o.cfg.Interval) ||
		o.learner != nil || !o.noteIncarnation(from, m.Life) {
		return
	}
	e, ok := o.storeViewChange(m)
	if !ok {
		return
	}
	if p := o.cfg.Primary(m.View); p != o.cfg.Self && p != from {
		o.env.Send(p, &ViewChangeAck{View: m.View, Replica: from, Digest: e.digest})
	}
	o.joinViewChange()
	o.watchViewChange()
	o.tryNewView()
	o.tryAcceptNewViews()
}

// joinViewChange starts a view change if f+1 replicas have announced views above the current one. It moves to the
// lowest of those views.
func (o *Orderer) joinViewChange() {
	if o.learner != nil {
		return
	}
	// The highest view each replica has announced.
	var views []uint64
	for i := 0; i < o.cfg.N; i++ {
		if v := o.peers.announcedView(protocols.NodeID(i)); v > o.view {
			views = append(views, v)
		}
	}
	if len(views) < o.weakQuorum {
		return
	}
	sort.Slice(views, func(i, j int) bool { return views[i] < views[j] })
	o.startViewChange(views[0])
}

// watchViewChange starts the NEW-VIEW timer once 2f+1 replicas have announced this view or a later one. Requiring a
// quorum keeps a partitioned replica from running ahead through the views. Counting later views and STATUS lets
// replicas converge if they are in different views, or can no longer prove how their view started.
func (o *Orderer) watchViewChange() {
	if o.active || o.learner != nil || o.viewChange.timer != 0 || o.cfg.ExternalTrigger {
		return
	}
	leaving := 0
	for i := 0; i < o.cfg.N; i++ {
		if o.peers.announcedView(protocols.NodeID(i)) >= o.view {
			leaving++
		}
	}
	if leaving >= o.quorum {
		o.viewChange.timerStart = o.env.Now()
		o.armNewViewTimer()
	}
}

// primaryAbsent reports whether the primary has not announced the current view.
func (o *Orderer) primaryAbsent() bool { return o.peers.announcedView(o.Primary()) < o.view }

// armNewViewTimer sets the timer for NEW-VIEW. A correct primary joins within two message delays once 2f+1 replicas
// have announced a view, so an absent primary gets only a quarter of the timeout. That quarter also doubles with each
// failed view.
func (o *Orderer) armNewViewTimer() {
	wait := o.ProgressTimeout()
	if o.viewChange.timerShortened = o.primaryAbsent(); o.viewChange.timerShortened {
		wait /= 4
	}
	remaining := max(o.viewChange.timerStart.Add(wait).Sub(o.env.Now()), 0)
	o.viewChange.timer = o.env.SetTimer(remaining, timerNewView, o.view)
}

// onNewViewTimeout moves to the next view because no valid NEW-VIEW arrived in time. In two cases it waits longer
// instead: the timeout was shortened for a silent primary that has since announced the view, or the measured round trip
// has grown.
func (o *Orderer) onNewViewTimeout() {
	if o.viewChange.timerShortened && !o.primaryAbsent() {
		o.armNewViewTimer()
		return
	}
	if left := minRoundTripsPerTimeout*o.progress.rttMeter.Trip() - o.env.Now().Sub(o.viewChange.timerStart); left > 0 {
		o.viewChange.timer = o.env.SetTimer(left, timerNewView, o.view)
		return
	}
	o.viewChange.timer = 0
	o.startViewChange(o.view + 1)
}

// onViewChangeAck handles VIEW-CHANGE-ACK at the new primary. Acknowledgements are kept only for the current view and
// for the next view that this replica leads.
func (o *Orderer) onViewChangeAck(from protocols.NodeID, m *ViewChangeAck) {
	if o.cfg.Primary(m.View) != o.cfg.Self || m.View < o.view || m.View > o.view+uint64(o.cfg.N) ||
		m.Replica == from || int(m.Replica) < 0 || int(m.Replica) >= o.cfg.N {
		return
	}
	k := viewChangeKey{m.View, m.Replica}
	votes := o.viewChange.acks[k]
	if votes == nil {
		votes = new(smr.Votes)
		o.viewChange.acks[k] = votes
	}
	votes.Add(int(from), m.Digest)
	o.tryNewView()
}
