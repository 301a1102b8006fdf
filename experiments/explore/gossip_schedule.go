// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/federation/bugs"
	"github.com/edgebft/edgebft/internal/format/strict"
)

// committee is the protocol of the replicas beside the gossip, which have hardly any load.
const committee = "pbft"

// Kinds of fault that strike members of the gossip.
var (
	memberFaults = []string{"crash", "pause", "leave"}
	memberLinks  = []string{"isolate", "slow-link", "clog", "loss", "corrupt", "capacity"}
)

// gossipStrategies are those of schedules of the gossip, in the order in which they are reported.
var gossipStrategies = []Strategy{
	{Name: "swarm", Doc: "members crash, pause, leave and rejoin, some are Byzantine, and links fail", weight: 4, faults: append(append([]string(nil), memberFaults...), memberLinks...), byzantine: 1},
	{Name: "churn", Doc: "members crash, pause, leave and rejoin; no Byzantine faults", weight: 3, faults: memberFaults},
	{Name: "network", Doc: "members are partitioned, and links drop, corrupt or delay messages; no Byzantine or crash faults", weight: 2, faults: memberLinks},
	{Name: "liars", Doc: "a few Byzantine members, each with its own attack, while others leave and rejoin", weight: 3, faults: []string{"leave"}, byzantine: 2},
}

// Selection returns the argument for NewSpace that explores the protocol of a scenario.
func Selection(s *scenario.Scenario) string {
	if f := s.Federation; f != nil {
		if bugs.Named(f.Bug) != nil {
			return f.Bug
		}
		return bugs.Correct
	}
	if s.Gossip != nil && !s.Gossip.Blocks() {
		return scenario.WayPAG
	}
	return s.Selection()
}

// members draws a schedule of the gossip. Its faults are within those that the other members have to
// withstand: at most a fifth of the members is in trouble, and a tenth lies.
func (sp *Space) members(seed int64, st Strategy) Schedule {
	d := sp.stream(seed, "members")
	s := scenario.Default()
	s.Timing = scenario.TimingFixed // timeouts that are too short are part of the search
	s.Name = fmt.Sprintf("%s, seed %d", st.Name, seed)
	s.Protocol, s.Seed = sp.entry.Name, seed
	s.F, s.N = 1, sp.entry.Replicas(1)
	sp.fix(&s.Options)
	s.Topology, s.Costs = "lan", scenario.CostsNone
	s.Transport = "stream"
	if !d.oneIn(3) {
		s.Transport = "datagram"
		s.Loss = []strict.PPM{0, 1000, 10_000}[d.IntN(3)]
	}
	g := new(scenario.Gossip)
	g.SetDefaults()
	s.Gossip = g
	g.Nodes = int(d.between(12, 48))
	g.Updates, g.UpdateBytes = int(d.between(1, 4)), strict.Bytes(d.between(8, 60))
	g.Successors, g.Monitors, g.Targets = int(d.between(2, 4)), int(d.between(3, 5)), int(d.between(2, 4))
	g.Window = int(d.between(1, 3))
	if g.Successors*g.Window < 4 { // or too little spreads
		g.Window++
	}
	g.Regular = d.oneIn(2)
	g.Expiry = g.Window + int(d.between(4, 8)) // a member that never has anything to forward cannot hold it back
	g.Memory = int(d.between(1, int64(g.Expiry)))
	g.Hash = []string{"modelled-ristretto255", "modelled-modexp-1024"}[d.IntN(2)]
	g.Buffermap = []string{"mac", "hash"}[d.IntN(2)]
	g.Round = strict.Duration([]time.Duration{250 * time.Millisecond, time.Second}[d.IntN(2)])

	horizon := g.Round.Std() * time.Duration(d.between(6, 14))
	total := horizon + aftermath(g)
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	s.Clients, s.ClientHosts = 1, 1
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Keys = "micro", "closed", 1, 1
	w.Timeout, w.Think = strict.Duration(time.Hour), strict.Duration((total / 3).Round(time.Microsecond))
	s.Checks.Liveness = true

	some := max(g.Nodes/10, 1)
	busy := sp.stream(seed, "busy").Perm(g.Nodes) // each of them has one fault at most
	next := func() scenario.Node {
		i := busy[0]
		busy = busy[1:]
		return scenario.Members(i, i+1)
	}
	if st.byzantine > 0 && !sp.benign {
		lies := s.Gossip.Attacks()
		least := int64(st.byzantine - 1)
		for range d.between(least, int64(some)) {
			a := &lies[d.IntN(len(lies))]
			s.Adversaries = append(s.Adversaries, scenario.Adversary{Nodes: []scenario.Node{next()}, Attack: a.Name})
		}
	}
	f := faultDraw{draw: sp.stream(seed, "faults"), s: s, horizon: horizon}
	for range f.between(0, int64(2*some)) {
		s.Faults = append(s.Faults, f.member(st.faults[f.IntN(len(st.faults))], next()))
	}
	for range f.between(0, int64(some)) { // clocks, which may be off by a little
		off := f.duration(time.Microsecond, g.Round.Std()/50)
		if f.oneIn(2) {
			off = -off
		}
		s.Faults = append(s.Faults, scenario.Fault{Kind: "clock", Nodes: []scenario.Node{next()}, Offset: strict.Duration(off)})
	}
	f.sort()
	return sp.schedule(seed, st, s)
}

// aftermath is how long a schedule goes on after its faults, so that all members can come back, liars are
// convicted, and some updates spread and expire.
func aftermath(g *scenario.Gossip) time.Duration { return g.Round.Std() * time.Duration(g.Expiry+26) }

// member draws a fault of one member, over before the safety phase is. One that crashes may stay away.
func (f *faultDraw) member(kind string, who scenario.Node) scenario.Fault {
	at := time.Duration(f.between(0, int64(f.horizon*9/10))).Truncate(time.Microsecond)
	fault := scenario.Fault{Kind: kind, At: strict.Duration(at), For: strict.Duration(f.duration(f.horizon/100, f.horizon-at)), Nodes: []scenario.Node{who}}
	switch kind {
	case "crash", "leave":
		if f.oneIn(4) {
			fault.For = 0
		}
	case "pause":
	case "isolate":
		fault.OneWay = f.oneIn(3)
	default:
		fault.Nodes = nil
		if f.oneIn(2) {
			fault.From = []scenario.Node{who}
		} else {
			fault.To = []scenario.Node{who}
		}
		switch kind {
		case "slow-link":
			fault.Delay = strict.Duration(f.duration(time.Millisecond, 2*f.s.Gossip.Round.Std()))
		case "loss":
			if f.s.Transport == "stream" {
				fault.Kind = "clog"
			} else {
				fault.Loss = strict.PPM(f.spread(10_000, 1_000_000))
			}
		case "corrupt":
			fault.Corrupt = strict.PPM(f.spread(10_000, 1_000_000))
		case "capacity":
			fault.Rate = strict.BitRate(f.spread(10_000, 10_000_000))
		}
	}
	return fault
}
