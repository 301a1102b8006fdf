// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Space is the set of schedules that a seed selects from.
type Space struct {
	entry            *protocols.Entry
	compose          []scenario.Instance // set if the protocol is a composition
	catalog          *scenario.Catalog
	apps             []string
	customApp        string // see UseApplication
	topologies       []string
	profiles         []string
	hasMarket        bool               // the catalog has the marketplace
	hasTier2Market   bool               // the catalog has the tier 2 marketplace
	attacks          []protocols.Attack // attacks available to Byzantine replicas
	failpoints       []string           // failpoints that schedules may enable; nil after WithoutPoints
	noFailpoints     bool
	benign           bool
	blackBox         bool
	testsGossip      bool     // schedules test the gossip; Space.entry is then the replicas' protocol
	fixedOptions     []string // options that all schedules have: name=value
	chosenStrategies []Strategy
	totalWeight      int    // the sum of the weights of chosenStrategies
	strategyFilter   string // the names of chosenStrategies; empty for the default selection
	streamKey        uint64
	twinRounds       int // see EnumerateTwins
	// federationName is the name of the space if it explores federations. ledgerSpaces then has one space for each
	// protocol that a ledger may run.
	federationName string
	ledgerSpaces   []*Space
}

// NewSpace returns the space of schedules for protocol, which is a name from the catalog, a composition in the syntax
// of scenario.Select, "pag" or "federation". The remaining arguments name the strategies to use. If there are none, all
// applicable strategies are used.
func NewSpace(c *scenario.Catalog, protocol string, names ...string) (*Space, error) {
	if _, err := c.Registry.Lookup(protocol); err != nil && (protocol == bugs.Correct || bugs.Named(protocol) != nil) {
		return newFederationSpace(c, protocol, names)
	}
	gossip := protocol == scenario.WayPAG
	// "pag" selects gossip-only schedules, except with the strategy "followers". That strategy tests PAG on the relays of
	// a full cluster.
	if gossip {
		protocol, gossip = committeeProtocol, !slices.Equal(names, []string{followersStrategy})
	}
	e, compose, err := c.Select(protocol)
	if err != nil {
		hint := protocols.Suggest(protocol, append(c.Registry.Names(), bugs.Correct))
		if strings.Contains(hint, strconv.Quote(bugs.Correct)) {
			err = fmt.Errorf("unknown protocol %q%s", protocol, hint)
		}
		return nil, err
	}
	if e.Hosts != 0 && e.Hosts&protocols.OnSimulator == 0 {
		return nil, fmt.Errorf("%s does not run in the simulator, so its schedules cannot be explored", e.Name)
	}
	explores := *c
	explores.Explores, explores.Attacks = true, slices.Concat(c.Attacks, stealth.Attacks(e))
	explores.Attacks = append(explores.Attacks, portalsim.HostileAttack())
	addSessionsToCatalog(&explores)
	sp := &Space{entry: e, compose: compose, catalog: &explores, streamKey: hashString(originalName(e)), failpoints: c.PointNames(e)}
	if sp.testsGossip = gossip; gossip {
		sp.streamKey, sp.failpoints = hashString(scenario.WayPAG), nil
		return sp, sp.chooseStrategies(names)
	}
	sp.attacks = append(append(sp.attacks, e.Attacks...), c.Attacks...)
	for _, app := range c.Apps {
		if app.Name == "kv" || app.Name == "micro" {
			sp.apps = append(sp.apps, app.Name)
		}
		sp.hasMarket = sp.hasMarket || app.Name == "market" && len(app.Options) > 0
		sp.hasTier2Market = sp.hasTier2Market || app.Name == "city" && len(app.Options) > 0
	}
	if len(sp.apps) == 0 {
		sp.apps = []string{"micro"}
	}
	for _, name := range c.Topologies {
		if t, err := topology.Load(name); err == nil && isFastEnough(t) && len(t.Channels) == 0 { // channels require TCP
			sp.topologies = append(sp.topologies, name)
		}
	}
	sort.Strings(sp.topologies)
	sp.profiles = append(sp.profiles, c.Profiles...)
	sort.Strings(sp.profiles)
	if err := sp.chooseStrategies(names); err != nil {
		return nil, err
	}
	return sp, nil
}

