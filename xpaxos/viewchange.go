// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

// viewChangeState holds the messages of the change to the current view. Passive replicas collect none from others.
//
// Invariant: the replica signs at most one VIEW-CHANGE, VC-FINAL and VC-CONFIRM per view, and logs each before sending
// it. vcSet does not change once ownVCFinal is set.
type viewChangeState struct {
	ownViewChange   *ViewChange
	sentAt          protocols.Time            // when this replica last sent a message of the view change
	netTimerExpired bool                      // timer_net (2Δ) has expired
	vcTimerStarted  bool                      // timer_vc has been started
	vcSet           []*ViewChange             // the received VIEW-CHANGEs, indexed by sender (VCSet in the paper)
	verifiedDigests map[protocols.Digest]bool // digests of the VIEW-CHANGEs that passed verification
	ownVCFinal      *VCFinal                  // the VC-FINAL that this replica sent
	vcFinals        []*VCFinal                // one per active replica, indexed like Group.Members
	selection       *selectedLog
	newView         *NewView
	// attachedBatches holds the batches that arrived with VIEW-CHANGEs.
	attachedBatches map[protocols.Digest][]protocols.Request
	// The remaining fields are for fault detection. mergedViewChanges holds the VIEW-CHANGEs of all VC-FINALs, and
	// mergedDigests holds their digests. unaccusedViewChanges is the same list without the accused senders; it is set
	// when VC-CONFIRM is sent.
	mergedViewChanges    []*ViewChange
	mergedDigests        []protocols.Digest
	accused              map[protocols.NodeID]bool
	unaccusedViewChanges []*ViewChange
	ownConfirm           *Confirm   // this replica's VC-CONFIRM, possibly from before a restart
	confirms             []*Confirm // one per active replica, indexed like Group.Members
}

// enterView starts the change to x.view: it logs rec and sends VIEW-CHANGE to the view's active replicas.
func (x *Replica) enterView(rec *ViewRecord) {
	x.group = x.groups.At(x.view)
	x.phase = running
	x.timing.adaptiveTimeout.Raise(x.env.Now(), 2*x.requestTimeout())
	x.requestTimer.stopAll()
	x.env.CancelTimer(x.normal.batchTimer)
	x.normal.batchTimer = 0
	if !x.epoch.awaitsState() { // the transfer of the epoch's initial state continues in every view
		x.fetch.stop()
	}
	clear(x.checkpoints.votes)
	clear(x.normal.earlyPrepares)
	rec.View, x.viewChange, x.diskLoss.recalls = x.view, nil, nil
	x.env.Emit(protocols.Event{
		Kind: protocols.EventViewChange, View: x.view, Peer: x.group.Primary, Note: x.roleNote(),
	})
	if x.diskLoss.recovering() {
		x.logRecord(rec)
		x.broadcastSuspects(rec.Suspects)
	} else {
		m := x.signedViewChange()
		rec.Change = []ViewChange{*m}
		x.logRecord(rec)
		x.broadcastSuspects(rec.Suspects)
		x.startViewChange(m)
		x.sendViewChange(m)
	}
	if x.diskLoss.barredFrom(x.view) { // STATUS announces the view to all replicas, and requests any missing RECALLs
		x.multicast(x.cfg.Replicas, x.status())
	}
	x.handleDeferred()
	x.catchUp.progressCount++
}

// buildViewChange returns this replica's unsigned VIEW-CHANGE for a view.
func (x *Replica) buildViewChange(view uint64) *ViewChange {
	m := &ViewChange{View: view, Replica: x.env.Self(), Forgot: x.diskLoss.recovering(), Stable: x.log.stable}
	for _, s := range x.log.slots {
		if s.entry != nil {
			m.Log = append(m.Log, *s.entry)
		}
	}
	if x.opt.detectFaults {
		x.addPrepareLog(m)
	}
	return m
}

func (x *Replica) signedViewChange() *ViewChange {
	auth := x.env.Auth()
	m := x.buildViewChange(x.view)
	m.Forgot = x.diskLoss.barredFrom(x.view) // an earlier incarnation may have signed another; see diskLoss
	m.Signature = auth.Sign(TagViewChange, m.digest(auth))
	return m
}

