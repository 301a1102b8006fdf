// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// ruleChecker is a simulation observer. It checks the votes, certificates and commits of correct replicas against the
// messages that were really sent, and so detects a broken rule long before two replicas disagree. It shares only the
// block IDs and the leader schedule with the orderer.
//
// Faulty replicas are assumed to have signed everything. The same holds for the replica being checked, because it may
// use its own signature without sending it. Other replicas can rely on that signature once it has been sent in a
// certificate.
type ruleChecker struct {
	schedule          *rules
	isCorrect         func(protocols.NodeID) bool
	minCorrectSigners int // the minimum number of correct signers in a quorum
	// hashers are the hash functions that the run may use. The first vote for a known block reveals the actual
	// function.
	hashers      []protocols.Hasher
	scratchBatch []protocols.Request // scratch copy of a batch, because hashing caches a digest in each request

	genesis      sentBlock
	views        []*sentView // ascending
	lowestView   uint64      // lower views are pruned, and are not checked
	highestVotes []Ref       // the highest vote of each replica
	lockedViews  []uint64
	restarted    slots.Set
	violations   []protocols.Violation
}

// sentView holds what was sent for one view.
type sentView struct {
	view                 uint64
	blocks               []*sentBlock
	overflowed           bool                        // more blocks were proposed than are kept
	lowestReportedQCView map[protocols.NodeID]uint64 // the lowest QC view that each correct replica reported
	ended                bool                        // a correct replica could have a QC or a TC of this view
}

// sentBlock records a proposed block, but omits the block's requests.
type sentBlock struct {
	node
	hasher  protocols.Hasher
	authors slots.Set
	voters  slots.Set // correct voters only
	hasTC   bool      // the block came with a TC of the previous view, and that TC permits the block's QC
}

// Limits on the observer's memory: the number of stored views, and the number of stored blocks per view.
const (
	maxRecordedViews  = 1024
	maxRecordedBlocks = 32
)

// exposeToObservers makes the simulator pass messages of this type to observers. The simulator does so only if
// MessageType.Once or MessageType.Evidence is set. This function therefore sets Once to a placeholder that, unlike a
// real Once, does not limit a replica to one message per round.
func exposeToObservers(mt protocols.MessageType) protocols.MessageType {
	if mt.Once == nil {
		mt.Once = func(protocols.WireMessage) protocols.Round { return protocols.Round{} }
	}
	return mt
}

func (k kind) observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return k.rules(c).observers(correct)
}

func (r *rules) observers(correct func(protocols.NodeID) bool) []protocols.Observer {
	faulty := len(slices.DeleteFunc(slices.Clone(protocols.Replicas(r.n)), correct))
	// There is nothing to check if the cluster has a single replica, which sends no messages, or if more than f replicas
	// are faulty.
	if r.n == 1 || faulty > r.f {
		return nil
	}
	return []protocols.Observer{&ruleChecker{
		schedule: r, isCorrect: correct, minCorrectSigners: protocols.Quorum(r.n, r.f) - faulty,
		hashers:      []protocols.Hasher{auth.NewModelled(0, 0).Keys(0), sha256Hasher{}},
		genesis:      sentBlock{node: node{Block: new(Block), election: &electionState{nextLeader: r.leaderOfView(1)}}},
		highestVotes: make([]Ref, r.n), lockedViews: make([]uint64, r.n),
	}}
}

type sha256Hasher struct{}

func (sha256Hasher) Digest(data []byte) protocols.Digest { return sha256.Sum256(data) }

func (e *ruleChecker) findViewIndex(view uint64) (int, bool) {
	return slices.BinarySearchFunc(e.views, view, func(v *sentView, view uint64) int { return cmp.Compare(v.view, view) })
}

// ensureView returns the record of a view, and creates it if necessary.
func (e *ruleChecker) ensureView(view uint64) *sentView {
	i, ok := e.findViewIndex(view)
	if !ok {
		e.views = slices.Insert(e.views, i, &sentView{view: view})
	}
	return e.views[i]
}