// Name returns the name of the explored protocol.
func (sp *Space) Name() string {
	if sp.testsGossip {
		return scenario.WayPAG
	}
	return cmp.Or(sp.federationName, sp.entry.Name)
}

// isCluster reports whether the schedules test a single cluster, rather than gossip or a federation.
func (sp *Space) isCluster() bool { return !sp.testsGossip && sp.federationName == "" }

// WithoutPoints disables all failpoints. The rest of each seed's schedule is unchanged.
func (sp *Space) WithoutPoints() *Space {
	sp.failpoints, sp.noFailpoints = nil, true
	return sp
}

// Benign excludes Byzantine replicas and disk losses from all strategies. Other faults remain.
func (sp *Space) Benign() { sp.benign = true }

// Harm restricts the checks to user-visible behaviour: order, answers and progress. The messages between replicas and
// the evidence on which they act are not checked, so exposing a bug takes many more schedules. Set Simulator.Harm as
// well.
func (sp *Space) Harm() { sp.blackBox = true }

// Fix sets a protocol option to the same value in all schedules. The argument has the form name=value.
func (sp *Space) Fix(option string) error {
	if name, _, ok := strings.Cut(option, "="); !ok || sp.compose != nil || sp.federationName != "" {
		return fmt.Errorf("option %q cannot be fixed; write name=value, for one protocol and no composition", name)
	}
	sp.fixedOptions = append(sp.fixedOptions, option)
	return cloneScenario(sp.Draw(0).Scenario).Resolve(sp.catalog)
}

// applyFixedOptions sets the options that were passed to Fix.
func (sp *Space) applyFixedOptions(o *scenario.Options) {
	for _, x := range sp.fixedOptions {
		if o.Set == nil {
			o.Set = make(map[string]string)
		}
		name, value, _ := strings.Cut(x, "=")
		o.Set[name] = value
	}
}

// isFastEnough reports whether a topology can carry a cluster's traffic with default timeouts. Narrowband radio cannot,
// in any schedule.
func isFastEnough(t *topology.Topology) bool {
	const minBitRate = 10_000_000 // bit/s
	for _, p := range t.Places {
		if p.Link.Up != 0 && p.Link.Up < minBitRate || p.Link.Down != 0 && p.Link.Down < minBitRate {
			return false
		}
	}
	for _, row := range t.Paths {
		for _, p := range row {
			if time.Duration(p.Floor) > 250*time.Millisecond {
				return false
			}
		}
	}
	return true
}

// chooseStrategies selects the named strategies, or the default ones if names is empty.
func (sp *Space) chooseStrategies(names []string) error {
	strategies := strategies
	if sp.testsGossip {
		strategies = gossipStrategies
	} else if sp.federationName != "" {
		strategies = federationStrategies
	}
	var usable, usual []string
	for _, s := range strategies {
		if why := sp.whyUnusable(s); why == "" {
			usable = append(usable, s.Name)
			if s.seedPeriod == 0 && s.Name != followersStrategy {
				usual = append(usual, s.Name)
			}
		}
	}
	if len(names) == 0 {
		names = usual
	}
	wanted := make(map[string]bool, len(names))
	for _, name := range names {
		i := 0
		for i < len(strategies) && strategies[i].Name != name {
			i++
		}
		if i == len(strategies) {
			return fmt.Errorf("unknown strategy %q%s", name, protocols.Suggest(name, usable))
		}
		if why := sp.whyUnusable(strategies[i]); why != "" {
			return fmt.Errorf("strategy %s does not apply to %s: %s", name, sp.entry.Name, why)
		}
		wanted[name] = true
	}
	var chosen []string
	for _, s := range strategies {
		if wanted[s.Name] {
			sp.chosenStrategies = append(sp.chosenStrategies, s)
			sp.totalWeight += s.weight
			chosen = append(chosen, s.Name)
		}
	}
	if !slices.Equal(chosen, usual) {
		sp.strategyFilter = strings.Join(chosen, ",")
	}
	return nil
}

