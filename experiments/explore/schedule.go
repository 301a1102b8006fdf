// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Schedule is one drawn scenario.
type Schedule struct {
	Seed     int64
	Strategy string
	// Scenario is not resolved; resolving changes it, so resolve a copy (Clone).
	Scenario *scenario.Scenario
	// restricted names the strategies that were drawn from, if not all.
	restricted string
	// See Space.WithoutPoints, Benign, Harm and Fix.
	pointless, benign, harm bool
	fixed                   []string
	twinRounds              int
	ownApp                  string
}

// Draw returns the schedule of a seed.
func (sp *Space) Draw(seed int64) Schedule {
	if sp.twinRounds > 0 {
		return sp.enumerated(seed)
	}
	d := sp.stream(seed, "strategy")
	pick := d.IntN(sp.total)
	i := 0
	for ; pick >= sp.chosen[i].weight; i++ {
		pick -= sp.chosen[i].weight
	}
	st := sp.chosen[i]
	if sp.federation != "" {
		return sp.drawFederation(seed, st)
	}
	if sp.gossip {
		return sp.members(seed, st)
	}
	for _, periodic := range sp.periodic() {
		if seed >= max(1, periodic.offset) && (seed-periodic.offset)%periodic.every == 0 {
			st = periodic
		}
	}
	if st.odds != nil {
		return sp.drawCombined(seed, st)
	}
	if st.Name == devicesStrategy {
		return sp.drawDevices(seed, st)
	}
	if st.Name == followersStrategy {
		return sp.drawFollowers(seed, st)
	}
	if st.throughput {
		return sp.drawThroughput(seed, st)
	}

	if st.priorities {
		st.leaders = d.oneIn(2)
	}
	var mix mixture
	if sp.entry.FaultModel == protocols.CrossFault {
		mix = drawMixture(st, sp.stream(seed, "mixture"))
	}
	if sp.benign {
		mix = benign
	}

	s := sp.newScenario(seed, st)
	s.Timing = scenario.TimingFixed // timeouts that are too short are part of the search
	horizon := sp.cluster(s, st, sp.stream(seed, "cluster"))
	sp.fix(&s.Options)
	if st.priorities {
		s.Schedule = sp.priorities(s, horizon, sp.stream(seed, "priorities"))
	}
	sp.load(s, st, horizon, sp.stream(seed, "load"))
	if st.deep {
		s.Membership = turnovers(s, sp.entry, 2, horizon, sp.stream(seed, "members"))
	} else if st.members {
		s.Membership = turnovers(s, sp.entry, 1, horizon, sp.stream(seed, "members"))
	}
	most := s.F
	if mix == benign {
		most = 0
	}
	byzantine := sp.adversaries(s, st, most, horizon, sp.stream(seed, "adversaries"))
	f := faultDraw{draw: sp.stream(seed, "faults"), s: s, horizon: horizon, byzantine: byzantine, wiped: make(map[int]bool)}
	f.wipes = most - len(byzantine)
	f.liars = sp.entry.FaultModel != protocols.Crash && mix != benign
	if mix == benign || st.cut { // a replica that lost its disk needs a majority of others that hear each other
		f.wipes = 0
	}
	f.volatile = s.Volatile()
	if mix == timely {
		f.few(sp.bound(s))
	} else {
		f.draw1(st.faults, st)
	}
	large(s, st, sp.stream(seed, "sizes"))
	if most := sp.entry.Outstanding; most > 1 && !isMarket(s.Workload.App) {
		d := sp.stream(seed, "outstanding")
		s.Workload.Outstanding = int(d.between(1, int64(min(most, 8))))
		s.Workload.ReplyBytes /= 32 // replicas store as many replies for each client
	}
	if st.shape != nil {
		f.draw = sp.stream(seed, "shape")
		st.shape(sp, &f)
	}
	s.Points = sp.switchOn(seed)
	return sp.schedule(seed, st, s)
}

func (sp *Space) newScenario(seed int64, st Strategy) *scenario.Scenario {
	s := scenario.Default()
	s.Name, s.Seed, s.F = fmt.Sprintf("%s, seed %d", st.Name, seed), seed, 1
	if s.Compose = sp.compose; s.Compose == nil {
		s.Protocol = sp.entry.Name
	}
	return s
}

// schedule returns a drawn scenario with the settings that a finding needs to name it again.
func (sp *Space) schedule(seed int64, st Strategy, s *scenario.Scenario) Schedule {
	sp.drawSwitching(s, sp.stream(seed, "switching"))
	sp.drawEdge(s, sp.stream(seed, "edge"))
	return Schedule{
		Seed: seed, Strategy: st.Name, Scenario: s, restricted: sp.restricted, pointless: sp.pointless,
		benign: sp.benign, harm: sp.harm, fixed: sp.fixed, twinRounds: sp.twinRounds, ownApp: sp.ownApp,
	}
}

// large makes the replies of some schedules so long that a state, which holds the last
// ones, takes several messages to transfer. Where links are thin or TCP recovers losses,
// such replies would keep the links busy far into the calm phase.
func large(s *scenario.Scenario, st Strategy, d draw) {
	thin := func(f scenario.Fault) bool { return f.Kind == "capacity" }
	often := 8
	if st.long { // where states are transferred
		often = 2
	}
	if !d.oneIn(often) || s.Workload.App != "micro" || s.Topology != "lan" || s.Transport == "tcp" || slices.ContainsFunc(s.Faults, thin) {
		return
	}
	s.Workload.ReplyBytes = strict.Bytes(d.between(20_000, 300_000))
}

