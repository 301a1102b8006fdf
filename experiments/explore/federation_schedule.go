// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/fedcheck"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/app/federation/hostile"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads"
)

// federatedProtocols lists the protocols from which each ledger's protocol is drawn. The first speculativeProtocolCount
// entries execute speculatively, and so can roll back.
var federatedProtocols = []string{"quorum", "chain", "xpaxos", "rbft", "pbft"}

const speculativeProtocolCount = 3

// federationHorizon is the time at which the faults and the load of a federation's schedule end.
const federationHorizon = 8 * time.Second

// Names of the strategies for federations. Each strategy makes one feature certain or likely. The other features still
// occur at random.
const (
	fedCrashesStrategy       = "crashes"
	fedByzantineStrategy     = "byzantine"
	fedRollbacksStrategy     = "rollbacks"
	fedMembersStrategy       = "members"
	fedRelayersStrategy      = "relayers"
	fedByzantineSiteStrategy = "byzantine-site"
	fedByzantineHubStrategy  = "byzantine-hub"
	fedRestoreStrategy       = "restore"
	fedAdminsStrategy        = "administrators"
)

var federationStrategies = []Strategy{
	{Name: fedCrashesStrategy, weight: 3, Doc: "replicas and portals crash and restart"},
	{Name: fedByzantineStrategy, weight: 2, Doc: "each ledger has a Byzantine replica"},
	{Name: fedRollbacksStrategy, weight: 2, Doc: "speculative protocols, with a replica that executes but cannot send"},
	{Name: fedMembersStrategy, weight: 2, Doc: "validators are replaced during an outage, and their retired keys then sign"},
	{Name: fedRelayersStrategy, weight: 4, Doc: "hostile relayers, and a Byzantine portal at the hub"},
	{Name: fedByzantineSiteStrategy, weight: 3, Doc: "all validators of one site are Byzantine"},
	{Name: fedByzantineHubStrategy, weight: 2, Doc: "all validators of the hub are Byzantine towards one site"},
	{Name: fedRestoreStrategy, weight: 3, Doc: "a ledger is restored from a backup, and then reconnected"},
	{Name: fedAdminsStrategy, weight: 2, Doc: "administrators and users send arbitrary transactions"},
}

// newFederationSpace returns the space of schedules for federations. The given name selects either the correct ledger
// rules or an injected bug. A seed yields the same schedule in either case.
func newFederationSpace(c *scenario.Catalog, name string, strategies []string) (*Space, error) {
	var ledgers []*Space
	for _, protocol := range federatedProtocols {
		l, err := NewSpace(c, protocol)
		if err != nil {
			return nil, err
		}
		ledgers = append(ledgers, l)
	}
	last := ledgers[len(ledgers)-1]
	sp := &Space{entry: last.entry, catalog: last.catalog, streamKey: hashString(bugs.Correct), federationName: name, ledgerSpaces: ledgers}
	return sp, sp.chooseStrategies(strategies)
}

// federationDraw generates one random schedule for a federation.
type federationDraw struct {
	draw
	*scenario.Federation
	space    *Space
	strategy string
}

// includesFeature decides whether the schedule gets a feature. It always returns true if the schedule has the given
// strategy, and otherwise with a probability of 1/n.
func (d *federationDraw) includesFeature(strategy string, n int) bool {
	return d.oneIn(n) || d.strategy == strategy
}

func (d *federationDraw) drawSite() int { return 1 + d.IntN(d.Sites) }

func (sp *Space) drawFederationSchedule(seed int64, st Strategy) Schedule {
	s := sp.newScenario(seed, st)
	s.Federation, s.Gateways = new(scenario.Federation), new(scenario.Gateways)
	s.Federation.SetDefaults()
	s.Gateways.SetDefaults()
	d := &federationDraw{sp.randomStream(seed, "federation"), s.Federation, sp, st.Name}
	if sp.federationName != bugs.Correct {
		d.Bug = sp.federationName
	}
	s.Topology, s.Transport, s.Costs = oneOf(d.draw, "lan-1ms", "lan-10ms"), "stream", scenario.CostsNone
	if d.oneIn(8) {
		s.Transport = "tcp"
	}
	s.Checks.Linearizability, s.Window = false, scenario.Window{Measure: strict.Duration(federationHorizon)}
	s.Clients, s.ClientHosts, s.Gateways.Mode, s.Gateways.Place = 2, 1, "portal", "own"
	w := &s.Workload
	w.App, w.Kind, w.Keys, w.Mix = "market", workloads.Closed, 1, map[string]int{"transfer": 1}
	w.Think, w.Timeout = d.durationBetween(2*time.Second, 4*time.Second), strict.Duration(time.Hour)
	w.Options.Set = map[string]string{"tick": "5s", "users": "8"}
	d.Sites, d.Remote = oneOf(d.draw, 1, 2, 2, 2, 2, 3), 750_000
	d.Window = oneOf(d.draw, 1, 2, 4, 8, 16, federation.MaxWindow)

	d.Hub = d.drawLedger(nil)
	for site := 1; site <= d.Sites; site++ {
		if d.Groups = append(d.Groups, d.drawLedger([]int{site})); d.oneIn(3) {
			at := d.durationBetween(0, federationHorizon*3/4)
			d.Outages = append(d.Outages,
				scenario.UplinkOutage{Sites: []int{site}, At: at, For: d.durationBetween(100*time.Millisecond, 3*federationHorizon/2)})
		}
	}
	d.drawTransactions()
	if !sp.benign {
		d.drawRelayerAttacks()
		d.drawByzantineLedgers()
	}
	if d.includesFeature(fedRestoreStrategy, 32) {
		d.drawRestore()
	}
	return Schedule{
		Seed: seed, Strategy: st.Name, Scenario: s, strategyFilter: sp.strategyFilter, benign: sp.benign, blackBox: sp.blackBox,
	}
}