// periodicStrategies returns the strategies that run at regular intervals of seeds (see Strategy.seedPeriod). It
// returns nil if the user selected strategies by name.
//
// If the user has set any option with [Space.Fix], the strategies "throughput" and "devices" are omitted, because their
// limits assume default options. If that option is not "edge", the strategies that set checks.timely are omitted too.
func (sp *Space) periodicStrategies() []Strategy {
	if !sp.isCluster() || sp.strategyFilter != "" {
		return nil
	}
	var list []Strategy
	tuned := slices.ContainsFunc(sp.fixedOptions, func(o string) bool { return !strings.HasPrefix(o, edge.Name+"=") })
	for _, st := range strategies {
		needsDefaults := st.checksThroughput || st.Name == devicesStrategy || st.checksTimeliness() && tuned
		if st.seedPeriod > 0 && (!needsDefaults || len(sp.fixedOptions) == 0) && sp.whyUnusable(st) == "" {
			list = append(list, st)
		}
	}
	return list
}

// whyUnusable returns the reason why a strategy does not apply, "" if it does.
func (sp *Space) whyUnusable(s Strategy) string {
	if s.usesPriorities || sp.testsGossip { // priority and gossip strategies are useful even without Byzantine replicas
		return ""
	}
	if s.checksTimeliness() && !sp.supportsFeatureCombinations() {
		return "its invariants are stated only for " + strings.Join(timelyProtocols, ", ")
	}
	if s.Name == portalsStrategy && !sp.hasMarket {
		return "portals serve only the marketplace"
	}
	if s.Name == clocksStrategy && (!sp.hasMarket || !sp.supportsFeatureCombinations()) {
		return "it runs only the marketplace, on " + strings.Join(timelyProtocols, ", ")
	}
	if s.Name == sessionsStrategy && !sp.supportsSessions() {
		return "it runs only its own application, on " + strings.Join(timelyProtocols, ", ")
	}
	if s.Name == invariantSlowLeader && !monitorsLeader(sp.entry) {
		return "it does not compare its leader with backup instances"
	}
	if s.checksThroughput && sp.customApp != "" {
		return "it runs only the application micro"
	}
	if s.checksThroughput && sp.entry.Throughput.AfterGST == 0 {
		return "it declares no share of its fault-free throughput (Entry.Throughput)"
	}
	certifies := slices.ContainsFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == scenario.BlockOption })
	if s.Name == followersStrategy && (!certifies || sp.entry.FaultModel == protocols.Crash) {
		return "it certifies no blocks; use a Byzantine fault tolerant protocol"
	}
	if s.reconfigures {
		if _, err := epoch.Of(sp.entry, epoch.Founding(sp.entry.FaultModel, make([]epoch.Member, sp.entry.Replicas(1)), 1, 1, nil), epoch.Options{Joins: true}); err != nil {
			return err.Error()
		}
	}
	if s.Name == scenario.Forks && !sp.usesBlockchainPackage() {
		return "it is not built on package kit/blockchain"
	}
	if s.failsLinks && sp.entry.FaultModel != protocols.Crash {
		return "its Byzantine faults already cover link failures"
	}
	if s.byzantineLevel > 1 && sp.entry.FaultModel == protocols.Crash {
		return "it does not tolerate Byzantine replicas"
	}
	if s.byzantineLevel > 1 && len(sp.attacks) == 0 {
		return "no attack is registered"
	}
	if s.attack != "" && sp.findAttack(s.attack) == nil {
		return "attack " + s.attack + " is not registered"
	}
	return ""
}

// supportsFeatureCombinations reports whether the strategies that combine features (see Strategy.odds) can be used.
// Their invariants are stated only for a cluster that runs a single protocol with a timeliness guarantee.
func (sp *Space) supportsFeatureCombinations() bool {
	return sp.compose == nil && sp.isCluster() && guaranteesTimeliness(sp.entry)
}

func (sp *Space) findAttack(name string) *protocols.Attack {
	for i := range sp.attacks {
		if sp.attacks[i].Name == name {
			return &sp.attacks[i]
		}
	}
	return nil
}
