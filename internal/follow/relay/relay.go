// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Values of [Relay.Standing]. With the value Member, a relay receives blocks by gossip. Every other value is a reason
// why the relay pulls its blocks instead. In all cases, the relay keeps serving its downstream followers (leaves).
const (
	Member     = "member"      // gossips
	Joining    = "joining"     // waits for a roster that admits it
	CatchingUp = "catching-up" // fetches a state, or is more than a term behind the ledger
	Clock      = "clock"       // its clock differs too much from the validators'
	Delay      = "delay"       // its links are too slow for the round length
	TooFew     = "too-few"     // fewer than Config.MinMembers relays are ready
	Suspended  = "suspended"   // excluded for a limited time
	Barred     = "barred"      // excluded until it is enrolled again
)

// Relay is a follower that receives blocks by gossip when it can. Its methods must be called on its event loop.
type Relay struct {
	config   *Config
	founding *epoch.Record
	follower *follow.Follower
	gossip   gossip
	// deliveredUpdates collects the updates that the gossip node delivers while it handles one message.
	deliveredUpdates []*pag.Update

	agentPings            pingHistory
	clockConfirmed        bool               // a majority of agents agreed with the clock since startTier
	recentHeads           [TermRounds]uint64 // the highest known ledger position at each of the last ticks
	tickCount             uint64
	isBehind              bool
	timelyMonitors        protocols.Group // monitors pinged at the last tick, minus those that answered late
	lateMonitorCount      int             // number of monitors that have answered late
	slowUntil             protocols.Time  // after slow monitor replies, the relay avoids the roster until this time
	linkStats             linkMeasurements
	announcedRoundLengths roundLengthsByAgent

	reportedReady bool // the value of Ping.Ready that was last sent to the agents
	standing      string
	gossipWait    time.Duration
}

var (
	_ protocols.Client = (*Relay)(nil)
	_ pag.Member       = (*Relay)(nil)
)

// New returns a relay. It overwrites f.Peers and f.Sources, but still calls the other callbacks in f.
func New(c *Config, f follow.Config) *Relay {
	r := &Relay{config: c, founding: f.Founding, standing: Joining, announcedRoundLengths: roundLengthsByAgent{}}
	onEpoch, onBlock := f.OnEpoch, f.OnBlock
	f.Peers = r.peers
	f.Sources = func() protocols.Group { return r.gossip.tier.agents }
	f.OnEpoch = func(record *epoch.Record, links []epoch.Link) {
		if onEpoch != nil {
			onEpoch(record, links)
		}
		r.enterEpoch(links)
	}
	f.OnBlock = func(now protocols.Time, c *smr.Certificate, pieces [][]byte) {
		if onBlock != nil {
			onBlock(now, c, pieces)
		}
		for _, piece := range pieces {
			r.linkStats.blockBytes[r.tickCount%TermRounds] += len(piece)
		}
	}
	r.follower = follow.New(f)
	r.gossip.deliver = func(_ protocols.NodeID, _ protocols.Time, _ uint64, u *pag.Update) {
		r.deliveredUpdates = append(r.deliveredUpdates, u)
	}
	return r
}

// Follower returns the follower that the relay contains.
func (r *Relay) Follower() *follow.Follower { return r.follower }

// Gossip implements pag.Member. The returned pointer never changes, but the node is valid only once the relay has
// gossiped.
func (r *Relay) Gossip() *pag.Node { return &r.gossip.pag }

// Standing returns Member, or the reason why the relay does not gossip.
func (r *Relay) Standing() string { return r.standing }

// Traffic returns the encoded size of the gossip that the relay has sent, if Config.Gossip.Metered is set.
func (r *Relay) Traffic() pag.Traffic { return r.gossip.totalTraffic() }

// Start implements protocols.Node. env is the outermost Env.
func (r *Relay) Start(env protocols.Env, boot protocols.Boot) {
	r.gossip.env = env.Sub(Path)
	r.enterEpoch(nil)
	r.follower.Start(env, boot)
	r.updateStanding()
}

// enterEpoch switches the relay to a new membership epoch, the last epoch in links.
func (r *Relay) enterEpoch(links []epoch.Link) {
	t := newTier(r.config, r.founding, links)
	r.agentPings = make(pingHistory, len(t.agents))
	r.startTier(t.withScale(r.announcedRoundLengths.scale(t)))
}

// startTier stops gossip and switches to the configuration t. The relay may have signed messages under t before, so the
// agents must confirm its clock again, as after a restart.
func (r *Relay) startTier(t *tier) {
	r.gossip.reset(t)
	r.clockConfirmed, r.reportedReady, r.timelyMonitors = false, false, nil
	r.standing = Joining
}

// Invoke implements protocols.Client and does nothing.
func (*Relay) Invoke(uint64, []byte) {}

// Bounds implements protocols.Bounded.
func (r *Relay) Bounds(dst []protocols.Bound) []protocols.Bound {
	return r.gossip.bounds(r.follower.Bounds(dst))
}

