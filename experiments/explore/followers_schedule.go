// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// followersStrategy names the strategy that adds relays and leaves to a cluster.
const followersStrategy = "followers"

// drawFollowers draws a cluster with default timeouts, whose relays and leaves have faults. At least one relay is
// correct, and all faults end, so every correct follower must catch up.
func (sp *Space) drawFollowers(seed int64, st Strategy) Schedule {
	d, s := sp.stream(seed, "followers"), sp.newScenario(seed, st)
	s.N, s.Topology, s.Costs, s.Transport = sp.entry.Replicas(s.F), "lan", scenario.CostsNone, "stream"
	if s.Wire = d.oneIn(8); d.oneIn(3) {
		s.Transport, s.Loss = "datagram", strict.PPM(d.spread(100, 10_000))
	}
	s.Options.Set = map[string]string{scenario.BlockOption: []string{"1", "1", "3", "8"}[d.IntN(4)]}
	sp.fix(&s.Options)

	g := new(scenario.Gossip)
	g.SetDefaults()
	g.Content, g.Roster, g.Regular, g.Round = "blocks", "signed", true, strict.Duration(500*time.Millisecond)
	g.Nodes, g.Leaves = int(d.between(1, 12)), int(d.between(1, 12))
	s.Gossip = g

	horizon := g.Round.Std() * time.Duration(d.between(32, 64)) // PAG starts within 24 rounds
	total := horizon + horizon/4
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	s.Clients, s.ClientHosts, s.Checks.Liveness = 2, 1, true
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Keys = sp.apps[d.IntN(len(sp.apps))], "closed", 1, 4
	w.Timeout = strict.Duration(time.Hour)
	w.Think = strict.Duration((total / time.Duration(d.spread(20, 200))).Round(time.Microsecond))
	if d.oneIn(4) && sp.unusable(Strategy{members: true}) == "" {
		s.Membership = turnovers(s, sp.entry, 1, horizon, sp.stream(seed, "members"))
	}
	if !sp.benign {
		byzantineRelays(s, sp.stream(seed, "adversaries"))
	}
	f := faultDraw{draw: sp.stream(seed, "faults"), s: s, horizon: horizon}
	f.followers(st.faults)
	f.sort()
	s.Points = sp.switchOn(seed)
	return sp.schedule(seed, st, s)
}

// byzantineRelays makes up to half of the relays attack their followers. One of them may attack PAG instead.
func byzantineRelays(s *scenario.Scenario, d draw) {
	attacks := s.Gossip.Attacks()
	for _, i := range d.Perm(s.Gossip.Nodes)[:d.IntN(s.Gossip.Nodes/2+1)] {
		s.Adversaries = append(s.Adversaries, scenario.Adversary{
			Nodes: []scenario.Node{scenario.Members(i, i+1)}, Attack: attacks[d.IntN(len(attacks))].Name,
		})
		attacks = follow.Attacks()
	}
}

// followers draws faults of single followers, and perhaps a crash of all followers or of replicas.
func (f *faultDraw) followers(kinds []string) {
	add := func(kind string, who scenario.Node, mayWipe bool) {
		fault := f.member(kind, who)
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
			add("crash", node(i), false)
		}
	}
}
