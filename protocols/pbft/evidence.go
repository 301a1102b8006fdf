// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// promises marks the types with which a replica binds itself: what it says about a
// slot or a view it says once, in all its lives.
func promises(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		mt := &types[i]
		switch mt.Tag {
		case TagPrePrepare, TagPrepare, TagCommit, TagCheckpoint:
			mt.Once = mt.Round
		case TagNewView:
			mt.Once = mt.Round
		case TagViewChange: // one for each view, until the disk is lost
			mt.Once = func(m protocols.WireMessage) protocols.Round {
				v := m.(*ViewChange)
				return protocols.Round{View: v.View, Seq: uint64(v.Life), Phase: phaseViewChange}
			}
		}
	}
	return types
}

// Evidence is the invariant that the observer of this package checks.
const Evidence = "evidence"

// evidence checks, from what was really sent, that correct replicas act on certificates
// and report them:
//
//   - COMMIT rests on PREPAREs of 2f backups, a decision on COMMITs of 2f+1 replicas in
//     one view, a stable checkpoint on CHECKPOINTs of 2f+1;
//   - a view begins with VIEW-CHANGEs of 2f+1 and a NEW-VIEW that follows from some;
//   - VIEW-CHANGE has in P what its sender sent COMMIT for, and in Q what it voted for;
//   - no vote is given in a view that was left (but what was said before is said again;
//     and a replica that lost its disk does not know what it left).
//
// It has code of its own for quorums and for what follows from VIEW-CHANGEs, or it would share the
// mistakes of the replicas that it judges.
//
// So a broken rule is noticed in every run in which it is used, not only where two
// replicas disagree because of it. A replica is counted among the senders of its own claims even if
// its message was never seen: a crash may have taken it back.
//
// Memory: bounded by evidenceKept claims, slots per replica and VIEW-CHANGEs; what
// rests on forgotten ones is not judged.
type evidence struct {
	n, quorum, weak int
	window          uint64
	path            string
	primary         func(view uint64) protocols.NodeID
	correct         func(protocols.NodeID) bool

	young, old map[claim]*backing
	past       uint64 // slots up to here were forgotten
	pastView   uint64 // likewise views
	stable     uint64 // highest slot whose checkpoint a correct replica took for stable
	said       []voter
	leaving    map[uint64]*leaving // by view
	found      []protocols.Violation
}

// claim is what a vote says. The one for decisions has view 0 and tag 0: its views
// are those in which there may be a quorum of COMMITs.
type claim struct {
	tag       protocols.Tag
	view, seq uint64
	digest    protocols.Digest
}

// backing are the senders of a claim, a bit each.
type backing struct {
	senders []uint64
	count   int
	views   []uint64
}

// voter is what a replica has to report in VIEW-CHANGE: its last vote and its last
// COMMIT by slot. left is the highest view that it left for.
type voter struct {
	votes, commits map[uint64]Entry
	left           uint64
}

// leaving is what was said about how a view begins.
type leaving struct {
	vcs  map[protocols.NodeID][]*ViewChange // all that a replica said; a correct one says one
	news []*NewView
}

// Bounds: claims in each of two generations, slots remembered of one replica, views.
const (
	evidenceKept  = 1 << 12
	evidenceViews = 1 << 8
	evidenceLies  = 8 // VIEW-CHANGEs of one replica for one view
)

var _ protocols.SendObserver = (*evidence)(nil)

// observers implements protocols.Entry.Observers.
func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	oc := Configure(c)
	oc.Primary = func(view uint64) protocols.NodeID { return protocols.NodeID(view % uint64(c.N)) }
	return []protocols.Observer{Judge(oc, smr.OrdererPath, correct)}
}

// Judge returns an observer of the orderers at a path. It checks, from what was really sent,
// that correct ones act on certificates and report them.
func Judge(c OrdererConfig, path string, correct func(protocols.NodeID) bool) protocols.Observer {
	return &evidence{
		n: c.N, quorum: certain(c.N, c.F), weak: c.F + 1, window: uint64(c.Window),
		path: path, primary: c.Primary, correct: correct, young: make(map[claim]*backing), said: make([]voter, c.N), leaving: make(map[uint64]*leaving),
	}
}

