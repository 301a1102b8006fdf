// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
)

// followersStrategy names the strategy that adds relays and leaves to a cluster.
const followersStrategy = "followers"

const (
	gossipRoundLength = 500 * time.Millisecond
	gossipTermLength  = relay.TermRounds * gossipRoundLength
	// maxValidatorDelay is the longest one-way delay between validators.
	maxValidatorDelay = 50 * time.Millisecond
	// deployedCertificateCount is the number of blocks that replicas retain in a real cluster with relays.
	certificatesOption, deployedCertificateCount = "certificates", "1024"
)

// drawFollowersSchedule draws a schedule with relays and leaves. The schedule has either many followers, many blocks or
// many gossip terms. Each of the three is costly to simulate, so they are never combined.
func (sp *Space) drawFollowersSchedule(seed int64, st Strategy) Schedule {
	d, s := sp.randomStream(seed, "validators"), sp.drawFaultyFollowers(seed, st)
	var attacks []string // "" leaves all validators correct
	switch kind := d.IntN(10); {
	case kind < 4:
		setUpManyBlocks(s, d)
		attacks = []string{"", "slow-blocks", "sparse-votes", "by-type"}
	case kind < 6:
		setUpManyTerms(s, d)
		attacks = []string{"hide-roster", "by-type"}
	case d.oneIn(2):
		attacks = []string{"slow-blocks", "sparse-votes", "hide-roster", "by-type", "by-type", "silent", "stale"}
	}
	retains := slices.ContainsFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == certificatesOption })
	if retains && (attacks != nil || d.oneIn(2)) { // otherwise blocks are pruned early
		s.Options.Set[certificatesOption] = deployedCertificateCount
	}
	sp.applyFixedOptions(&s.Options)

	distant := make([]scenario.Node, s.Machines())
	for i := range distant {
		distant[i] = replicaNode(i)
	}
	if attacks != nil && !sp.benign {
		if attack, i := attacks[d.IntN(len(attacks))], d.IntN(s.N); attack != "" {
			if attack == "by-type" && sp.randomStream(seed, "misroute").oneIn(3) {
				attack = stealth.Misroute
			}
			sp.addByzantineValidator(s, replicaNode(i), attack, d)
			if attack == "sparse-votes" || d.oneIn(2) { // let the attacker's messages overtake all others
				distant = slices.Delete(distant, i, i+1)
			}
		}
	}
	if !sp.benign && len(s.Byzantine()) < s.F {
		maybeWipeCrashedValidator(s, sp.randomStream(seed, "disk loss"))
	}
	if !d.oneIn(5) {
		delay := time.Duration(d.between(1, maxValidatorDelay.Milliseconds())) * time.Millisecond
		s.Faults = slices.Insert(s.Faults, 0,
			scenario.Fault{Kind: "slow-link", From: distant, To: distant, Delay: strict.Duration(delay)})
	}
	return sp.newSchedule(seed, st, s)
}

// maybeWipeCrashedValidator lets a validator lose its disk, if it is the only one that crashes. The caller must leave
// room for that fault.
func maybeWipeCrashedValidator(s *scenario.Scenario, d draw) {
	var crashes []*scenario.Fault
	for i := range s.Faults {
		if f := &s.Faults[i]; f.Kind == "crash" && f.Nodes[0].IDs()[0].IsReplica() {
			crashes = append(crashes, f)
		}
	}
	if len(crashes) == 1 && !d.oneIn(4) {
		crashes[0].Disk = "wipe"
	}
}

// setUpManyBlocks sets up a few followers, and a load of more than one block per round trip between distant validators.
func setUpManyBlocks(s *scenario.Scenario, d draw) {
	length := 7 * time.Second
	s.Gossip.Nodes, s.Gossip.Leaves = int(d.between(1, 2)), int(d.between(1, 2))
	if d.oneIn(16) { // run long enough for gossip to start and for a growing lag to show
		length, s.Gossip.Nodes = (lagGrowthTerms+2)*gossipTermLength, int(d.between(2, 6))
	}
	makeFaultFree(s, length)
	s.Clients, s.Workload.Pauses = int(d.between(3, 6)), "exponential"
	s.Workload.Think = strict.Duration(time.Duration(d.between(40, 160)) * time.Millisecond)
}

