// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// faultDetection holds the evidence that fault detection keeps across views.
//
// Invariant: viewOrigins has at most one element per view, and the origin of the prepare log's view is never evicted.
type faultDetection struct {
	viewOrigins      []Origin                 // oldest first
	accusations      map[accusationKey]bool   // the accusations that this replica has broadcast
	accusationCounts map[protocols.NodeID]int // the number of those accusations, per accused replica
}

// withBatches returns a copy of this replica's VIEW-CHANGE with its uncommitted batches attached.
func (x *Replica) withBatches(m *ViewChange) *ViewChange {
	full := *m
	for _, d := range m.uncommittedDigests() {
		full.Batches = append(full.Batches, x.log.batchList(d)...)
	}
	return &full
}

// collectBatches reports whether every uncommitted batch of m is attached or already stored. If so, it keeps the
// attached batches to answer FETCH. A view could not start if it selected a batch that no replica can supply.
func (x *Replica) collectBatches(m *ViewChange) bool {
	attached, complete := x.attachedBatches(m)
	if !complete {
		return false
	}
	for _, d := range m.uncommittedDigests() {
		if attached[d] != nil {
			x.viewChange.attachedBatches[d] = attached[d]
		}
	}
	return true
}

// attachedBatches returns the batches of m by digest, and whether every uncommitted batch is attached or already
// stored.
func (x *Replica) attachedBatches(m *ViewChange) (attached map[protocols.Digest][]protocols.Request, complete bool) {
	attached = make(map[protocols.Digest][]protocols.Request)
	for i := range m.Batches {
		if d, ok := x.checkedBatchDigest(m.Batches[i].Requests); ok {
			attached[d] = m.Batches[i].Requests
		}
	}
	return attached, !slices.ContainsFunc(m.uncommittedDigests(), func(d protocols.Digest) bool {
		return !x.log.hasBatch(d) && attached[d] == nil
	})
}

// detectFaults runs fault detection on the union of all VC-FINALs. If it suspects a FORK-II, it sends FORK-II-QUERY and
// waits 2Δ for answers before it sends VC-CONFIRM.
func (x *Replica) detectFaults() {
	c := x.viewChange
	c.mergedViewChanges, c.mergedDigests = unionOfVCFinals(x.env.Auth(), c.vcFinals)
	proven, suspected := findFaults(x.view, c.mergedViewChanges)
	c.accused = make(map[protocols.NodeID]bool)
	for i := range proven {
		c.accused[proven[i].Accused] = true
		if !proven[i].spansIncarnations() {
			x.accuse(&proven[i])
		}
	}
	asked := false
	for i := range suspected {
		a := &suspected[i]
		if c.accused[a.Accused] {
			continue
		}
		asked = true
		q := &ForkQuery{View: x.view, Seq: a.Seq, Change: a.Changes[0]}
		x.multicast(x.groups.At(q.Change.Pre).Members, q)
		x.onForkQuery(x.env.Self(), q)
	}
	if asked {
		x.env.SetTimer(2*x.opt.delta, timerForkQuery, x.view)
		return
	}
	x.sendConfirm()
}

// sendConfirm sends VC-CONFIRM.
func (x *Replica) sendConfirm() {
	c := x.viewChange
	if c == nil || c.unaccusedViewChanges != nil || c.mergedViewChanges == nil || x.phase != changingView {
		return
	}
	auth := x.env.Auth()
	rest, d := withoutAccused(auth, c.mergedViewChanges, c.mergedDigests, c.accused)
	intact := 0
	for _, m := range rest {
		if !m.Forgot {
			intact++
		}
	}
	if intact < x.cfg.N-x.cfg.F {
		x.suspect("too few VIEW-CHANGEs of replicas that are not accused", protocols.Nobody)
		return
	}
	chosen := selectLog(rest)
	if chosen.dropsCommitOf(c.mergedViewChanges, rest) {
		x.suspect("only an excluded replica reports a commit", protocols.Nobody)
		return
	}
	c.unaccusedViewChanges = rest
	if c.ownConfirm != nil && c.ownConfirm.Digest != d {
		x.suspect("an earlier life has confirmed something else", protocols.Nobody)
		return
	}
	m := &Confirm{View: x.view, Digest: d, Replica: x.env.Self()}
	m.Signature = auth.Sign(TagConfirm, m.digest(auth))
	c.ownConfirm = m
	o := Origin{View: x.view, End: chosen.checkpoint.Seq + uint64(len(chosen.batchDigests))}
	for _, f := range c.vcFinals {
		o.Finals = append(o.Finals, *f)
	}
	x.storeViewOrigin(&o)
	x.logRecord(&ViewRecord{View: x.view, Confirm: []Confirm{*m}, Origin: []Origin{o}})
	c.confirms[x.group.Members.Index(m.Replica)] = m
	x.multicast(x.group.Members, m)
	x.selectLogIfConfirmed()
}