// find returns what backs a claim, or nil.
func (e *evidence) find(c claim) *backing {
	if b := e.young[c]; b != nil {
		return b
	}
	return e.old[c]
}

// add counts a sender of a claim.
func (e *evidence) add(c claim, node protocols.NodeID) *backing {
	b := e.young[c]
	if b == nil {
		if b = e.old[c]; b == nil {
			b = &backing{senders: make([]uint64, (e.n+63)/64)}
		}
		if len(e.young) >= evidenceKept {
			e.forget()
		}
		e.young[c] = b
	}
	if bit := uint64(1) << (node & 63); b.senders[node>>6]&bit == 0 {
		b.senders[node>>6] |= bit
		b.count++
	}
	return b
}

func (e *evidence) forget() {
	for c := range e.old {
		if e.young[c] == nil {
			e.past = max(e.past, c.seq)
		}
	}
	e.young, e.old = make(map[claim]*backing), e.young
}

// count returns how many replicas back a claim, the node itself among them.
func (e *evidence) count(c claim, node protocols.NodeID) int {
	b := e.find(c)
	switch {
	case b == nil:
		return 1
	case b.senders[node>>6]&(1<<(node&63)) != 0:
		return b.count
	}
	return b.count + 1
}

func (e *evidence) violate(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(e.found) < 32 {
		e.found = append(e.found, protocols.Violation{Invariant: Evidence, At: at, Node: node, Detail: fmt.Sprintf(format, args...)})
	}
}

// Sent implements protocols.SendObserver.
func (e *evidence) Sent(at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage) {
	if node < 0 || int(node) >= e.n || path != e.path {
		return
	}
	switch m := m.(type) {
	case *PrePrepare:
		e.stayed(at, node, TagPrePrepare, Entry{m.Seq, m.Digest, m.View}, e.said[node].votes)
		e.voted(node, Entry{m.Seq, m.Digest, m.View})
	case *Prepare:
		if node != e.primary(m.View) { // the primary's proposal is its vote
			e.stayed(at, node, TagPrepare, Entry{m.Seq, m.Digest, m.View}, e.said[node].votes)
			e.add(claim{TagPrepare, m.View, m.Seq, m.Digest}, node)
			e.voted(node, Entry{m.Seq, m.Digest, m.View})
		}
	case *Commit:
		e.committing(at, node, m)
	case *Checkpoint:
		e.add(claim{TagCheckpoint, 0, m.Seq, m.Digest}, node)
	case *ViewChange:
		if m.Replica == node {
			e.left(at, node, m)
		}
	case *NewView:
		if node == e.primary(m.View) {
			l := e.leave(m.View)
			if !slices.Contains(l.news, m) { // otherwise sent again
				l.news = append(l.news, m)
			}
			for _, c := range m.Chosen {
				e.voted(node, Entry{c.Seq, c.Digest, m.View})
			}
		}
	}
}

// stayed checks that a node votes only in a view that it has not left, or repeats an earlier vote:
// one that others could see, or one in its log, from which it votes again after a restart. A vote that
// was only logged must have been reported when the node left the view.
func (e *evidence) stayed(at protocols.Time, node protocols.NodeID, tag protocols.Tag, v Entry, before map[uint64]Entry) {
	if v.View >= e.said[node].left || v.Seq <= e.past || before[v.Seq] == v || !e.correct(node) {
		return
	}
	if b := e.find(claim{tag, v.View, v.Seq, v.Digest}); b != nil && b.senders[node>>6]&(1<<(node&63)) != 0 {
		return
	}
	if !e.reported(node, tag, v) {
		e.violate(at, node, "votes in view %d (slot %d, message %#04x), although it has left for view %d", v.View, v.Seq, uint16(tag), e.said[node].left)
	}
}