// Receive implements protocols.Node.
func (r *Relay) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if follow.IsRequest(m) && !r.mayServe(e.From) {
		return
	}
	if e.Path != Path || e.Local {
		r.follower.Receive(e, m, v)
		return
	}
	g := &r.gossip
	if g.tier.relayIndex(g.env.Self()) < 0 {
		return
	}
	switch m := m.(type) {
	case *Ping:
		if g.tier.relayIndex(e.From) >= 0 {
			g.env.Send(e.From, &Pong{Sent: m.Sent})
		}
	case *Pong:
		if rank := g.tier.agents.Index(e.From); rank < 0 {
			r.onMonitorPong(e.From, m)
		} else if r.config.Way == wayPAG {
			r.onAgentPong(rank, m)
		}
	case *RoundLength:
		r.onAgentRoundLength(e.From, m)
	default:
		g.receive(e, m, v)
		r.offerDeliveredUpdates()
	}
}

// mayServe reports whether the relay answers a node's requests. It serves only followers (leaves and other relays).
// Other kinds of client process each own many node ids, and the serving limits apply per id, so one such process could
// lock out all peers.
func (r *Relay) mayServe(id protocols.NodeID) bool {
	return r.config.IsLeaf == nil || r.config.IsLeaf(id) || r.gossip.tier.relayIndex(id) >= 0
}

// offerDeliveredUpdates hands the follower the blocks that have arrived by gossip. It must run after the gossip node's
// handler has returned, because a block can begin a new epoch, which stops the gossip node.
func (r *Relay) offerDeliveredUpdates() {
	updates := r.deliveredUpdates
	r.deliveredUpdates = nil
	for _, u := range updates {
		for piece := range unbundle(u.Payload) {
			r.follower.Offer(u.Source, piece)
		}
	}
}

// Timeout implements protocols.Node.
func (r *Relay) Timeout(t protocols.Timer) {
	switch {
	case t.Path != Path:
		r.follower.Timeout(t)
	case t.Kind == timerTick:
		r.tick()
	default:
		r.gossip.onTimeout(t)
	}
	r.updateStanding()
}

func (r *Relay) tick() {
	g := &r.gossip
	g.scheduleTick()
	status, head := r.follower.Status(), &r.recentHeads[r.tickCount%TermRounds]
	r.isBehind, *head = status.Applied < *head, status.Head
	r.tickCount++
	r.linkStats.blockBytes[r.tickCount%TermRounds] = 0
	if r.clockConfirmed {
		g.prepareNextTerm()
	}
	round := g.tier.roundAt(g.env.Clock())
	rosterOverdue := round%TermRounds == TermRounds-1 && g.rosters.at(g.term()+1) == nil
	if round%pingIntervalRounds == 0 || r.isReady() != r.reportedReady || r.reportedReady && rosterOverdue {
		r.pingAgents()
	}
	if round%pingIntervalRounds == 0 && g.tier.isAdaptive() {
		r.sendDemand()
	}
	r.pingMonitors()
}

func (r *Relay) pingAgents() {
	g := &r.gossip
	r.reportedReady = r.isReady()
	m := &Ping{Sent: g.env.Now(), Record: g.tier.id(), Ready: r.reportedReady}
	if c := g.rosters.latest(); c != nil {
		m.Term = c.Roster.Term
	}
	g.env.Multicast(g.tier.agents, m)
}

func (r *Relay) onAgentPong(rank int, m *Pong) {
	g, t := &r.gossip, r.gossip.tier
	r.agentPings.add(rank, g.env.Now(), m)
	if !r.clockConfirmed && r.agentPings.notReadyReason(g.env.Now(), g.env.Clock(), t.roundLength) == "" {
		// This relay may have gossiped before a restart, and must not take part in the same term twice. So skip every term
		// for which the agents may already have signed a roster.
		r.clockConfirmed, g.firstUnusedTerm = true, (t.roundAt(g.env.Clock())+TermRounds-viewRound)/TermRounds+1
		r.pingAgents()
	}
	if c := m.Roster; c != nil && g.rosters.lacks(c.Roster.Term) {
		if c.Roster.Record != t.id() {
			return
		}
		if !t.isCertified(g.env.Auth(), c) {
			g.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: t.agents[rank], Note: "forged roster"})
			return
		}
		g.rosters.put(c)
		r.follower.SetBarred(selectNodes(t.relays, g.rosters.latest().Roster.Barred))
		if r.clockConfirmed {
			g.prepareNextTerm()
		}
	}
}

// pingMonitors measures the round-trip times to this relay's monitors, the gossip members that audit it. The relay can
// take part in gossip only if its answers reach the monitors in time.
func (r *Relay) pingMonitors() {
	g := &r.gossip
	r.timelyMonitors, r.lateMonitorCount, r.linkStats.congestedMonitors = nil, 0, nil
	if c := g.rosters.at(g.term()); c != nil && g.isRunning() {
		if plan, err := g.pag.Plans.Of(g.tier.pagEpoch(&c.Roster)); err == nil {
			r.timelyMonitors = plan.Monitors(g.env.Self())
			g.env.Multicast(r.timelyMonitors, &Ping{Sent: g.env.Now()})
		}
	}
}

