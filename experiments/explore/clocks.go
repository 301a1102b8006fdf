// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	ledger "github.com/edgebft/edgebft/workloads/market"
)

const (
	clocksStrategy = "clocks"
	maxClockStep   = 3652 * 24 * time.Hour
	// deployedTick and maxLedgerStep are a deployment's tick_period_ms and max_tick_ms.
	deployedTick  = "1s"
	maxLedgerStep = 2 * time.Second
	// Ledger time must run again within clockRecovery of GST. It is then observed for clockObservation.
	clockRecovery    = 30 * time.Second
	clockObservation = 10 * time.Second
)

// drawClocksSchedule returns a schedule in which sets of replicas step their wall clocks, with the options and ticks of
// a deployment. Any replicas may also crash and restart, and up to f may keep a wrong clock for ever.
func (sp *Space) drawClocksSchedule(seed int64, st Strategy) Schedule {
	d := sp.randomStream(seed, clocksStrategy)
	s := sp.newScenario(seed, st)
	if d.oneIn(4) {
		s.F = 2
	}
	s.N = sp.entry.Replicas(s.F)
	s.Options.Set = make(map[string]string)
	sp.applyFixedOptions(&s.Options)
	s.Topology, s.Transport, s.Costs = "lan", "stream", scenario.CostsNone
	s.Clients, s.ClientHosts = 2, 1
	if d.oneIn(2) {
		s.Gateways = new(scenario.Gateways)
		s.Gateways.SetDefaults()
		s.Gateways.Mode, s.Gateways.Count = "portal", int(d.between(1, 2))
	}
	w := &s.Workload
	w.App, w.Keys, w.Kind, w.Think = "market", marketDeviceCount, workloads.Closed, strict.Duration(8*time.Second)
	w.Mix = map[string]int{"auction": 1, "transfer": 1}
	w.Options.Set = map[string]string{"tick": deployedTick, "users": "8", "services": "1"}

	horizon := time.Duration(d.between(10, 50)) * time.Second
	f := faultDraw{draw: sp.randomStream(seed, "faults"), s: s, horizon: horizon}
	for range f.between(1, 5) {
		step := f.drawClockStep(s.N)
		step.For = f.durationBetween(time.Millisecond, horizon-step.At.Std())
		s.Faults = append(s.Faults, step)
	}
	if f.oneIn(4) && !s.Volatile() {
		at := f.durationBetween(0, horizon-time.Second)
		s.Faults = append(s.Faults, scenario.Fault{
			Kind: "crash", Nodes: replicaNodes(f.subset(s.N, s.N)), At: at,
			For: f.durationBetween(time.Millisecond, horizon-at.Std()),
		})
	}
	if f.oneIn(3) {
		s.Faults = append(s.Faults, f.drawClockStep(s.F))
	}
	f.sortFaults()
	s.Window = scenario.Window{Measure: strict.Duration(CalmAt(s) + clockRecovery + clockObservation)}
	return sp.newSchedule(seed, st, s)
}

// drawClockStep returns a permanent step of up to maxClocks clocks. Short steps are frequent, because only these can
// set a clock back without passing the ledger's origin.
func (f *faultDraw) drawClockStep(maxClocks int) scenario.Fault {
	replicas := f.subset(f.s.N, maxClocks)
	if maxClocks == f.s.N && f.oneIn(2) { // a bad time server affects all of them
		replicas = f.Perm(f.s.N)
		slices.Sort(replicas)
	}
	limit := oneOf(f.draw, f.horizon, f.horizon, maxClockStep)
	offset := time.Duration(f.logUniform(1, int64(limit/time.Second))) * time.Second
	if f.oneIn(16) {
		offset = maxClockStep
	}
	return scenario.Fault{
		Kind: "clock", Nodes: replicaNodes(replicas), At: f.durationBetween(0, f.horizon-time.Second),
		Offset: strict.Duration(oneOf(f.draw, offset, -offset)),
	}
}