// reported reports whether every VIEW-CHANGE with which a node left the view of a vote
// says that it gave it.
func (e *evidence) reported(node protocols.NodeID, tag protocols.Tag, v Entry) bool {
	for view, l := range e.leaving { //lint:allow determinism a conjunction, order-free
		if view <= v.View {
			continue
		}
		for _, m := range l.vcs[node] {
			if v.Seq <= m.Stable {
				continue
			}
			if tag == TagCommit && !saysPrepared(m, v) || tag != TagCommit && !saysVoted(m, v) {
				return false
			}
		}
	}
	return true
}

func (e *evidence) voted(node protocols.NodeID, v Entry) { note(&e.said[node].votes, v) }

// note keeps the vote of the highest view for a slot.
func note(m *map[uint64]Entry, v Entry) {
	if *m == nil || len(*m) >= evidenceKept {
		*m = make(map[uint64]Entry)
	}
	if have, ok := (*m)[v.Seq]; !ok || have.View <= v.View {
		(*m)[v.Seq] = v
	}
}

func (e *evidence) committing(at protocols.Time, node protocols.NodeID, m *Commit) {
	e.stayed(at, node, TagCommit, Entry{m.Seq, m.Digest, m.View}, e.said[node].commits)
	if e.correct(node) && m.Seq > e.past {
		prepared := claim{TagPrepare, m.View, m.Seq, m.Digest}
		have := 0
		if node != e.primary(m.View) {
			have = e.count(prepared, node)
		} else if b := e.find(prepared); b != nil {
			have = b.count
		}
		if have < e.quorum-1 {
			e.violate(at, node, "sends COMMIT for %s in view %d, slot %d, on PREPAREs of %d backups; %d are needed", m.Digest, m.View, m.Seq, have, e.quorum-1)
		}
	}
	note(&e.said[node].commits, Entry{m.Seq, m.Digest, m.View})
	if e.add(claim{TagCommit, m.View, m.Seq, m.Digest}, node).count != e.quorum-1 {
		return
	}
	// Enough for a replica that counts its own vote.
	b := e.add(claim{0, 0, m.Seq, m.Digest}, node)
	b.views = append(b.views, m.View)
}

// Observe implements protocols.Observer.
func (e *evidence) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node < 0 || int(node) >= e.n || ev.Path != e.path || !e.correct(node) {
		return
	}
	switch ev.Kind {
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			e.said[node].left = 0
		}
	case protocols.EventCommitted:
		if ev.Seq <= e.past {
			return
		}
		most := 1 // itself
		if b := e.find(claim{0, 0, ev.Seq, ev.Digest}); b != nil {
			for _, view := range b.views {
				most = max(most, e.count(claim{TagCommit, view, ev.Seq, ev.Digest}, node))
			}
		}
		if most < e.quorum {
			e.violate(at, node, "decides %s in slot %d although fewer than %d replicas sent COMMIT for it in one view", ev.Digest, ev.Seq, e.quorum)
		}
	case protocols.EventCheckpoint:
		stable := claim{TagCheckpoint, 0, ev.Seq, ev.Digest}
		have := e.count(stable, node)
		// Where others are past a checkpoint, f+1 CHECKPOINTs for it are enough (Orderer.prove).
		behind := have >= e.weak && ev.Seq <= e.stable
		if ev.Seq > e.past && have < e.quorum && !behind {
			e.violate(at, node, "takes the checkpoint at slot %d (%s) for stable with CHECKPOINTs of %d replicas; %d are needed", ev.Seq, ev.Digest, have, e.quorum)
			return
		}
		// It counts its own, whether or not it came to sending it: others may follow on its
		// word in STATUS (Orderer.prove).
		e.add(stable, node)
		e.stable = max(e.stable, ev.Seq)
	case protocols.EventNewView:
		if ev.View > e.pastView {
			e.began(at, node, ev.View)
		}
	}
}

// Stopped implements the stopper of the simulator.
func (e *evidence) Stopped() string {
	if len(e.found) == 0 {
		return ""
	}
	return e.found[0].Invariant + ": " + e.found[0].Detail
}

// Finish implements protocols.Observer.
func (e *evidence) Finish(protocols.Time) []protocols.Violation { return e.found }