// onMonitorPong handles a monitor's reply to a ping. If most monitors reply too slowly for a dispute to be settled in
// time, the relay leaves gossip. Otherwise PAG would count late messages, from the relay or to it, as refusals to
// answer (pag.Refusal).
func (r *Relay) onMonitorPong(from protocols.NodeID, m *Pong) {
	g := &r.gossip
	g.noteStall() // a local stall is not evidence of slow links, and PAG handles it as a pause
	if r.timelyMonitors.Index(from) < 0 || m.Sent < g.lastStallAt {
		return
	}
	roundTrip := g.env.Now().Sub(m.Sent)
	if r.noteCongestion(from, roundTrip); roundTrip < g.tier.roundLength/2 {
		return
	}
	r.timelyMonitors = r.timelyMonitors.Without(from)
	if r.lateMonitorCount++; r.lateMonitorCount > r.config.Gossip.Monitors/2 {
		r.slowUntil = g.env.Now().Add(TermRounds * g.tier.roundLength)
		r.demandLongerRound()
		g.withdraw("most monitors answer too slowly")
	}
}

// notReadyReason returns the local condition that keeps the relay out of the roster, or "".
func (r *Relay) notReadyReason() string {
	g := &r.gossip
	switch {
	case r.isBehind:
		return CatchingUp
	case g.env.Now() < r.slowUntil:
		return Delay
	}
	return r.agentPings.notReadyReason(g.env.Now(), g.env.Clock(), g.tier.roundLength)
}

// isReady reports whether the relay should ask to be in the next roster.
//
// It returns false for a roster member whose gossip node has stopped. Such a relay must stay out for one term, so that
// a later roster lists it as newly joined. Only a newly joined relay is released from the duty to forward earlier
// updates.
func (r *Relay) isReady() bool {
	g := &r.gossip
	c := g.rosters.latest()
	listed := c != nil && c.Roster.Term >= g.term() && g.tier.hasEnoughMembers(&c.Roster) &&
		hasBit(c.Roster.Members, g.tier.relayIndex(g.env.Self()))
	nextBallot := (g.tier.roundAt(g.env.Clock())+TermRounds-viewRound-1)/TermRounds + 1
	return r.clockConfirmed && nextBallot >= g.firstUnusedTerm && r.notReadyReason() == "" && (!listed || g.node != nil)
}

// updateStanding recomputes the result of Standing, and how long the follower waits for gossip before it pulls a block.
func (r *Relay) updateStanding() {
	g := &r.gossip
	r.standing = r.currentStanding()
	var patience time.Duration
	if g.isRunning() {
		patience = g.tier.roundLength
		for reached := 1; reached < len(g.tier.relays); reached *= r.config.Gossip.Successors + 1 {
			patience += g.tier.roundLength
		}
	}
	if patience != r.gossipWait {
		r.gossipWait = patience
		r.follower.SetPatience(patience)
	}
}

func (r *Relay) currentStanding() string {
	g, t := &r.gossip, r.gossip.tier
	c, i := g.rosters.latest(), t.relayIndex(g.env.Self())
	switch {
	case c != nil && hasBit(c.Roster.Barred, i):
		return Barred
	case c != nil && hasBit(c.Roster.Suspended, i):
		return Suspended
	case g.isRunning():
		return Member
	case r.follower.AwaitsState():
		return CatchingUp
	case len(t.relays) < t.MinMembers():
		return TooFew
	}
	if obstacle := r.notReadyReason(); obstacle != "" {
		return obstacle
	}
	if c != nil && !t.hasEnoughMembers(&c.Roster) {
		return TooFew
	}
	return Joining
}

// peers returns the nodes from which this relay pulls blocks. While gossip is active, it prefers the relays that
// gossip. Otherwise it prefers the source agents at the validators.
func (r *Relay) peers(*epoch.Record) (preferred, fallback protocols.Group) {
	g, t := &r.gossip, r.gossip.tier
	self := g.env.Self()
	if t.Way == wayPush && g.isRunning() {
		return t.relays.Without(self), t.agents
	}
	if c := g.rosters.latest(); c != nil && t.hasEnoughMembers(&c.Roster) {
		// Pull from the roster's members, unless this relay is itself a member that has stopped gossiping. If all members
		// had stopped, they would wait for each other, so such a relay pulls from the agents.
		if g.isRunning() || !hasBit(c.Roster.Members, t.relayIndex(self)) {
			return selectNodes(t.relays, c.Roster.Members).Without(self), t.agents
		}
	}
	if t.Way != wayPAG {
		return t.agents, nil
	}
	return t.agents, t.relays.Without(self)
}
