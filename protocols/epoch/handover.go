// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// handOver tells the others how the epoch ended here.
func (x *Replica) handOver() {
	auth := x.own.Auth()
	x.next = decodeRecord(x.end.Next)
	m := &Handover{Epoch: x.record.Epoch, Applied: x.end.Applied, State: x.end.Digest, Next: x.next.Digest(auth)}
	m.Signature = auth.Sign(TagHandover, m.digest(auth))
	if x.said = m; x.vouches(x.rank(), m) { // not if this node has started with the key of the next epoch
		x.votes[x.rank()] = m
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Index: m.Applied, Note: NoteEnded})
	// A quorum that says so ends the epoch for all, and then nobody decides the last request once more for whoever forgot that it was decided. So what led here
	// is durable first.
	x.own.Log(new(Over))
	x.own.Multicast(x.both(), m)
	x.hurry()
	x.join()
}

// NoteEnded is the Note of the event that a replica executed the last request of an epoch, whose number is Seq.
const NoteEnded = "the epoch has ended"

// both lists the members of this epoch and of the next one.
func (x *Replica) both() protocols.Group {
	g := x.record.Group()
	for _, id := range x.next.Group() {
		if g.Index(id) < 0 {
			g = append(g, id)
		}
	}
	return g
}

// onHandover handles HANDOVER.
func (x *Replica) onHandover(from protocols.NodeID, m *Handover) {
	switch at := x.record.rank(from); {
	case m.Epoch != x.record.Epoch:
		x.meet(from, m.Epoch)
	case at < 0 || x.votes[at] != nil && x.votes[at].same(m) || !x.vouches(at, m):
	default:
		x.votes[at] = m
		x.join()
	}
}

// vouches reports whether the member of a rank has signed a HANDOVER.
func (x *Replica) vouches(rank int, m *Handover) bool {
	auth := x.own.Auth()
	return auth.VerifyPart(handoverPart(&x.record.Members[rank], m.digest(auth), m.Signature), 0, 0)
}

// join makes the link to the next epoch of enough equal votes.
func (x *Replica) join() {
	if x.said == nil {
		return
	}
	own, l := x.said, Link{Record: *x.next, Applied: x.said.Applied, State: x.said.State}
	var ranks []int
	otherStates := 0
	for i, v := range x.votes {
		if v != nil && v.same(own) {
			ranks = append(ranks, i)
		} else if v != nil && v.Applied == own.Applied && v.Next == own.Next {
			otherStates++
		}
	}
	if otherStates > int(x.record.F) { // one of them is correct; unless a quorum agrees, the next epoch never begins
		x.reportDivergence()
	}
	if len(ranks) < x.record.quorum() {
		return
	}
	slices.SortFunc(ranks, func(a, b int) int { return int(x.record.Members[a].ID) - int(x.record.Members[b].ID) })
	for _, i := range ranks[:x.record.quorum()] {
		l.Signers, l.Signatures = append(l.Signers, x.record.Members[i].ID), append(l.Signatures, x.votes[i].Signature)
	}
	x.follow([]Link{l})
}

// reportDivergence reports, once per epoch, that a correct member has ended the epoch in another state.
func (x *Replica) reportDivergence() {
	if !x.diverged {
		x.diverged = true
		x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: x.end.Applied, Note: protocols.NoteWrongState})
	}
}

// same reports whether two members say the same of one epoch.
func (m *Handover) same(n *Handover) bool {
	return m.Applied == n.Applied && m.State == n.State && m.Next == n.Next
}

// onLinks handles LINKS.
func (x *Replica) onLinks(from protocols.NodeID, m *Links) {
	if x.replays > 0 && x.end == nil && x.inner != nil {
		return // the others count on the state that this member has signed
	}
	news := x.record.after(m.Links)
	if _, err := x.record.prove(news, x.own.Auth()); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
		return
	}
	if len(news) > 0 {
		x.follow(news)
		if len(m.Links) == maxLinks { // there may be more
			x.ask(from)
		}
	}
}

// follow goes into the epoch behind some links, which are good.
func (x *Replica) follow(news []Link) {
	old, end, late := x.record, x.end, x.late
	if end != nil && end.Digest != news[0].State { // the next epoch fetches the certified state
		x.reportDivergence()
	}
	if x.inner != nil {
		x.inner.Close()
		x.inner, x.former, x.at = nil, x.at, nil
	}
	for _, l := range news {
		x.add(l)
	}
	x.announce()
	last := &x.links[len(x.links)-1]
	x.late = nil
	goesOn := x.rank() >= 0 && len(news) == 1 && end != nil && end.Record != nil && end.Digest == last.State
	if end != nil && !goesOn {
		if s, ok := end.Record.(protocols.StateHolder); ok && s.Held() != nil {
			s.Held().Release()
		}
	}
	switch {
	case x.rank() < 0:
		x.own.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.leaveLog()
		x.open(nil, x.boot)
	case goesOn:
		x.begin(end)
	default:
		x.begin(nil)
	}
	if len(news) == 1 { // whoever signed the end may leave at once, and the others need not have heard all of them
		x.own.Multicast(x.record.Group().Without(x.env.Self()), &Links{Links: x.from(old.Epoch)})
	}
	for _, c := range late {
		x.own.Send(c, &Links{Links: x.from(old.Epoch)})
	}
}

// from returns the links from an epoch on, as many as fit.
func (x *Replica) from(epoch uint64) []Link {
	list := x.links[min(epoch, uint64(len(x.links))):]
	return list[:min(len(list), maxLinks)]
}

// begin begins the present epoch, with a state if this node has the one that it begins with.
func (x *Replica) begin(end *smr.End) {
	at := x.place()
	boot := protocols.Boot{Kind: protocols.Fresh, Incarnation: x.boot.Incarnation, Offset: x.boot.Offset}
	if x.lost {
		boot.Kind = protocols.Wiped
	}
	if x.goesOn = end != nil; x.goesOn {
		boot.Records = []protocols.Record{{Path: at.Path(), Message: end.Record}}
		at.Compact(end.Record)
	}
	x.leaveLog()
	x.start(at, boot, end == nil, end)
}

// leaveLog logs the links, behind which nothing of the epoch before counts.
func (x *Replica) leaveLog() {
	x.note()
	if x.former != nil {
		x.former.forget()
		x.former = nil
	}
}
