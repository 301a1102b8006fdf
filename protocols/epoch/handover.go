// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// handOver signs this replica's final state of the epoch and sends HANDOVER to the old and new members.
func (x *Replica) handOver() {
	auth := x.ownEnv.Auth()
	x.nextRecord = decodeRecord(x.epochEnd.Next)
	m := &Handover{
		Epoch: x.record.Epoch, Applied: x.epochEnd.Applied, State: x.epochEnd.Digest, Next: x.nextRecord.Digest(auth),
	}
	m.Signature = auth.Sign(TagHandover, m.digest(auth))
	// Count this node's own vote only if it verifies. Verification fails if the node already signs with the key that it
	// will have in the next epoch.
	x.ownHandover = m
	if x.verifyHandover(x.rank(), m) {
		x.handoverVotes[x.rank()] = m
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Index: m.Applied, Note: NoteEnded})
	// Before sending HANDOVER, ensure that the log is durable up to the end of the epoch. A quorum of HANDOVERs ends the
	// epoch everywhere, so a replica that lost the last decision in a crash could not obtain that decision again.
	x.ownEnv.Log(new(Over))
	x.ownEnv.Multicast(x.oldAndNewMembers(), m)
	x.resetTickBackoff()
	x.maybeFormLink()
}

// NoteEnded is the Note of the event that a replica emits after executing the last request of epoch Seq.
const NoteEnded = "the epoch has ended"

// oldAndNewMembers returns the union of the members of this epoch and the next.
func (x *Replica) oldAndNewMembers() protocols.Group {
	g := x.record.Group()
	for _, id := range x.nextRecord.Group() {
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
		x.syncEpoch(from, m.Epoch)
	case at < 0 || x.handoverVotes[at] != nil && x.handoverVotes[at].matches(m) || !x.verifyHandover(at, m):
	default:
		x.handoverVotes[at] = m
		x.maybeFormLink()
	}
}

// verifyHandover reports whether a HANDOVER has a valid signature of the member with this rank.
func (x *Replica) verifyHandover(rank int, m *Handover) bool {
	auth := x.ownEnv.Auth()
	return auth.VerifyPart(handoverPart(&x.record.Members[rank], m.digest(auth), m.Signature), 0, 0)
}

// maybeFormLink waits for a quorum of HANDOVERs that match this replica's own. Once it has them, it combines their
// signatures into a Link and enters the next epoch.
func (x *Replica) maybeFormLink() {
	if x.ownHandover == nil {
		return
	}
	own, l := x.ownHandover, Link{Record: *x.nextRecord, Applied: x.ownHandover.Applied, State: x.ownHandover.State}
	var ranks []int
	otherStates := 0
	for i, v := range x.handoverVotes {
		if v != nil && v.matches(own) {
			ranks = append(ranks, i)
		} else if v != nil && v.Applied == own.Applied && v.Next == own.Next {
			otherStates++
		}
	}
	// More than f members signed a different final state, so at least one of them is correct. The epoch change stalls
	// unless a quorum signs the same state.
	if otherStates > int(x.record.F) {
		x.reportDivergence()
	}
	if len(ranks) < x.record.quorum() {
		return
	}
	slices.SortFunc(ranks, func(a, b int) int { return int(x.record.Members[a].ID) - int(x.record.Members[b].ID) })
	for _, i := range ranks[:x.record.quorum()] {
		l.Signers, l.Signatures = append(l.Signers, x.record.Members[i].ID), append(l.Signatures, x.handoverVotes[i].Signature)
	}
	x.followLinks([]Link{l})
}

// reportDivergence reports, once per epoch, that a correct member has ended the epoch in a different state than this
// replica.
func (x *Replica) reportDivergence() {
	if !x.diverged {
		x.diverged = true
		x.ownEnv.Emit(protocols.Event{
			Kind: protocols.EventProtocol, Index: x.epochEnd.Applied, Note: protocols.NoteWrongState,
		})
	}
}