// ledgerTimeChecker checks that stepped clocks neither stop nor speed up ledger time. The marketplace's own checker
// verifies that time never moves back, and that a rewind adds none.
type ledgerTimeChecker struct {
	x            *simulation
	observedFrom protocols.Time
	// The highest ledger time of a correct replica at observedFrom and at the end of the observation, and the reading of
	// the latter.
	first, last, reading time.Duration
}

// checksLedgerTime reports whether a scenario has the form of the strategy "clocks": a marketplace with a deployment's
// ticks, no faults other than clock steps and crashes, and enough time after them.
func checksLedgerTime(s *scenario.Scenario) bool {
	isStep := func(f scenario.Fault) bool { return f.Kind == "clock" && f.Drift == 0 && f.Shape == "" }
	isOtherFault := func(f scenario.Fault) bool { return !isStep(f) && f.Kind != "crash" }
	return isMarket(s.Workload.App) && s.Workload.Options.Set["tick"] == deployedTick && s.Federation == nil &&
		slices.ContainsFunc(s.Faults, isStep) && !slices.ContainsFunc(s.Faults, isOtherFault) &&
		s.Window.Total() >= CalmAt(s)+clockRecovery+clockObservation
}

// pauseDuringOutages gives a generated ledger, whose time otherwise follows every jump, the step of a deployment.
func pauseDuringOutages(g *ledger.Genesis) {
	g.Params = slices.DeleteFunc(g.Params, func(p ledger.GenesisParam) bool { return p.Key == ledger.MaxTickMS })
}

// newLedgerTimeChecker returns nil unless checksLedgerTime holds.
func newLedgerTimeChecker(x *simulation) *ledgerTimeChecker {
	if !checksLedgerTime(x.s) {
		return nil
	}
	return &ledgerTimeChecker{x: x, observedFrom: protocols.Time(CalmAt(x.s) + clockRecovery)}
}

func (c *ledgerTimeChecker) onStateChange(replica protocols.NodeID, app protocols.Application) {
	if !c.x.Correct(replica) || c.x.Sim.Now() > c.observedFrom.Add(clockObservation) {
		return
	}
	state, ok := wrapper.Find[interface{ LastTick() ledger.LastTick }](app)
	if !ok {
		return
	}
	t := state.LastTick()
	if now := time.Duration(t.Reading+t.Rewound-t.Paused) * time.Millisecond; now > c.last {
		c.last, c.reading = now, time.Duration(t.Reading)*time.Millisecond
	}
	if c.x.Sim.Now() <= c.observedFrom {
		c.first = c.last
	}
}

// Observe implements protocols.Observer.
func (*ledgerTimeChecker) Observe(protocols.Time, protocols.NodeID, *protocols.Event) {}

// Finish implements protocols.Observer.
func (c *ledgerTimeChecker) Finish(at protocols.Time) []protocols.Violation {
	end := c.observedFrom.Add(clockObservation)
	elapsed, advance := time.Duration(end), c.last-c.first
	// Each clock can cause a forward jump at the beginning and at the end of a fault, and a jump counts for one step.
	jumps := 1
	for _, f := range c.x.s.Faults {
		jumps += 2 * len(f.Nodes)
	}
	var detail string
	switch {
	case at < end: // another checker has stopped the run
		return nil
	case (advance - clockObservation).Abs() > maxLedgerStep:
		detail = fmt.Sprintf("ledger time advanced by %v in the %v from %v after GST", advance, clockObservation, clockRecovery)
	case (c.reading - elapsed).Abs() > 2*maxLedgerStep:
		detail = fmt.Sprintf("the ledger's clock reads %v at %v", c.reading, elapsed)
	case c.last > elapsed+time.Duration(jumps)*maxLedgerStep:
		detail = fmt.Sprintf("ledger time reached %v within %v", c.last, elapsed)
	default:
		return nil
	}
	return []protocols.Violation{{Invariant: "ledger-time", At: end, Node: protocols.Nobody, Detail: detail}}
}
