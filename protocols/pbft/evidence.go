// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// withEquivocationChecks sets MessageType.Once for the binding message types. A correct replica never sends two
// different messages of such a type for one slot and view, even across restarts.
func withEquivocationChecks(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		mt := &types[i]
		switch mt.Tag {
		case TagPrePrepare, TagPrepare, TagCommit, TagCheckpoint:
			mt.Once = mt.Round
		case TagNewView:
			mt.Once = mt.Round
		case TagViewChange: // one per view, unless the sender loses its disk
			mt.Once = func(m protocols.WireMessage) protocols.Round {
				v := m.(*ViewChange)
				return protocols.Round{View: v.View, Seq: uint64(v.Life), Phase: phaseViewChange}
			}
		}
	}
	return types
}

// Evidence is the name of the invariant that [Judge] checks.
const Evidence = "evidence"

// evidenceChecker observes all sent messages and checks that correct replicas act only on valid certificates:
//
//   - A COMMIT requires PREPAREs from 2f backups, a decision 2f+1 COMMITs in one view, and a stable checkpoint 2f+1
//     CHECKPOINTs.
//   - Entering a view requires 2f+1 VIEW-CHANGEs and a NEW-VIEW that follows from such a set.
//   - A VIEW-CHANGE reports its sender's COMMITs in P and its other votes in Q.
//   - A replica casts no new vote in a view that it has left, unless it has lost its disk since. Retransmissions are
//     allowed.
//
// A broken rule is thus detected in every run that exercises it, even if the replicas still agree. The checker has its
// own quorum arithmetic and decision procedure, so that it does not share the replicas' bugs. A replica's own vote
// always counts towards its certificates, because a crash may have discarded the message before it was sent.
//
// Memory is bounded. Actions that depend on evicted messages are not checked.
type evidenceChecker struct {
	n, quorum, weak int
	window          uint64
	path            string
	primary         func(view uint64) protocols.NodeID
	correct         func(protocols.NodeID) bool

	tallies, oldTallies map[voteKey]*tally // two generations; rotate evicts the older one
	evictedSlot         uint64             // slots up to this one are no longer checked
	evictedView         uint64             // views up to this one are no longer checked
	stable              uint64             // highest checkpoint that is stable at a correct replica
	voters              []voterHistory
	views               map[uint64]*viewChangeHistory // by view
	violations          []protocols.Violation
}

// voteKey identifies the content of a vote. A key with tag 0 and view 0 stands for a decision in any view.
type voteKey struct {
	tag       protocols.Tag
	view, seq uint64
	digest    protocols.Digest
}

// tally records the senders of one vote.
type tally struct {
	senders []uint64 // bitmap indexed by replica
	count   int
	views   []uint64 // for a decision: the views that may have a quorum of COMMITs
}

// voterHistory holds the votes that a replica must report in VIEW-CHANGE: per slot, its last proposal or PREPARE and
// its last COMMIT. announcedView is the highest view for which it has sent VIEW-CHANGE.
type voterHistory struct {
	votes, commits map[uint64]Entry
	announcedView  uint64
}

// viewChangeHistory holds the VIEW-CHANGEs and NEW-VIEWs that were sent for one view.
type viewChangeHistory struct {
	viewChanges map[protocols.NodeID][]*ViewChange // by sender; a correct replica sends one
	newViews    []*NewView
}

// Limits on the checker's memory.
const (
	maxCheckedVotes       = 1 << 12 // tallies per generation, and slots per replica
	maxCheckedViews       = 1 << 8
	maxViewChangeVariants = 8 // different VIEW-CHANGEs per replica and view
)

var _ protocols.SendObserver = (*evidenceChecker)(nil)

// observers implements protocols.Entry.Observers.
func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	oc := Configure(c)
	oc.Primary = func(view uint64) protocols.NodeID { return protocols.NodeID(view % uint64(c.N)) }
	return []protocols.Observer{Judge(oc, smr.OrdererPath, correct)}
}

// Judge returns an observer of the orderers at a path. From the messages that were sent, it checks that correct
// replicas act only on valid certificates and report their votes in VIEW-CHANGE.
func Judge(c OrdererConfig, path string, correct func(protocols.NodeID) bool) protocols.Observer {
	return &evidenceChecker{
		n: c.N, quorum: minIntersectingQuorum(c.N, c.F), weak: c.F + 1, window: uint64(c.Window),
		path: path, primary: c.Primary, correct: correct,
		tallies: make(map[voteKey]*tally), voters: make([]voterHistory, c.N),
		views: make(map[uint64]*viewChangeHistory),
	}
}

