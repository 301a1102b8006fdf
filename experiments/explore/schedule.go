// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// Schedule is one randomly generated scenario.
type Schedule struct {
	Seed     int64
	Strategy string
	// Scenario is not resolved. Resolve modifies a scenario in place, so call it on a copy made with Clone.
	Scenario *scenario.Scenario
	// strategyFilter names the strategies that the user selected. It is empty for the default selection.
	strategyFilter string
	// These fields copy the settings of the Space (WithoutPoints, Benign, Harm and Fix), so that the replay command can
	// repeat them.
	noFailpoints, benign, blackBox bool
	fixedOptions                   []string
	twinRounds                     int
	customApp                      string
}

// Draw returns the schedule of a seed.
func (sp *Space) Draw(seed int64) Schedule {
	if sp.twinRounds > 0 {
		return sp.enumeratedSchedule(seed)
	}
	d := sp.randomStream(seed, "strategy")
	pick := d.IntN(sp.totalWeight)
	i := 0
	for ; pick >= sp.chosenStrategies[i].weight; i++ {
		pick -= sp.chosenStrategies[i].weight
	}
	st := sp.chosenStrategies[i]
	if sp.federationName != "" {
		return sp.drawFederationSchedule(seed, st)
	}
	if sp.testsGossip {
		return sp.drawGossipSchedule(seed, st)
	}
	for _, periodic := range sp.periodicStrategies() {
		if seed >= max(1, periodic.seedOffset) && (seed-periodic.seedOffset)%periodic.seedPeriod == 0 {
			st = periodic
		}
	}
	if st.odds != nil {
		return sp.drawCombinedSchedule(seed, st)
	}
	if st.Name == devicesStrategy {
		return sp.drawDevicesSchedule(seed, st)
	}
	if st.Name == clocksStrategy {
		return sp.drawClocksSchedule(seed, st)
	}
	if st.Name == backstopStrategy {
		return sp.drawBackstopSchedule(seed, st)
	}
	if st.Name == followersStrategy {
		return sp.drawFollowersSchedule(seed, st)
	}
	if st.checksThroughput {
		return sp.drawThroughputSchedule(seed, st)
	}

	if st.usesPriorities {
		st.failsLeaders = d.oneIn(2)
	}
	if st.variesLeaderAndLoad {
		st.failsLeaders, st.manyRequests = d.oneIn(2), d.oneIn(6)
		st.reconfigures = d.oneIn(8) && sp.whyUnusable(Strategy{reconfigures: true}) == ""
	}
	var mix faultMix
	if sp.entry.FaultModel == protocols.CrossFault {
		mix = drawFaultMix(st, sp.randomStream(seed, "mixture"))
	}
	if sp.benign {
		mix = mixBenign
	}

	s := sp.newScenario(seed, st)
	s.Timing = scenario.TimingFixed // do not raise timeouts, so that overly short timeouts are tested too
	horizon := sp.drawCluster(s, st, sp.randomStream(seed, "cluster"))
	sp.applyFixedOptions(&s.Options)
	if st.usesPriorities {
		s.Schedule = sp.drawPriorities(s, horizon, sp.randomStream(seed, "priorities"))
	}
	sp.drawLoad(s, st, horizon, sp.randomStream(seed, "load"))
	if st.manyEpochs {
		s.Membership = drawReconfigurations(s, sp.entry, 2, horizon, sp.randomStream(seed, "members"))
	} else if st.reconfigures {
		s.Membership = drawReconfigurations(s, sp.entry, 1, horizon, sp.randomStream(seed, "members"))
	}
	maxFaulty := s.F
	if mix == mixBenign {
		maxFaulty = 0
	}
	byzantine := sp.drawAdversaries(s, st, maxFaulty, horizon, sp.randomStream(seed, "adversaries"))
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: horizon, byzantine: byzantine, wiped: make(map[int]bool)}
	f.maxDiskLosses = maxFaulty - len(byzantine)
	f.mayHideLoss = sp.entry.FaultModel != protocols.Crash && mix != mixBenign
	// a replica needs a connected majority of its peers to recover from a disk loss
	if mix == mixBenign || st.failsLinks {
		f.maxDiskLosses = 0
	}
	f.volatile = s.Volatile()
	if mix == mixTimely {
		f.drawWithoutAnarchy(sp.deltaOf(s))
	} else {
		f.drawFaults(st.faultKinds, st)
	}
	drawLargeReplies(s, st, sp.randomStream(seed, "sizes"))
	if maxOutstanding := sp.entry.Outstanding; maxOutstanding > 1 && !isMarket(s.Workload.App) {
		d := sp.randomStream(seed, "outstanding")
		s.Workload.Outstanding = int(d.between(1, int64(min(maxOutstanding, 8))))
		s.Workload.ReplyBytes /= 32 // replicas store one reply per outstanding request
	}
	if st.finishDraw != nil {
		f.draw = sp.randomStream(seed, "shape")
		st.finishDraw(sp, &f)
	}
	s.Points = sp.drawFailpoints(seed)
	return sp.newSchedule(seed, st, s)
}