// drawLedger draws the settings of one ledger, which is either the hub or a site. The ledger has default timeouts.
func (d *federationDraw) drawLedger(sites []int) scenario.FederatedLedger {
	sp := oneOf(d.draw, d.space.ledgerSpaces...)
	if d.strategy == fedRollbacksStrategy {
		sp = oneOf(d.draw, d.space.ledgerSpaces[:speculativeProtocolCount]...)
	}
	s := scenario.Default()
	s.F = 1
	if d.strategy != fedMembersStrategy && d.oneIn(16) {
		s.F = 2
	}
	s.N, s.Clients, s.ClientHosts, s.Transport, s.Workload.App = sp.entry.Replicas(s.F), 2, 1, "stream", "market"
	s.Options.Set = map[string]string{edge.Name: strconv.FormatBool(d.oneIn(2))}
	if d.oneIn(2) {
		sp.setCheckpointInterval(s, oneOf(d.draw, "8", "16"))
	}
	if d.strategy == fedMembersStrategy && !d.oneIn(3) {
		s.Membership = d.replaceValidators(sp.entry, sites)
	} else if d.oneIn(16) {
		s.Membership = drawReconfigurations(s, sp.entry, 1, federationHorizon, d.draw)
	}
	portals := oneOf(d.draw, 1, 1, 2)
	d.drawLedgerFaults(sp, s, portals)
	return scenario.FederatedLedger{
		Sites: sites, Protocol: sp.entry.Name, F: s.F, Options: s.Options, Portals: portals, Faults: s.Faults,
		Adversaries: s.Adversaries, Membership: s.Membership,
	}
}

// replaceValidators replaces either two validators or all of them, one at a time, while an uplink is down.
func (d *federationDraw) replaceValidators(e *protocols.Entry, sites []int) *scenario.Membership {
	n, at := e.Replicas(1), d.durationBetween(time.Second, federationHorizon/2)
	if sites == nil {
		sites = []int{d.drawSite()}
	}
	d.Outages = append(d.Outages,
		scenario.UplinkOutage{Sites: sites, At: at, For: d.durationBetween(time.Second, federationHorizon)})
	if !d.space.benign {
		d.addAction(hostile.RetiredKeys, sites[0]).For = strict.Duration(2 * federationHorizon)
		if d.oneIn(2) { // the relayer can reach both ledgers while the UPDATE is still due
			d.Actions = append(d.Actions, scenario.FederationAction{Kind: hostile.Alter, Site: sites[0], At: at, For: strict.Duration(federationHorizon) - at})
		}
	}
	return planReplacements(e, oneOf(d.draw, 2, n, n), at)
}

// planReplacements plans the replacement of the given number of replicas in a cluster of minimum size, starting with
// the first replica. If the cluster cannot spare a member, the successor joins before the old replica leaves.
func planReplacements(e *protocols.Entry, count int, at strict.Duration) *scenario.Membership {
	m, n := new(scenario.Membership), e.Replicas(1)
	for i := range count {
		change := scenario.Turnover{At: at, Join: replicaNodes([]int{n + i})}
		if epoch.Stay(e.FaultModel, n, 1, 1) == n {
			m.Changes, change = append(m.Changes, change), scenario.Turnover{At: at}
		}
		change.Leave = replicaNodes([]int{i})
		m.Changes = append(m.Changes, change)
	}
	return m
}