// dropsCommitOf reports whether s, the selection from kept, omits a commit or checkpoint that one of the other
// VIEW-CHANGEs in all proves. A replica that has recovered from disk loss can be excluded although it is correct, and
// it may be the only correct holder of a commit. A Byzantine replica cannot use this rule to end views: it holds no
// commit that is missing from the prepare logs of the correct replicas that signed it.
func (s *selectedLog) dropsCommitOf(all, kept []*ViewChange) bool {
	committedSince := func(view, seq uint64) bool {
		return slices.ContainsFunc(kept, func(m *ViewChange) bool {
			i, ok := slices.BinarySearchFunc(m.Log, seq, func(e Entry, seq uint64) int { return cmp.Compare(e.Seq, seq) })
			return ok && m.Log[i].View >= view
		})
	}
	base := s.checkpoint.Seq
	for _, m := range all {
		if slices.Contains(kept, m) {
			continue
		}
		for seq := base + 1; seq <= m.Stable.Seq; seq++ {
			if !committedSince(m.Stable.View, seq) {
				return true
			}
		}
		for i := range m.Log {
			e := &m.Log[i]
			if e.Seq > base && !committedSince(e.View, e.Seq) &&
				(e.Seq-base > uint64(len(s.batchDigests)) || s.batchDigests[e.Seq-base-1] != e.Digest) {
				return true
			}
		}
	}
	return false
}

// onConfirm handles VC-CONFIRM.
func (x *Replica) onConfirm(m *Confirm) {
	c, k := x.viewChange, x.group.Members.Index(m.Replica)
	if !x.opt.detectFaults || !x.active() || c == nil || x.phase != changingView || k < 0 || c.confirms[k] != nil {
		return
	}
	c.confirms[k] = m
	x.catchUp.progressCount++
	x.selectLogIfConfirmed()
}

// selectLogIfConfirmed selects the initial log once all active replicas have sent matching VC-CONFIRMs.
func (x *Replica) selectLogIfConfirmed() {
	c := x.viewChange
	if c.unaccusedViewChanges == nil || c.selection != nil {
		return
	}
	own := c.confirms[x.group.Members.Index(x.env.Self())]
	for _, m := range c.confirms {
		if m == nil {
			return
		}
		if m.Digest != own.Digest {
			x.suspect("VC-CONFIRMs differ", protocols.Nobody)
			return
		}
	}
	c.selection = selectLog(c.unaccusedViewChanges)
	x.onLogSelected()
}

// maxViewOrigins bounds the number of views whose Origin (the evidence for the initial log) is kept for FORK-II
// queries. The oldest is evicted. A fault can go undetected only if this many consecutive views are confirmed and then
// fail.
const maxViewOrigins = 64

// storeViewOrigin keeps the evidence for a view's initial log, in order to answer FORK-II queries. It is called as soon
// as VC-CONFIRM is sent, because a Byzantine primary can collect all VC-CONFIRMs, withhold NEW-VIEW, and later claim
// that the view started.
func (x *Replica) storeViewOrigin(o *Origin) {
	x.detection.viewOrigins = slices.DeleteFunc(x.detection.viewOrigins,
		func(p Origin) bool { return p.View == o.View })
	if len(x.detection.viewOrigins) == maxViewOrigins {
		oldest := 0
		if x.detection.viewOrigins[0].View == x.log.prepareView {
			// Keep the evidence for this view's initial log, because it proves that this replica's prepare log is
			// valid.
			oldest = 1
		}
		x.detection.viewOrigins = slices.Delete(x.detection.viewOrigins, oldest, oldest+1)
	}
	x.detection.viewOrigins = append(x.detection.viewOrigins, *o)
}