// setUpManyTerms sets up a long run with a light load and just enough relays for gossip. The run spans so many gossip
// terms that each validator proposes several rosters (lists of gossiping relays).
func setUpManyTerms(s *scenario.Scenario, d draw) {
	terms := d.between(10, 14)
	if d.oneIn(16) {
		terms *= 3
	}
	makeFaultFree(s, time.Duration(maxTermsToJoin+terms)*gossipTermLength)
	s.Gossip.Nodes, s.Gossip.Leaves = int(d.between(5, 6)), 1
	s.Clients, s.Workload.Think = 1, strict.Duration(time.Duration(d.between(2000, 6000))*time.Millisecond)
}

// makeFaultFree removes all faults, adversaries and reconfigurations, so that GST is the start of the run. It also sets
// the length of the run, and a block size of 1 as in a real cluster.
func makeFaultFree(s *scenario.Scenario, length time.Duration) {
	s.Faults, s.Adversaries, s.Membership, s.Transport, s.Loss = nil, nil, nil, "stream", 0
	s.Window.Measure, s.Options.Set[scenario.BlockOption] = strict.Duration(length), "1"
}

// addByzantineValidator makes a replica run an attack, together with the replica's source agent, which passes blocks to
// the relays.
func (sp *Space) addByzantineValidator(s *scenario.Scenario, validator scenario.Node, attack string, d draw) {
	options := map[string]map[string]string{
		"slow-blocks":  {"by": d.duration(50*time.Millisecond, time.Second).String()},
		"sparse-votes": {"every": d.intString(2, 8)},
		"hide-roster":  {"every": []string{"1", "2", "5"}[d.IntN(3)]},
		"by-type": {
			"plan": d.intString(1, 1_000_000), "rate": d.intString(100, 700),
			"by": (time.Duration(d.between(1, 50)*d.between(1, 100)) * time.Millisecond).String(),
		},
	}
	if attack == stealth.Misroute {
		options[attack] = drawMisrouteOptions(d)
	}
	s.Adversaries = append(s.Adversaries,
		scenario.Adversary{Nodes: []scenario.Node{validator}, Attack: attack, Options: scenario.Options{Set: options[attack]}})
	// Remove packet loss and all other replica faults. One more faulty replica would exceed the XFT fault bound
	// (anarchy).
	if sp.entry.FaultModel == protocols.CrossFault {
		s.Loss, s.Faults = 0, slices.DeleteFunc(s.Faults, func(f scenario.Fault) bool {
			return len(f.Nodes) > 0 && f.Nodes[0].IDs()[0].IsReplica()
		})
	}
}

// drawFaultyFollowers draws a cluster in which relays and leaves have faults. The cluster has default timeouts. At
// least one relay is correct, and all faults end, so every correct follower must catch up.
func (sp *Space) drawFaultyFollowers(seed int64, st Strategy) *scenario.Scenario {
	d, s := sp.randomStream(seed, "followers"), sp.newScenario(seed, st)
	if sp.randomStream(seed, "two faults").oneIn(4) {
		s.F = 2
	}
	s.N, s.Topology, s.Costs, s.Transport = sp.entry.Replicas(s.F), "lan", scenario.CostsNone, "stream"
	if s.Wire = d.oneIn(8); d.oneIn(3) {
		s.Transport, s.Loss = "datagram", strict.PPM(d.logUniform(100, 10_000))
	}
	s.Options.Set = map[string]string{scenario.BlockOption: strconv.Itoa(drawBlockLength(d))}
	sp.applyFixedOptions(&s.Options)

	g := newFollowerGossipSpec(int(d.between(1, 12)), int(d.between(1, 12)))
	s.Gossip = g

	horizon := g.Round.Std() * time.Duration(d.between(32, 64)) // PAG starts within 24 rounds
	total := horizon + horizon/4
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	s.Clients, s.ClientHosts, s.Checks.Liveness = 2, 1, true
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Keys = sp.apps[d.IntN(len(sp.apps))], "closed", 1, 4
	w.Timeout = strict.Duration(time.Hour)
	w.Think = strict.Duration((total / time.Duration(d.logUniform(20, 200))).Round(time.Microsecond))
	if d.oneIn(4) && sp.whyUnusable(Strategy{reconfigures: true}) == "" {
		s.Membership = drawReconfigurations(s, sp.entry, 1, horizon, sp.randomStream(seed, "members"))
		if !slices.ContainsFunc(sp.fixedOptions, func(o string) bool { return strings.HasPrefix(o, scenario.BlockOption+"=") }) {
			changeBlockLengths(s.Membership, sp.randomStream(seed, "block length"))
		}
	}
	if !sp.benign {
		addByzantineRelays(s, sp.randomStream(seed, "adversaries"))
	}
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: horizon}
	f.drawFollowerFaults(st.faultKinds)
	f.sortFaults()
	s.Points = sp.drawFailpoints(seed)
	return s
}