// matches reports whether two HANDOVERs of one epoch match.
func (m *Handover) matches(n *Handover) bool {
	return m.Applied == n.Applied && m.State == n.State && m.Next == n.Next
}

// onLinks handles LINKS.
func (x *Replica) onLinks(from protocols.NodeID, m *Links) {
	if x.replayTicksLeft > 0 && x.epochEnd == nil && x.inner != nil {
		return // finish replaying the log first: other members rely on the state that this member has signed
	}
	newLinks := x.record.laterLinks(m.Links)
	if _, err := x.record.verifyLinks(newLinks, x.ownEnv.Auth()); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
		return
	}
	if len(newLinks) > 0 {
		x.followLinks(newLinks)
		if len(m.Links) == maxLinksPerMessage { // the message is full, so the sender may have more links
			x.requestLinks(from)
		}
	}
}

// followLinks applies a chain of epoch-change proofs, which the caller has verified, and enters the epoch to which the
// chain leads.
func (x *Replica) followLinks(newLinks []Link) {
	old, end, late := x.record, x.epochEnd, x.lateClients
	// The quorum signed a final state that differs from this replica's state. The signed state must be fetched.
	if end != nil && end.Digest != newLinks[0].State {
		x.reportDivergence()
	}
	if x.inner != nil {
		x.inner.Close()
		x.inner, x.previousEnv, x.innerEnv = nil, x.innerEnv, nil
	}
	for _, l := range newLinks {
		x.appendLink(l)
	}
	x.announceMembers()
	last := &x.links[len(x.links)-1]
	x.lateClients = nil
	keepsState := x.rank() >= 0 && len(newLinks) == 1 && end != nil && end.Record != nil && end.Digest == last.State
	if end != nil && !keepsState {
		if s, ok := end.Record.(protocols.StateHolder); ok && s.Held() != nil {
			s.Held().Release()
		}
	}
	switch {
	case x.rank() < 0:
		x.ownEnv.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: x.record.Epoch, Note: protocols.NoteNoMember})
		x.retirePreviousLog()
		x.notifySideLanes(nil, x.boot)
	case keepsState:
		x.beginEpoch(end)
	default:
		x.beginEpoch(nil)
	}
	// Forward the proof of the epoch change. Some members may have missed the HANDOVERs, whose senders may now shut down.
	if len(newLinks) == 1 {
		x.ownEnv.Multicast(x.record.Group().Without(x.env.Self()), &Links{Links: x.linksFrom(old.Epoch)})
	}
	for _, c := range late {
		x.ownEnv.Send(c, &Links{Links: x.linksFrom(old.Epoch)})
	}
}

// linksFrom returns the links from an epoch on, at most maxLinksPerMessage.
func (x *Replica) linksFrom(epoch uint64) []Link {
	list := x.links[min(epoch, uint64(len(x.links))):]
	return list[:min(len(list), maxLinksPerMessage)]
}

// beginEpoch starts the current epoch. Its argument holds the initial state, or is nil if this node has to fetch that
// state.
func (x *Replica) beginEpoch(end *smr.End) {
	at := x.newInnerEnv()
	boot := protocols.Boot{Kind: protocols.Fresh, Incarnation: x.boot.Incarnation, Offset: x.boot.Offset}
	if x.diskLost {
		boot.Kind = protocols.Wiped
	}
	if x.keepsState = end != nil; x.keepsState {
		boot.Records = []protocols.Record{{Path: at.Path(), Message: end.Record}}
		at.Compact(end.Record)
	}
	x.retirePreviousLog()
	x.startInner(at, boot, end == nil, end)
}

// retirePreviousLog logs the proofs of all epoch changes so far. It then prunes the previous epoch's log records, which
// these proofs make obsolete.
func (x *Replica) retirePreviousLog() {
	x.logLinks()
	if x.previousEnv != nil {
		x.previousEnv.pruneLog()
		x.previousEnv = nil
	}
}
