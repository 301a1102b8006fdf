// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// selection is what a view begins with: a checkpoint, and a batch for each slot after it.
type selection struct {
	base    Proof
	batches []protocols.Digest
}

// choose selects from the commit logs of a set: the highest proven checkpoint, and per slot the
// entry of the highest view. With fault detection a prepare log of a strictly higher view counts
// more. A slot that no log has stays empty.
func choose(set []*ViewChange) *selection {
	s := new(selection)
	for _, m := range set {
		if p := &m.Stable; p.Seq > s.base.Seq || p.Seq == s.base.Seq && p.View > s.base.View {
			s.base = *p
		}
	}
	type candidate struct {
		known    bool
		prepared bool
		view     uint64
		digest   protocols.Digest
	}
	var best []candidate
	offer := func(seq uint64, c candidate) {
		if seq <= s.base.Seq || seq-s.base.Seq > 2*MaxWindow {
			return
		}
		at := int(seq - s.base.Seq - 1)
		for len(best) <= at {
			best = append(best, candidate{})
		}
		b := &best[at]
		// Two batches of one view and slot, both fully signed, exist in anarchy only.
		if !b.known || c.view > b.view || c.view == b.view && (b.prepared && !c.prepared || b.prepared == c.prepared && slices.Compare(c.digest[:], b.digest[:]) < 0) {
			*b = c
		}
	}
	for _, m := range set {
		for j := range m.Log {
			offer(m.Log[j].Seq, candidate{true, false, m.Log[j].View, m.Log[j].Digest})
		}
		for j := range m.Prepares {
			offer(m.Prepares[j].Seq, candidate{true, true, m.Pre, m.Prepares[j].Digest})
		}
	}
	s.batches = make([]protocols.Digest, len(best))
	for i := range best {
		s.batches[i] = best[i].digest
	}
	return s
}

// merge goes on when the VC-FINALs of all active replicas are there.
func (x *Replica) merge() {
	c := x.change
	if c.choice != nil || c.union != nil || slices.Contains(c.finals, nil) {
		return
	}
	if x.opt.detect {
		x.judge()
		return
	}
	set, _ := union(x.env.Auth(), c.finals)
	c.choice = choose(set)
	x.selected()
}

// selected has the primary propose what was selected.
func (x *Replica) selected() {
	c := x.change
	for i, d := range c.choice.batches {
		if batch := c.offered[d]; batch != nil {
			x.keep(d, batch, c.choice.base.Seq+uint64(i)+1)
		}
	}
	if x.leads() {
		auth := x.env.Auth()
		m := &NewView{View: x.view, Primary: x.env.Self(), Base: c.choice.base.Seq}
		for i, d := range c.choice.batches {
			seq := m.Base + uint64(i) + 1
			m.Chosen = append(m.Chosen, Chosen{Seq: seq, Digest: d, Signature: auth.Sign(TagPrepare, proposed(auth, x.view, seq, d))})
		}
		c.newView = m
	}
	x.tryAdopt()
}

// onNewView handles NEW-VIEW.
func (x *Replica) onNewView(m *NewView) {
	c := x.change
	if !x.active() || x.leads() || c == nil || x.phase != changing || m.Primary != x.group.Primary || c.newView != nil {
		return
	}
	c.newView = m
	x.news++
	x.tryAdopt()
}

// as reports whether a NEW-VIEW proposes exactly what was selected.
func (m *NewView) as(s *selection) bool {
	if m.Base != s.base.Seq || len(m.Chosen) != len(s.batches) {
		return false
	}
	for i := range m.Chosen {
		if m.Chosen[i].Seq != m.Base+uint64(i)+1 || m.Chosen[i].Digest != s.batches[i] {
			return false
		}
	}
	return true
}

// tryAdopt takes over what the view begins with if nothing is missing, or asks for what is.
func (x *Replica) tryAdopt() {
	c := x.change
	if c == nil || c.choice == nil || c.newView == nil || x.phase != changing || !x.active() {
		return
	}
	if !c.newView.as(c.choice) {
		x.suspect("NEW-VIEW proposes something else", protocols.Nobody)
		return
	}
	if base := &c.choice.base; base.Seq > x.base.Seq {
		if m := x.markAt(base.Seq); m == nil || m.digest != base.Digest || x.executed < base.Seq {
			x.fetchState(base)
			return
		}
		x.stable(base)
	}
	if len(x.missing()) > 0 {
		x.fetch()
		return
	}
	x.adopt()
}

