// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/protocols"
)

// Timer kinds, above those of pag and baseline, which share the path.
const (
	timerTick uint32 = iota + 0x100
	timerDormant
	timerBroadcast
)

// gossipNode is a pag.Node or a baseline node.
type gossipNode interface {
	protocols.Node
	Encoded() pag.Traffic
}

// gossip runs a gossip node during the terms for which the relay or source has a roster. A run is the lifetime of one
// such node, and spans rosters that continue each other. A stopped run is never resumed.
type gossip struct {
	env     protocols.Env // at Path
	tier    *tier
	rosters history
	produce func(protocols.NodeID, uint64) [][]byte
	deliver func(protocols.NodeID, protocols.Time, uint64, *pag.Update)

	pag             pag.Node      // reused in place, because adversaries keep its address
	node            gossipNode    // nil between runs
	first           uint64        // the first term of the run
	last            *Roster       // the last roster of the run; nil for plain gossip
	firstUnusedTerm uint64        // the first term in which this node cannot have signed anything
	clockBase       time.Duration // wall clock minus monotonic time at the last step
	convicted       bool          // the node has accepted the verdict that it was given
	step, tick      protocols.TimerID
	stepDue         protocols.Time
	stalled         protocols.Time // when a step was last found overdue
	traffic         pag.Traffic    // of earlier runs
}

// reset ends all activity under the previous tier and begins under a new one.
func (g *gossip) reset(t *tier) {
	g.stop()
	g.env.CancelTimer(g.tick)
	g.tier, g.rosters, g.firstUnusedTerm = t, history{}, 0
	self := g.env.Self()
	switch {
	case len(t.relays) == 0 || t.index(self) < 0 && t.agents.Index(self) < 0:
	case t.Way == wayPAG:
		g.scheduleTick()
	case t.Way == wayPush && len(t.relays) >= t.MinMembers():
		g.start(&pag.Epoch{Seed: t.seed, Members: t.relays, Sources: t.sources})
	}
}

func (g *gossip) scheduleTick() {
	g.tick = g.env.SetTimer(g.tier.untilTick(g.env.Clock()), timerTick, 0)
}

func (g *gossip) term() uint64 { return g.tier.termAt(g.env.Clock()) }

// running reports whether the node gossips in the current term.
func (g *gossip) running() bool { return g.node != nil && g.first <= g.term() }

// prepare extends the run into the next term, or starts a run for it, if that term's roster allows.
func (g *gossip) prepare() {
	t, term := g.tier, g.term()+1
	next := g.rosters.at(term)
	if next == nil || term < g.firstUnusedTerm || !t.active(&next.Roster) {
		return
	}
	r, i := &next.Roster, t.index(g.env.Self())
	source := t.agents.Index(g.env.Self()) >= 0
	switch {
	case !source && !bit(r.Members, i):
		return
	case g.node != nil && r.continues(g.env.Auth(), g.last):
		g.pag.Announce(t.epoch(r))
	case !source && !bit(r.Joined, i):
		return // a new node would lack the updates that this member must forward, which is a provable offence
	case g.node != nil && t.startOf(term).Sub(g.env.Clock()) > t.round/2:
		return // the current run lasts until the final tick of its term
	default:
		g.start(t.epoch(r))
	}
	g.last, g.firstUnusedTerm = r, term+1
}

func (g *gossip) start(e *pag.Epoch) {
	g.stop()
	c, err := g.tier.pagConfig(e)
	if err != nil {
		g.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: err.Error()})
		return
	}
	c.Produce, c.Deliver = g.produce, g.deliver
	if g.tier.Way == wayPush {
		g.node = baseline.NewPush(c, g.tier.Offers).(gossipNode)
	} else {
		g.pag = *pag.New(c)
		g.node = &g.pag
	}
	g.first, g.clockBase = e.First/TermRounds, g.env.Clock().Sub(g.env.Now())
	g.node.Start(gossipEnv{g.env, g}, protocols.Boot{Kind: protocols.Fresh})
}

func (g *gossip) stop() {
	g.env.CancelTimer(g.step)
	g.traffic = g.sent()
	g.node, g.last = nil, nil
}

// withdraw stops the run, if there is one, and reports the reason.
func (g *gossip) withdraw(reason string) {
	if g.node != nil {
		note := "left gossip: " + reason
		g.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
		g.stop()
	}
}

func (g *gossip) sent() pag.Traffic {
	sum := g.traffic
	if g.node != nil {
		current := g.node.Encoded()
		sum.Add(&current)
	}
	return sum
}

func (g *gossip) timeout(t protocols.Timer) {
	if g.node == nil {
		return
	}
	if g.last == nil {
		g.node.Timeout(t)
		return
	}
	clock, round := g.env.Clock(), g.tier.round
	base := clock.Sub(g.env.Now())
	// The margin is half the distance between the last step of a round and the first step of the next.
	if g.tier.termAt(clock.Add(round/40)) > g.last.Term {
		g.withdraw("no roster of the next term includes this node")
		return
	}
	if (base - g.clockBase).Abs() > round/4 {
		g.withdraw("the clock has jumped")
		return
	}
	g.clockBase = base
	g.noteStall()
	if g.pag.Timeout(t); g.pag.Away() {
		g.withdraw("this node was stalled or got no answers for a round")
	}
}

// noteStall records whether this node's own lane has just been held up, for example by a large block.
func (g *gossip) noteStall() {
	if now := g.env.Now(); now.Sub(g.stepDue) > g.tier.round/10 {
		g.stalled = now
	}
}

// receive passes on the messages of members and sources.
func (g *gossip) receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if g.node == nil || m.Tag() == pag.TagEpoch { // epochs come from certified rosters only
		return
	}
	members := g.tier.relays
	if g.last != nil {
		members = g.pag.Members()
	}
	if _, member := slices.BinarySearch(members, e.From); !member && g.tier.agents.Index(e.From) < 0 {
		return
	}
	verdict, ok := m.(*pag.Verdict)
	if !ok {
		g.node.Receive(e, m, v)
		return
	}
	// Monitors stop checking a convicted member. A verdict that only they see, or that is too old for the agents to act
	// on, would therefore shelter a free rider.
	if round := g.tier.roundAt(g.env.Clock()); verdict.Round <= round && round-verdict.Round < TermRounds {
		g.convicted = false
		if g.node.Receive(e, m, v); g.convicted {
			g.env.Multicast(g.tier.agents, verdict)
		}
	}
}

func (g *gossip) bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := g.node.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}

// gossipEnv gives a gossip node the record's keys, and notes its timer and its convictions.
type gossipEnv struct {
	protocols.Env
	g *gossip
}

func (e gossipEnv) Auth() protocols.Auth { return recordAuth{e.Env.Auth(), e.g.tier} }

func (e gossipEnv) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	e.g.step, e.g.stepDue = e.Env.SetTimer(d, kind, arg), e.Now().Add(d)
	return e.g.step
}

func (e gossipEnv) Emit(ev protocols.Event) {
	e.g.convicted = e.g.convicted || ev.Kind == protocols.EventSuspect
	e.Env.Emit(ev)
}

func (e gossipEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

func (e gossipEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
