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

// Throughput names both an invariant and the strategy whose schedules check that invariant. The invariant requires a
// protocol to reach its declared share of its fault-free rate ([protocols.ThroughputShare]).
const Throughput = "throughput"

const (
	// In a campaign of all strategies, one seed in throughputSeedPeriod has a throughput schedule. These schedules are
	// rare because each costs as much as about 25 other schedules.
	throughputSeedPeriod = 200
	// maxRecoveryWindows is the number of consecutive measurement windows that a protocol gets to regain its guaranteed
	// throughput.
	maxRecoveryWindows = 16
	// extraQueriesAttack names an attack in which a replica follows the protocol, but also sends extra queries. Every
	// protocol must keep its throughput under this attack.
	extraQueriesAttack = "questions"
)

// transientFaultKinds end by themselves and leave every replica correct.
var transientFaultKinds = []string{"isolate", "isolate", "partition", "crash", "pause", "slow-link", "clog"}

// declaredThroughputPercent returns the percentage of its fault-free throughput that a protocol guarantees in the
// scenario, or 0 if the protocol gives no such guarantee.
func declaredThroughputPercent(e *protocols.Entry, s *scenario.Scenario) int {
	if slices.ContainsFunc(s.Adversaries, func(a scenario.Adversary) bool { return a.Attack != extraQueriesAttack }) {
		return e.Throughput.Byzantine
	}
	return e.Throughput.AfterGST
}

// drawThroughputSchedule returns a schedule that checks throughput. Unlike other schedules, it has default options, a
// steady load, and either transient faults or Byzantine replicas other than the first leader. If it had both faults and
// Byzantine replicas, a view change could elect a Byzantine leader, which can slow most protocols down arbitrarily.
func (sp *Space) drawThroughputSchedule(seed int64, st Strategy) Schedule {
	d := sp.randomStream(seed, Throughput)
	s := sp.newScenario(seed, st)
	if d.oneIn(8) {
		s.F = 2
	}
	s.N = sp.entry.Replicas(s.F)
	sp.applyFixedOptions(&s.Options)
	s.Transport, s.Costs, s.Clients, s.ClientHosts = "stream", scenario.CostsNone, 4, 2
	s.Window = scenario.Window{Warmup: strict.Duration(time.Second), Measure: strict.Duration(2 * time.Second)}
	s.Checks.Linearizability, s.Checks.Liveness, s.Checks.Throughput = false, true, true
	w := &s.Workload
	w.App, w.Kind, w.Outstanding, w.Timeout = "micro", "closed", 1, strict.Duration(time.Hour)

	// Choose between fast and slow links. Both setups serve about a hundred requests per second. On fast links, every
	// timeout that a request waits for costs throughput. On slow links, every wasted byte costs throughput.
	s.Topology, w.Think = "lan-1ms", strict.Duration(30*time.Millisecond)
	slowLinks := d.oneIn(2)
	if slowLinks {
		s.Topology, w.Think, w.RequestBytes = "lan-25mbit", 0, 12_000
	}

	var attack *protocols.Attack
	if sp.entry.FaultModel != protocols.Crash && !sp.benign && len(sp.attacks) > 0 && d.oneIn(2) {
		attack = &sp.attacks[d.IntN(len(sp.attacks))]
		if greedy := sp.findAttack(extraQueriesAttack); greedy != nil && slowLinks && d.oneIn(3) {
			attack = greedy
		}
		backups := d.subset(s.N-1, s.F)
		for i := range backups {
			backups[i]++
		}
		s.Adversaries = []scenario.Adversary{{Attack: attack.Name, Nodes: replicaNodes(backups)}}
	}
	if attack == nil || declaredThroughputPercent(sp.entry, s) == 0 {
		s.Adversaries = nil
		drawTransientFaults(s, d)
	}
	return sp.newSchedule(seed, st, s)
}

