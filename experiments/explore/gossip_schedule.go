// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/federation/bugs"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// committeeProtocol is the ordering protocol in gossip schedules. Its replicas are almost idle.
const committeeProtocol = "pbft"

// Kinds of fault for gossip members.
var (
	memberFaultKinds     = []string{"crash", "pause", "leave"}
	memberLinkFaultKinds = []string{"isolate", "slow-link", "clog", "loss", "corrupt", "capacity"}
)

// gossipStrategies lists the strategies for gossip schedules, in reporting order.
var gossipStrategies = []Strategy{
	{Name: "swarm", Doc: "members crash, pause, leave and rejoin, some are Byzantine, and links fail", weight: 4, faultKinds: append(append([]string(nil), memberFaultKinds...), memberLinkFaultKinds...), byzantineLevel: 1},
	{Name: "churn", Doc: "members crash, pause, leave and rejoin; no Byzantine faults", weight: 3, faultKinds: memberFaultKinds},
	{Name: "network", Doc: "members are partitioned, and links drop, corrupt or delay messages; no Byzantine or crash faults", weight: 2, faultKinds: memberLinkFaultKinds},
	{Name: "liars", Doc: "a few Byzantine members, each with its own attack, while others leave and rejoin", weight: 3, faultKinds: []string{"leave"}, byzantineLevel: 2},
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

// drawGossipSchedule draws a gossip schedule within the faults that PAG must tolerate: at most a fifth of the members
// have benign faults, and at most a tenth are Byzantine.
func (sp *Space) drawGossipSchedule(seed int64, st Strategy) Schedule {
	d := sp.randomStream(seed, "members")
	s := scenario.Default()
	s.Timing = scenario.TimingFixed // do not raise timeouts, so that overly short timeouts are tested too
	s.Name = fmt.Sprintf("%s, seed %d", st.Name, seed)
	s.Protocol, s.Seed = sp.entry.Name, seed
	s.F, s.N = 1, sp.entry.Replicas(1)
	sp.applyFixedOptions(&s.Options)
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
	if g.Successors*g.Window < 4 { // otherwise updates spread too slowly
		g.Window++
	}
	g.Regular = d.oneIn(2)
	g.Expiry = g.Window + int(d.between(4, 8)) // members must hold updates, or a withholding attack has no effect
	g.Memory = int(d.between(1, int64(g.Expiry)))
	g.Hash = []string{"modelled-ristretto255", "modelled-modexp-1024"}[d.IntN(2)]
	g.Buffermap = []string{"mac", "hash"}[d.IntN(2)]
	g.Round = strict.Duration([]time.Duration{250 * time.Millisecond, time.Second}[d.IntN(2)])

	horizon := g.Round.Std() * time.Duration(d.between(6, 14))
	total := horizon + gossipSettleTime(g)
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	s.Clients, s.ClientHosts = 1, 1
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Keys = "micro", "closed", 1, 1
	w.Timeout, w.Think = strict.Duration(time.Hour), strict.Duration((total / 3).Round(time.Microsecond))
	s.Checks.Liveness = true

	tenth := max(g.Nodes/10, 1)
	busy := sp.randomStream(seed, "busy").Perm(g.Nodes) // each member gets at most one fault
	next := func() scenario.Node {
		i := busy[0]
		busy = busy[1:]
		return scenario.Members(i, i+1)
	}
	if st.byzantineLevel > 0 && !sp.benign {
		attacks := s.Gossip.Attacks()
		minByzantine := int64(st.byzantineLevel - 1)
		for range d.between(minByzantine, int64(tenth)) {
			a := &attacks[d.IntN(len(attacks))]
			s.Adversaries = append(s.Adversaries, scenario.Adversary{Nodes: []scenario.Node{next()}, Attack: a.Name})
		}
	}
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: horizon}
	for range f.between(0, int64(2*tenth)) {
		s.Faults = append(s.Faults, f.drawMemberFault(st.faultKinds[f.IntN(len(st.faultKinds))], next()))
	}
	for range f.between(0, int64(tenth)) { // small clock offsets, which are tolerated
		off := f.duration(time.Microsecond, g.Round.Std()/50)
		if f.oneIn(2) {
			off = -off
		}
		s.Faults = append(s.Faults, scenario.Fault{Kind: "clock", Nodes: []scenario.Node{next()}, Offset: strict.Duration(off)})
	}
	f.sortFaults()
	return sp.newSchedule(seed, st, s)
}

// gossipSettleTime returns how long a schedule continues after its faults, so that all members can rejoin, Byzantine
// members are convicted, and some updates spread and expire.
func gossipSettleTime(g *scenario.Gossip) time.Duration {
	return g.Round.Std() * time.Duration(g.Expiry+26)
}

// drawMemberFault draws a fault of one member. The fault ends before GST, except that a crash or a departure may be
// permanent.
func (f *faultDraw) drawMemberFault(kind string, target scenario.Node) scenario.Fault {
	at := time.Duration(f.between(0, int64(f.horizon*9/10))).Truncate(time.Microsecond)
	fault := scenario.Fault{Kind: kind, At: strict.Duration(at), For: strict.Duration(f.duration(f.horizon/100, f.horizon-at)), Nodes: []scenario.Node{target}}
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
			fault.From = []scenario.Node{target}
		} else {
			fault.To = []scenario.Node{target}
		}
		switch kind {
		case "slow-link":
			fault.Delay = strict.Duration(f.duration(time.Millisecond, 2*f.s.Gossip.Round.Std()))
		case "loss":
			if f.s.Transport == "stream" {
				fault.Kind = "clog"
			} else {
				fault.Loss = strict.PPM(f.logUniform(10_000, 1_000_000))
			}
		case "corrupt":
			fault.Corrupt = strict.PPM(f.logUniform(10_000, 1_000_000))
		case "capacity":
			fault.Rate = strict.BitRate(f.logUniform(10_000, 10_000_000))
		}
	}
	return fault
}
