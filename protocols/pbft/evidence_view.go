// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// historyOf returns the view change messages recorded for a view, creating the entry if necessary.
func (e *evidenceChecker) historyOf(view uint64) *viewChangeHistory {
	l := e.historyByView[view]
	if l == nil {
		if len(e.historyByView) >= maxCheckedViews { // only very long runs or Byzantine replicas get here
			e.evictViews()
		}
		l = &viewChangeHistory{viewChanges: make(map[protocols.NodeID][]*ViewChange)}
		e.historyByView[view] = l
	}
	return l
}

// evictViews keeps only the views that are nearest to the correct replicas' highest view, on both sides.
func (e *evidenceChecker) evictViews() {
	views := slices.Sorted(maps.Keys(e.historyByView))
	current, _ := slices.BinarySearch(views, e.highestView)
	for i, view := range views {
		if max(i-current, current-i) > maxCheckedViews/4 {
			e.evictedViews.add(view, e.highestView)
			delete(e.historyByView, view)
		}
	}
}

// checkViewChange records a VIEW-CHANGE and checks that a correct sender reports all its votes in it.
func (e *evidenceChecker) checkViewChange(at protocols.Time, node protocols.NodeID, m *ViewChange) {
	l := e.historyOf(m.View)
	for _, have := range l.viewChanges[node] {
		if have == m || equalViewChanges(have, m) {
			return // a retransmission
		}
	}
	if len(l.viewChanges[node]) < maxViewChangeVariants {
		l.viewChanges[node] = append(l.viewChanges[node], m)
	}
	if !e.isCorrect(node) {
		return
	}
	v := &e.voters[node]
	v.announcedView, e.highestView = max(v.announcedView, m.View), max(e.highestView, m.View)
	for _, seq := range slices.Sorted(maps.Keys(v.commits)) {
		c := v.commits[seq]
		if seq <= m.Stable {
			delete(v.commits, seq)
		} else if c.View < m.View && !reportsPrepared(m, c) {
			e.addViolation(at, node,
				"VIEW-CHANGE for view %d omits that slot %d prepared in view %d with %s, for which it sent COMMIT",
				m.View, seq, c.View, c.Digest)
		}
	}
	for _, seq := range slices.Sorted(maps.Keys(v.votes)) {
		c := v.votes[seq]
		if seq <= m.Stable {
			delete(v.votes, seq)
		} else if c.View < m.View && !reportsPrePrepared(m, c) {
			e.addViolation(at, node,
				"VIEW-CHANGE for view %d omits that slot %d was pre-prepared in view %d with %s, for which it voted",
				m.View, seq, c.View, c.Digest)
		}
	}
}

// equalViewChanges reports whether two VIEW-CHANGEs of one replica for one view have the same content.
func equalViewChanges(a, b *ViewChange) bool {
	return a.Life == b.Life && a.Stable == b.Stable && slices.Equal(a.Checkpoints, b.Checkpoints) &&
		slices.Equal(a.Prepared, b.Prepared) && slices.Equal(a.PrePrepared, b.PrePrepared)
}

// checkViewEntry checks that a replica enters a view only with a quorum of VIEW-CHANGEs and a valid NEW-VIEW.
func (e *evidenceChecker) checkViewEntry(at protocols.Time, node protocols.NodeID, view uint64) {
	l := e.historyOf(view)
	have := len(l.viewChanges)
	if len(l.viewChanges[node]) == 0 { // the node's own VIEW-CHANGE may still be waiting for a log sync
		have++
	}
	if have < e.quorum {
		e.addViolation(at, node, "enters view %d, for which %d replicas sent VIEW-CHANGE; %d are needed",
			view, have, e.quorum)
		return
	}
	if node == e.primary(view) {
		return // the primary enters the view before it sends NEW-VIEW
	}
	for _, nv := range l.newViews {
		if e.justifiedByAnySet(l, nv, 0, nil) {
			return
		}
		for _, vc := range nv.ViewChanges {
			if len(l.viewChanges[vc.Replica]) == maxViewChangeVariants {
				return // a Byzantine replica may have sent more variants than were stored
			}
		}
	}
	e.addViolation(at, node, "enters view %d with a NEW-VIEW that does not follow from VIEW-CHANGEs that were sent",
		view)
}

// justifiedByAnySet reports whether a NEW-VIEW follows from the VIEW-CHANGEs of the replicas that it lists. A Byzantine
// replica may have sent several, so it tries every combination recursively. set holds the messages already selected for
// the first i replicas.
func (e *evidenceChecker) justifiedByAnySet(l *viewChangeHistory, nv *NewView, i int, set []*ViewChange) bool {
	if i == len(nv.ViewChanges) {
		return e.justifiedBy(nv, set)
	}
	for _, vc := range l.viewChanges[nv.ViewChanges[i].Replica] {
		if vc.Life == nv.ViewChanges[i].Life && e.justifiedByAnySet(l, nv, i+1, append(set, vc)) {
			return true
		}
	}
	return false
}

