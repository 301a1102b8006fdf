// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// change is what an active replica knows of how its view begins.
type change struct {
	own     *ViewChange
	sentAt  protocols.Time // of the last message that this replica has sent for the change
	expired bool           // 2 delta are over
	watched bool           // timer_vc runs
	set     []*ViewChange  // VCSet, by sender
	known   map[protocols.Digest]bool
	final   *VCFinal   // what this replica has sent
	finals  []*VCFinal // by member
	choice  *selection
	newView *NewView
	// offered are batches that came with VIEW-CHANGEs.
	offered map[protocols.Digest][]protocols.Request
	// With fault detection: all VIEW-CHANGEs and their digests, who is accused, what is left of
	// them once VC-CONFIRM was sent, and what others made of them.
	union    []*ViewChange
	digests  []protocols.Digest
	accused  map[protocols.NodeID]bool
	rest     []*ViewChange
	said     *Confirm   // by this replica, perhaps in an earlier life
	confirms []*Confirm // by member
}

// suspect ends the present view: one active replica's word is enough. client is told
// if its request took too long.
func (x *Replica) suspect(why string, client protocols.NodeID) {
	if x.replaying || !x.group.Has(x.env.Self()) {
		return
	}
	auth := x.env.Auth()
	s := &Suspect{View: x.view, Replica: x.env.Self()}
	s.Signature = auth.Sign(TagSuspect, s.digest(auth))
	x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: x.view, Peer: x.group.Primary, Note: why})
	x.onSuspect(x.env.Self(), s)
	if client.IsClient() { // a replica that has signed it has left the view, whatever comes: see lost
		x.send(client, s)
	}
}

// onSuspect handles SUSPECT. That of a view to come is kept: a view is never
// skipped because of it.
func (x *Replica) onSuspect(from protocols.NodeID, s *Suspect) {
	if s.View < x.view || s.View-x.view > maxFuture || x.future[s.View] != nil || !x.groups.At(s.View).Has(s.Replica) {
		return
	}
	x.future[s.View] = s
	if s.View > x.view {
		x.multicast(x.cfg.Replicas, s)
		if from.IsReplica() {
			x.ask(from)
		}
	}
	x.follow()
}

// follow enters views one by one as long as a SUSPECT ends the present one.
func (x *Replica) follow() {
	rec := &ViewRecord{}
	for s := x.future[x.view]; s != nil; s = x.future[x.view] {
		delete(x.future, x.view)
		rec.Suspects = append(rec.Suspects, *s)
		x.chain = append(x.chain, *s)
		x.view++
		x.fails++
	}
	if len(rec.Suspects) > 0 {
		x.enterView(rec)
	}
}

// spread sends everybody the SUSPECT by which this replica has left its view. Replicas that may still be
// in an earlier view get the whole chain from there on: their VIEW-CHANGEs have to arrive within 2 delta,
// which leaves no time to ask first.
func (x *Replica) spread(ended []Suspect) {
	var near protocols.Group
	for _, r := range x.cfg.Replicas {
		if x.met[r] >= ended[0].View {
			near = append(near, r)
		} else if r != x.env.Self() {
			x.sendChain(r, x.met[r])
		}
	}
	if len(ended) == 1 {
		s := ended[0]
		x.multicast(near, &s)
	} else {
		x.multicast(near, &Chain{Suspects: slices.Clone(ended)})
	}
}

// meet notes that a replica has been in a view.
func (x *Replica) meet(who protocols.NodeID, view uint64) {
	if int(who) < len(x.met) {
		x.met[who] = max(x.met[who], view)
	}
	x.silence.speaks(who, view)
	x.quit()
	x.avoid()
	if c := x.change; c != nil && c.expired && !c.watched {
		x.collect()
	}
}

