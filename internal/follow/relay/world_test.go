// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

func agentID(replica protocols.NodeID) protocols.NodeID { return protocols.FirstAgent + replica }
func relayID(i int) protocols.NodeID                    { return protocols.FirstAgent + 1000 + protocols.NodeID(i) }

// setup describes a test cluster with relays. Its replicas certify about one block per round.
type setup struct {
	relays       int           // default 8
	round        time.Duration // default 500 ms
	maxRound     time.Duration
	protocol     func() protocols.Entry // default PBFT
	faults       int                    // default 1
	deliveryMode string
	seed         uint64
	blockLength  int64
	opBytes      int
	realCrypto   bool
	proveAge     bool
	clockOffsets map[protocols.NodeID]time.Duration
	attacks      map[protocols.NodeID]string
	hook         cluster.Hook // intercepts the messages of all agents and relays that run no attack
}

type world struct {
	*cluster.World
	setup
	t        *testing.T
	config   *Config
	founding *epoch.Record
	links    []epoch.Link // given to all nodes at their next timer
	relay    []*Relay
	source   []*Source
	// convictions and reports are indexed by agent. rosters maps each term to agent 0's report for that term.
	convictions  [][]Conviction
	reports      []Report
	rosters      map[uint64]Report
	sentMessages []protocols.WireMessage // one entry per recipient
	votes        map[[3]uint64]protocols.Digest
	actions      map[protocols.NodeID]func()
}

func newWorld(t *testing.T, s setup) *world {
	t.Helper()
	s.relays, s.round = cmp.Or(s.relays, 8), cmp.Or(s.round, 500*time.Millisecond)
	entry, f := pbft.Protocol(), cmp.Or(s.faults, 1)
	if s.protocol != nil {
		entry = s.protocol()
	}
	n := entry.Replicas(f)
	w := &world{
		setup: s, t: t, relay: make([]*Relay, s.relays), source: make([]*Source, n),
		convictions: make([][]Conviction, n), reports: make([]Report, n),
		founding: epoch.Founding(entry.FaultModel, make([]epoch.Member, n), f, 1, nil),
		rosters:  map[uint64]Report{}, votes: map[[3]uint64]protocols.Digest{}, actions: map[protocols.NodeID]func(){},
	}
	w.config = &Config{Cluster: cluster.ID, Way: cmp.Or(s.deliveryMode, wayPAG), Evict: true, Agent: agentID, Relays: w.enrolledRelays}
	w.config.MaxRound = func(*epoch.Record) time.Duration { return s.maxRound }
	g := &w.config.Gossip
	var err error
	*g, err = Defaults(0)
	require.NoError(t, err)
	g.Plans = pag.NewPlans(g.Relations)
	if !s.realCrypto {
		g.Scheme, err = sethash.New("modelled-ristretto255")
		require.NoError(t, err)
		g.Buffermap, err = sethash.NewBuffermap("mac", g.Scheme)
		require.NoError(t, err)
	}
	tier := w.tier()
	w.World = cluster.New(t, cluster.Setup{
		Entry: entry, F: f, Clients: 1, PerClient: 1 << 20, Seed: s.seed,
		Options: map[string]int64{"block": cmp.Or(s.blockLength, 2)},
		Readers: slices.Concat(tier.agents, tier.relays), OpBytes: s.opBytes,
		Config: func(c *netsim.Config) {
			types := MessageTypes()
			for _, mt := range c.Table.Types() {
				types = append(types, *mt)
			}
			c.Table, c.RealCrypto, c.Wire, c.NoRing = protocols.NewMessageTable(types), s.realCrypto, s.realCrypto, true
			client := protocols.Group{protocols.FirstClient}
			c.Faults = []netsim.Fault{{Kind: netsim.FaultDelay, Nodes: client, Delay: s.round / 4}}
		},
	})
	w.addNodes()
	return w
}