// missing are the batches that the view begins with and this replica does not have. One that lost its disk
// lacks those of its logs.
func (x *Replica) missing() []protocols.Digest {
	var out []protocols.Digest
	if c := x.change; c != nil && c.choice != nil && x.phase == changing {
		for _, d := range c.choice.batches {
			if !x.have(d) {
				out = append(out, d)
			}
		}
	}
	if x.lost.partly() {
		for _, s := range x.log {
			if s.entry != nil && !x.have(s.entry.Digest) {
				out = append(out, s.entry.Digest)
			}
			if x.opt.detect && s.proposed && s.view == x.pre && !x.have(s.digest) {
				out = append(out, s.digest)
			}
		}
	}
	return out
}

// adopt makes NEW-VIEW the prepare log and takes back what was executed and is not in it.
func (x *Replica) adopt() {
	c := x.change
	rec := &AdoptedRecord{NewView: *c.newView, Stable: x.base}
	for i := range c.newView.Chosen {
		rec.Batches = append(rec.Batches, Batch{Requests: x.requests(c.newView.Chosen[i].Digest)})
	}
	if x.opt.detect {
		for _, m := range c.confirms {
			rec.Confirms = append(rec.Confirms, *m)
		}
		x.began(x.view, rec.Confirms)
	}
	x.record(rec)
	c.sentAt = x.env.Now()
	x.install(c.newView)
	if x.leads() { // only now: what it signs is in its prepare log, whatever comes
		x.multicast(x.group.Followers, c.newView)
	}
	if !x.fast() && !x.leads() {
		for seq := x.base.Seq + 1; seq <= x.resumed; seq++ {
			x.vote(x.at(seq))
		}
	}
	x.proceed()
	x.resumedAll()
	x.release()
	x.news++
}

// install puts NEW-VIEW into the slots. It begins at the base, or below it: a later checkpoint
// may have become stable while batches were fetched.
func (x *Replica) install(m *NewView) {
	chosen := m.Chosen
	for len(chosen) > 0 && chosen[0].Seq <= x.base.Seq {
		chosen = chosen[1:]
	}
	end := x.base.Seq + uint64(len(chosen))
	same := x.base.Seq
	for ; same < min(end, x.executed); same++ {
		if s := x.at(same + 1); s == nil || s.did != chosen[same-x.base.Seq].Digest {
			break
		}
	}
	x.rollback(same)
	for i := range chosen {
		s := x.open(chosen[i].Seq)
		s.votes = nil
		if b := x.bodies[chosen[i].Digest]; b != nil {
			b.seq = max(b.seq, s.seq)
		}
		x.place(s, m.View, chosen[i].Digest, chosen[i].Signature)
	}
	x.phase, x.pre, x.prepared, x.committed, x.resumed = resuming, m.View, end, x.base.Seq, end
	clear(x.flight)
	for i := range x.marks {
		x.marks[i].settled = false
	}
	dropped := slices.Clone(x.log[end-x.base.Seq:])
	clear(x.log[end-x.base.Seq:])
	x.log = x.log[:end-x.base.Seq]
	for _, s := range dropped { // not committed; the new primary may know the requests
		if b := x.bodies[s.digest]; b != nil && s.proposed && x.leads() {
			for i := range b.requests {
				x.pending.Add(&b.requests[i], x.env.Now())
			}
		}
		x.forget(s.digest)
	}
}

// resumedAll begins normal work when all that was selected is committed again.
func (x *Replica) resumedAll() {
	if x.phase != resuming || x.committed < x.resumed && !(x.exec.Ended() && x.committed == x.executed) {
		return
	}
	x.phase = running
	x.env.Emit(protocols.Event{Kind: protocols.EventNewView, View: x.view, Peer: x.group.Primary})
	x.resume()
	x.propose(false)
}
