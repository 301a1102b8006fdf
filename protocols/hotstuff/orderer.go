// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer is one of the three protocols without an application: see the package comment.
type Orderer struct {
	slots.Base
	kit *kit.Replica
	*rules
	aggregator protocols.Aggregator // nil unless votes use aggregate signatures

	// The current view is one above the higher of the views of qc and tc.
	view   uint64
	qc     QC
	tc     TC
	layout layout

	// The durable voting state.
	voted          Ref
	lock           uint64
	timedOut, high uint64

	chain
	offers   []*offer  // proposals of the last views, ascending
	polls    []*poll   // the votes that this replica collects, by ascending view
	timeouts []timeout // the latest TIMEOUT of each replica
	recount  bool      // timeouts or the highest QC have changed
	timer    *kit.Timer
	entered  protocols.Time // when the current turn started

	// When this replica last left a turn with a tree, and its round timeout at that time.
	leftTree    protocols.Time
	treeTimeout time.Duration

	fetching
	// The number of QCs received since the last proposal, and the number of ADOPTs sent in this turn.
	missedProposals, adoptions int
}

// timerGather is the kind of timer that follows the two timers of newProtocol.
const timerGather = slots.FirstTimer + 2

// viewSlack is the number of views, in addition to the pipeline, by which proposals may be late and votes early.
const viewSlack = 8

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(replica *kit.Replica, r *rules) kit.Protocol {
	c := replica.Config
	o := &Orderer{kit: replica, rules: r, view: 1, layout: r.layoutOf(0, c.Self, c.Replicas), timeouts: make([]timeout, c.N)}
	o.blocks, o.root = make(map[protocols.Digest]*node), &node{Block: new(Block)}
	slots.Embed(replica, &o.Base, o)
	o.NoteMax, o.Relay = noteSize, r.kind == overTree
	if r.reputation {
		o.root.standing = &standing{next: r.leader(1)}
		o.NoteMax += standingSize(c.F)
	}
	o.TurnSlots = int(min(r.turn, measuredViews))
	o.Slack += 4 * r.pipeline
	o.timer, o.fetchTimer, replica.OnTick = replica.NewTimer(o.timeOut), replica.NewTimer(o.fetch), o.tick
	return (*protocol)(o)
}

// newOrderer returns the orderer of a new replica, for the zoo and for tests.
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
		if o.reputation != (r.Message.Tag() == TagCreditedPromise) {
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
	o.advance()
	o.updateLeader()
	if o.changed = true; o.timedOut >= o.view {
		o.timeouts[o.Self] = timeout{*o.ownTimeout(), o.Env.Now()}
	}
}

// restore applies a Promise record of an earlier incarnation.
func (o *Orderer) restore(m *Promise, credits []Credit) {
	o.voted, o.lock, o.timedOut, o.high, o.qc, o.tc = m.Voted, m.Lock, m.TimedOut, m.High, m.Sync.QC, m.Sync.TC
	for i := range m.Blocks {
		if n := o.add(o.nodeOf(&m.Blocks[i], creditAt(credits, i))); n != nil {
			n.logged = true
		}
	}
}

// View implements smr.Orderer. It is the number of the turn.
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

// Timeout implements protocols.Node. Kauri runs one timer for each view in flight, next to the kit's timers.
func (o *Orderer) Timeout(t protocols.Timer) {
	if !o.Expire(t) && t.Kind == timerGather {
		o.onDeadline(t.Arg)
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
		more = o.voteAll() || o.propose()
	}
	o.scheduleFetch()
	if o.timedOut >= o.view || !o.kit.HasWork() && !o.busy() {
		o.timer.Stop()
	} else if !o.timer.Running() {
		o.timer.StartAdaptive(o.timeout)
	}
}

// busy reports whether more blocks are needed, even if no request is queued.
func (o *Orderer) busy() bool { return o.uncommitted || o.missingForCommit != (protocols.Digest{}) }

// persist logs the voting state before this replica signs a message, with any blocks of path that are not logged
// yet.
func (o *Orderer) persist(path []*node) {
	o.kit.Persist(o.promiseRecord(path, false), func() protocols.WireMessage { return o.promiseRecord(o.order, true) })
}

// promiseRecord returns a Promise record with the blocks whose logged flag equals the argument, and marks them as
// logged.
func (o *Orderer) promiseRecord(blocks []*node, logged bool) protocols.WireMessage {
	m := &CreditedPromise{Promise: Promise{Voted: o.voted, Lock: o.lock, TimedOut: o.timedOut, High: o.high, Sync: Sync{o.qc, o.tc}}}
	for _, n := range blocks {
		if n.logged == logged {
			n.logged, m.Promise.Blocks, m.Credits = true, append(m.Promise.Blocks, *n.Block), append(m.Credits, n.credit)
		}
	}
	if o.reputation {
		return m
	}
	return &m.Promise
}

// tryFinishRecovery lets a replica that lost its disk resume voting, once that is safe.
//
// A replica enters a view only with a certificate of the previous view, and every quorum contains a correct signer of
// that certificate. The earlier incarnation was therefore at most one pipeline or one turn ahead of the horizon, and
// voted at most one pipeline beyond that. A QC that far ahead in the same turn proves that the turn had not yet ended.
// Under Jolteon the replica must also not vote in a turn in which it may have sent TIMEOUT.
func (o *Orderer) tryFinishRecovery() {
	above, ok := o.kit.RecoveryHorizon()
	if !ok || above >= o.root.View { // a Byzantine replica may have reported any position
		return
	}
	switch {
	case o.kind == twoChain:
		above = o.last(above) + o.turn
	case o.turnOf(o.root.View) != o.turnOf(above):
		above = o.last(above)
	}
	if o.root.View > above+2*o.pipeline && o.qc.Block.View >= o.root.View {
		o.voted, o.lock = o.qc.Block, o.root.View
		o.persist(nil)
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	views := 2*int(o.pipeline) + viewSlack
	proposals := views
	if o.reputation { // while ancestors are missing, any replica may turn out to lead
		proposals *= o.N
	}
	return append(o.Base.Bounds(dst), slots.Bound("proposals", len(o.offers), proposals), slots.Bound("views with votes", len(o.polls), views))
}

// protocol is the Orderer as a kit.Protocol.
type protocol Orderer

func (p *protocol) Step()      { (*Orderer)(p).step() }
func (p *protocol) Busy() bool { return (*Orderer)(p).busy() }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Orderer)(p).View(), (*Orderer)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	seen := p.voted.View
	if n := len(p.offers); n > 0 {
		seen = max(seen, p.offers[n-1].View)
	}
	return p.view, [2]uint64{p.qc.Block.View, seen}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).retransmit(to, s) }
func (p *protocol) Checkpoint() []byte                           { return p.root.note() }
func (p *protocol) Restore(note []byte)                          { (*Orderer)(p).restoreCheckpoint(note) }

func (p *protocol) NewDecision() protocols.WireMessage {
	return (*Orderer)(p).record(&node{Block: new(Block)})
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if b, credit := recorded(record); b != nil && b.Height == p.kit.Decided()+1 {
		o := (*Orderer)(p)
		o.decide(o.nodeOf(b, credit))
	}
}