func (w *world) addNodes() {
	options, err := protocols.ResolveOptions(w.Entry.Options, w.Options)
	require.NoError(w.t, err)
	n, faults := len(w.source), int(w.founding.F)
	ledger := &follow.Ledger{Founding: w.founding, Window: 1, Config: func(*epoch.Record) *protocols.Config {
		return &protocols.Config{N: n, F: faults, Replicas: protocols.Replicas(n), Options: options, NewApplication: w.App}
	}}
	ledger.Speculative = w.Entry.Finality == protocols.Speculative
	for i, replica := range protocols.Replicas(n) {
		w.add(agentID(replica), func() (node, *gossip) {
			h := SourceHooks{
				OnConviction: func(c Conviction) { w.convictions[i] = append(w.convictions[i], c) },
				OnRoster: func(r Report) {
					if w.reports[i] = r; i == 0 {
						w.rosters[r.Term] = r
					}
				},
			}
			for _, c := range w.convictions[i] {
				h.Saved = append(h.Saved, c.Encoded)
			}
			f := follow.Config{Ledger: ledger, Reader: true, Beside: replica, Retain: 1 << 20}
			w.source[i] = NewSource(w.config, f, h)
			return w.source[i], &w.source[i].gossip
		})
	}
	for i := range w.relay {
		w.add(relayID(i), func() (node, *gossip) {
			m := follow.NewMachine(w.App(), smr.Certificate{}, nil)
			w.relay[i] = New(w.config, follow.Config{
				Ledger: ledger, Machine: m, Reader: true, Retain: 1 << 20, ProveAge: w.proveAge,
			})
			return w.relay[i], &w.relay[i].gossip
		})
	}
}

// enrolledRelays implements Config.Relays. If r has a setting, its value is used as the epoch in which all relays were
// enrolled.
func (w *world) enrolledRelays(r *epoch.Record) (relays []Enrolled, round time.Duration) {
	for i := range w.relays {
		relays = append(relays, Enrolled{ID: relayID(i)})
		if len(r.Settings) > 0 {
			relays[i].Since = uint64(r.Settings[0].Value)
		}
	}
	return relays, w.round
}

func (w *world) newRecord(since int64) {
	r := *w.founding
	r.Epoch, r.Settings = uint64(len(w.links))+1, []epoch.Setting{{Value: since}}
	w.links = append(w.links, epoch.Link{Record: r, Applied: r.Epoch})
}

func (w *world) tier() *tier { return newTier(w.config, w.founding, w.links) }

type node interface {
	protocols.Node
	protocols.Bounded
	enterEpoch([]epoch.Link)
}

// controlledNode wraps a node so that a test can run code on the node's event loop.
type controlledNode struct {
	node
	w *world
	g *gossip
}

func (p controlledNode) Gossip() *pag.Node { return &p.g.pag }

func (p controlledNode) Timeout(t protocols.Timer) {
	p.node.Timeout(t)
	if p.g.tier.record.Epoch < uint64(len(p.w.links)) {
		p.enterEpoch(p.w.links)
	}
	if act := p.w.actions[p.g.env.Self()]; act != nil {
		delete(p.w.actions, p.g.env.Self())
		act()
	}
}

func (w *world) add(id protocols.NodeID, build func() (node, *gossip)) {
	var adversary protocols.Adversary = cluster.Hook(w.observe)
	for _, a := range pag.Attacks() {
		if a.Name == w.attacks[id] {
			o, err := protocols.ResolveOptions(a.Options, map[string]int64{"after": 0})
			require.NoError(w.t, err)
			adversary = a.New(&protocols.Config{Self: id, N: 4, Replicas: protocols.Replicas(4)}, o, nil)
		}
	}
	host, err := w.Sim.AddHost(netsim.HostSpec{Clock: netsim.ClockSpec{Offset: int64(w.clockOffsets[id])}})
	require.NoError(w.t, err)
	_, err = w.Sim.AddNode(netsim.NodeSpec{ID: id, Host: host, Adversary: adversary, New: func() []protocols.Node {
		n, g := build()
		return []protocols.Node{controlledNode{n, w, g}}
	}})
	require.NoError(w.t, err)
}