// setConfirms adds the VC-CONFIRMs of all active replicas to the stored evidence for a view's initial log.
func (d *faultDetection) setConfirms(view uint64, confirms []Confirm) {
	if i := d.originIndex(view); i >= 0 {
		d.viewOrigins[i].Confirms = confirms
	}
}

func (d *faultDetection) originIndex(view uint64) int {
	return slices.IndexFunc(d.viewOrigins, func(o Origin) bool { return o.View == view })
}

// onForkQuery handles FORK-II-QUERY. A replica that was active in the prepare log's view recomputes the initial log of
// that view, and accuses the log's sender if the two differ.
func (x *Replica) onForkQuery(from protocols.NodeID, q *ForkQuery) {
	if q.View != q.Change.View {
		return
	}
	i := x.detection.originIndex(q.Change.Pre)
	if i < 0 || len(x.detection.viewOrigins[i].Finals) == 0 || !q.Change.valid(&x.groups) ||
		!q.Change.validPrepares(&x.groups) {
		return
	}
	o := &x.detection.viewOrigins[i]
	finals := make([]*VCFinal, len(o.Finals))
	for i := range o.Finals {
		finals[i] = &o.Finals[i]
	}
	s, ok := recomputeSelection(x.env.Auth(), finals, q.Change.Confirms[0].Digest)
	if ok && s.contradictedBy(&q.Change, q.Seq) {
		a := &Accusation{
			Kind: ForkII, View: q.View, Accused: q.Change.Replica, Seq: q.Seq, Changes: []ViewChange{q.Change},
			Confirms: q.Change.Confirms, Finals: o.Finals,
		}
		if !x.accuse(a) {
			// The accusation was broadcast earlier, possibly before the querying replica could use it. Send it to that
			// replica again.
			x.sendBudgeted(from, a, a.View, uint64(a.Accused))
		}
	}
}

// accusationKey identifies an accusation, so that it is broadcast only once.
type accusationKey struct {
	accused protocols.NodeID
	kind    uint8
	view    uint64
}

// maxAccusations bounds the accusations that a replica records. Further accusations are not forwarded. Each accused
// replica has an equal share, because a Byzantine replica can prove its own faults for any number of views.
const maxAccusations = 1 << 12

// accuse broadcasts a proven fault unless it was broadcast before, and reports whether it sent it.
func (x *Replica) accuse(a *Accusation) bool {
	if x.excludesReplica(a) {
		x.viewChange.accused[a.Accused] = true
	}
	k := accusationKey{a.Accused, a.Kind, a.View}
	if x.wal.replaying || x.detection.accusations[k] || x.detection.accusationCounts[a.Accused] >= maxAccusations/x.cfg.N {
		return false
	}
	x.detection.accusationCounts[a.Accused]++
	x.detection.accusations[k] = true
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: a.View, Seq: a.Seq, Peer: a.Accused,
		Note: accusationNotePrefix + AccusationName(a.Kind),
	})
	x.multicast(x.cfg.Replicas, a)
	return true
}

// excludesReplica reports whether a received accusation, if valid, excludes one more replica from the current view
// change. Only a FORK-II accusation can. Each active replica finds the other kinds of fault by itself, in the VC-FINALs
// that all of them share. If received accusations of those kinds counted, a faulty replica could prove its own fault to
// just one active replica, and so make the active replicas disagree.
func (x *Replica) excludesReplica(a *Accusation) bool {
	c := x.viewChange
	return c != nil && c.accused != nil && c.unaccusedViewChanges == nil && !c.accused[a.Accused] && a.View == x.view &&
		a.Kind == ForkII && len(a.Changes) > 0 && slices.Contains(c.mergedDigests, a.Changes[0].digest(x.env.Auth()))
}

// accusationNotePrefix is the prefix of the Note of an accusation event. The event's Peer is the accused replica.
const accusationNotePrefix = "accuses: "

// onAccusation handles STATE-LOSS, FORK-I and FORK-II from other replicas.
func (x *Replica) onAccusation(a *Accusation) {
	if !x.opt.detectFaults || x.detection.accusations[accusationKey{a.Accused, a.Kind, a.View}] &&
		!x.excludesReplica(a) {
		return
	}
	auth := x.env.Auth()
	check := func(p *protocols.Part) bool { return auth.VerifyPart(p, 0, x.cfg.N) }
	if err := a.Verify(auth, x.env.Path(), check, &x.groups); err == nil {
		x.accuse(a)
	}
}