func drawBlockLength(d draw) int { return []int{1, 1, 3, 8}[d.IntN(4)] }

// changeBlockLengths lets half of the reconfigurations set a block length. Some of these keep the members.
func changeBlockLengths(m *scenario.Membership, d draw) {
	for i := range m.Changes {
		if d.oneIn(2) {
			m.Changes[i].Block = drawBlockLength(d)
		}
	}
	if last := &m.Changes[len(m.Changes)-1]; last.Block > 0 && d.oneIn(2) {
		*last = scenario.Turnover{At: last.At, Block: last.Block}
	}
}

func newFollowerGossipSpec(relays, leaves int) *scenario.Gossip {
	g := new(scenario.Gossip)
	g.SetDefaults()
	g.Content, g.Roster, g.Regular, g.Round = "blocks", "signed", true, strict.Duration(gossipRoundLength)
	g.Nodes, g.Leaves = relays, leaves
	return g
}

// addByzantineRelays makes up to half of the relays attack their followers. One of these relays may attack the gossip
// protocol PAG instead.
func addByzantineRelays(s *scenario.Scenario, d draw) {
	attacks := s.Gossip.Attacks()
	for _, i := range d.Perm(s.Gossip.Nodes)[:d.IntN(s.Gossip.Nodes/2+1)] {
		s.Adversaries = append(s.Adversaries, scenario.Adversary{
			Nodes: []scenario.Node{scenario.Members(i, i+1)}, Attack: attacks[d.IntN(len(attacks))].Name,
		})
		attacks = follow.Attacks()
	}
}

// drawFollowerFaults draws faults of single followers, and sometimes adds a crash of all followers or a crash of
// replicas.
func (f *faultDraw) drawFollowerFaults(kinds []string) {
	add := func(kind string, who scenario.Node, mayWipe bool) {
		fault := f.drawMemberFault(kind, who)
		fault.For = cmp.Or(fault.For, strict.Duration(f.horizon)-fault.At)
		if kind == "crash" && mayWipe && f.oneIn(2) {
			fault.Disk = "wipe"
		}
		f.s.Faults = append(f.s.Faults, fault)
	}
	all := f.s.Gossip.Nodes + f.s.Gossip.Leaves
	for _, i := range f.Perm(all)[:f.IntN(all/2+1)] {
		who, kind := scenario.Members(i, i+1), kinds[f.IntN(len(kinds))]
		if kind != "clock" {
			add(kind, who, true)
			continue
		}
		offset := f.duration(time.Millisecond, time.Hour) * time.Duration(1-2*f.IntN(2))
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: kind, Nodes: []scenario.Node{who}, Offset: strict.Duration(offset),
			At: strict.Duration(time.Duration(f.between(0, int64(f.horizon))).Truncate(time.Microsecond)),
		})
	}
	if f.oneIn(3) {
		add("crash", scenario.Members(0, all), true)
	}
	if f.oneIn(2) && !f.s.Volatile() { // a source agent loses its blocks when its replica restarts
		for _, i := range f.Perm(f.s.N)[:[]int{1, f.s.N}[f.IntN(2)]] {
			add("crash", replicaNode(i), false)
		}
	}
}
