// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/strict"
)

// resolveFederation first resolves the scenario as a single site, and then derives the scenario of each ledger from
// that site.
func (s *Scenario) resolveFederation(c *Catalog) error {
	if err := s.checkFederation(); err != nil {
		return err
	}
	if s.Gateways == nil || s.doc != nil {
		s.Portals = max(s.Portals, 1)
	}
	s.federated = true
	if err := s.resolveCluster(c); err != nil {
		return err
	}
	if err := s.checkSite(); err != nil {
		return err
	}
	f := new(*s.Federation) // copy, because a copy of the scenario may share the pointer
	s.Federation, f.Groups = f, slices.Clone(f.Groups)
	if f.OneCluster != "" {
		return s.resolveSingleClusterBaseline(c)
	}
	hub := s.hubScenario(c)
	if err := s.resolveLedger(c, hub, &f.Hub, "federation.hub"); err != nil {
		return err
	}
	s.ledgers = append([]*Scenario{hub}, slices.Repeat([]*Scenario{s.siteScenario()}, f.Sites)...)
	for i := range f.Groups {
		site := s.siteScenario()
		if err := s.resolveLedger(c, site, &f.Groups[i], fmt.Sprintf("federation.groups[%d]", i)); err != nil {
			return err
		}
		for _, number := range f.Groups[i].Sites {
			s.ledgers[number] = site
		}
	}
	seeds := rand.NewPCG(uint64(s.Seed), 0)
	for i, l := range s.ledgers {
		s.ledgers[i] = new(*l)
		s.ledgers[i].Seed = int64(seeds.Uint64() >> 1)
	}
	return nil
}

// siteScenario returns a copy of s as the scenario of one site, without any group's overrides. The copy has no source
// document, so it does not matter which keys the file set explicitly. A recorded scenario, which sets all keys, thus
// gives the same ledgers as the original file.
func (s *Scenario) siteScenario() *Scenario {
	l := *s
	l.Federation, l.ledgers, l.doc, l.derivedValues, l.resolved = nil, nil, nil, nil, true
	l.Gateways = new(*s.Gateways)
	return &l
}

// hubScenario returns the scenario of the federation's hub, before its overrides are applied. In a measured run, the
// hub gets a load of at most one transfer per second, so that the hub's liveness can be checked.
func (s *Scenario) hubScenario(c *Catalog) *Scenario {
	l := s.siteScenario()
	l.Faults, l.Adversaries, l.Membership = nil, nil, nil
	if c.Explores {
		return l
	}
	pause := strict.Duration(max(time.Second, s.Workload.Options.Resolved.Duration("tick")))
	l.Clients, l.ClientHosts, l.Transport, l.Duplicate, l.Reorder = 1, 1, "tcp", 0, 0
	l.Workload = Workload{
		App: "market", Kind: "closed", Think: pause, Timeout: s.Workload.Timeout, Keys: 1,
		Mix: map[string]int{"transfer": 1}, Options: Options{Set: map[string]string{"tick": pause.String()}},
	}
	return l
}

// resolveLedger applies the overrides o to the ledger scenario l, and resolves l. The protocol options are the only
// derived values that are recomputed. These options are also stored in o, so that the recorded scenario includes them.
func (s *Scenario) resolveLedger(c *Catalog, l *Scenario, o *FederatedLedger, path string) error {
	l.applyLedgerOverrides(o)
	trial := *l
	trial.Gateways = new(*l.Gateways)
	if err := s.resolveLedgerScenario(c, &trial, path); err != nil {
		return err
	}
	o.Options, l.Options, l.Timing = trial.Options, trial.Options, TimingFixed
	if err := s.resolveLedgerScenario(c, l, path); err != nil {
		return err
	}
	topology, costs := l.modelIdentity()
	s.model.profileHashes = append(slices.Clip(s.model.profileHashes), topology, costs)
	return nil
}