// find returns the tally of a vote, or nil.
func (e *evidenceChecker) find(c voteKey) *tally {
	if b := e.tallies[c]; b != nil {
		return b
	}
	return e.oldTallies[c]
}

// add records node as a sender of a vote and returns the tally.
func (e *evidenceChecker) add(c voteKey, node protocols.NodeID) *tally {
	b := e.tallies[c]
	if b == nil {
		if b = e.oldTallies[c]; b == nil {
			b = &tally{senders: make([]uint64, (e.n+63)/64)}
		}
		if len(e.tallies) >= maxCheckedVotes {
			e.rotate()
		}
		e.tallies[c] = b
	}
	if bit := uint64(1) << (node & 63); b.senders[node>>6]&bit == 0 {
		b.senders[node>>6] |= bit
		b.count++
	}
	return b
}

// rotate evicts the older generation of tallies and starts a new one.
func (e *evidenceChecker) rotate() {
	for c := range e.oldTallies {
		if e.tallies[c] == nil {
			e.evictedSlot = max(e.evictedSlot, c.seq)
		}
	}
	e.tallies, e.oldTallies = make(map[voteKey]*tally), e.tallies
}

// count returns the number of replicas that sent a vote, always including node.
func (e *evidenceChecker) count(c voteKey, node protocols.NodeID) int {
	b := e.find(c)
	switch {
	case b == nil:
		return 1
	case b.senders[node>>6]&(1<<(node&63)) != 0:
		return b.count
	}
	return b.count + 1
}

func (e *evidenceChecker) addViolation(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(e.violations) < 32 {
		e.violations = append(e.violations, protocols.Violation{
			Invariant: Evidence, At: at, Node: node, Detail: fmt.Sprintf(format, args...),
		})
	}
}

// Sent implements protocols.SendObserver.
func (e *evidenceChecker) Sent(at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage) {
	if node < 0 || int(node) >= e.n || path != e.path {
		return
	}
	switch m := m.(type) {
	case *PrePrepare:
		e.checkVoteView(at, node, TagPrePrepare, Entry{m.Seq, m.Digest, m.View}, e.voters[node].votes)
		e.recordVote(node, Entry{m.Seq, m.Digest, m.View})
	case *Prepare:
		if node != e.primary(m.View) { // the primary's proposal is its vote
			e.checkVoteView(at, node, TagPrepare, Entry{m.Seq, m.Digest, m.View}, e.voters[node].votes)
			e.add(voteKey{TagPrepare, m.View, m.Seq, m.Digest}, node)
			e.recordVote(node, Entry{m.Seq, m.Digest, m.View})
		}
	case *Commit:
		e.checkCommit(at, node, m)
	case *Checkpoint:
		e.add(voteKey{TagCheckpoint, 0, m.Seq, m.Digest}, node)
	case *ViewChange:
		if m.Replica == node {
			e.checkViewChange(at, node, m)
		}
	case *NewView:
		if node == e.primary(m.View) {
			l := e.historyOf(m.View)
			if !slices.Contains(l.newViews, m) { // ignore retransmissions
				l.newViews = append(l.newViews, m)
			}
			for _, c := range m.Chosen {
				e.recordVote(node, Entry{c.Seq, c.Digest, m.View})
			}
		}
	}
}

// checkVoteView checks that a node casts no new vote in a view that it has left. It may retransmit a vote, or send a
// logged vote after a restart. A vote that was logged but never sent must appear in the node's VIEW-CHANGEs.
func (e *evidenceChecker) checkVoteView(at protocols.Time, node protocols.NodeID, tag protocols.Tag, v Entry, before map[uint64]Entry) {
	if v.View >= e.voters[node].announcedView || v.Seq <= e.evictedSlot || before[v.Seq] == v || !e.correct(node) {
		return
	}
	if b := e.find(voteKey{tag, v.View, v.Seq, v.Digest}); b != nil && b.senders[node>>6]&(1<<(node&63)) != 0 {
		return
	}
	if !e.inAllViewChanges(node, tag, v) {
		e.addViolation(at, node, "votes in view %d (slot %d, message %#04x), although it has left for view %d",
			v.View, v.Seq, uint16(tag), e.voters[node].announcedView)
	}
}