// drawTransientFaults draws up to three faults, most of which outlast the default timeouts.
func drawTransientFaults(s *scenario.Scenario, d draw) {
	f := faultDraw{draw: d, s: s, horizon: time.Second, volatile: s.Volatile()}
	for count := int(d.between(1, 3)); len(s.Faults) < count; {
		if fault, ok := f.drawFault(transientFaultKinds[d.IntN(len(transientFaultKinds))]); ok {
			fault.For = strict.Duration(time.Duration(d.between(500, 3000)) * time.Millisecond)
			s.Faults = append(s.Faults, fault)
		}
	}
	f.sortFaults()
}

// runThroughput runs a scenario with checks.throughput twice. The first run has no faults and no adversaries, and
// counts the answers in one window as the baseline. The second run includes the faults, and starts its warm-up when the
// last fault ends. One of the next maxRecoveryWindows windows must then reach the protocol's declared share of the
// baseline. A slow recovery thus passes, but a lasting loss of throughput fails.
func (r *Simulator) runThroughput(s *scenario.Scenario) (Outcome, error) {
	faultFree := cloneScenario(s)
	faultFree.Faults, faultFree.Adversaries, faultFree.Points, faultFree.Schedule = nil, nil, nil, scenario.Schedule{}
	reference := &simulation{s: faultFree, blackBox: r.Harm, progress: newProgressTracker(s)}
	if err := reference.build(&Simulator{parts: r.parts}); err != nil {
		return Outcome{}, err
	}
	share := declaredThroughputPercent(reference.Entry, s)
	if share == 0 {
		return Outcome{}, s.Document().Errorf("checks.throughput", "%s declares no share of its throughput for such a scenario (Entry.Throughput); leave the check out", reference.Entry.Name)
	}
	want, err := reference.measureBestWindow(1, 0)
	first, ended := reference.finishAndCheckSafety(err)
	if ended {
		return first, nil
	}
	if want == 0 {
		first.Verdict, first.Invariant = NoProgress, "liveness"
		first.Detail = fmt.Sprintf("no request was answered in %s without any fault (%s)", s.Window.Measure, reference.progress)
		return first, nil
	}

	x := &simulation{s: s, blackBox: r.Harm, progress: newProgressTracker(s)}
	if err := x.build(r); err != nil {
		return Outcome{}, err
	}
	enough := (want*share + 99) / 100
	got, err := x.measureBestWindow(maxRecoveryWindows, enough)
	out, ended := x.finishAndCheckSafety(err)
	out.Events += first.Events
	if ended {
		return out, nil
	}
	out.Share = 100 * got / want
	if got >= enough {
		return out, nil
	}
	out.Verdict, out.Invariant = NoProgress, Throughput
	out.Detail = fmt.Sprintf("at most %d answers in %s, against %d without faults: %d %%, and %s declares %d %% (%s)",
		got, s.Window.Measure, want, out.Share, x.Entry.Name, share, x.progress)
	x.explainStall(&out)
	if out.Anarchy {
		out.Verdict, out.Invariant = Excused, ExcuseAnarchyStalled
	}
	return out, nil
}

// loadEnd returns when the clients of a scenario stop submitting requests.
func loadEnd(s *scenario.Scenario) time.Duration {
	if s.Checks.Throughput {
		return CalmAt(s) + s.Window.Warmup.Std() + maxRecoveryWindows*s.Window.Measure.Std()
	}
	return s.Window.Total()
}

// measureBestWindow runs up to the given number of consecutive windows after the faults and the warm-up, and returns
// the highest number of answers in one window. It stops early once that number reaches the threshold "enough".
func (x *simulation) measureBestWindow(windows, enough int) (best int, err error) {
	err = x.advance(protocols.Time(CalmAt(x.s) + x.s.Window.Warmup.Std()))
	for ; err == nil && !x.stopped && windows > 0; windows-- {
		_, before := x.requestCounts()
		err = x.advance(x.Sim.Now().Add(x.s.Window.Measure.Std()))
		_, after := x.requestCounts()
		if best = max(best, after-before); best >= enough {
			break
		}
	}
	return best, err
}