// isIncomplete reports whether messages of a view may be missing from the record.
func (e *ruleChecker) isIncomplete(view uint64) bool {
	i, ok := e.findViewIndex(view)
	return view < e.lowestView || ok && e.views[i].overflowed
}

// block returns a proposed block, or nil.
func (e *ruleChecker) block(ref Ref) *sentBlock {
	if ref == (Ref{}) {
		return &e.genesis
	}
	if i, ok := e.findViewIndex(ref.View); ok && ref.View >= e.lowestView {
		for _, b := range e.views[i].blocks {
			if b.id == ref.ID {
				return b
			}
		}
	}
	return nil
}

// mayHaveQC reports whether enough votes were sent that the given replica could hold a QC of the block.
func (e *ruleChecker) mayHaveQC(replica protocols.NodeID, ref Ref) bool {
	b := e.block(ref)
	if b == nil {
		return e.isIncomplete(ref.View)
	}
	votes := b.voters.Len()
	return b == &e.genesis || votes >= e.minCorrectSigners || votes+1 == e.minCorrectSigners && !b.voters.Has(replica)
}

// mayHaveTC reports whether enough TIMEOUTs were sent that the given replica could hold a timeout certificate of the
// view. Each TIMEOUT reports the view of its sender's highest QC, and counts only if that view is at most maxHigh.
func (e *ruleChecker) mayHaveTC(replica protocols.NodeID, view, maxHigh uint64) bool {
	count, timeouts := 0, e.ensureView(view).lowestReportedQCView
	for id := range protocols.NodeID(e.schedule.n) {
		if high, sent := timeouts[id]; sent && high <= maxHigh || !sent && id == replica {
			count++
		}
	}
	return count >= e.minCorrectSigners || view < e.lowestView
}

// mayLeave reports whether enough votes or TIMEOUTs were sent that the given replica could leave the leader turn that
// ends with the view.
func (e *ruleChecker) mayLeave(replica protocols.NodeID, view uint64) bool {
	v := e.ensureView(view)
	v.ended = v.ended || v.overflowed || e.mayHaveTC(replica, view, math.MaxUint64) ||
		slices.ContainsFunc(v.blocks, func(b *sentBlock) bool { return e.mayHaveQC(replica, b.ref()) })
	return v.ended
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, from protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	if !from.IsReplica() || int(from) >= e.schedule.n || e.violations != nil {
		return
	}
	if len(e.views) >= maxRecordedViews {
		e.views = slices.Delete(e.views, 0, maxRecordedViews/2)
		e.lowestView = max(e.lowestView, e.views[0].view)
	}
	correct := e.isCorrect(from)
	switch m := m.(type) {
	case *Propose:
		if ref := e.recordProposal(from, m); correct {
			e.report(at, from, e.checkCertificates(from, QC{m.Block.Justify, m.Votes}, &m.TC))
			// Count the proposal as the leader's vote. This needs the block's ID, so the run's hash function must be known.
			if len(e.hashers) == 1 {
				e.report(at, from, e.recordVote(from, ref))
			}
		}
	case *Forward:
		if !correct {
			e.recordProposal(from, &m.Propose)
		}
	case *Vote:
		if correct {
			e.report(at, from, e.recordVote(from, m.Block))
		}
	case *Aggregate:
		if correct && slots.Set(m.Votes.Signers).Has(from) {
			e.report(at, from, e.recordVote(from, m.Block))
		}
	case *Timeout:
		if correct {
			e.recordTimeout(from, m.View, m.High)
		}
	case *Sync:
		if correct {
			e.report(at, from, e.checkCertificates(from, m.QC, &m.TC))
		}
	}
}

func (e *ruleChecker) report(at protocols.Time, replica protocols.NodeID, err error) {
	if err != nil && e.violations == nil {
		e.violations = []protocols.Violation{{Invariant: "evidence", At: at, Node: replica, Detail: err.Error()}}
	}
}

