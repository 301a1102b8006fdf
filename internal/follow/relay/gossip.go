// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/protocols"
)

// Timer kinds. They start at 0x100 to avoid the kinds of packages pag and baseline, which set timers on the same Env.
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

// gossip manages the gossip protocol node of a relay or a source agent. The node runs only during terms that have a
// roster (a list of participants). It keeps running as long as each roster names the previous roster as its
// predecessor. The lifetime of one node is called a run. A stopped node is never resumed.
type gossip struct {
	env     protocols.Env // the Env returned by Sub(Path)
	tier    *tier
	rosters rosterHistory
	produce func(protocols.NodeID, uint64) [][]byte
	deliver func(protocols.NodeID, protocols.Time, uint64, *pag.Update)

	pag        pag.Node   // reused in place, because adversaries keep its address
	node       gossipNode // nil between runs
	firstTerm  uint64     // the first term in which the current gossip node takes part
	lastRoster *Roster    // the latest roster given to the gossip node; nil for plain push gossip
	// firstUnusedTerm is the first term that is safe to join. This node may have signed messages in earlier terms.
	firstUnusedTerm      uint64
	wallClockOffset      time.Duration // wall clock minus monotonic time at the last gossip step; reveals clock jumps
	verdictAccepted      bool          // whether the gossip node has accepted the pag.Verdict that was last passed to it
	stepTimer, tickTimer protocols.TimerID
	stepDueAt            protocols.Time
	lastStallAt          protocols.Time // when a step was last found overdue
	pastTraffic          pag.Traffic    // total traffic of this process's earlier gossip nodes
}

// reset stops gossip, discards all rosters, and restarts with the configuration t.
func (g *gossip) reset(t *tier) {
	g.stop()
	g.env.CancelTimer(g.tickTimer)
	g.tier, g.rosters, g.firstUnusedTerm = t, rosterHistory{}, 0
	self := g.env.Self()
	switch {
	case len(t.relays) == 0 || t.relayIndex(self) < 0 && t.agents.Index(self) < 0:
	case t.Way == wayPAG:
		g.scheduleTick()
	case t.Way == wayPush && len(t.relays) >= t.MinMembers():
		g.start(&pag.Epoch{Seed: t.seed, Members: t.relays, Sources: t.sortedAgents})
	}
}

func (g *gossip) scheduleTick() {
	g.tickTimer = g.env.SetTimer(g.tier.untilTick(g.env.Clock()), timerTick, 0)
}

func (g *gossip) term() uint64 { return g.tier.termAt(g.env.Clock()) }

// isRunning reports whether the node gossips in the current term.
func (g *gossip) isRunning() bool { return g.node != nil && g.firstTerm <= g.term() }

// prepareNextTerm sets up gossip for the next term, if that term's roster includes this node. It either passes the
// roster to the running gossip node, or starts a new gossip node.
func (g *gossip) prepareNextTerm() {
	t, term := g.tier, g.term()+1
	next := g.rosters.at(term)
	if next == nil || term < g.firstUnusedTerm || !t.hasEnoughMembers(&next.Roster) {
		return
	}
	r, i := &next.Roster, t.relayIndex(g.env.Self())
	source := t.agents.Index(g.env.Self()) >= 0
	switch {
	case !source && !hasBit(r.Members, i):
		return
	case g.node != nil && r.continues(g.env.Auth(), g.lastRoster):
		g.pag.Announce(t.pagEpoch(r))
	case !source && !hasBit(r.Joined, i):
		return // do not start a fresh node: it would lack earlier updates, and be convicted for not forwarding them
	case g.node != nil && t.termStartTime(term).Sub(g.env.Clock()) > t.roundLength/2:
		return // too early: the running node is replaced only at the last tick of its term
	default:
		g.start(t.pagEpoch(r))
	}
	g.lastRoster, g.firstUnusedTerm = r, term+1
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
	g.firstTerm, g.wallClockOffset = e.First/TermRounds, g.env.Clock().Sub(g.env.Now())
	g.node.Start(gossipEnv{g.env, g}, protocols.Boot{Kind: protocols.Fresh})
}

func (g *gossip) stop() {
	g.env.CancelTimer(g.stepTimer)
	g.pastTraffic = g.totalTraffic()
	g.node, g.lastRoster = nil, nil
}

// withdraw stops the gossip node, if one is running, and emits an event with the reason.
func (g *gossip) withdraw(reason string) {
	if g.node != nil {
		note := "left gossip: " + reason
		g.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
		g.stop()
	}
}

func (g *gossip) totalTraffic() pag.Traffic {
	sum := g.pastTraffic
	if g.node != nil {
		current := g.node.Encoded()
		sum.Add(&current)
	}
	return sum
}

func (g *gossip) onTimeout(t protocols.Timer) {
	if g.node == nil {
		return
	}
	if g.lastRoster == nil {
		g.node.Timeout(t)
		return
	}
	clock, round := g.env.Clock(), g.tier.roundLength
	base := clock.Sub(g.env.Now())
	// Stop if the last roster's term is over. The first timer of the next term may fire slightly early, so add a margin
	// of round/40. That is half the gap between the last step of a round and the first step of the next round.
	if g.tier.termAt(clock.Add(round/40)) > g.lastRoster.Term {
		g.withdraw("no roster of the next term includes this node")
		return
	}
	if (base - g.wallClockOffset).Abs() > round/4 {
		g.withdraw("the clock has jumped")
		return
	}
	g.wallClockOffset = base
	g.noteStall()
	if g.pag.Timeout(t); g.pag.Away() {
		g.withdraw("this node was stalled or got no answers for a round")
	}
}

// noteStall sets lastStallAt if the gossip timer is overdue. That means that this node's own event loop was blocked,
// for example by a large block.
func (g *gossip) noteStall() {
	if now := g.env.Now(); now.Sub(g.stepDueAt) > g.tier.roundLength/10 {
		g.lastStallAt = now
	}
}

// receive passes a message to the gossip node if its sender is a roster member or a source agent.
func (g *gossip) receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if g.node == nil || m.Tag() == pag.TagEpoch { // PAG epochs are taken only from certified rosters
		return
	}
	members := g.tier.relays
	if g.lastRoster != nil {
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
	// Monitors stop checking a member once they accept a verdict against it. If the agents never acted on that verdict, a
	// free rider would stay in the roster unchecked. Therefore ignore verdicts that are too old for the agents, and
	// forward accepted verdicts to the agents.
	if round := g.tier.roundAt(g.env.Clock()); verdict.Round <= round && round-verdict.Round < TermRounds {
		g.verdictAccepted = false
		if g.node.Receive(e, m, v); g.verdictAccepted {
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

// gossipEnv is the Env of a gossip node. It verifies signatures with the keys in the epoch record, and tracks the
// node's timer and whether the node accepts a verdict.
type gossipEnv struct {
	protocols.Env
	g *gossip
}

func (e gossipEnv) Auth() protocols.Auth { return recordAuth{e.Env.Auth(), e.g.tier} }

func (e gossipEnv) SetTimer(d time.Duration, kind uint32, arg uint64) protocols.TimerID {
	e.g.stepTimer, e.g.stepDueAt = e.Env.SetTimer(d, kind, arg), e.Now().Add(d)
	return e.g.stepTimer
}

func (e gossipEnv) Emit(ev protocols.Event) {
	e.g.verdictAccepted = e.g.verdictAccepted || ev.Kind == protocols.EventSuspect
	e.Env.Emit(ev)
}

func (e gossipEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

func (e gossipEnv) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(e.Env, to)
}
