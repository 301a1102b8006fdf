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
	sums protocols.Aggregator // nil where votes are listed

	// The view is the one after the higher of these.
	view uint64
	qc   QC
	tc   TC
	at   layout

	// What it has promised.
	voted          Ref
	lock           uint64
	timedOut, high uint64

	chain
	offers   []*offer  // proposals of the last views, ascending
	polls    []*poll   // votes of the views that it collects, ascending
	timeouts []timeout // the last one of each replica
	recount  bool      // they, or the highest QC, have changed
	timer    *kit.Timer
	entered  protocols.Time // the turn

	// When it last left a tree, and its timeout then.
	leftTree    protocols.Time
	treeTimeout time.Duration

	fetching
	starved, adoptions int // QCs that came without a proposal since the last one, and inner nodes that were asked in this turn
}

// timerGather is the kind of timer that follows the two timers of newProtocol.
const timerGather = slots.FirstTimer + 2

// reach is how many views, beside those in flight, proposals may be late and votes early.
const reach = 8

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(replica *kit.Replica, r *rules) kit.Protocol {
	c := replica.Config
	o := &Orderer{kit: replica, rules: r, view: 1, at: r.layoutOf(0, c.Self, c.Replicas), timeouts: make([]timeout, c.N)}
	o.blocks, o.root = make(map[protocols.Digest]*node), &node{Block: new(Block)}
	slots.Embed(replica, &o.Base, o)
	o.NoteMax, o.Relay = noteSize, r.kind == overTree
	if r.reputation {
		o.root.standing = &standing{next: r.leader(1)}
		o.NoteMax += standingSize(c.F)
	}
	o.TurnSlots = int(min(r.turn, measuredViews))
	o.Slack += 4 * r.pipeline
	o.timer, o.patience, replica.OnTick = replica.NewTimer(o.timeOut), replica.NewTimer(o.fetch), o.tick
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
	if o.Options.Choice("votes") == summed {
		if o.sums, _ = o.Env.Auth().(protocols.Aggregator); o.sums == nil || !o.sums.Aggregates() {
			slots.Refuse(&o.Base, "this host has no keys for BLS signatures; choose votes: "+listed)
			return
		}
	}
	o.advance()
	o.follow()
	if o.changed = true; o.timedOut >= o.view {
		o.timeouts[o.Self] = timeout{*o.ownTimeout(), o.Env.Now()}
	}
}

// restore reads a promise of an earlier incarnation.
func (o *Orderer) restore(m *Promise, credits []Credit) {
	o.voted, o.lock, o.timedOut, o.high, o.qc, o.tc = m.Voted, m.Lock, m.TimedOut, m.High, m.Sync.QC, m.Sync.TC
	for i := range m.Blocks {
		if n := o.add(o.nodeOf(&m.Blocks[i], creditAt(credits, i))); n != nil {
			n.logged = true
		}
	}
}

// View implements smr.Orderer. It is the number of the turn.
func (o *Orderer) View() uint64 { return o.at.turn }

// Primary implements smr.Orderer.
func (o *Orderer) Primary() protocols.NodeID { return o.at.root }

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

// step takes the steps in the order of the paper: the view, the commit, the vote; then a leader proposes.
func (o *Orderer) step() {
	for more := true; more; {
		o.countTimeouts()
		if o.changed {
			o.follow()
			o.commit()
		}
		o.graduate()
		more = o.voteAll() || o.propose()
	}
	o.watchLacking()
	if o.timedOut >= o.view || !o.kit.HasWork() && !o.busy() {
		o.timer.Stop()
	} else if !o.timer.Running() {
		o.timer.StartAdaptive(o.timeout)
	}
}

// busy reports whether more blocks are needed, whatever the queue holds.
func (o *Orderer) busy() bool { return o.open || o.lacks != (protocols.Digest{}) }

// promise logs what this replica is about to sign, with blocks that it has not logged yet.
func (o *Orderer) promise(path []*node) {
	o.kit.Persist(o.promiseRecord(path, false), func() protocols.WireMessage { return o.promiseRecord(o.order, true) })
}

// promiseRecord returns a promise with those of the blocks that are logged already, or with the others.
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

// graduate ends the silence of a replica that lost its disk. Whoever enters a view holds a certificate of the one before, and a correct signer of that
// is among any quorum: so the earlier life was at most a pipeline, or one turn, ahead of the horizon, and voted a pipeline further. A QC that far on
// in the same turn shows that the turn had not ended then. Under Jolteon it must not vote in a turn that it may have given up.
func (o *Orderer) graduate() {
	above, ok := o.kit.RecoveryHorizon()
	if !ok || above >= o.root.View { // a liar may have named any number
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
		o.promise(nil)
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	views := 2*int(o.pipeline) + reach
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

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).help(to, s) }
func (p *protocol) Checkpoint() []byte                           { return p.root.note() }
func (p *protocol) Restore(note []byte)                          { (*Orderer)(p).skip(note) }
func (p *protocol) NewDecision() protocols.WireMessage {
	return (*Orderer)(p).record(&node{Block: new(Block)})
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if b, credit := recorded(record); b != nil && b.Height == p.kit.Decided()+1 {
		o := (*Orderer)(p)
		o.decide(o.nodeOf(b, credit))
	}
}