// minIntersectingQuorum returns the smallest size at which any two sets of replicas share a correct replica.
func minIntersectingQuorum(n, f int) int {
	q := n
	for 2*(q-1)-n > f {
		q--
	}
	return q
}

// reportsPrepared reports whether the set P of m covers the COMMIT v: it has the same digest in the same view, or any
// digest in a later view.
func reportsPrepared(m *ViewChange, v Entry) bool {
	p := entryInP(m, v.Seq)
	return p != nil && (p.View > v.View || p.View == v.View && p.Digest == v.Digest)
}

// entryInP returns a slot's entry in the set P of m, or nil.
func entryInP(m *ViewChange, seq uint64) *Entry {
	i, ok := slices.BinarySearchFunc(m.Prepared, seq, compareEntrySlot)
	if !ok {
		return nil
	}
	return &m.Prepared[i]
}

func compareEntrySlot(e Entry, seq uint64) int { return cmp.Compare(e.Seq, seq) }

// reportsPrePrepared reports whether the set Q of m contains the digest of v, in the view of v or a later one.
func reportsPrePrepared(m *ViewChange, v Entry) bool {
	first, _ := slices.BinarySearchFunc(m.PrePrepared, v.Seq, compareEntrySlot)
	for _, q := range m.PrePrepared[first:] {
		if q.Seq != v.Seq {
			break
		}
		if q.Digest == v.Digest && q.View >= v.View {
			return true
		}
	}
	return false
}

// justifiedBy reports whether a NEW-VIEW follows from a set of VIEW-CHANGEs: it starts at the highest eligible
// checkpoint and assigns the required digest to each later slot.
func (e *evidenceChecker) justifiedBy(nv *NewView, set []*ViewChange) bool {
	if len(set) < e.quorum || !e.eligibleCheckpoint(set, CheckpointEntry{nv.Stable, nv.StableDigest}) {
		return false
	}
	preparedSlots := make(map[uint64]bool) // slots that appear in any P set
	for _, vc := range set {
		for _, c := range vc.Checkpoints {
			if c.Seq > nv.Stable && e.eligibleCheckpoint(set, c) {
				return false
			}
		}
		for _, p := range vc.Prepared {
			if p.Seq > nv.Stable && p.Seq <= nv.Stable+e.window {
				preparedSlots[p.Seq] = true
			}
		}
	}
	last := uint64(0) // required length of nv.Chosen
	for _, seq := range slices.Sorted(maps.Keys(preparedSlots)) {
		d, binding, free := e.requiredDigest(set, seq)
		if !binding && !free {
			// These VIEW-CHANGEs do not determine the slot's digest.
			return false
		}
		chosen := protocols.Digest{}
		if i := seq - nv.Stable - 1; i < uint64(len(nv.Chosen)) {
			chosen = nv.Chosen[i].Digest
		}
		if chosen != d {
			return false
		}
		if binding {
			last = seq - nv.Stable
		}
	}
	for i, c := range nv.Chosen {
		if c.Seq != nv.Stable+uint64(i)+1 || !preparedSlots[c.Seq] && !c.Digest.IsZero() {
			return false
		}
	}
	return uint64(len(nv.Chosen)) == last
}

// eligibleCheckpoint reports whether a correct replica holds checkpoint c and a quorum still has all slots above it.
func (e *evidenceChecker) eligibleCheckpoint(set []*ViewChange, c CheckpointEntry) bool {
	have, reach := 0, 0
	for _, vc := range set {
		if slices.Contains(vc.Checkpoints, c) {
			have++
		}
		if vc.Stable <= c.Seq {
			reach++
		}
	}
	return have >= e.weakQuorum && reach >= e.quorum
}

// requiredDigest returns the digest that a slot must have in the new view. binding is true if that digest may have been
// decided. free is true if a quorum prepared nothing in the slot, which then gets the null request.
func (e *evidenceChecker) requiredDigest(set []*ViewChange, seq uint64) (d protocols.Digest, binding, free bool) {
	var claims []Entry // P entries of the replicas whose log covers the slot
	unprepared := 0
	for _, vc := range set {
		if vc.Stable >= seq {
			continue
		}
		if p := entryInP(vc, seq); p != nil {
			claims = append(claims, *p)
		} else {
			unprepared++
		}
	}
	for _, c := range claims {
		compatible, witnesses := unprepared, 0
		for _, other := range claims {
			if other.View < c.View || other == c {
				compatible++
			}
		}
		for _, vc := range set {
			if reportsPrePrepared(vc, c) {
				witnesses++
			}
		}
		if compatible >= e.quorum && witnesses >= e.weakQuorum {
			return c.Digest, true, false
		}
	}
	return protocols.Digest{}, false, unprepared >= e.quorum
}