func (sp *Space) newScenario(seed int64, st Strategy) *scenario.Scenario {
	s := scenario.Default()
	s.Name, s.Seed, s.F = fmt.Sprintf("%s, seed %d", st.Name, seed), seed, 1
	if s.Compose = sp.compose; s.Compose == nil {
		s.Protocol = sp.entry.Name
	}
	return s
}

// newSchedule wraps a drawn scenario with the settings that its replay command needs.
func (sp *Space) newSchedule(seed int64, st Strategy, s *scenario.Scenario) Schedule {
	sp.drawSwitchingRule(s, sp.randomStream(seed, "switching"))
	sp.drawEdgeOption(s, sp.randomStream(seed, "edge"))
	sp.drawForwarder(s, sp.randomStream(seed, "forwarder"))
	return Schedule{
		Seed: seed, Strategy: st.Name, Scenario: s, strategyFilter: sp.strategyFilter, noFailpoints: sp.noFailpoints,
		benign: sp.benign, blackBox: sp.blackBox, fixedOptions: sp.fixedOptions, twinRounds: sp.twinRounds, customApp: sp.customApp,
	}
}

// drawLargeReplies gives some schedules very large replies. A state transfer includes the latest replies, so with large
// replies the transfer takes several messages. Schedules with slow links or with TCP and its loss recovery are skipped,
// because large replies would congest their network long after GST.
func drawLargeReplies(s *scenario.Scenario, st Strategy, d draw) {
	limitsCapacity := func(f scenario.Fault) bool { return f.Kind == "capacity" }
	oneIn := 8
	if st.manyRequests { // these schedules have state transfers
		oneIn = 2
	}
	if !d.oneIn(oneIn) || s.Workload.App != "micro" || s.Topology != "lan" || s.Transport == "tcp" || slices.ContainsFunc(s.Faults, limitsCapacity) {
		return
	}
	s.Workload.ReplyBytes = strict.Bytes(d.between(20_000, 300_000))
}

// drawFailpoints enables each failpoint in a quarter of the schedules. Each failpoint has its own random stream, so
// that adding a failpoint does not affect the others.
func (sp *Space) drawFailpoints(seed int64) []string {
	var on []string
	for _, name := range sp.failpoints {
		if sp.randomStream(seed, "point "+name).oneIn(4) {
			on = append(on, name)
		}
	}
	return on
}