// recordProposal records a proposed block once for each hash function that the run may use, since each function gives a
// different block ID. It returns the reference with the last of these IDs.
func (e *ruleChecker) recordProposal(from protocols.NodeID, m *Propose) (ref Ref) {
	if m.Leader < 0 || int(m.Leader) >= e.schedule.n || m.Leader != from && e.isCorrect(m.Leader) {
		return ref // ignore a proposal that was relayed or forged
	}
	v, header := e.ensureView(m.Block.View), m.Block
	header.Requests = nil
	for _, h := range e.hashers {
		e.scratchBatch = append(e.scratchBatch[:0], m.Block.Requests...)
		n := e.schedule.nodeOfProposal(h, m, header.id(h, slots.KnownDigest(h, e.scratchBatch)))
		n.Block, n.credit.Signers, ref = &header, slices.Clone(n.credit.Signers), n.ref()
		b := e.block(ref)
		if b == nil {
			if v.overflowed = len(v.blocks) == maxRecordedBlocks; v.overflowed {
				break
			}
			b = &sentBlock{node: *n, hasher: h}
			v.blocks = append(v.blocks, b)
		}
		b.authors.Add(m.Leader)
		b.hasTC = b.hasTC || m.TC.View+1 == b.View && m.TC.Timeouts.Highest() <= b.Justify.View
	}
	return ref
}

func (e *ruleChecker) recordTimeout(from protocols.NodeID, view, high uint64) {
	v := e.ensureView(view)
	if v.lowestReportedQCView == nil {
		v.lowestReportedQCView = make(map[protocols.NodeID]uint64)
	}
	if old, ok := v.lowestReportedQCView[from]; !ok || high < old {
		v.lowestReportedQCView[from] = high
	}
}

// checkCertificates checks the certificates that a correct replica sends, and records that replica's own signatures in
// them.
func (e *ruleChecker) checkCertificates(from protocols.NodeID, qc QC, tc *TC) error {
	for i, id := range slots.Set(tc.Timeouts.Signers).All() {
		if id == from && i < len(tc.Timeouts.Numbers) {
			e.recordTimeout(from, tc.View, tc.Timeouts.Numbers[i])
		}
	}
	switch {
	case tc.View > 0 && !e.mayHaveTC(from, tc.View, math.MaxUint64):
		return fmt.Errorf("sends a TC of view %d, in which no quorum timed out", tc.View)
	case !e.mayHaveQC(from, qc.Block):
		return fmt.Errorf("sends a QC for a block of view %d that no quorum voted for", qc.Block.View)
	case qc.Block.View > 0 && slots.Set(qc.Votes.Signers).Has(from):
		return e.recordVote(from, qc.Block)
	}
	return nil
}

// recordVote records and checks the vote of a correct replica.
func (e *ruleChecker) recordVote(voter protocols.NodeID, ref Ref) error {
	b := e.block(ref)
	switch {
	case b == nil && e.isIncomplete(ref.View), b != nil && b.voters.Has(voter):
		return nil
	case b == nil && e.restarted.Has(voter): // a leader may have logged its block, and crashed before sending it
		return nil
	case b == nil || b == &e.genesis:
		return fmt.Errorf("votes in view %d for a block that was never proposed", ref.View)
	}
	e.hashers = append(e.hashers[:0], b.hasher)
	b.voters.Add(voter)
	certified := e.block(b.Justify)
	if err := cmp.Or(e.checkJustification(voter, b), e.checkLeader(b, certified), e.checkEarlierVotes(voter, b, certified)); err != nil {
		return fmt.Errorf("votes in view %d for a block with the QC of view %d, but %w", b.View, b.Justify.View, err)
	}
	return nil
}

func (e *ruleChecker) checkJustification(voter protocols.NodeID, b *sentBlock) error {
	r, qc := e.schedule, b.Justify.View
	first := r.firstViewOfTurn(b.View)
	base := max(qc, first-1) // blocks in later views are not certified yet
	switch {
	case !e.mayHaveQC(voter, b.Justify):
		return errors.New("no quorum voted for that QC's block")
	case qc+1 < first && !e.mayLeave(voter, first-1):
		return errors.New("no quorum ended the previous turn")
	case r.kind == twoChain && qc+1 != b.View && (!b.hasTC || !e.mayHaveTC(voter, b.View-1, qc)):
		return errors.New("no TC allows that QC")
	case b.View <= base || b.View > base+r.pipelineDepth:
		return errors.New("that QC is outside the pipeline")
	case b.View == base+1 && b.Parent != b.Justify.ID:
		return errors.New("the parent is not that QC's block")
	}
	return nil
}

