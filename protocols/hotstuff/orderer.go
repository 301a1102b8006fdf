// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer orders requests with HotStuff, Jolteon or Kauri; it does not execute them. See the package comment.
type Orderer struct {
	slots.Base
	kit *kit.Replica
	*rules
	aggregator protocols.Aggregator // nil unless votes use aggregate signatures

	// view is the current view: max(qc.Block.View, tc.View) + 1.
	view   uint64
	qc     QC
	tc     TC
	layout layout

	// The durable voting state.
	lastVoted                    Ref
	lockedView                   uint64
	timedOutView, reportedQCView uint64

	chain
	proposals           []*storedProposal // proposals of the last views, ascending
	votesByView         []*viewVotes      // the votes that this replica collects, by ascending view
	timeouts            []receivedTimeout // the latest TIMEOUT of each replica
	needsTimeoutRecount bool              // timeouts or the highest QC have changed
	roundTimer          *kit.Timer
	turnStartedAt       protocols.Time // when the current turn started

	// When this replica last left a leader turn that used a tree rather than a star, and the round timeout at that
	// time.
	leftTreeAt          protocols.Time
	timeoutWhenTreeLeft time.Duration

	fetchState
	// The number of QCs received since the last proposal, and the number of ADOPTs sent in this turn.
	missedProposalCount, adoptsSent int
}

// timerGather is the kind of the timer with which an inner tree node waits for its children's votes. The offset of 2
// skips the timers that newProtocol creates.
const timerGather = slots.FirstTimer + 2

// viewSlack widens the range of accepted views. A proposal may be late, and a vote early, by the pipeline depth plus
// viewSlack views.
const viewSlack = 8

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(replica *kit.Replica, r *rules) kit.Protocol {
	c := replica.Config
	o := &Orderer{kit: replica, rules: r, view: 1, layout: r.layoutOf(0, c.Self, c.Replicas), timeouts: make([]receivedTimeout, c.N)}
	o.blocks, o.root = make(map[protocols.Digest]*node), &node{Block: new(Block)}
	slots.Embed(replica, &o.Base, o)
	o.NoteMax, o.Relay = checkpointHeaderBytes, r.kind == kauriTree
	if r.reputationEnabled {
		o.root.election = &electionState{nextLeader: r.leaderOfView(1)}
		o.NoteMax += electionStateSize(c.F)
	}
	o.TurnSlots = int(min(r.viewsPerTurn, viewsPerMeasuredTurn))
	o.Slack += 4 * r.pipelineDepth
	o.roundTimer, o.fetchTimer, replica.OnTick = replica.NewTimer(o.abandonTurn), replica.NewTimer(o.fetch), o.tick
	return (*protocol)(o)
}

// newOrderer returns the orderer of a new replica, for tests and for the variants with injected bugs.
func newOrderer(c *protocols.Config, r *rules) *Orderer {
	_, p := kit.Spec{New: func(replica *kit.Replica) kit.Protocol { return newProtocol(replica, r) }}.NewNode(c)
	return (*Orderer)(p.(*protocol))
}

// Start implements kit.Protocol.
func (p *protocol) Start(votes []protocols.Record) {
	o := (*Orderer)(p)
	for _, r := range votes {
		switch m := r.Message.(type) {
		case *Promise:
			o.restore(m, nil)
		case *CreditedPromise:
			o.restore(&m.Promise, m.Credits)
		default:
			continue
		}
		if o.reputationEnabled != (r.Message.Tag() == TagCreditedPromise) {
			slots.Refuse(&o.Base, "the log was written with another value of option leaders; restore that value")
			return
		}
	}
	if o.Options.Choice("votes") == votesBLS {
		if o.aggregator, _ = o.Env.Auth().(protocols.Aggregator); o.aggregator == nil || !o.aggregator.Aggregates() {
			slots.Refuse(&o.Base, "this host has no keys for BLS signatures; choose votes: "+votesEd25519)
			return
		}
	}
	o.advanceView()
	o.updateLeader()
	if o.changed = true; o.timedOutView >= o.view {
		o.timeouts[o.Self] = receivedTimeout{*o.ownTimeout(), o.Env.Now()}
	}
}

// restore restores the voting state that an earlier incarnation logged.
func (o *Orderer) restore(m *Promise, credits []Credit) {
	o.lastVoted, o.lockedView, o.timedOutView, o.reportedQCView, o.qc, o.tc = m.Voted, m.Lock, m.TimedOut, m.High, m.Sync.QC, m.Sync.TC
	for i := range m.Blocks {
		if n := o.addBlock(o.nodeOf(&m.Blocks[i], creditAt(credits, i))); n != nil {
			n.logged = true
		}
	}
}

// View implements smr.Orderer. It returns the number of the current turn, which is a run of views with the same leader.
func (o *Orderer) View() uint64 { return o.layout.turn }

// Primary implements smr.Orderer.
func (o *Orderer) Primary() protocols.NodeID { return o.layout.root }

// Receive implements kit.Protocol.
func (p *protocol) Receive(from protocols.NodeID, m protocols.Message) {
	o := (*Orderer)(p)
	switch m := m.(type) {
	case *Propose:
		o.onPropose(from, m)
	case *Forward:
		o.onPropose(from, &m.Propose)
	case *Vote:
		o.onVote(from, m)
	case *Aggregate:
		o.onAggregate(from, m)
	case *Adopt:
		o.onAdopt(from, m)
	case *Timeout:
		o.onTimeout(from, m)
	case *Sync:
		o.onSync(from, m)
	case *Fetch:
		o.onFetch(from, m)
	case *Blocks:
		o.onBlocks(from, m, nil)
	case *CreditedBlocks:
		o.onBlocks(from, &m.Blocks, m.Credits)
	}
}