// drawLedgerFaults draws the faults of one ledger. An XPaxos ledger never gets both a Byzantine replica and other
// replica faults, because that could exceed the XFT fault bound (anarchy), and the ledger's certificates would then
// prove nothing.
func (d *federationDraw) drawLedgerFaults(sp *Space, s *scenario.Scenario, portals int) {
	f := faultDraw{draw: d.draw, s: s, horizon: federationHorizon, wiped: make(map[int]bool)}
	crossFault := sp.entry.FaultModel == protocols.CrossFault
	if d.includesFeature(fedByzantineStrategy, 10) && !d.space.benign {
		f.byzantine = sp.drawAdversaries(s, Strategy{byzantineLevel: 2, reconfigures: s.Membership != nil}, s.F, f.horizon, d.draw)
		isClient := func(a scenario.Adversary) bool {
			return !slices.ContainsFunc(f.byzantine, func(id int) bool { return slices.Contains(a.Nodes, replicaNode(id)) })
		}
		s.Adversaries, s.Clients = slices.DeleteFunc(s.Adversaries, isClient), 2
	} else if !crossFault && !d.space.benign {
		f.maxDiskLosses = 1
	}
	if !crossFault || len(f.byzantine) == 0 {
		if d.includesFeature(fedCrashesStrategy, 6) {
			f.drawFaults([]string{"crash", oneOf(d.draw, "crash", "pause", "partition", "isolate")}, Strategy{hasTriggeredFaults: true})
		}
		if d.includesFeature(fedRollbacksStrategy, 16) {
			f.muteReplica()
		}
	}
	for i := range portals {
		if d.includesFeature(fedCrashesStrategy, 4) && d.oneIn(2) {
			s.Faults = append(s.Faults, scenario.Fault{
				Kind: "crash", Nodes: []scenario.Node{portalNode(i)}, At: d.durationBetween(0, f.horizon-time.Second),
				For: d.durationBetween(time.Millisecond, oneOf(d.draw, time.Second, f.horizon)),
			})
		}
	}
}

// addAction adds an action that starts at a random time and lasts until federationHorizon.
func (d *federationDraw) addAction(kind string, site int) *scenario.FederationAction {
	at := d.durationBetween(0, federationHorizon*3/4)
	d.Actions = append(d.Actions,
		scenario.FederationAction{Kind: kind, Site: site, At: at, For: strict.Duration(federationHorizon) - at})
	return &d.Actions[len(d.Actions)-1]
}

func (d *federationDraw) drawTransactions() {
	for _, kind := range fedcheck.Payments() {
		if kind == fedcheck.Pay || d.oneIn(2) {
			d.addAction(kind, d.IntN(d.Sites+1))
		}
	}
	if site := d.drawSite(); d.oneIn(10) {
		d.addAction(oneOf(d.draw, fedcheck.FreezeSite, fedcheck.FreezeHub), site)
		d.addAction(fedcheck.PayOut, site)
	}
	for ledger := range d.Sites + 1 {
		if d.includesFeature(fedAdminsStrategy, 24) {
			d.addAction(fedcheck.Administer, ledger)
		}
	}
}

// drawRestore restores the hub or a site, and sometimes a second ledger or the same one again. All actions then last
// longer, so that they also reach the restored ledgers.
func (d *federationDraw) drawRestore() {
	const end = strict.Duration(federationHorizon * 3 / 2)
	ledger, site := oneOf(d.draw, 0, d.drawSite()), d.drawSite()
	d.addAction(fedcheck.Pay, ledger)
	d.addAction(fedcheck.Administer, oneOf(d.draw, 0, ledger))
	if !d.space.benign && d.oneIn(2) {
		d.addAction(oneOf(d.draw, hostile.Alter, hostile.Alter, hostile.ByzantineSite, hostile.ByzantineHub), cmp.Or(ledger, site))
	}
	d.addAction(fedcheck.Restore, ledger).At = d.durationBetween(time.Second, federationHorizon/2)
	if d.oneIn(4) {
		d.addAction(fedcheck.Restore, oneOf(d.draw, ledger, 0, site)).At = d.durationBetween(federationHorizon/2, federationHorizon)
	}
	if d.oneIn(3) {
		d.addAction(fedcheck.FreezeSite, site).At = d.durationBetween(federationHorizon*3/4, federationHorizon*5/4)
	}
	for i := range d.Actions {
		if a := &d.Actions[i]; a.For <= strict.Duration(federationHorizon) {
			a.For = end - a.At
		}
	}
}

func (d *federationDraw) drawRelayerAttacks() {
	if d.includesFeature(fedRelayersStrategy, 12) {
		d.addAction(hostile.Alter, d.drawSite())
	}
	for _, kind := range hostile.RelayerAttacks() {
		if d.includesFeature(fedRelayersStrategy, 6) && d.oneIn(2) {
			d.addAction(kind, d.drawSite())
		}
	}
	if d.includesFeature(fedRelayersStrategy, 6) && !d.oneIn(3) {
		if a := d.addAction(oneOf(d.draw, hostile.PortalAttacks()...), d.drawSite()); d.Hub.Portals > 1 {
			a.For = strict.Duration(time.Hour)
		}
	}
}

func (d *federationDraw) drawByzantineLedgers() {
	if site, attacks := d.drawSite(), hostile.SiteAttacks(); d.includesFeature(fedByzantineSiteStrategy, 16) {
		if d.oneIn(2) {
			d.addAction(hostile.ByzantineSite, site)
		} else {
			for _, i := range d.subset(len(attacks), 4) {
				d.addAction(attacks[i], site)
			}
		}
		d.addAction(fedcheck.PayOut, site)
	}
	if d.includesFeature(fedByzantineHubStrategy, 32) {
		d.addAction(hostile.ByzantineHub, d.drawSite())
	}
}