// sendViewChange sends this replica's VIEW-CHANGE to the active replicas.
func (x *Replica) sendViewChange(m *ViewChange) {
	x.multicast(x.group.Members, x.withBatches(m))
	if x.active() {
		x.onViewChange(m)
	}
}

// addPrepareLog adds the prepare log to a VIEW-CHANGE.
func (x *Replica) addPrepareLog(m *ViewChange) {
	m.Pre, m.Primary = x.log.prepareView, x.groups.At(x.log.prepareView).Primary
	for _, s := range x.log.slots {
		if s.proposed && s.view == x.log.prepareView {
			m.Prepares = append(m.Prepares, Chosen{Seq: s.seq, Digest: s.digest, Signature: s.primarySig})
		}
	}
	if i := x.detection.originIndex(x.log.prepareView); i >= 0 {
		m.Confirms = x.detection.viewOrigins[i].Confirms
	}
}

// startViewChange initializes the view change state and starts timer_net.
func (x *Replica) startViewChange(own *ViewChange) {
	x.viewChange = x.newViewChangeState(own)
	if x.active() {
		x.phase = changingView
	}
	// timer_net must not start before the SUSPECT has been broadcast.
	x.env.SetTimer(2*x.opt.delta, timerNet, x.view)
	x.timing.netTimerStart = x.env.Now()
	x.detector.onEnterView(x.env.Now(), x.opt.delta)
}

func (x *Replica) newViewChangeState(own *ViewChange) *viewChangeState {
	n := len(x.group.Members)
	return &viewChangeState{
		ownViewChange: own, sentAt: x.env.Now(), vcSet: make([]*ViewChange, x.cfg.N),
		verifiedDigests: make(map[protocols.Digest]bool),
		attachedBatches: make(map[protocols.Digest][]protocols.Request),
		vcFinals:        make([]*VCFinal, n), confirms: make([]*Confirm, n),
	}
}

// valid reports whether the checkpoint proof and the commit log are well-formed. It does not verify signatures.
func (m *ViewChange) valid(g *Groups) bool {
	if !m.Stable.valid(g) || m.Stable.View >= m.View && m.Stable.Seq > 0 {
		return false
	}
	last := m.Stable.Seq
	for i := range m.Log {
		e := &m.Log[i]
		if e.Seq <= last || e.Seq-m.Stable.Seq > 2*MaxWindow || e.View >= m.View || !e.valid(g) {
			return false
		}
		last = e.Seq
	}
	return true
}

// validViewChange reports whether a correct replica could send m under this cluster's options.
func (x *Replica) validViewChange(m *ViewChange) bool {
	if !x.opt.detectFaults {
		// Without fault detection, prepare logs are not validated. Reject them, because selectLog would prefer them to
		// committed entries.
		return m.valid(&x.groups) && len(m.Prepares) == 0
	}
	return m.valid(&x.groups) && m.validPrepares(&x.groups) && uint64(len(m.Prepares)) <= 2*x.opt.logWindow
}

// onViewChange handles VIEW-CHANGE.
func (x *Replica) onViewChange(m *ViewChange) {
	c := x.viewChange
	if !x.active() || c == nil || x.phase != changingView || c.ownVCFinal != nil || int(m.Replica) >= x.cfg.N ||
		c.vcSet[m.Replica] != nil || !x.validViewChange(m) || !x.collectBatches(m) {
		return
	}
	c.vcSet[m.Replica] = m
	c.verifiedDigests[m.digestWithSignature(x.env.Auth())] = true
	x.catchUp.progressCount++
	x.trySendVCFinal()
}