// switchOn draws the points that are on: each in a quarter of the schedules, on a
// stream of its own, so that a new one leaves the others as they were.
func (sp *Space) switchOn(seed int64) []string {
	var on []string
	for _, name := range sp.points {
		if sp.stream(seed, "point "+name).oneIn(4) {
			on = append(on, name)
		}
	}
	return on
}

// cluster draws size, options and network, and returns the length of the safety
// phase.
func (sp *Space) cluster(s *scenario.Scenario, st Strategy, d draw) time.Duration {
	if d.oneIn(6) || st.deep {
		s.F = 2
	}
	s.N = sp.entry.Replicas(s.F)
	if d.oneIn(4) {
		s.N += int(d.between(1, 3))
	}
	switch d.IntN(10) {
	case 0, 1, 2, 3, 4:
		s.Transport = "stream"
	case 5:
		s.Transport = "tcp"
	default:
		s.Transport = "datagram"
	}
	s.Topology = "lan"
	if len(sp.topologies) > 0 && (s.Transport != "stream") && d.oneIn(4) {
		s.Topology = sp.topologies[d.IntN(len(sp.topologies))]
	}
	if st.lossy {
		s.Transport, s.Topology = "datagram", "lan"
	}
	if s.Transport == "datagram" && st.Name != "delays" {
		if d.oneIn(2) {
			s.Loss = strict.PPM(d.spread(1000, 200_000))
		}
		if d.oneIn(3) {
			s.Duplicate = strict.PPM(d.spread(1000, 300_000))
		}
		if d.oneIn(2) {
			s.Reorder = strict.PPM(d.spread(1000, 500_000))
		}
	}
	s.Costs = "none"
	if len(sp.profiles) > 0 && d.oneIn(3) {
		s.Costs = sp.profiles[d.IntN(len(sp.profiles))]
	}
	s.Wire = d.oneIn(16)

	// Time-outs are bounded above too; a bound below the round trip of the network
	// or the work of a step would be a mistake of the operator, not a schedule.
	scale := d.timeScale()
	if s.Costs != "none" {
		scale = max(scale, -3)
	}
	if s.Topology != "lan" {
		scale = max(scale, 0)
	}
	ratio, limit := d.between(-4, 2), 8*time.Second
	if st.leaders || st.deep { // time for several views or epochs
		scale, ratio = min(scale, 0), d.between(1, 4)
	}
	if st.slow {
		scale, ratio, limit = min(scale, 0), d.between(3, 5), time.Minute
	}
	s.Options = scenario.Options{Set: options(sp.entry.Options, scale, d)}
	if st.long || st.leaders && d.oneIn(2) {
		small(&s.Options, sp.entry.Options, d)
	}
	// From a few milliseconds of a run with fast timers to several time-outs of
	// one with slow ones (the defaults are in the order of a second).
	horizon := time.Duration(times(int64(time.Second), scale+ratio))
	horizon = max(20*time.Millisecond, min(horizon, limit)).Round(time.Microsecond)
	if sp.entry.FaultModel == protocols.CrossFault {
		return sp.synchrony(s, horizon, d)
	}
	return horizon
}

// priorities draws the schedule of strategy pctcp, and removes settings of the network that would interfere
// with priorities. From 256 to 4,096 messages can be delivered before the calm phase: with few, messages are
// held for longer than time-outs, with many nearly all are delivered before a time-out fires. A schedule sends
// some hundred; bugs that show early are found with a smaller estimate.
func (sp *Space) priorities(s *scenario.Scenario, horizon time.Duration, d draw) scenario.Schedule {
	if s.Transport == "tcp" {
		s.Transport, s.Topology = "stream", "lan" // other topologies lose packets
	}
	s.Costs, s.Reorder = scenario.CostsNone, 0
	tick := (horizon >> d.between(8, 12)).Truncate(time.Microsecond)
	return scenario.Schedule{
		Kind: scenario.PCTCP, Depth: int(d.between(1, 3)), Messages: 1 << d.between(4, 9),
		Tick: strict.Duration(max(time.Microsecond, tick)), For: strict.Duration(horizon),
	}
}

// load draws clients and requests. There are few of them: schedules find bugs by their faults, and a campaign
// needs many schedules.
func (sp *Space) load(s *scenario.Scenario, st Strategy, horizon time.Duration, d draw) {
	s.Clients = int(d.between(1, 4))
	s.ClientHosts = int(d.between(1, int64(s.Clients)))
	requests := d.between(2, max(2, int64(12/s.Clients)))
	switch {
	case st.long:
		requests = d.between(50, 200) / int64(s.Clients)
	case st.leaders, st.deep: // some in every view or epoch
		requests = d.between(4, int64(32/s.Clients))
	}
	w := &s.Workload
	w.App = sp.apps[d.IntN(len(sp.apps))]
	w.Kind = "closed"
	w.Outstanding = 1
	w.Keys = int(d.between(1, 4))
	w.Timeout = strict.Duration(time.Hour) // an answer that comes late is an answer
	// A quarter of the requests falls into the calm phase.
	total := horizon + horizon/3
	w.Think = strict.Duration((total / time.Duration(requests)).Round(time.Microsecond))
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	if sp.market && st.shape == nil && d.oneIn(40) {
		drawMarket(s, horizon, sp.city && w.Keys == 4)
	}
	s.Checks.Linearizability = w.App == "kv" && d.oneIn(4) // the order as a witness is always checked
	s.Checks.Liveness = true
}