// observe records messages, and checks that no agent votes for two rosters of one term.
func (w *world) observe(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	w.sentMessages = append(w.sentMessages, m)
	if v, ok := m.(*Vote); ok {
		key, d := [3]uint64{uint64(env.Self()), v.Roster.Record, v.Roster.Term}, v.Roster.digest(env.Auth())
		require.Equal(w.t, cmp.Or(w.votes[key], d), d, "second vote of %s in term %d", env.Self().Name(), key[2])
		w.votes[key] = d
	}
	if w.hook != nil {
		return w.hook(env, to, m)
	}
	return m
}

// runTo runs the simulation until the start of the given round of the given term.
func (w *world) runTo(term, round int) {
	w.t.Helper()
	end := protocols.Time(time.Duration(term*TermRounds+round) * w.round)
	require.NoError(w.t, w.Sim.Run(end))
	require.Equal(w.t, end, w.Sim.Now(), "an observer stopped the run")
}

func (w *world) inject(f netsim.Fault, nodes ...protocols.NodeID) {
	w.t.Helper()
	f.At, f.Nodes = f.At+w.Sim.Now(), nodes
	require.NoError(w.t, w.Sim.Inject(f))
}

func (w *world) restart(nodes ...protocols.NodeID) {
	w.inject(netsim.Fault{Kind: netsim.FaultCrash, For: time.Millisecond}, nodes...)
}

// send makes an agent send messages to the other agents at its next timer.
func (w *world) send(from protocols.NodeID, messages ...protocols.WireMessage) {
	w.actions[agentID(from)] = func() {
		for _, m := range messages {
			w.source[from].gossip.env.Multicast(w.tier().agents, m)
		}
	}
}

func (w *world) auth(id protocols.NodeID) protocols.Auth {
	return auth.New(auth.NewModelled(cluster.ID, w.seed+1).Keys(id), Path, nil)
}

func (w *world) certify(r Roster, ranks ...uint32) Certified {
	c := Certified{Roster: r}
	for _, rank := range ranks {
		a := w.auth(agentID(protocols.NodeID(rank)))
		c.Votes = append(c.Votes, Signature{rank, a.Sign(tagVote, r.digest(a))})
	}
	return c
}

// requireStandings checks that every relay is up to date and returns the expected value from Standing. The map holds
// the expected values by relay index; the string is expected for all relays that are not in the map.
func (w *world) requireStandings(usual string, others map[int]string) {
	w.t.Helper()
	for i, r := range w.relay {
		require.Equal(w.t, cmp.Or(others[i], usual), r.Standing(), "relay %d", i)
		require.InDelta(w.t, len(w.Samples), r.Follower().Status().Applied, 2*TermRounds, "relay %d is behind", i)
	}
}

func (w *world) requireConvictedOnly(guilty ...protocols.NodeID) {
	w.t.Helper()
	for _, c := range slices.Concat(w.convictions[:]...) {
		require.Contains(w.t, guilty, c.Verdict.Accused, "%v in round %d", c.Verdict.Kind, c.Verdict.Round)
	}
}

// membershipTerms returns the terms in which a relay was in the roster.
func (w *world) membershipTerms(id protocols.NodeID) (terms []uint64) {
	for term := range w.reports[0].Term + 1 {
		if slices.Contains(w.rosters[term].Members, id) {
			terms = append(terms, term)
		}
	}
	return terms
}

// minMemberPercent runs the terms in [first, end). It computes the percentage of those terms in which each relay
// gossips, and returns the lowest percentage.
func (w *world) minMemberPercent(first, end int) int {
	terms := make([]int, w.relays)
	for term := first; term < end; term++ {
		w.runTo(term, 5)
		w.sentMessages = nil
		for i, r := range w.relay {
			if r.Standing() == Member {
				terms[i]++
			}
		}
	}
	return 100 * slices.Min(terms) / (end - first)
}

// sentMessagesOfType returns the sent messages of one type that satisfy a condition.
func sentMessagesOfType[M protocols.WireMessage](w *world, keep func(M) bool) (list []M) {
	for _, m := range w.sentMessages {
		if m, ok := m.(M); ok && keep(m) {
			list = append(list, m)
		}
	}
	return list
}
