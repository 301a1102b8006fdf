// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster/byzantine"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Parts caches read-only data that runs can share: topologies, profiles, message tables and attacks. The cache never
// evicts an entry. It is not safe for concurrent use, so each worker has its own Parts.
type Parts struct {
	catalog    *scenario.Catalog
	topologies map[string]*topology.Topology
	profiles   map[string]*profile.Profile
	protocols  map[protocolKey]*protocolParts
}

// protocolKey identifies a protocol together with the application and other layers that add message types.
type protocolKey struct {
	protocol        string
	isComposed      bool
	app             string
	hasGateways     bool
	gossipMethod    string // dissemination method (gossip.way)
	hasTieredGossip bool
}

type protocolParts struct {
	entry        *protocols.Entry
	messageTable *protocols.MessageTable
	attacks      *byzantine.Attacks
}

// NewParts returns an empty cache for scenarios that were resolved against the catalog.
func NewParts(c *scenario.Catalog) *Parts {
	return &Parts{
		catalog:    c,
		topologies: make(map[string]*topology.Topology),
		profiles:   make(map[string]*profile.Profile),
		protocols:  make(map[protocolKey]*protocolParts),
	}
}

// loadCached returns m[name], and calls load to fill that entry on first use. If a file is given, the cache is
// bypassed, because only embedded content is uniquely identified by its name.
func loadCached[T any](m map[string]*T, name string, file *scenario.File, load func(string, *scenario.File) (*T, error)) (*T, error) {
	if x := m[name]; x != nil && file == nil {
		return x, nil
	}
	x, err := load(name, file)
	if err == nil && file == nil {
		m[name] = x
	}
	return x, err
}

func (p *Parts) cachedTopology(name string, file *scenario.File) (*topology.Topology, error) {
	return loadCached(p.topologies, name, file, LoadTopology)
}

func (p *Parts) cachedProfile(name string, file *scenario.File) (*profile.Profile, error) {
	return loadCached(p.profiles, name, file, LoadProfile)
}

func (p *Parts) cachedProtocolParts(s *scenario.Scenario) (*protocolParts, error) {
	key := protocolKey{s.Protocol, len(s.Compose) > 0, s.Workload.App, s.Gateways != nil, "", s.Gossip.Tiered()}
	if s.Gossip != nil {
		key.gossipMethod = s.Gossip.Way
	}
	if t := p.protocols[key]; t != nil {
		return t, nil
	}
	e := s.Entry() // composed protocols are not in the catalog
	if !key.isComposed {
		var err error
		if e, err = p.catalog.Registry.Lookup(s.Protocol); err != nil {
			return nil, err
		}
	}
	a, err := s.Application()
	if err != nil {
		return nil, err
	}
	t := &protocolParts{entry: e, messageTable: a.Table(e, key.hasGateways)}
	if s.Gossip != nil {
		t.messageTable = withGossipMessages(t.messageTable, s.Gossip)
	}
	t.attacks = byzantine.For(s, e, t.messageTable, portalsim.HostileAttack(), sessionsim.HostileAttack())
	p.protocols[key] = t
	return t, nil
}