// enterView begins the present view, with VIEW-CHANGE to its active replicas.
func (x *Replica) enterView(rec *ViewRecord) {
	x.group = x.groups.At(x.view)
	x.phase = running
	x.timeouts.Raise(x.env.Now(), 2*x.requestTimeout())
	x.unwatchAll()
	x.env.CancelTimer(x.batchTimer)
	x.batchTimer = 0
	if !x.awaits() { // in any view it needs a state to begin with
		x.fetchedState()
	}
	clear(x.tallies)
	clear(x.early)
	rec.View, x.change, x.lost.told = x.view, nil, nil
	x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: x.view, Peer: x.group.Primary, Note: x.role()})
	if x.lost.bars(x.view) { // an earlier life may have sent one; see lost
		x.record(rec)
		x.spread(rec.Suspects)
		x.multicast(x.cfg.Replicas, x.status())
	} else {
		m := x.signedChange()
		rec.Change = []ViewChange{*m}
		x.record(rec)
		x.spread(rec.Suspects)
		x.begin(m)
		x.showChange(m)
	}
	x.release()
	x.news++
}

// account is the VIEW-CHANGE for a view, without a signature.
func (x *Replica) account(view uint64) *ViewChange {
	m := &ViewChange{View: view, Replica: x.env.Self(), Forgot: x.lost.partly(), Stable: x.base}
	for _, s := range x.log {
		if s.entry != nil {
			m.Log = append(m.Log, *s.entry)
		}
	}
	if x.opt.detect {
		x.showPrepares(m)
	}
	return m
}

func (x *Replica) signedChange() *ViewChange {
	auth := x.env.Auth()
	m := x.account(x.view)
	m.Signature = auth.Sign(TagViewChange, m.digest(auth))
	return m
}

// showChange sends the own VIEW-CHANGE to the active replicas.
func (x *Replica) showChange(m *ViewChange) {
	x.multicast(x.group.Members, x.withBatches(m))
	if x.active() {
		x.onViewChange(m)
	}
}

// showPrepares adds the prepare log to a VIEW-CHANGE.
func (x *Replica) showPrepares(m *ViewChange) {
	m.Pre, m.Primary = x.pre, x.groups.At(x.pre).Primary
	for _, s := range x.log {
		if s.proposed && s.view == x.pre {
			m.Prepares = append(m.Prepares, Chosen{Seq: s.seq, Digest: s.digest, Signature: s.proposal})
		}
	}
	if i := x.origin(x.pre); i >= 0 {
		m.Confirms = x.origins[i].Confirms
	}
}

// begin makes room for what the active replicas of the present view exchange.
func (x *Replica) begin(own *ViewChange) {
	x.change = x.newChange(own)
	if x.active() {
		x.phase = changing
	}
	// Only now that the SUSPECT is on its way to everybody.
	x.env.SetTimer(2*x.opt.delta, timerNet, x.view)
	x.enteredAt = x.env.Now()
	x.silence.enters(x.env.Now(), x.opt.delta)
}

func (x *Replica) newChange(own *ViewChange) *change {
	n := len(x.group.Members)
	return &change{own: own, sentAt: x.env.Now(), set: make([]*ViewChange, x.cfg.N), known: make(map[protocols.Digest]bool), offered: make(map[protocols.Digest][]protocols.Request), finals: make([]*VCFinal, n), confirms: make([]*Confirm, n)}
}

// valid reports whether a VIEW-CHANGE whose signatures are good is one that a replica may
// send.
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

// proper reports whether a VIEW-CHANGE is one that a correct replica may send here.
func (x *Replica) proper(m *ViewChange) bool {
	if !x.opt.detect { // choose would prefer an unverified prepare log to committed entries
		return m.valid(&x.groups) && len(m.Prepares) == 0
	}
	return m.valid(&x.groups) && m.validPrepares(&x.groups) && uint64(len(m.Prepares)) <= 2*x.opt.window
}

// onViewChange handles VIEW-CHANGE.
func (x *Replica) onViewChange(m *ViewChange) {
	c := x.change
	if !x.active() || c == nil || x.phase != changing || c.final != nil || int(m.Replica) >= x.cfg.N || c.set[m.Replica] != nil || !x.proper(m) || !x.covered(m) {
		return
	}
	c.set[m.Replica] = m
	c.known[m.sealed(x.env.Auth())] = true
	x.news++
	x.collect()
}