func (s *Scenario) applyLedgerOverrides(o *FederatedLedger) {
	options := map[string]string{}
	if o.Protocol == "" {
		maps.Copy(options, s.Options.Set)
	} else {
		s.Protocol, s.Compose = o.Protocol, nil
	}
	maps.Copy(options, o.Options.Set)
	s.Options = Options{Set: options}
	if o.Protocol != "" || o.N+o.F > 0 {
		s.N, s.F, s.Hosts = o.N, cmp.Or(o.F, -1), nil
	}
	if o.Topology != "" {
		s.Topology, s.Sites, s.ReplicaSites, s.arrangedTopology = o.Topology, nil, nil, nil
		s.WiFi = nil
		if s.Costs == CostsTopology || s.Costs == HostProfile {
			s.Costs = ""
		}
	}
	s.Gateways.Count = cmp.Or(o.Portals, s.Gateways.Count)
	s.Faults, s.Adversaries = slices.Concat(o.Faults, s.Faults), slices.Concat(o.Adversaries, s.Adversaries)
	s.Membership = cmp.Or(o.Membership, s.Membership)
}

// resolveLedgerScenario resolves the ledger scenario l, using the files that s has already read. The key in an error is
// prefixed with path.
func (s *Scenario) resolveLedgerScenario(c *Catalog, l *Scenario, path string) error {
	own := *c
	own.Files = map[string]*File{s.Topology: s.TopologyFile, s.Costs: s.CostsFile, s.Workload.Trace: s.Workload.TraceFile}
	l.model, l.doc = model{}, strict.New("")
	err := errors.Join( // mark these keys as explicitly set, so that resolving keeps their current values
		l.doc.Set("gateways", "{count: 0, delay: 0}", ""), l.doc.Set("workload", "{zipf: 0, timeout: 0}", ""),
		l.resolveCluster(&own))
	if e, ok := errors.AsType[*strict.Error](err); ok {
		if e.Path == "mode" || e.Path == "gateways.mode" { // the protocol does not support the mode or portals
			e.Path = "protocol"
		}
		return s.doc.Errorf(path+"."+e.Path, "%s", e.Msg)
	}
	l.doc = nil
	return err
}

// resolveSingleClusterBaseline builds the baseline that a federation is compared with: one cluster that spans all
// sites. The hosts of each site have wired links, and share the site's uplink.
func (s *Scenario) resolveSingleClusterBaseline(c *Catalog) error {
	f, l := s.Federation, s.siteScenario()
	o := f.Hub
	if o.Protocol, o.Portals = cmp.Or(o.Protocol, s.Protocol), f.Sites; o.N+o.F == 0 {
		o.N = max(f.Sites, s.N)
	}
	l.applyLedgerOverrides(&o)
	l.Topology, l.Sites, l.ReplicaSites, l.arrangedTopology, l.Uplink = "federation-sites", nil, nil, nil, &f.Uplink
	l.WiFi = nil
	l.Clients, l.ClientHosts, l.Gateways.Place = f.Sites*s.Clients, f.Sites*s.ClientHosts, "own"
	l.Workload.Rate, l.Workload.Keys = strict.Rate(f.Sites)*s.Workload.Rate, f.Sites*s.Workload.Keys
	l.Transport, l.Timing = "tcp", ""
	if f.OneCluster == "direct" {
		l.Gateways = nil
	}
	if s.Costs == CostsTopology {
		m, _ := c.TopologyModel(s.Topology, s.EffectiveTopology()) // resolveCluster has checked it
		l.Costs = cmp.Or(m.Profiles[0], HostProfile)
	}
	own := *c
	own.TopologyFiles = map[string]*File{l.Topology: NewFile(l.Topology, "", wiredSitesTopology(f.Sites))}
	s.ledgers = []*Scenario{l}
	return s.resolveLedgerScenario(&own, l, "federation.hub")
}

// wiredSitesTopology returns a topology in which each site is a switched Ethernet like the embedded topology "lan".
func wiredSitesTopology(count int) []byte {
	var names, places []string
	for i := range count {
		names = append(names, fmt.Sprint("site-", i+1))
		places = append(places, "{name: "+names[i]+", link: ethernet}")
	}
	return fmt.Appendf(nil, `schema: 1
name: federation-sites
doc: the sites of a federation
links: {ethernet: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}}
places: [%s]
within: {rtt: {median: 300us, p99: 1ms}}
default: {delay: {median: 10us}}
replicas: [%s]
clients: [%[2]s]
`, strings.Join(places, ", "), strings.Join(names, ", "))
}