// drawCluster draws the cluster's size, protocol options and network, and returns the length of the safety phase.
func (sp *Space) drawCluster(s *scenario.Scenario, st Strategy, d draw) time.Duration {
	// A chain of faults needs f=2 to combine a Byzantine replica with a disk loss, and in an XFT protocol with any fault.
	twoFaultsPercent := 50
	if sp.entry.FaultModel == protocols.CrossFault {
		twoFaultsPercent = 75
	}
	if d.oneIn(6) || st.manyEpochs || st.chainsFaults && d.percentChance(twoFaultsPercent) {
		s.F = 2
	}
	s.N = sp.entry.Replicas(s.F)
	if d.oneIn(4) && (!st.chainsFaults || d.oneIn(4)) { // spare replicas would mask a chain of faults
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
			s.Loss = strict.PPM(d.logUniform(1000, 200_000))
		}
		if d.oneIn(3) {
			s.Duplicate = strict.PPM(d.logUniform(1000, 300_000))
		}
		if d.oneIn(2) {
			s.Reorder = strict.PPM(d.logUniform(1000, 500_000))
		}
	}
	s.Costs = "none"
	if len(sp.profiles) > 0 && d.oneIn(3) {
		s.Costs = sp.profiles[d.IntN(len(sp.profiles))]
	}
	s.Wire = d.oneIn(16)

	// The common scale of all durations also applies to the upper limits of timeouts. A limit below the round-trip time
	// or below the CPU time of a handler call would be a misconfiguration, so such scales are not drawn.
	scale := d.timeScaleExponent()
	if s.Costs != "none" {
		scale = max(scale, -3)
	}
	if s.Topology != "lan" {
		scale = max(scale, 0)
	}
	ratio, limit := d.between(-4, 2), 8*time.Second
	if st.failsLeaders || st.manyEpochs || st.chainsFaults { // time for several views or epochs
		scale, ratio = min(scale, 0), d.between(1, 4)
	}
	if st.manyTimeouts {
		scale, ratio, limit = min(scale, 0), d.between(3, 5), time.Minute
	}
	s.Options = scenario.Options{Set: drawOptions(sp.entry.Options, scale, d)}
	if st.manyRequests || st.failsLeaders && d.oneIn(2) {
		drawSmallValues(&s.Options, sp.entry.Options, d)
	}
	// The length of the safety phase scales with the timeouts. It ranges from milliseconds, if the timeouts are short, to
	// several times a long timeout. The default timeouts are about a second.
	horizon := time.Duration(scaleByPowerOfTwo(int64(time.Second), scale+ratio))
	horizon = max(20*time.Millisecond, min(horizon, limit)).Round(time.Microsecond)
	if sp.entry.FaultModel == protocols.CrossFault {
		return sp.drawSynchronyBound(s, st, horizon, d)
	}
	return horizon
}

// drawPriorities draws the message schedule of the strategy "pctcp", and removes network settings that would interfere
// with message priorities.
//
// The schedule delivers between 256 and 4,096 messages before GST. With 256, messages are delayed beyond the timeouts.
// With 4,096, nearly all messages arrive before a timeout fires.
//
// Schedule.Messages is often lower than the few hundred messages that a run sends, which helps to find bugs that occur
// early.
func (sp *Space) drawPriorities(s *scenario.Scenario, horizon time.Duration, d draw) scenario.Schedule {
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

// drawLoad draws clients and requests. It keeps both numbers low, because faults rather than load expose bugs, and a
// campaign needs many schedules.
func (sp *Space) drawLoad(s *scenario.Scenario, st Strategy, horizon time.Duration, d draw) {
	s.Clients = int(d.between(1, 4))
	s.ClientHosts = int(d.between(1, int64(s.Clients)))
	requests := d.between(2, max(2, int64(12/s.Clients)))
	switch {
	case st.manyRequests:
		requests = d.between(50, 200) / int64(s.Clients)
	case st.failsLeaders, st.manyEpochs, st.chainsFaults: // enough requests for every view or epoch
		requests = d.between(4, int64(32/s.Clients))
	}
	w := &s.Workload
	w.App = sp.apps[d.IntN(len(sp.apps))]
	w.Kind = "closed"
	w.Outstanding = 1
	w.Keys = int(d.between(1, 4))
	w.Timeout = strict.Duration(time.Hour) // late answers still count
	// A quarter of the requests are sent after GST.
	total := horizon + horizon/3
	w.Think = strict.Duration((total / time.Duration(requests)).Round(time.Microsecond))
	s.Window = scenario.Window{Measure: strict.Duration(total)}
	if sp.hasMarket && st.finishDraw == nil && d.oneIn(40) {
		drawMarket(s, horizon, sp.hasTier2Market && w.Keys == 4)
	}
	s.Checks.Linearizability = w.App == "kv" && d.oneIn(4) // histories are always checked against the agreed order
	s.Checks.Liveness = true
}
