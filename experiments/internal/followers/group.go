// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// MaxIndependent is the largest number of followers that each run their own application.
const MaxIndependent = 64

// Config describes the cluster that is followed.
type Config struct {
	Scenario *scenario.Scenario
	// Replicas is the configuration of the replicas in the first epoch, and Gossip the template for PAG.
	Replicas protocols.Config
	Gossip   *pag.Config
	// Founding is the record of the first membership epoch. Links returns the longest chain of epoch certificates that
	// any replica has. Both are nil if the protocol does not support reconfiguration.
	Founding *epoch.Record
	Links    func() []epoch.Link
	// Byzantine reports whether a node has an adversary.
	Byzantine func(protocols.NodeID) bool
}

// Group holds the followers of one run. Members are numbered from 0, relays first.
type Group struct {
	// Rosters holds the certified rosters that correct source agents have reported, by ascending term.
	Rosters []relay.Report
	// Convictions holds the convictions that correct source agents have reported, one per relay and offence.
	Convictions []relay.Conviction

	config          Config
	roundLength     time.Duration
	ledger          *follow.Ledger
	gossip          *relay.Config
	relays          protocols.Group
	members         []member
	sources         []sourceState
	cache           *follow.Cache    // nil if followers are independent
	sharedExecution *sharedExecution // nil if followers are independent

	roots            map[uint64]protocols.Digest
	violations       []protocols.Violation
	acknowledgements acknowledgements
}

// New returns the followers of a scenario whose gossip is tiered.
func New(c Config) *Group {
	s, entry := c.Scenario, c.Scenario.Entry()
	g := &Group{
		config:      c,
		roundLength: c.Gossip.Round,
		relays:      scenario.Members(0, s.Gossip.Nodes).IDs(),
		members:     make([]member, s.Gossip.Nodes+s.Gossip.Leaves),
		sources:     make([]sourceState, s.Machines()),
		roots:       make(map[uint64]protocols.Digest),
	}
	g.ledger = Ledger(entry, c.Replicas, c.Founding)
	enrolled := make([]relay.Enrolled, len(g.relays))
	for i, id := range g.relays {
		enrolled[i].ID = id
	}
	g.gossip = &relay.Config{
		Cluster: c.Replicas.Cluster, Way: s.Gossip.Way, Gossip: *c.Gossip, Evict: s.Gossip.Evict,
		Offers: s.Gossip.Offers, Agent: enrol.AgentID, IsLeaf: g.isLeaf,
		Relays:   func(*epoch.Record) ([]relay.Enrolled, time.Duration) { return enrolled, c.Gossip.Round },
		MaxRound: func(*epoch.Record) time.Duration { return s.Gossip.MaxRound.Std() },
	}
	g.gossip.Gossip.Metered = true
	if len(g.members) > MaxIndependent {
		g.cache, g.sharedExecution = new(follow.Cache), &sharedExecution{machine: g.newGenesisMachine()}
	}
	return g
}

// Readers implements epoch.Options.Readers. A nil record means the first epoch.
func (g *Group) Readers(r *epoch.Record) protocols.Group {
	return enrol.Readers(g.relays, cmp.Or(r, g.ledger.Founding))
}

// Round returns the length of a gossip round, as last reported by a correct source agent.
func (g *Group) Round() time.Duration { return g.roundLength }

// SharesExecution reports whether the leaves share one execution of the blocks.
func (g *Group) SharesExecution() bool { return g.sharedExecution != nil }

func (g *Group) isLeaf(id protocols.NodeID) bool {
	member := int(id - scenario.FirstMember)
	return member >= len(g.relays) && member < len(g.members)
}

// Ledger describes a simulated cluster to its followers. founding is nil if the replicas run without epochs.
func Ledger(entry *protocols.Entry, replicas protocols.Config, founding *epoch.Record) *follow.Ledger {
	return &follow.Ledger{
		Founding: cmp.Or(founding, epoch.Founding(entry.FaultModel, make([]epoch.Member, replicas.N), replicas.F, 0, nil)),
		Window:   entry.Outstanding, Speculative: entry.Finality == protocols.Speculative, Reconfigurable: founding != nil,
		Config: func(r *epoch.Record) *protocols.Config {
			c := replicas
			c.N, c.F, c.Replicas = len(r.Members), int(r.F), protocols.Replicas(len(r.Members))
			if length, ok := r.Setting(scenario.BlockOption); ok {
				c.Options = c.Options.With(map[string]int64{scenario.BlockOption: length})
			}
			return &c
		},
	}
}
