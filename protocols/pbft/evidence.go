// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// withEquivocationChecks sets MessageType.Once for the message types in which equivocation is a fault. A correct
// replica never sends two different messages of such a type for one slot and view, even across restarts.
func withEquivocationChecks(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		mt := &types[i]
		switch mt.Tag {
		case TagPrePrepare, TagPrepare, TagCommit, TagCheckpoint:
			mt.Once = mt.Round
		case TagNewView:
			mt.Once = mt.Round
		case TagViewChange:
			// A replica sends one VIEW-CHANGE per view, but may send another after it has lost its disk.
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
	n, quorum, weakQuorum int
	window                uint64
	path                  string
	primary               func(view uint64) protocols.NodeID
	isCorrect             func(protocols.NodeID) bool

	// Votes are counted in two generations. When the newer one is full, rotateTallies evicts the older one.
	tallies, oldTallies        map[voteKey]*tally
	evictedSlots, evictedViews evictedSet
	highestSlot, highestView   uint64 // in the votes and VIEW-CHANGEs of correct replicas
	highestStableSlot          uint64 // highest checkpoint that is stable at a correct replica
	voters                     []voterHistory
	historyByView              map[uint64]*viewChangeHistory
	violations                 []protocols.Violation
}

// evictedSet covers the slots or views that are no longer checked. Far-future numbers, which only Byzantine replicas
// send, have their own range, so that their eviction does not disable the checks below them.
type evictedSet struct{ pastEnd, futureStart, futureEnd uint64 }

// add records an eviction. Numbers above horizon belong to the far future.
func (s *evictedSet) add(n, horizon uint64) {
	if n <= horizon {
		s.pastEnd = max(s.pastEnd, n)
	} else {
		s.futureStart, s.futureEnd = min(cmp.Or(s.futureStart, n), n), max(s.futureEnd, n)
	}
}

func (s *evictedSet) has(n uint64) bool {
	return n <= s.pastEnd || s.futureStart <= n && n <= s.futureEnd
}

// voteKey identifies the content of a vote. Keys with tag 0 and view 0 are special: their tally records the views in
// which the slot may have been decided with that digest.
type voteKey struct {
	tag       protocols.Tag
	view, seq uint64
	digest    protocols.Digest
}

// tally records the senders of one vote.
type tally struct {
	senderBitmap []uint64 // bitmap indexed by replica
	count        int
	// quorumViews lists the views in which this slot and digest may have a quorum of COMMITs. It is set only in tallies
	// whose voteKey has tag 0.
	quorumViews []uint64
}

// voterHistory holds the votes that a replica must report in VIEW-CHANGE: per slot, its last proposal or PREPARE and
// its last COMMIT. announcedView is the highest view for which it has sent VIEW-CHANGE.
type voterHistory struct {
	votes, commits map[uint64]Entry
	announcedView  uint64
}

// viewChangeHistory holds the VIEW-CHANGEs and NEW-VIEWs that were sent for one view.
type viewChangeHistory struct {
	// viewChanges holds the distinct VIEW-CHANGEs of each sender. A correct replica sends only one.
	viewChanges map[protocols.NodeID][]*ViewChange
	newViews    []*NewView
}

// Limits on the checker's memory.
const (
	// maxCheckedVotes limits both the tallies in one generation and the slots in one replica's voterHistory.
	maxCheckedVotes       = 1 << 12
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
		n: c.N, quorum: minIntersectingQuorum(c.N, c.F), weakQuorum: c.F + 1, window: uint64(c.Window),
		path: path, primary: c.Primary, isCorrect: correct,
		tallies: make(map[voteKey]*tally), voters: make([]voterHistory, c.N),
		historyByView: make(map[uint64]*viewChangeHistory),
	}
}

// findTally returns the tally of a vote, or nil.
func (e *evidenceChecker) findTally(c voteKey) *tally {
	if b := e.tallies[c]; b != nil {
		return b
	}
	return e.oldTallies[c]
}

// addSender records node as a sender of a vote and returns the tally.
func (e *evidenceChecker) addSender(c voteKey, node protocols.NodeID) *tally {
	if c.seq > e.highestSlot && e.isCorrect(node) {
		e.highestSlot = c.seq
	}
	b := e.tallies[c]
	if b == nil {
		if b = e.oldTallies[c]; b == nil {
			b = &tally{senderBitmap: make([]uint64, (e.n+63)/64)}
		}
		if len(e.tallies) >= maxCheckedVotes {
			e.rotateTallies()
		}
		e.tallies[c] = b
	}
	if bit := uint64(1) << (node & 63); b.senderBitmap[node>>6]&bit == 0 {
		b.senderBitmap[node>>6] |= bit
		b.count++
	}
	return b
}

// rotateTallies evicts the older generation of tallies and starts a new one.
func (e *evidenceChecker) rotateTallies() {
	for c := range e.oldTallies { //lint:allow determinism the set keeps only minima and maxima
		if e.tallies[c] == nil {
			e.evictedSlots.add(c.seq, e.highestSlot+e.window)
		}
	}
	e.tallies, e.oldTallies = make(map[voteKey]*tally), e.tallies
}