// trySendVCFinal sends VC-FINAL once all n VIEW-CHANGEs have arrived, or n-t have arrived and 2Δ have elapsed. The wait
// is needed for safety: the only correct and synchronous replica that holds a committed request may not be among the
// first n-t. A VIEW-CHANGE with the flag Forgot contributes its log, but does not count towards n-t.
func (x *Replica) trySendVCFinal() {
	c := x.viewChange
	if c == nil || c.ownVCFinal != nil || !x.active() || x.phase != changingView {
		return
	}
	all, intact := 0, 0
	for _, m := range c.vcSet {
		if m != nil {
			all++
			if !m.Forgot {
				intact++
			}
		}
	}
	if all < x.cfg.N && !(c.netTimerExpired && intact >= x.cfg.N-x.cfg.F) {
		// A replica that lost its disk may have entered the view but be unable to send a VIEW-CHANGE.
		if c.netTimerExpired && !c.vcTimerStarted && x.quorumEnteredView() {
			x.startViewChangeTimer()
		}
		return
	}
	auth := x.env.Auth()
	f := &VCFinal{View: x.view, Replica: x.env.Self()}
	for _, m := range c.vcSet {
		if m != nil {
			f.Set = append(f.Set, *m)
			f.Set[len(f.Set)-1].Batches = nil
		}
	}
	f.Signature = auth.Sign(TagVCFinal, f.digest(auth))
	x.logRecord(&ViewRecord{View: x.view, Final: []VCFinal{*f}})
	x.setOwnVCFinal(f)
	c.sentAt = x.env.Now()
	x.multicast(x.group.Members, x.vcFinalToSend())
	x.tryMergeVCFinals()
}

// setOwnVCFinal stores this replica's VC-FINAL and starts timer_vc.
func (x *Replica) setOwnVCFinal(f *VCFinal) {
	c := x.viewChange
	c.ownVCFinal, c.vcFinals[x.group.Members.Index(f.Replica)] = f, f
	x.startViewChangeTimer()
}

// startViewChangeTimer starts timer_vc, unless it is already running.
func (x *Replica) startViewChangeTimer() {
	if c := x.viewChange; c != nil {
		if c.vcTimerStarted {
			return
		}
		c.vcTimerStarted = true
	}
	x.timing.vcTimerStart = x.env.Now()
	x.env.SetTimer(x.viewChangeTimeout(), timerViewChange, x.view)
}

// onViewChangeTimeout ends a view that has not started within timer_vc. If the timeout has grown since the timer was
// set, it waits for the remainder first.
func (x *Replica) onViewChangeTimeout() {
	if left := x.viewChangeTimeout() - x.env.Now().Sub(x.timing.vcTimerStart); left > 0 {
		x.env.SetTimer(left, timerViewChange, x.view)
		return
	}
	x.recordMissingVCFinals()
	x.suspect("the view change took too long", protocols.Nobody)
}

// onVCFinal handles VC-FINAL.
func (x *Replica) onVCFinal(f *VCFinal) {
	k := x.group.Members.Index(f.Replica)
	c := x.viewChange
	if !x.active() || c == nil || x.phase != changingView || k < 0 || c.vcFinals[k] != nil {
		return
	}
	if why := x.vcFinalDefect(f); why != "" {
		x.suspect(why, protocols.Nobody)
		return
	}
	c.vcFinals[k], x.detector.missedVCFinalView[f.Replica] = f, 0
	x.catchUp.progressCount++
	x.tryMergeVCFinals()
}

// vcFinalDefect returns the reason why a VC-FINAL is invalid, or "" if it is valid.
func (x *Replica) vcFinalDefect(f *VCFinal) string {
	intact, own, last := 0, false, protocols.Nobody
	for i := range f.Set {
		m := &f.Set[i]
		if m.View != f.View || m.Replica <= last || int(m.Replica) >= x.cfg.N {
			return "a malformed VC-FINAL"
		}
		last = m.Replica
		own = own || m.Replica == f.Replica
		if !m.Forgot {
			intact++
		}
		if !x.verifyNestedViewChange(m) {
			return "a VC-FINAL with an invalid VIEW-CHANGE"
		}
	}
	if !own || intact < x.cfg.N-x.cfg.F && len(f.Set) < x.cfg.N {
		return "a VC-FINAL that came too early"
	}
	return ""
}

// verifyNestedViewChange validates a VIEW-CHANGE inside a VC-FINAL, including its signatures. Successes are cached.
func (x *Replica) verifyNestedViewChange(m *ViewChange) bool {
	auth := x.env.Auth()
	d := m.digestWithSignature(auth)
	if x.viewChange.verifiedDigests[d] {
		return true
	}
	if !x.validViewChange(m) {
		return false
	}
	parts := m.parts(nil, auth, x.env.Path())
	for i := range parts {
		if !auth.VerifyPart(&parts[i], 0, x.cfg.N) {
			return false
		}
	}
	x.viewChange.verifiedDigests[d] = true
	return true
}