// Timeout implements protocols.Node. In addition to the timers of package kit, Kauri runs one timer for each view in
// flight.
func (o *Orderer) Timeout(t protocols.Timer) {
	if !o.Expire(t) && t.Kind == timerGather {
		o.onVoteDeadline(t.Arg)
		o.Step()
	}
}

// step applies the rules in the paper's order: advance the view, commit, vote, and then propose if leading.
func (o *Orderer) step() {
	for more := true; more; {
		o.countTimeouts()
		if o.changed {
			o.updateLeader()
			o.commit()
		}
		o.tryFinishRecovery()
		more = o.tryVote() || o.propose()
	}
	o.scheduleFetch()
	if o.timedOutView >= o.view || !o.kit.HasWork() && !o.needsMoreBlocks() {
		o.roundTimer.Stop()
	} else if !o.roundTimer.Running() {
		o.roundTimer.StartAdaptive(o.currentTimeout)
	}
}

// needsMoreBlocks reports whether more blocks are needed, even if no request is queued.
func (o *Orderer) needsMoreBlocks() bool {
	return o.hasUncommittedRequests || o.missingForCommit != (protocols.Digest{})
}

// persist logs the voting state before this replica signs a message. It also logs any of the given blocks that are not
// in the log yet.
func (o *Orderer) persist(path []*node) {
	o.kit.Persist(o.promiseRecord(path, false), func() protocols.WireMessage { return o.promiseRecord(o.arrivalOrder, true) })
}

// promiseRecord returns a log record with the voting state and some of the given blocks. If the boolean argument is
// true, the record holds the blocks that are already in the log. Otherwise it holds the other blocks, and marks them as
// logged.
func (o *Orderer) promiseRecord(blocks []*node, logged bool) protocols.WireMessage {
	m := &CreditedPromise{Promise: Promise{Voted: o.lastVoted, Lock: o.lockedView, TimedOut: o.timedOutView, High: o.reportedQCView, Sync: Sync{o.qc, o.tc}}}
	for _, n := range blocks {
		if n.logged == logged {
			n.logged, m.Promise.Blocks, m.Credits = true, append(m.Promise.Blocks, *n.Block), append(m.Credits, n.credit)
		}
	}
	if o.reputationEnabled {
		return m
	}
	return &m.Promise
}

// tryFinishRecovery lets a replica that lost its disk resume voting, once it has committed a block above every view in
// which it may have voted.
//
// The bound on those views follows from the recovery horizon, a view that a quorum had not passed when the disk was
// lost:
//   - A replica enters a view only with a certificate of the previous view. Every quorum contains a correct signer of
//     that certificate.
//   - Before the loss, this replica was therefore at most one pipeline depth or one leader turn ahead of the horizon.
//   - It voted at most one pipeline depth beyond its own view.
//   - If the horizon's turn has a QC beyond these two pipeline depths, that turn had not ended at the time of the loss.
//
// Under Jolteon the replica must also not vote in a turn in which it may have sent TIMEOUT.
func (o *Orderer) tryFinishRecovery() {
	above, ok := o.kit.RecoveryHorizon()
	// A Byzantine replica may have reported a huge view, so compare first to keep the sums below from overflowing.
	if !ok || above >= o.root.View {
		return
	}
	switch {
	case o.kind == twoChain:
		above = o.lastViewOfTurn(above) + o.viewsPerTurn
	case o.turnOf(o.root.View) != o.turnOf(above):
		above = o.lastViewOfTurn(above)
	}
	if o.root.View > above+2*o.pipelineDepth && o.qc.Block.View >= o.root.View {
		o.lastVoted, o.lockedView = o.qc.Block, o.root.View
		o.persist(nil)
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	views := 2*int(o.pipelineDepth) + viewSlack
	proposals := views
	if o.reputationEnabled { // while ancestors are missing, any replica may turn out to lead
		proposals *= o.N
	}
	return append(o.Base.Bounds(dst), slots.Bound("proposals", len(o.proposals), proposals), slots.Bound("views with votes", len(o.votesByView), views))
}

// protocol adapts an Orderer to the interface kit.Protocol.
type protocol Orderer

func (p *protocol) Step()      { (*Orderer)(p).step() }
func (p *protocol) Busy() bool { return (*Orderer)(p).needsMoreBlocks() }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Orderer)(p).View(), (*Orderer)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	seen := p.lastVoted.View
	if n := len(p.proposals); n > 0 {
		seen = max(seen, p.proposals[n-1].View)
	}
	return p.view, [2]uint64{p.qc.Block.View, seen}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).retransmit(to, s) }
func (p *protocol) Checkpoint() []byte                           { return p.root.encodeCheckpoint() }

func (p *protocol) Restore(note []byte) { (*Orderer)(p).restoreCheckpoint(note) }

func (p *protocol) NewDecision() protocols.WireMessage {
	return (*Orderer)(p).toRecord(&node{Block: new(Block)})
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if b, credit := fromRecord(record); b != nil && b.Height == p.kit.Decided()+1 {
		o := (*Orderer)(p)
		o.decide(o.nodeOf(b, credit))
	}
}