// collect sends VC-FINAL if the VIEW-CHANGEs of all replicas are there, or those of n-t when
// 2 delta are over. Having n-t does not shorten the wait: a correct and synchronous
// replica that knows of a committed request may be among the others. One that lost its disk
// does not count.
func (x *Replica) collect() {
	c := x.change
	if c == nil || c.final != nil || !x.active() || x.phase != changing {
		return
	}
	all, whole := 0, 0
	for _, m := range c.set {
		if m != nil {
			all++
			if !m.Forgot {
				whole++
			}
		}
	}
	if all < x.cfg.N && !(c.expired && whole >= x.cfg.N-x.cfg.F) {
		if c.expired && !c.watched && x.crowded() { // one that lost its disk may have nothing to say here
			x.watchChange()
		}
		return
	}
	auth := x.env.Auth()
	f := &VCFinal{View: x.view, Replica: x.env.Self()}
	for _, m := range c.set {
		if m != nil {
			f.Set = append(f.Set, *m)
			f.Set[len(f.Set)-1].Batches = nil
		}
	}
	f.Signature = auth.Sign(TagVCFinal, f.digest(auth))
	x.record(&ViewRecord{View: x.view, Final: []VCFinal{*f}})
	x.sentFinal(f)
	c.sentAt = x.env.Now()
	x.multicast(x.group.Members, f)
	x.merge()
}

// sentFinal notes the own VC-FINAL. From now on the change has to come to an end.
func (x *Replica) sentFinal(f *VCFinal) {
	c := x.change
	c.final, c.finals[x.group.Members.Index(f.Replica)] = f, f
	x.watchChange()
}

// watchChange starts timer_vc, unless it runs already.
func (x *Replica) watchChange() {
	if c := x.change; c != nil {
		if c.watched {
			return
		}
		c.watched = true
	}
	x.changeAt = x.env.Now()
	x.env.SetTimer(x.changeTimeout(), timerChange, x.view)
}

// onChangeTime ends a view that has not begun within timer_vc, which may have grown since it was started.
func (x *Replica) onChangeTime() {
	if left := x.changeTimeout() - x.env.Now().Sub(x.changeAt); left > 0 {
		x.env.SetTimer(left, timerChange, x.view)
		return
	}
	x.waited()
	x.suspect("the view change took too long", protocols.Nobody)
}

// onVCFinal handles VC-FINAL.
func (x *Replica) onVCFinal(f *VCFinal) {
	k := x.group.Members.Index(f.Replica)
	c := x.change
	if !x.active() || c == nil || x.phase != changing || k < 0 || c.finals[k] != nil {
		return
	}
	if why := x.wrongFinal(f); why != "" {
		x.suspect(why, protocols.Nobody)
		return
	}
	c.finals[k], x.silence.idle[f.Replica] = f, 0
	x.news++
	x.merge()
}

// wrongFinal says what is wrong with a VC-FINAL.
func (x *Replica) wrongFinal(f *VCFinal) string {
	whole, own, last := 0, false, protocols.Nobody
	for i := range f.Set {
		m := &f.Set[i]
		if m.View != f.View || m.Replica <= last || int(m.Replica) >= x.cfg.N {
			return "a malformed VC-FINAL"
		}
		last = m.Replica
		own = own || m.Replica == f.Replica
		if !m.Forgot {
			whole++
		}
		if !x.checkChange(m) {
			return "a VC-FINAL with an invalid VIEW-CHANGE"
		}
	}
	if !own || whole < x.cfg.N-x.cfg.F && len(f.Set) < x.cfg.N {
		return "a VC-FINAL that came too early"
	}
	return ""
}

// checkChange checks a VIEW-CHANGE that came inside of another message, unless it has come
// before.
func (x *Replica) checkChange(m *ViewChange) bool {
	auth := x.env.Auth()
	d := m.sealed(auth)
	if x.change.known[d] {
		return true
	}
	if !x.proper(m) {
		return false
	}
	parts := m.parts(nil, auth, x.env.Path())
	for i := range parts {
		if !auth.VerifyPart(&parts[i], 0, x.cfg.N) {
			return false
		}
	}
	x.change.known[d] = true
	return true
}