// checkLeader checks that the leader of b's view proposed b, and computes the leader election state after b. The second
// argument is the block whose QC is in b, or nil if that block is pruned.
func (e *ruleChecker) checkLeader(b, certified *sentBlock) error {
	leader := e.schedule.leaderOfView(b.View)
	if e.schedule.reputationEnabled {
		if certified == nil || certified.election == nil {
			return nil
		}
		if b.election == nil {
			b.election = e.schedule.elect(&certified.node, &b.node)
		}
		if certified.View+1 == b.View {
			leader = certified.election.nextLeader
		}
	}
	if !b.authors.Has(leader) {
		return fmt.Errorf("the leader, replica %d, did not propose it", leader)
	}
	return nil
}

// checkEarlierVotes checks a vote against the voter's earlier votes.
func (e *ruleChecker) checkEarlierVotes(voter protocols.NodeID, b, certified *sentBlock) error {
	last := e.highestVotes[voter]
	// Jolteon has no lock to check. An older vote is skipped too: an aggregate or a QC can reveal it after newer votes.
	if e.schedule.kind == twoChain || b.View <= last.View {
		return nil
	}
	if b.Justify.View < e.lockedViews[voter] {
		return fmt.Errorf("the voter is locked in view %d", e.lockedViews[voter])
	}
	if e.highestVotes[voter] = b.ref(); certified != nil {
		e.lockedViews[voter] = max(e.lockedViews[voter], certified.Justify.View)
	}
	if last.View <= b.Justify.View || last.View < e.schedule.firstViewOfTurn(b.View) {
		return nil
	}
	for b != nil && b.View > last.View+1 {
		b = e.block(Ref{b.View - 1, b.Parent})
	}
	if b != nil && b.Parent != last.ID {
		return fmt.Errorf("it does not extend the voter's block in flight of view %d", last.View)
	}
	return nil
}

// Observe implements protocols.Observer. A commit needs a chain of certified blocks that starts at the committed block
// or later.
func (e *ruleChecker) Observe(at protocols.Time, replica protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventCommitted || e.violations != nil || !e.isCorrect(replica) || ev.View < e.lowestView {
		return
	}
	from, _ := e.findViewIndex(ev.View + 1)
	for _, v := range e.views[from:] {
		if v.overflowed || slices.ContainsFunc(v.blocks, func(b *sentBlock) bool {
			head := e.committedBy(b)
			return (head.View > ev.View || head == Ref{ev.View, ev.Digest}) && e.mayHaveQC(replica, b.ref())
		}) {
			return
		}
	}
	e.report(at, replica, fmt.Errorf("commits a block of view %d without enough consecutive certified blocks", ev.View))
}

// committedBy returns the block that becomes committed once b has a QC, or the genesis if there is no such block. Under
// Kauri all blocks of one turn count as consecutive.
func (e *ruleChecker) committedBy(b *sentBlock) Ref {
	consecutive := func(b *sentBlock) bool {
		return b != nil && (b.Justify.View+1 == b.View ||
			e.schedule.kind == kauriTree && b.Justify.View >= e.schedule.firstViewOfTurn(b.View))
	}
	if e.schedule.kind != twoChain && consecutive(b) {
		b = e.block(b.Justify)
	}
	if !consecutive(b) {
		return Ref{}
	}
	return b.Justify
}

// Restarted implements netsim.Restarter.
func (e *ruleChecker) Restarted(replica protocols.NodeID) {
	if replica.IsReplica() {
		e.restarted.Add(replica)
	}
}

// Finish implements protocols.Observer.
func (e *ruleChecker) Finish(protocols.Time) []protocols.Violation { return e.violations }