// countSenders returns the number of replicas that sent a vote, always including node.
func (e *evidenceChecker) countSenders(c voteKey, node protocols.NodeID) int {
	b := e.findTally(c)
	switch {
	case b == nil:
		return 1
	case b.senderBitmap[node>>6]&(1<<(node&63)) != 0:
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
	if p, ok := m.(*packedPrePrepare); ok {
		m = p.Unpack()
	}
	switch m := m.(type) {
	case *PrePrepare:
		e.checkVoteView(at, node, TagPrePrepare, Entry{m.Seq, m.Digest, m.View}, e.voters[node].votes)
		e.recordVote(node, Entry{m.Seq, m.Digest, m.View})
	case *Prepare:
		if node != e.primary(m.View) { // the primary's proposal is its vote
			e.checkVoteView(at, node, TagPrepare, Entry{m.Seq, m.Digest, m.View}, e.voters[node].votes)
			e.addSender(voteKey{TagPrepare, m.View, m.Seq, m.Digest}, node)
			e.recordVote(node, Entry{m.Seq, m.Digest, m.View})
		}
	case *Commit:
		e.checkCommit(at, node, m)
	case *Checkpoint:
		e.addSender(voteKey{TagCheckpoint, 0, m.Seq, m.Digest}, node)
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
	if v.View >= e.voters[node].announcedView || e.evictedSlots.has(v.Seq) || before[v.Seq] == v ||
		!e.isCorrect(node) {
		return
	}
	if b := e.findTally(voteKey{tag, v.View, v.Seq, v.Digest}); b != nil &&
		b.senderBitmap[node>>6]&(1<<(node&63)) != 0 {
		return
	}
	if !e.inAllViewChanges(node, tag, v) {
		e.addViolation(at, node, "votes in view %d (slot %d, message %#04x), although it has sent VIEW-CHANGE for view %d",
			v.View, v.Seq, uint16(tag), e.voters[node].announcedView)
	}
}

// inAllViewChanges reports whether a vote appears in every VIEW-CHANGE that the node sent for a later view.
func (e *evidenceChecker) inAllViewChanges(node protocols.NodeID, tag protocols.Tag, v Entry) bool {
	for view, l := range e.historyByView { //lint:allow determinism a conjunction does not depend on the order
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
	keepLatestVote(&e.voters[node].votes, v)
}

// keepLatestVote stores v unless m holds a vote of a higher view for the same slot.
func keepLatestVote(m *map[uint64]Entry, v Entry) {
	if *m == nil || len(*m) >= maxCheckedVotes {
		*m = make(map[uint64]Entry)
	}
	if have, ok := (*m)[v.Seq]; !ok || have.View <= v.View {
		(*m)[v.Seq] = v
	}
}

func (e *evidenceChecker) checkCommit(at protocols.Time, node protocols.NodeID, m *Commit) {
	e.checkVoteView(at, node, TagCommit, Entry{m.Seq, m.Digest, m.View}, e.voters[node].commits)
	if e.isCorrect(node) && !e.evictedSlots.has(m.Seq) {
		prepared := voteKey{TagPrepare, m.View, m.Seq, m.Digest}
		have := 0
		if node != e.primary(m.View) {
			have = e.countSenders(prepared, node)
		} else if b := e.findTally(prepared); b != nil {
			have = b.count
		}
		if have < e.quorum-1 {
			e.addViolation(at, node,
				"sends COMMIT for %s in view %d, slot %d, with PREPAREs from %d backups; %d are needed",
				m.Digest, m.View, m.Seq, have, e.quorum-1)
		}
	}
	keepLatestVote(&e.voters[node].commits, Entry{m.Seq, m.Digest, m.View})
	if e.addSender(voteKey{TagCommit, m.View, m.Seq, m.Digest}, node).count != e.quorum-1 {
		return
	}
	// Record that the slot may be decided in this view. The COMMITs sent so far are one short of a quorum, but a
	// replica can complete the quorum with its own COMMIT before sending it.
	b := e.addSender(voteKey{0, 0, m.Seq, m.Digest}, node)
	b.quorumViews = append(b.quorumViews, m.View)
}

// Observe implements protocols.Observer.
func (e *evidenceChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node < 0 || int(node) >= e.n || ev.Path != e.path || !e.isCorrect(node) {
		return
	}
	switch ev.Kind {
	case protocols.EventViewChange:
		if ev.Note == protocols.NoteLearns {
			e.voters[node].announcedView = 0
		}
	case protocols.EventCommitted:
		if e.evictedSlots.has(ev.Seq) {
			return
		}
		most := 1 // the node's own COMMIT
		if b := e.findTally(voteKey{0, 0, ev.Seq, ev.Digest}); b != nil {
			for _, view := range b.quorumViews {
				most = max(most, e.countSenders(voteKey{TagCommit, view, ev.Seq, ev.Digest}, node))
			}
		}
		if most < e.quorum {
			e.addViolation(at, node,
				"decides %s in slot %d although fewer than %d replicas sent COMMIT for it in one view",
				ev.Digest, ev.Seq, e.quorum)
		}
	case protocols.EventCheckpoint:
		stable := voteKey{TagCheckpoint, 0, ev.Seq, ev.Digest}
		have := e.countSenders(stable, node)
		// f+1 CHECKPOINTs suffice if a correct replica is already stable at or above this slot
		// (Orderer.stabiliseFetchedState).
		behind := have >= e.weakQuorum && ev.Seq <= e.highestStableSlot
		if !e.evictedSlots.has(ev.Seq) && have < e.quorum && !behind {
			e.addViolation(at, node,
				"treats the checkpoint at slot %d (%s) as stable with CHECKPOINTs from %d replicas; %d are needed",
				ev.Seq, ev.Digest, have, e.quorum)
			return
		}
		// Count the node's CHECKPOINT even if it was never sent. The node's STATUS will report the checkpoint as
		// stable, and other replicas may rely on that report (Orderer.stabiliseFetchedState).
		e.addSender(stable, node)
		e.highestStableSlot = max(e.highestStableSlot, ev.Seq)
	case protocols.EventNewView:
		if !e.evictedViews.has(ev.View) {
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