// inAllViewChanges reports whether a vote appears in every VIEW-CHANGE that the node sent for a later view.
func (e *evidenceChecker) inAllViewChanges(node protocols.NodeID, tag protocols.Tag, v Entry) bool {
	for view, l := range e.views { //lint:allow determinism a conjunction, order-free
		if view <= v.View {
			continue
		}
		for _, m := range l.viewChanges[node] {
			if v.Seq <= m.Stable {
				continue
			}
			if tag == TagCommit && !reportsPrepared(m, v) || tag != TagCommit && !reportsPrePrepared(m, v) {
				return false
			}
		}
	}
	return true
}

func (e *evidenceChecker) recordVote(node protocols.NodeID, v Entry) {
	keepLatest(&e.voters[node].votes, v)
}

// keepLatest stores v unless m holds a vote of a higher view for the same slot.
func keepLatest(m *map[uint64]Entry, v Entry) {
	if *m == nil || len(*m) >= maxCheckedVotes {
		*m = make(map[uint64]Entry)
	}
	if have, ok := (*m)[v.Seq]; !ok || have.View <= v.View {
		(*m)[v.Seq] = v
	}
}

func (e *evidenceChecker) checkCommit(at protocols.Time, node protocols.NodeID, m *Commit) {
	e.checkVoteView(at, node, TagCommit, Entry{m.Seq, m.Digest, m.View}, e.voters[node].commits)
	if e.correct(node) && m.Seq > e.evictedSlot {
		prepared := voteKey{TagPrepare, m.View, m.Seq, m.Digest}
		have := 0
		if node != e.primary(m.View) {
			have = e.count(prepared, node)
		} else if b := e.find(prepared); b != nil {
			have = b.count
		}
		if have < e.quorum-1 {
			e.addViolation(at, node,
				"sends COMMIT for %s in view %d, slot %d, on PREPAREs of %d backups; %d are needed",
				m.Digest, m.View, m.Seq, have, e.quorum-1)
		}
	}
	keepLatest(&e.voters[node].commits, Entry{m.Seq, m.Digest, m.View})
	if e.add(voteKey{TagCommit, m.View, m.Seq, m.Digest}, node).count != e.quorum-1 {
		return
	}
	// These COMMITs form a quorum at a replica that adds its own.
	b := e.add(voteKey{0, 0, m.Seq, m.Digest}, node)
	b.views = append(b.views, m.View)
}

// Observe implements protocols.Observer.
func (e *evidenceChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node < 0 || int(node) >= e.n || ev.Path != e.path || !e.correct(node) {
		return
	}
	switch ev.Kind {
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			e.voters[node].announcedView = 0
		}
	case protocols.EventCommitted:
		if ev.Seq <= e.evictedSlot {
			return
		}
		most := 1 // the node's own COMMIT
		if b := e.find(voteKey{0, 0, ev.Seq, ev.Digest}); b != nil {
			for _, view := range b.views {
				most = max(most, e.count(voteKey{TagCommit, view, ev.Seq, ev.Digest}, node))
			}
		}
		if most < e.quorum {
			e.addViolation(at, node,
				"decides %s in slot %d although fewer than %d replicas sent COMMIT for it in one view",
				ev.Digest, ev.Seq, e.quorum)
		}
	case protocols.EventCheckpoint:
		stable := voteKey{TagCheckpoint, 0, ev.Seq, ev.Digest}
		have := e.count(stable, node)
		// f+1 CHECKPOINTs suffice if a correct replica is already stable at or above this slot
		// (Orderer.stabiliseFetched).
		behind := have >= e.weak && ev.Seq <= e.stable
		if ev.Seq > e.evictedSlot && have < e.quorum && !behind {
			e.addViolation(at, node,
				"takes the checkpoint at slot %d (%s) for stable with CHECKPOINTs of %d replicas; %d are needed",
				ev.Seq, ev.Digest, have, e.quorum)
			return
		}
		// Count the node's CHECKPOINT even if it was never sent, because other replicas may rely on its STATUS
		// (Orderer.stabiliseFetched).
		e.add(stable, node)
		e.stable = max(e.stable, ev.Seq)
	case protocols.EventNewView:
		if ev.View > e.evictedView {
			e.checkViewEntry(at, node, ev.View)
		}
	}
}

// Stopped returns the first violation, or "". A non-empty result stops the simulation.
func (e *evidenceChecker) Stopped() string {
	if len(e.violations) == 0 {
		return ""
	}
	return e.violations[0].Invariant + ": " + e.violations[0].Detail
}

// Finish implements protocols.Observer.
func (e *evidenceChecker) Finish(protocols.Time) []protocols.Violation { return e.violations }
