// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"github.com/edgebft/edgebft/experiments/internal/roles"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// NoteApplied is the note of the EventProtocol that a member emits when its state advances. The event's Index is the
// number of operations applied to the state, and its Digest is the state root.
const NoteApplied = "block applied"

// hostInstancePath is the instance path of the timers and events of this package.
const hostInstancePath = "host"

// member is the host of a relay or a leaf. The fields Machine and epochChain model the host's disk, so they survive a
// crash.
type member struct {
	follow.Machine
	epochChain []epoch.Link

	env                  protocols.Env
	lastCheckedFreshness protocols.Time // the last freshness time that checkFreshness verified
	follower             *follow.Follower
	relay                *relay.Relay // nil for a leaf
}

// Follower returns the current incarnation of member i.
func (g *Group) Follower(i int) *follow.Follower { return g.members[i].follower }

// Relay returns the current incarnation of member i, or nil if that member is a leaf.
func (g *Group) Relay(i int) *relay.Relay { return g.members[i].relay }

// NewMember returns the next incarnation of member i.
func (g *Group) NewMember(i int) protocols.Node {
	m := &g.members[i]
	if m.Machine == nil {
		g.wipe(i)
	}
	onStart := func(env protocols.Env, boot protocols.Boot) {
		if m.env != nil && boot.Kind != protocols.Recovered {
			g.wipe(i)
		}
		m.env = env.Sub(hostInstancePath)
	}
	c := follow.Config{
		Ledger: g.ledger, Machine: m, Checks: m.appendSigChecks, Cache: g.cache, ProveAge: true,
		NewState:    func() protocols.State { return protocols.NewState(m.env) },
		OnBlock:     func(now protocols.Time, c *smr.Certificate, _ [][]byte) { g.onBlock(m, now, c) },
		Known:       func() []epoch.Link { return m.epochChain },
		OnEpoch:     func(_ *epoch.Record, links []epoch.Link) { m.epochChain = links },
		OnFreshness: func(f follow.Freshness) { g.checkFreshness(m, f) },
		OnError:     func(err error) { g.recordViolation(invariantRoot, m.env.Now(), m.env.Self(), err.Error()) },
	}
	if i >= len(g.relays) {
		c.Peers = g.leafPeers
		m.follower = follow.New(c)
		return leafNode{m.follower, m, onStart}
	}
	latest := g.ledger.Founding
	if n := len(m.epochChain); n > 0 {
		latest = &m.epochChain[n-1].Record
	}
	m.relay = roles.NewRelay(g.gossip, i, latest, c)
	m.follower = m.relay.Follower()
	return relayNode{m.relay, m, onStart}
}

func (g *Group) newGenesisMachine() follow.Machine {
	return follow.NewMachine(g.config.Replicas.NewApplication(), smr.Certificate{}, nil)
}

// wipe resets the disk of member i to the genesis state.
func (g *Group) wipe(i int) {
	m := &g.members[i]
	m.epochChain = nil
	if g.sharedExecution != nil && i >= len(g.relays) {
		m.Machine = &sharedMachine{shared: g.sharedExecution}
	} else {
		m.Machine = g.newGenesisMachine()
	}
}

// leafPeers returns the peers from which a leaf fetches. These are normally the relays. With direct download
// (scenario.WayUnicast), a leaf prefers the source agents, and uses the relays only for state transfers.
func (g *Group) leafPeers(r *epoch.Record) (preferred, fallback protocols.Group) {
	if g.gossip.Way != scenario.WayUnicast {
		return g.relays, nil
	}
	return enrol.Agents(r), g.relays
}

func (g *Group) onBlock(m *member, now protocols.Time, c *smr.Certificate) {
	root := c.Root
	if app := m.Application(); app != nil {
		root = app.Root()
	}
	g.checkRoot(now, m.env.Self(), c.Applied, root)
	// Report the block from a zero-delay timer, which fires once the CPU has executed the block. An event emitted here
	// would carry the time at which this handler began.
	m.env.SetTimer(0, 0, 0)
}

// appendSigChecks implements follow.Config.Checks.
func (m *member) appendSigChecks(dst []protocols.SigCheck, position uint64, op []byte) []protocols.SigCheck {
	if leaf, ok := m.Machine.(*sharedMachine); ok {
		return leaf.shared.appendSigChecks(dst, position, op)
	}
	return m.Application().Checks(dst, op)
}

func (m *member) onTimeout(inner protocols.Node, t protocols.Timer) {
	if t.Path != hostInstancePath {
		inner.Timeout(t)
		return
	}
	c := m.Certificate()
	m.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: NoteApplied, Index: c.Applied, Digest: c.Root})
}

// leafNode and relayNode embed concrete types, so that adversaries and observers find their optional interfaces.
type (
	leafNode struct {
		*follow.Follower
		host    *member
		onStart func(protocols.Env, protocols.Boot)
	}
	relayNode struct {
		*relay.Relay
		host    *member
		onStart func(protocols.Env, protocols.Boot)
	}
)

func (n leafNode) Timeout(t protocols.Timer)  { n.host.onTimeout(n.Follower, t) }
func (n relayNode) Timeout(t protocols.Timer) { n.host.onTimeout(n.Relay, t) }

func (n leafNode) Start(env protocols.Env, boot protocols.Boot) {
	n.onStart(env, boot)
	n.Follower.Start(env, boot)
}

func (n relayNode) Start(env protocols.Env, boot protocols.Boot) {
	n.onStart(env, boot)
	n.Relay.Start(env, boot)
}
